/** One node's logs on a disk that loses power, fails a sync, flips a bit or loses a file. No other node helps. */
import { expect } from 'vitest'
import { assert } from '../../../../src/foundation/base/index.ts'
import { type LogManager, type PartitionLog, StorageError } from '../../../../src/storage/log/index.ts'
import { truncateTo } from '../../../support/storage/removals.ts'
import {
  append,
  batchOf,
  directory,
  drawing,
  inCluster,
  openLog,
  openLogs,
  read,
  recordsOf,
} from '../../../unit/storage/log/support.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

const partitions = [0, 1, 2]
/** This partition acknowledges without a sync. */
const unsynced = 2

export function runOneDisk(seed: number): Promise<void> {
  return new Run(seed).play()
}

class Run {
  readonly #simulation
  readonly #host
  readonly #draw
  readonly #isInCluster: boolean
  /** The values that were acknowledged, by partition and offset. */
  readonly #acknowledged = partitions.map(() => new Map<number, string>())
  #logs!: LogManager
  #count = 0

  constructor(seed: number) {
    this.#simulation = createSimulation({ seed })
    this.#host = this.#simulation.host('a')
    this.#draw = drawing(seed)
    this.#isInCluster = seed % 3 > 0
  }

  async play(): Promise<void> {
    await this.#start()
    await this.#becomeInSync()
    for (let round = 0; round < 4; round++) {
      await this.#work()
      if (this.#draw(3) === 0) await this.#failSyncAndRestart()
      await this.#crash(true)
      await this.#start()
      await this.#checkPlainLoss()
      await this.#becomeInSync()
    }
    await this.#work()
    if (this.#isInCluster) await this.#damageAnyFile()
    else await this.#damageSyncedBatch()
  }

  #run<T>(work: Promise<T>): Promise<T> {
    return this.#simulation.run(work)
  }

  async #start(): Promise<void> {
    const keys = this.#isInCluster ? inCluster : {}
    this.#logs = await this.#run(openLogs(this.#host.platform, { keys, settings: { tailCacheBytes: 1 << 20 } }))
  }

