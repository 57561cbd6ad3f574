/** Each fault of a file, in each kind of topic, is shown to every program that judges files. They must agree. */
import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { describe, expect, test } from 'vitest'
import { replaceFile } from '../../../../src/foundation/platform/index.ts'
import { BatchView, buildBatch } from '../../../../src/foundation/protocol/index.ts'
import { type LogManager, planRepair, type RemoteLog, segmentFileName } from '../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { dataFixtureNames, dataFixturesFolder } from '../../../support/storage/data-fixtures.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { directory, inCluster, type Keys, openLog, openLogs, readAll } from '../../../unit/storage/log/support.ts'

/**
 * - `serves`: the log opens, and the running node finds no damage
 * - `doubt`: as `serves`, but the replica may have lost records
 * - `finds`: the log opens, and the scrubber, a read and a compaction each find the damage
 * - `offline`: the start refuses the log
 */
type NodeVerdict = 'serves' | 'doubt' | 'finds' | 'offline'
/** `torn` is a fault with the promise that the next start truncates it. */
type VerifyVerdict = 'ok' | 'torn' | 'fault'
/** `repair` lists the planned actions. */
type Verdicts = readonly [alone: NodeVerdict, cluster: NodeVerdict, repair: string, verify: VerifyVerdict]

const topics = {
  plain: {},
  compacted: { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 },
  mirrored: { 'mirror.source': 'AAAAAAAAAAAAAAAAAAAAAg' },
  tiered: { 'remote.storage.enable': 'true', 'remote.storage.generation': 1, 'local.retention.bytes': 1 },
} satisfies Record<string, Keys>
type Topic = keyof typeof topics

interface Fault {
  readonly name: string
  /** How the node stopped. After a kill, only a sync note covers the last segment. */
  readonly stop: 'clean' | 'kill'
  harm(machine: Machine): void
  readonly verdicts: Verdicts
  readonly except?: Partial<Record<Topic, Verdicts>>
}

const closed = -4
const active = -1
const faults: readonly Fault[] = [
  { name: 'no fault', stop: 'clean', harm: () => {}, verdicts: ['serves', 'serves', '', 'ok'] },
  { name: 'no fault after a kill', stop: 'kill', harm: () => {}, verdicts: ['serves', 'serves', '', 'ok'] },
  {
    name: 'a flipped bit in a closed segment',
    stop: 'clean',
    harm: (machine) => machine.flip(closed, 100),
    verdicts: ['finds', 'finds', 'cut', 'fault'],
    except: { tiered: ['finds', 'finds', 'leave', 'fault'] },
  },
  {
    name: 'a closed segment that is cut within a batch',
    stop: 'clean',
    harm: (machine) => machine.cut(closed, 1.5),
    verdicts: ['finds', 'finds', 'cut', 'fault'],
  },
  {
    name: 'a closed segment that is cut between two batches',
    stop: 'clean',
    harm: (machine) => machine.cut(closed, 1),
    verdicts: ['serves', 'finds', 'accept', 'fault'],
  },
  {
    name: 'a lost .log file',
    stop: 'clean',
    harm: (machine) => machine.lose(closed, 'log'),
    verdicts: ['doubt', 'offline', 'replace', 'fault'],
  },
  {
    name: 'a lost .log file of the first segment',
    stop: 'clean',
    harm: (machine) => machine.lose(0, 'log'),
    verdicts: ['doubt', 'offline', 'replace', 'fault'],
  },
  {
    name: 'a lost .log file of the last segment',
    stop: 'clean',
    harm: (machine) => machine.lose(active, 'log'),
    verdicts: ['offline', 'offline', 'remove, cut', 'fault'],
  },
  {
    name: 'a segment that is lost with its indexes',
    stop: 'clean',
    harm: (machine) => machine.lose(closed, 'log', 'index', 'timeindex'),
    verdicts: ['serves', 'offline', '', 'fault'],
    except: { compacted: ['serves', 'offline', '', 'ok'] },
  },
  {
    name: 'lost indexes',
    stop: 'clean',
    harm: (machine) => machine.lose(closed, 'index', 'timeindex'),
    verdicts: ['serves', 'serves', '', 'ok'],
  },
  {
    name: 'a tail that is cut within a batch, above the checkpoint but below a sync note',
    stop: 'kill',
    harm: (machine) => machine.cut(active, 1.5),
    verdicts: ['offline', 'offline', 'cut', 'fault'],
  },
  {
    name: 'a tail that is cut between two batches, above the checkpoint but below a sync note',
    stop: 'kill',
    harm: (machine) => machine.cut(active, 1),
    verdicts: ['offline', 'offline', 'cut', 'fault'],
  },
  {
    name: 'a raised base offset in the last synced batch',
    stop: 'kill',
    harm: (machine) => machine.flip(active, 2 * batchBytes + 6),
    verdicts: ['offline', 'offline', 'cut', 'fault'],
  },
  {
    name: 'a wrong leader epoch in the last segment',
    stop: 'kill',
    harm: (machine) => machine.flip(active, 2 * batchBytes + 14),
    verdicts: ['serves', 'offline', 'correct', 'fault'],
  },
  {
    name: 'a tail that is cut within a batch, above the recovery point',
    stop: 'kill',
    harm: (machine) => machine.loseNotes().cut(active, 1.5),
    verdicts: ['doubt', 'doubt', 'torn', 'torn'],
  },
  {
    name: 'a flipped bit above the recovery point',
    stop: 'kill',
    harm: (machine) => machine.loseNotes().flip(active, batchBytes + 100),
    verdicts: ['doubt', 'doubt', 'torn', 'torn'],
  },
]

