/** Random foreign entries, with names like Rookery's own, beside a random history of two log directories. */
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import { createRealPlatform, type FileHandle, type Files } from '../../../../src/foundation/platform/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { type LogManager, StorageError } from '../../../../src/storage/log/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { until } from '../../../support/condition.ts'
import { scaled } from '../../../support/scale.ts'
import { seedsOf } from '../../../support/seeds.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { appended, batchOf, drawing, openLogs, replaceFiles, topicConfig } from '../../../unit/storage/log/support.ts'

const seedCount = scaled(3, 'ROOKERY_FOREIGN_SEEDS')
const seeds = seedsOf(seedCount)
const topics = ['orders', 'table', 'sales']
const zeros = '0'.repeat(20)
const topNames = [
  ...['sales-0', 'sales-2025', 'orders-00', 'orders-7', 'node-1', 'orders-0.bak', 'old-delete', 'orders-0.old-delete'],
  ...['orders-0.1-future', '.lock', '.lock.old', '.lock.ab', '.probe', 'meta.properties.old', 'journal.wal', 'a.tmp'],
]
/** For directories that are not Rookery's, which may even have its exact names. */
const exactNames = [`${zeros}.log`, `${zeros}.index`, 'partition.metadata', 'leader-epoch-checkpoint']
const innerNames = [
  ...['notes.tmp', 'app.log', '1.log', 'x.deleted', 'x.cleaned', 'x.log.swap', '0.index', '.DS_Store', 'backup'],
  ...[`${zeros}.log.bak`, `${zeros}.tmp`, `${zeros}0.log`, `${zeros}.log.deleted.1`, 'partition.metadata.tmp'],
]

/** Plants entries under `root`, and checks that each still exists with its contents. */
class ForeignEntries {
  readonly #root: string
  readonly #draw: (end: number) => number
  readonly #planted: { path: string; state: string }[] = []

  constructor(root: string, draw: (end: number) => number) {
    this.#root = root
    this.#draw = draw
  }

