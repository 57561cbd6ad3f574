/**
 * One run of the journal's simulation: a random workload on eight logs in two directories, a crash after a given number of
 * events, a second crash during the replay, and a check of what the logs hold afterwards.
 */
import { deepStrictEqual, ok } from 'node:assert/strict'
import { type LeaderEpoch, type Offset, type Uuid, uuidFromBytes } from '../../../../../src/foundation/base/index.ts'
import type { TopicConfig } from '../../../../../src/foundation/config/index.ts'
import { type Platform, pause } from '../../../../../src/foundation/platform/index.ts'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { HandlePool, type LogManager, type PartitionLog, StorageError } from '../../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import { deleteBefore, truncateTo } from '../../../../support/storage/removals.ts'
import { smallJournal } from '../../../../support/storage/small-journal.ts'
import { drawing, openLogs, readAll, recordsOf, topicConfig } from '../../../../unit/storage/log/support.ts'
import { createSimulation, type SimulatedHost, type Simulation } from '../../../simulator/platform/index.ts'

const allChanges = ['truncate', 'recreate', 'deleteRecords', 'compact', 'move', 'fullDisk', 'lowSpace'] as const
type Change = (typeof allChanges)[number]

export interface JournalRun {
  readonly seed: number
  /** Events of the workload before the crash; all by default. */
  readonly crashAfter?: number
  /** Events of the next start before a second power loss. The seed draws it by default. */
  readonly replayCrashAfter?: number
  /** The changes that the workload makes between appends; all by default. */
  readonly changes?: readonly Change[]
  readonly wrapPlatform?: (platform: Platform) => Platform
}

export interface JournalResult {
  readonly workloadEvents: number
  /** False if the second power loss came after the start had ended. */
  readonly wasReplayInterrupted: boolean
  readonly checkpoints: number
  readonly journalBytes: number
}

/** A point of the workload that differs from seed to seed. */
export const crashPointOf = (seed: number) => 100 + ((seed * 7919) % 700)

const directories = ['/data/a', '/data/b']
const compactedPartition = 0
const steps = 30

/** What is known of one partition from outside. Every batch has one record, so an index is an offset. */
interface Model {
  readonly partition: number
  readonly config: TopicConfig
  log?: PartitionLog
  topicId: Uuid
  records: { readonly key: string; readonly value: string }[]
  /** Survives a power loss; exclusive. */
  flushedOffset: Offset
  /** Survives the end of the process; exclusive. */
  storedOffset: Offset
  /** A change is under way. A crash may find the log before or after it. */
  isBusy: boolean
}

export function runJournal(options: JournalRun): Promise<JournalResult> {
  return new Run(options).run()
}

class Run {
  readonly #options: JournalRun
  readonly #simulation: Simulation
  readonly #host: SimulatedHost
  readonly #draw: (end: number) => number
  readonly #models: Model[]
  readonly #metrics = new Metrics()
  readonly #limits: typeof smallJournal
  #logs!: LogManager
  readonly #offline = new Set<string>()
  #count = 0
  /** Changes run beside the workload, which may not wait for one before the crash. */
  #changeError: unknown