describe.each(Object.keys(topics) as Topic[])('in a %s topic, all programs agree on', (topic) => {
  test.each(faults)('$name', async ({ stop, harm, verdicts, except }) => {
    const machine = new Machine('orders', topics[topic])
    await machine.write(topic, stop)
    harm(machine)
    expect(await machine.verdicts()).toEqual(except?.[topic] ?? verdicts)
  })
})

/** `prices-0` has a closed segment of two batches, and an active one. */
describe.each(dataFixtureNames())('in the saved data directory %s, the programs find', (fixture) => {
  const source = join(dataFixturesFolder, fixture, 'a')
  // After a kill, recovery in a cluster also reads the end of the segment before the active one.
  const wasKilled = !existsSync(join(source, '.kafka_cleanshutdown'))
  const tags = wasKilled || fixture === '0.1.0' ? [] : ['long']
  test.each<[string, (machine: Machine) => void, Verdicts]>([
    ['no fault', () => {}, ['serves', 'serves', '', 'ok']],
    ['a flipped bit', (machine) => machine.flip(0, 65), ['finds', 'finds', 'cut', 'fault']],
    [
      'a cut within a batch',
      (machine) => machine.cut(0, 0.9),
      ['finds', wasKilled ? 'offline' : 'finds', 'cut', 'fault'],
    ],
    ['an emptied segment', (machine) => machine.cut(0, 0), ['serves', 'finds', 'accept', 'fault']],
    ['a lost first segment', (machine) => machine.lose(0, 'log'), ['serves', 'offline', 'replace', 'fault']],
    [
      'a lost last segment',
      (machine) => machine.lose(active, 'log'),
      ['offline', 'offline', wasKilled ? 'cut' : 'remove, cut', 'fault'],
    ],
  ])('%s', { tags }, async (_, harm, verdicts) => {
    const machine = new Machine('prices')
    await machine.copyIn(source)
    harm(machine)
    // A directory that an earlier release has left in a crash is in doubt as a whole.
    const found = (await machine.verdicts()).map((each) => (each === 'doubt' ? 'serves' : each))
    expect(found).toEqual(verdicts)
  })
})

/** The last batch of each segment has the same key, so a compacted segment ends before the next one begins. */
function batchAt(index: number, baseOffset: number): Buffer {
  const key = Buffer.from(index % 5 === 4 ? 'same' : String(index).padStart(4))
  const records = [{ key, value: Buffer.alloc(1000), timestamp: 1_735_689_600_000 + index }]
  return buildBatch({ baseOffset, leaderEpoch: 1, records })
}

const batchBytes = batchAt(0, 0).length

/** A node with one partition on a simulated disk. Segments are named by their index, as in `Array.at`. */
class Machine {
  readonly #simulation = createSimulation({ seed: 1 })
  readonly #host = this.#simulation.host('a')
  readonly #disk = this.#host.disk
  readonly #topic: string
  readonly #keys: Keys

  constructor(topic: string, keys: Keys = {}) {
    this.#topic = topic
    this.#keys = { ...keys, 'internal.segment.bytes': 5 * batchBytes, 'retention.ms': -1 }
  }