  #open(partition: number): Promise<PartitionLog> {
    const keys = { 'internal.segment.bytes': 6000, 'flush.messages': partition === unsynced ? 1_000_000 : 1 }
    return this.#run(openLog(this.#logs, keys, partition))
  }

  /** As a replica that has caught up: its records are the acknowledged ones from now on. */
  async #becomeInSync(): Promise<void> {
    for (const partition of partitions) {
      this.#acknowledged[partition] = await this.#valuesOf(await this.#open(partition))
      await this.#run(this.#logs.clearDoubt('orders', partition))
    }
    await this.#run(this.#logs.settleDoubts())
  }

  async #work(steps = 10 + this.#draw(30)): Promise<void> {
    for (let step = 0; step < steps; step++) {
      const log = await this.#open(this.#draw(partitions.length))
      if (this.#draw(15) > 0) await this.#run(this.#append(log))
      else {
        const offset = this.#draw(log.logEndOffset + 1)
        const values = this.#acknowledged[log.partition]!
        for (const at of values.keys()) if (at >= offset) values.delete(at)
        await this.#run(truncateTo(log, offset))
      }
      if (this.#draw(20) === 0) await this.#simulation.runFor(this.#draw(40_000))
    }
  }

  /** Large batches sync their segment, and small ones go through the journal. */
  async #append(log: PartitionLog, isLarge = this.#draw(3) === 0): Promise<void> {
    const text = `${this.#count++}`.padEnd(isLarge ? 1000 : 10, '.')
    const result = await append(log, batchOf(1, text))
    assert(result.ok, `a batch is appended: ${JSON.stringify(result)}`)
    await log.whenStored()
    this.#acknowledged[log.partition]!.set(result.baseOffset, `${text}-0`)
  }

  async #failSyncAndRestart(): Promise<void> {
    const log = await this.#open(0)
    const takeBack = this.#host.disk.failNext({ operation: 'sync', path: /orders-0\/\d+\.log$/, code: 'EIO' })
    await expect(this.#run(this.#append(log, true))).rejects.toBeInstanceOf(StorageError)
    takeBack()
    this.#host.kill()
    this.#host.restart()
    await this.#start()
    await this.#work()
  }

  /** With appends under way, if `isBusy`. */
  async #crash(isBusy: boolean): Promise<void> {
    const logs = isBusy ? [await this.#open(0), await this.#open(1)] : []
    for (const log of logs) this.#append(log).catch(() => {})
    await this.#simulation.runFor(this.#draw(20) / 10)
    this.#host.crash()
    this.#host.restart()
  }

  #isInDoubt(partition: number): boolean {
    const { isIntact, inDoubt } = this.#logs.integrity()[0]!
    return !isIntact || inDoubt.some((each) => each.partition === partition)
  }

  async #valuesOf(log: PartitionLog): Promise<Map<number, string>> {
    const values = new Map<number, string>()
    for (let offset = log.logStartOffset; offset < log.logEndOffset; offset++) {
      const [record] = recordsOf([await this.#run(read(log, offset, { maxBytes: 1 }))])
      if (record !== undefined) values.set(record.offset, record.value!)
    }
    return values
  }

  async #hasAll(partition: number): Promise<boolean> {
    const values = await this.#valuesOf(await this.#open(partition))
    return [...this.#acknowledged[partition]!].every(([offset, value]) => values.get(offset) === value)
  }

  async #checkPlainLoss(): Promise<void> {
    const doubts = partitions.filter((partition) => this.#isInDoubt(partition))
    if (this.#draw(2) === 0) {
      await this.#crash(false)
      await this.#start()
      assert(
        doubts.every((partition) => this.#isInDoubt(partition)),
        'doubt outlives a crash',
      )
    }
    for (const partition of partitions) {
      expect(this.#logs.faultOf('orders', partition), 'a power loss is no damage').toBeUndefined()
      if (await this.#hasAll(partition)) continue
      assert(partition === unsynced, 'a power loss takes no synced record')
      assert(doubts.includes(partition), 'an intact replica has all its records')
    }
  }

  async #damageAnyFile(): Promise<void> {
    const { disk } = this.#host
    const logs = [await this.#open(0), await this.#open(1)]
    // The loss of a log's only trace can't be noticed, so the checkpoints get time to name the logs.
    for (const log of logs) log.setHighWatermark(log.logEndOffset)
    await this.#simulation.runFor(6000)
    await this.#crash(false)
    const sizeOf = (path: string) => disk.file('measure', path, false).sizeBytes
    // A node without a readable meta.properties doesn't start.
    const paths = disk.filesUnder(directory).filter((path) => !path.includes('meta.properties') && sizeOf(path) > 0)
    const records = paths.filter((path) => /\.(log|wal)$/.test(path))
    const choice = this.#draw(2) === 0 ? records : paths
    const path = choice[this.#draw(choice.length)]!
    if (this.#draw(4) === 0) disk.loseFile(path)
    else disk.flipBit(path, this.#draw(sizeOf(path)), this.#draw(8))
    await this.#start()
    // After a damaged journal, a log is loaded only when it is opened.
    if (path.endsWith('.wal')) for (const partition of partitions) await this.#open(partition)
    this.#logs.setListener({ ...noListener, canSpare: () => true })
    await this.#run(this.#logs.scrub())
    await this.#simulation.runFor(1000)
    for (const partition of partitions) {
      if (this.#logs.damageOf('orders', partition) !== undefined) await this.#checkRepair(partition)
      else if (!this.#isInDoubt(partition)) {
        assert(await this.#hasAll(partition), `an intact replica has all its records (${path})`)
      }
    }
  }

  async #checkRepair(partition: number): Promise<void> {
    const { endOffset } = this.#logs.damageOf('orders', partition)!
    await this.#run(this.#logs.repair('orders', partition, () => false))
    await this.#crash(false)
    await this.#start()
    assert(this.#isInDoubt(partition), 'a repaired replica is in doubt')
    const log = await this.#open(partition)
    expect(log.logEndOffset).toBe(endOffset)
    await this.#run(this.#append(log))
  }

  async #damageSyncedBatch(): Promise<void> {
    const { disk } = this.#host
    const log = await this.#open(0)
    await this.#run(this.#append(log, true))
    this.#host.kill()
    this.#host.restart()
    const path = disk.filesUnder(`${directory}/orders-0`).findLast((each) => each.endsWith('.log'))!
    const file = disk.file('measure', path, false)
    const { sizeBytes } = file
    disk.flipBit(path, sizeBytes - 1 - this.#draw(1000), this.#draw(8))
    await this.#start()
    assert(file.sizeBytes === sizeBytes && this.#logs.damageOf('orders', 0) !== undefined, 'damage is not cut')
  }
}

const noListener = { onDirectoryOffline: () => {}, onDirectoryOnline: () => {}, onPlaced: () => {} }