  constructor(options: JournalRun) {
    this.#options = options
    this.#simulation = createSimulation({ seed: options.seed, tracing: 'none' })
    this.#host = this.#simulation.host('a')
    this.#draw = drawing(options.seed)
    // A slow thread pool keeps writes behind in flight for long.
    if (this.#draw(3) === 0) this.#host.disk.callUs = [10, 1500]
    // Frequent checkpoints hide a missing fence, and rare ones hide a wrong checkpoint.
    this.#limits = this.#draw(2) === 0 ? smallJournal : { ...smallJournal, minFileBytes: 60_000, maxFileBytes: 80_000 }
    const unsyncedCount = [0, 4, 7][this.#draw(3)]!
    this.#models = Array.from({ length: 8 }, (_, partition) => {
      const compaction = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0, 'internal.segment.bytes': 700 }
      const keys = {
        'internal.segment.bytes': 2000 + this.#draw(6000),
        'flush.messages': partition < 8 - unsyncedCount ? 1 : 1_000_000,
        'file.delete.delay.ms': 0,
        ...(partition === compactedPartition ? compaction : {}),
      }
      const topicId = this.#newTopicId()
      return {
        partition,
        config: topicConfig(keys),
        topicId,
        records: [],
        flushedOffset: 0,
        storedOffset: 0,
        isBusy: false,
      }
    })
  }

  async run(): Promise<JournalResult> {
    const simulation = this.#simulation
    const host = this.#host
    const crashDraw = drawing(this.#options.seed * 7919 + (this.#options.crashAfter ?? 0))
    await simulation.run(this.#start())
    const workloadEvents = await this.#runAtMost(this.#work(), this.#options.crashAfter, () => this.#observe())
    const checkpoints = this.#metrics.counter('LogJournalCheckpoints').value
    const journalBytes = this.#metrics.counter('LogJournalBytes').value
    const isKill = this.#options.replayCrashAfter === undefined && crashDraw(3) === 0
    if (isKill) host.kill()
    else host.crash()
    host.disk.capacityBytes = 2 ** 40
    this.#checkVersionMarks()

    // A start makes all that a killed process had written durable, but only by its end.
    const replayLimit = this.#options.replayCrashAfter ?? (isKill ? undefined : crashDraw(150))
    host.restart()
    const replayEvents = await this.#runAtMost(this.#start(), replayLimit)
    host.crash()
    this.#checkVersionMarks()
    host.restart()
    await simulation.run(this.#start())
    for (const model of this.#models) await simulation.run(this.#check(model, isKill))
    return { workloadEvents, wasReplayInterrupted: replayEvents === replayLimit, checkpoints, journalBytes }
  }

  /** Runs `work` to its end or for `maxEvents`. Returns the number of events. */
  async #runAtMost(work: Promise<void>, maxEvents = Number.POSITIVE_INFINITY, afterEach?: () => void): Promise<number> {
    const first = this.#simulation.eventCount
    let outcome: { error?: unknown } | undefined
    work.then(
      () => (outcome = {}),
      (error) => (outcome = { error }),
    )
    await this.#simulation.runUntil(() => {
      afterEach?.()
      return outcome !== undefined || this.#simulation.eventCount - first >= maxEvents
    })
    if (this.#changeError !== undefined) throw this.#changeError
    if (outcome?.error !== undefined) throw outcome.error
    return this.#simulation.eventCount - first
  }

  async #start(): Promise<void> {
    const { platform } = this.#host
    const wrapped = this.#options.wrapPlatform?.(platform) ?? platform
    const hasFewFiles = this.#options.seed % 3 === 2
    this.#logs = await openLogs(wrapped, {
      ...(hasFewFiles && { handles: new HandlePool(wrapped.files, { maxOpen: 1, maxBusy: 3 }) }),
      keys: { 'log.dirs': directories.join(',') },
      metrics: this.#metrics,
      settings: { tailCacheBytes: 12_000, diskFullProbeIntervalMs: 5, journal: this.#limits },
    })
    this.#logs.setListener({
      onDirectoryOffline: (path) => this.#offline.add(path),
      onDirectoryOnline: (path) => this.#offline.delete(path),
      onPlaced: () => {},
    })
    for (const model of this.#models) await this.#open(model)
  }

  async #open(model: Model): Promise<void> {
    const { topicId, partition, config } = model
    model.log = await this.#logs.getOrCreate({ topic: 'orders', topicId, partition, config })
  }

  /** The number comes twice, because an id that is one bit from another counts as a damaged copy of it. */
  #newTopicId(): Uuid {
    return uuidFromBytes(Buffer.from(`${++this.#count} ${this.#count}`.padEnd(16, '.')))
  }

  #logOf({ log, isBusy }: Model): PartitionLog | undefined {
    return isBusy || log?.isOnline !== true ? undefined : log
  }

  /** Notes what the logs would acknowledge now. */
  #observe(): void {
    for (const model of this.#models) {
      const log = this.#logOf(model)
      if (log === undefined) continue
      ok(log.logEndOffset === model.records.length, `partition ${model.partition} lost batches while the node ran`)
      model.flushedOffset = log.flushedOffset
      model.storedOffset = log.storedOffset
      log.setHighWatermark(log.storedOffset)
    }
  }

  async #work(): Promise<void> {
    const draw = this.#draw
    const { changes = allChanges } = this.#options
    const running: Promise<unknown>[] = []
    for (let step = 0; step < steps; step++) {
      this.#appendRequest()
      const change = changes[draw(Math.max(changes.length, 2) * 2)]
      const model = this.#models[1 + draw(7)]!
      const log = this.#logOf(model)
      if (change === 'fullDisk') {
        await Promise.all(running.splice(0))
        if (draw(3) === 0) await this.#fillDisk()
      } else if (change !== undefined && log !== undefined) {
        running.push(this.#change(change, model, log).catch((error) => (this.#changeError ??= error)))
      }
      await this.#pause(draw(20) / 10)
    }
    await Promise.all(running)
    if (draw(4) === 0) await this.#logs.close()
  }

  #pause(ms: number): Promise<void> {
    return pause(this.#host.platform.timers, ms)
  }

  /** One batch for most partitions, as a producer of keyed records sends them. A few are too large for the journal. */
  #appendRequest(): void {
    for (const model of this.#models) {
      const log = this.#logOf(model)
      if (log === undefined || this.#draw(8) === 0) continue
      const isLarge = model.partition !== compactedPartition && this.#draw(16) === 0
      const record = {
        key: `k${this.#draw(3)}`,
        value: `${++this.#count}`.padEnd(isLarge ? 1000 : this.#draw(120), '.'),
      }
      const timestamp = this.#host.platform.clock.now()
      const records = [{ timestamp, key: Buffer.from(record.key), value: Buffer.from(record.value) }]
      try {
        const result = log.appendAsLeader(buildBatch({ records }), { leaderEpoch: 1 as LeaderEpoch, origin: 'client' })
        ok(!(result instanceof Promise) && result.ok, 'the append is accepted at once')
        model.records.push(record)
      } catch (error) {
        if (!(error instanceof StorageError && error.isDiskFull)) throw error
      }
    }
  }

  async #change(change: Change, model: Model, log: PartitionLog): Promise<void> {
    const draw = this.#draw
    if (change === 'truncate') {
      const offset = Math.max(log.logStartOffset, log.logEndOffset - 1 - draw(4))
      await this.#remove(model, offset, () => truncateTo(log, offset))
    } else if (change === 'recreate') {
      await this.#remove(model, 0, async () => {
        await this.#logs.delete('orders', model.partition)
        model.records = []
        // The same id comes back when a replica is reassigned away and back.
        if (draw(3) === 0) model.topicId = this.#newTopicId()
        await this.#open(model)
      })
    } else if (change === 'deleteRecords') {
      model.isBusy = true
      await deleteBefore(log, draw(log.highWatermark + 1))
      await (log as LocalLog).enforceRetention(this.#host.platform.clock.now())
      model.isBusy = false
    } else if (change === 'compact') {
      await this.#logs.clean()
    } else if (change === 'move') {
      await this.#logs.move('orders', model.partition, directories[draw(2)]!)
    } else {
      // Less free space than the journal asks for, which takes it out of use.
      this.#host.disk.capacityBytes = draw(4) === 0 ? 2 ** 28 : 2 ** 40
    }
  }

  /** Runs `work`, which removes the records from `offset` on. */
  async #remove(model: Model, offset: Offset, work: () => Promise<void>): Promise<void> {
    model.isBusy = true
    model.flushedOffset = Math.min(model.flushedOffset, offset)
    model.storedOffset = Math.min(model.storedOffset, offset)
    await work()
    model.records = model.records.slice(0, offset)
    model.isBusy = false
  }

  /** Another program fills the disk, and frees it again. */
  async #fillDisk(): Promise<void> {
    const { disk } = this.#host
    disk.capacityBytes = disk.usedBytes + this.#draw(3000)
    for (let i = 0; i < 5; i++) {
      this.#appendRequest()
      await this.#pause(1)
    }
    disk.capacityBytes = 2 ** 40
    while (this.#offline.size > 0) await this.#pause(5)
    for (const model of this.#models) await this.#open(model)
  }

  /** An older release must refuse a directory with a journal. Empty files have no records that it could lose. */
  #checkVersionMarks(): void {
    const { disk } = this.#host
    for (const directory of directories) {
      const journals = disk.filesUnder(directory).filter((path) => path.endsWith('.wal'))
      if (journals.every((path) => disk.file('measure', path, false).sizeBytes === 0)) continue
      const meta = Buffer.alloc(200)
      disk.file('read', `${directory}/meta.properties`, false).read(meta, 0)
      ok(meta.includes('version=2'), `${directory} has a journal, and an older release would open it`)
    }
  }

  /** Every acknowledged record is there, and every record that is there was appended at its offset and not removed. */
  async #check(model: Model, wasKilled: boolean): Promise<void> {
    const name = `partition ${model.partition}`
    const log = this.#logs.get('orders', model.partition)!
    const { logStartOffset, logEndOffset } = log
    const promised = wasKilled ? model.storedOffset : model.flushedOffset
    ok(logEndOffset >= promised, `${name} ends at ${logEndOffset}, but ${promised} was acknowledged`)
    ok(logEndOffset <= model.records.length, `${name} has removed records again`)
    const appended = model.records.map((record, offset) => ({ offset, ...record })).slice(logStartOffset, logEndOffset)
    const found = recordsOf(await readAll(log)).map(({ offset, key, value }) => ({ offset, key, value }))
    const isKept = ({ offset, key }: (typeof appended)[number]) =>
      model.partition !== compactedPartition ||
      found.some((each) => each.offset === offset) ||
      appended.findLast((each) => each.key === key)?.offset === offset
    deepStrictEqual(found, appended.filter(isKept), `${name} has other records than were appended`)
  }
}