  plant(directory: string, names: readonly string[]): void {
    const path = join(directory, names[this.#draw(names.length)]!)
    if (fs.lstatSync(path, { throwIfNoEntry: false }) !== undefined) return
    fs.mkdirSync(directory, { recursive: true })
    const target = join(this.#root, 'outside', `target${this.#planted.length}`)
    const kind = this.#draw(6)
    if (kind < 2) this.#write(path)
    else if (kind < 4) this.#fill(path)
    else {
      // A link to a directory, to a file or to nothing.
      if (kind === 4) this.#fill(target)
      else if (this.#draw(2) === 0) this.#write(target)
      fs.symlinkSync(target, path)
      this.#planted.push({ path, state: stateOf(path) })
    }
  }

  #fill(directory: string): void {
    const names = [...exactNames, ...innerNames.slice(0, 3)]
    for (let i = this.#draw(3); i >= 0; i--) this.#write(join(directory, names[this.#draw(names.length)]!))
  }

  #write(path: string): void {
    if (fs.existsSync(path)) return
    fs.mkdirSync(dirname(path), { recursive: true })
    fs.writeFileSync(path, `the user's file ${this.#planted.length}`)
    this.#planted.push({ path, state: stateOf(path) })
  }

  /** An entry in the directory of a partition stays in it when that is renamed for its removal. */
  check(): void {
    for (const { path, state } of this.#planted) {
      const [, parent = '', name = '', rest = ''] = /^(.*\/[ab])\/(\w+-\d)(\/.*)$/.exec(path) ?? []
      const renamed = parent === '' ? [] : fs.readdirSync(parent).filter((each) => each.startsWith(`${name}.`))
      expect([path, ...renamed.map((each) => join(parent, each, rest))].map(stateOf), path).toContain(state)
    }
  }
}

function stateOf(path: string): string {
  try {
    return fs.lstatSync(path).isSymbolicLink() ? `link to ${fs.readlinkSync(path)}` : fs.readFileSync(path, 'latin1')
  } catch {
    return 'gone'
  }
}

/** Real files for a process that can be killed: from then on no call begins, and none returns. */
function mortalFiles(real: Files) {
  const underWay = new Set<Promise<unknown>>()
  const handles = new Set<FileHandle>()
  let isDead = false
  const guarded = <T extends object>(target: T, names: readonly (keyof T & string)[]) => {
    const entries = names.map((name) => [
      name,
      (...args: unknown[]) => {
        if (isDead && name.endsWith('Sync')) throw new Error('The process is dead')
        if (isDead) return new Promise(() => {})
        const result = (target[name] as (...args: unknown[]) => unknown).apply(target, args)
        if (name.startsWith('close')) handles.delete(target as FileHandle)
        if (!(result instanceof Promise)) return result
        underWay.add(result)
        return result.finally(() => underWay.delete(result)).finally(() => isDead && new Promise(() => {}))
      },
    ])
    return Object.fromEntries(entries) as Partial<T>
  }
  const methodsOf = <T extends object>(target: T) =>
    Object.getOwnPropertyNames(Object.getPrototypeOf(target)).slice(1) as (keyof T & string)[]
  const lockDirectory = async () => ({ release: async () => {} })
  const files = replaceFiles(real, { ...guarded(real, methodsOf(real)), lockDirectory }, (handle) => {
    handles.add(handle)
    return guarded(handle, methodsOf(handle))
  })
  const kill = async () => {
    isDead = true
    await Promise.allSettled(underWay)
    for (const handle of handles) handle.closeSync()
  }
  return { files, kill }
}

test.each(seeds)('files that Rookery did not write survive random log operations, seed %i', async (seed) => {
  await using root = await temporaryFolder()
  const draw = drawing(seed)
  const directories = ['a', 'b'].map((name) => join(root.path, name))
  const foreign = new ForeignEntries(root.path, draw)
  for (let i = 0; i < 16; i++) foreign.plant(directories[i % 2]!, topNames)
  const real = createRealPlatform()
  const keys = { 'log.dirs': directories.join(), 'log.cleaner.dedupe.buffer.size': 1 << 20 }
  let disk = mortalFiles(real.files)
  let logs: LogManager = await openLogs({ ...real, files: disk.files }, { keys })
  const ids = new Map<string, Uuid>()

  const write = async (topic: string) => {
    if (!ids.has(topic)) ids.set(topic, real.random.uuid())
    const policy = topic === 'table' ? 'compact' : 'delete'
    const config = topicConfig({
      ...{ 'cleanup.policy': policy, 'internal.segment.bytes': 300, 'retention.bytes': 600, 'retention.ms': -1 },
      ...{ 'file.delete.delay.ms': 0, 'min.cleanable.dirty.ratio': 0 },
    })
    const log = await logs.getOrCreate({ topic, topicId: ids.get(topic)!, partition: 0, config }).catch((error) => {
      expect([topic, error instanceof StorageError && error.message]).toEqual([
        'sales',
        expect.stringMatching(/sales-0/),
      ])
    })
    if (log === undefined) return
    for (let i = 0; i < 6; i++) appended(log, batchOf(2, `v${i}`))
    await log.flush()
    log.setHighWatermark(log.logEndOffset)
    const home = logs.directories().find(({ partitions }) => partitions.includes(log))!
    const isMoving = logs.directories().some(({ copies }) => copies.some((copy) => copy.topic === topic))
    if (!isMoving && fs.existsSync(join(home.path, `${topic}-0`)))
      foreign.plant(join(home.path, `${topic}-0`), innerNames)
  }
  const actions: ((topic: string) => Promise<unknown>)[] = [
    write,
    write,
    () => logs.enforceRetention(),
    () => logs.clean(),
    (topic) => logs.delete(topic, 0).then(() => ids.delete(topic)),
    (topic) => logs.move(topic, 0, directories[draw(2)]!),
    async (topic) => {
      await logs.move(topic, 0, directories[draw(2)]!)
      const isMoving = () => logs.directories().some(({ copies }) => copies.some((copy) => copy.topic === topic))
      if (logs.get(topic, 0) !== undefined && ids.has(topic)) await write(topic)
      await until(() => !isMoving(), 'the move ends')
    },
  ]
  for (let step = 0; step < 40; step++) {
    const topic = topics[draw(topics.length)]!
    if (draw(6) > 0) await actions[draw(actions.length)]!(topic)
    else {
      if (draw(3) === 0) await logs.close()
      else {
        // The crash comes a few file calls into retention, compaction, a deletion or a move.
        actions[2 + draw(4)]!(topic).catch(() => {})
        for (let calls = draw(30); calls > 0; calls--) await real.files.stat(root.path)
      }
      await disk.kill()
      foreign.check()
      disk = mortalFiles(real.files)
      logs = await openLogs({ ...real, files: disk.files }, { keys })
    }
    expect(logs.directories().map(({ error }) => error)).toEqual([undefined, undefined])
  }
  await logs.close()
  await disk.kill()
  foreign.check()
})

test.each(seeds.slice(0, Math.ceil(seedCount / 2)))(
  'files that Rookery did not write survive the starts and resets of a broker, seed %i',
  async (seed) => {
    await using root = await temporaryFolder()
    const storage = join(root.path, 'a')
    const foreign = new ForeignEntries(root.path, drawing(seed))
    for (let i = 0; i < 20; i++) foreign.plant(storage, topNames)
    for (let start = 0; start < 2; start++) {
      await using broker = await startBroker({
        storage,
        topics: ['orders'],
        config: { 'log.segment.delete.delay.ms': 0 },
      })
      const client = await connect(broker.bootstrapServers)
      for (let round = 0; round < 2; round++) {
        await produceBatch(client, 'orders', 0, {
          records: [{ timestamp: Date.now(), key: null, value: Buffer.from('a') }],
        })
        await until(() => fs.existsSync(join(storage, 'orders-0')), 'the partition has a directory')
        for (let i = 0; i < 4; i++) foreign.plant(join(storage, 'orders-0'), innerNames)
        if (round === 0) await broker.reset()
      }
      client.close()
      foreign.plant(join(storage, '__cluster_metadata-0'), innerNames)
    }
    foreign.check()
  },
)