  /** Writes six closed segments of five batches, and an active one of three. A mirrored log skips every other offset. */
  async write(topic: Topic, stop: Fault['stop']): Promise<void> {
    const run = <T>(work: Promise<T>) => this.#simulation.run(work)
    const logs = await this.#start(inCluster)
    const log = await run(openLog(logs, this.#keys))
    await run(logs.clearDoubt('orders', 0))
    await run(logs.settleDoubts())
    const append = (from: number, to: number) => {
      for (let i = from; i < to; i++) log.appendAsFollower(batchAt(i, topic === 'mirrored' ? 2 * i : i))
      return run(log.flush())
    }
    await append(0, 31)
    // The last closed segment stays uncompacted, so that a later compaction has work.
    log.setHighWatermark(25)
    const remote = { uploadedEndOffset: 25, removableEndOffset: () => 5, maxTimestampBelow: () => 0, wake() {} }
    if (topic === 'tiered') await run(log.tiering.attachRemote(remote as unknown as RemoteLog, 1))
    await run(logs.enforceRetention())
    await run(logs.clean())
    await this.#simulation.runFor(70_000) // until the recovery point is in its checkpoint
    await append(31, 33)
    expect([log.localStartOffset > 0, (log as LocalLog).cleanedOffset > 0]).toEqual([
      topic === 'tiered',
      topic === 'compacted',
    ])
    if (stop === 'clean') await run(logs.close())
    this.#host.kill()
    this.#host.restart()
  }

  async copyIn(source: string): Promise<void> {
    const { files } = this.#host.platform
    for (const entry of await readdir(source, { recursive: true, withFileTypes: true })) {
      const folder = relative(source, entry.parentPath)
      if (!entry.isFile() || !['', 'prices-0'].includes(folder)) continue
      files.makeDirectorySync(join(directory, folder))
      const content = await readFile(join(entry.parentPath, entry.name))
      await this.#simulation.run(replaceFile(files, join(directory, folder), entry.name, content))
    }
  }

  flip(segment: number, position: number): void {
    this.#disk.flipBit(this.#pathOf(segment), position)
  }

  cut(segment: number, batchCount: number): void {
    const path = this.#pathOf(segment)
    this.#disk.cutFile(path, Math.floor(batchCount * new BatchView(this.#contentOf(path)).sizeBytes))
  }

  lose(segment: number, ...extensions: string[]): void {
    const log = this.#pathOf(segment)
    const baseOffset = Number.parseInt(basename(log), 10)
    for (const extension of extensions) this.#disk.loseFile(join(dirname(log), segmentFileName(baseOffset, extension)))
  }

  loseNotes(): this {
    for (const path of this.#disk.filesUnder(directory)) if (path.includes('sync-notes')) this.#disk.loseFile(path)
    return this
  }

  async verdicts(): Promise<string[]> {
    const plan = await this.#simulation.run(planRepair(this.#host.platform.files, directory, [`${this.#topic}-0`]))
    const verified = await this.#verify()
    const repair = plan.partitions.map(({ action }) => action).join(', ')
    return [await this.#askNode({}), await this.#askNode(inCluster), repair, verified]
  }

  /** Starts the node once for each program, on the same files. Returns all of their verdicts if they differ. */
  async #askNode(nodeKeys: Keys): Promise<string> {
    const programs: Record<string, (logs: LogManager, log: LocalLog) => Promise<unknown>> = {
      scrubber: (logs) => logs.scrub(),
      read: (_, log) => readAll(log, log.localStartOffset).catch(() => {}),
    }
    if ('cleanup.policy' in this.#keys) {
      programs.compaction = async (logs, log) => {
        await openLog(logs, this.#keys)
        log.setHighWatermark(log.logEndOffset)
        await logs.clean()
      }
    }
    const before = this.#disk.snapshot()
    const found: Record<string, NodeVerdict> = {}
    for (const [name, program] of Object.entries(programs)) {
      const logs = await this.#start(nodeKeys)
      const log = logs.get(this.#topic, 0) as LocalLog | undefined
      if (log !== undefined) await this.#simulation.run(program(logs, log))
      const isInDoubt = logs.isInDoubt(this.#topic, 0)
      const isDamaged = logs.directories()[0]!.damaged.length > 0
      found[name] = log === undefined ? 'offline' : isDamaged ? 'finds' : isInDoubt ? 'doubt' : 'serves'
      this.#host.kill()
      this.#disk.rollBack(before)
      this.#host.restart()
    }
    return new Set(Object.values(found)).size === 1 ? found.scrubber! : JSON.stringify(found)
  }

  /** Runs the command on a copy of the simulated disk. */
  async #verify(): Promise<VerifyVerdict> {
    await using copy = await temporaryFolder()
    for (const path of this.#disk.filesUnder(directory)) {
      const target = join(copy.path, relative(directory, path))
      await mkdir(dirname(target), { recursive: true })
      await writeFile(target, this.#contentOf(path))
    }
    const { code, stdout } = await rookeryInProcess('log', 'verify', copy.path)
    return code === 0 ? 'ok' : stdout.includes('the next start truncates it') ? 'torn' : 'fault'
  }

  #start(keys: Keys): Promise<LogManager> {
    return this.#simulation.run(openLogs(this.#host.platform, { keys, settings: { tailCacheBytes: 0 } }))
  }

  #pathOf(segment: number): string {
    const paths = this.#disk.filesUnder(`${directory}/${this.#topic}-0`).filter((path) => path.endsWith('.log'))
    return paths.sort().at(segment)!
  }

  #contentOf(path: string): Buffer {
    const file = this.#disk.file('read', path, false)
    const content = Buffer.alloc(file.sizeBytes)
    file.read(content, 0)
    return content
  }
}
