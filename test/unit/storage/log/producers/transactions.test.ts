import { beforeEach, describe, expect, test, vi } from 'vitest'
import { replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { BatchView, buildBatch, buildControlBatch } from '../../../../../src/foundation/protocol/index.ts'
import type { AppendOptions, LogManager, PartitionLog } from '../../../../../src/storage/log/index.ts'
import {
  createSimulation,
  type SimulatedHost,
  type Simulation,
} from '../../../../simulation/simulator/platform/index.ts'
import { deleteBefore, truncateTo } from '../../../../support/storage/removals.ts'
import { appended, directory, epoch, idempotent, type Keys, openLog, openLogs, readAll, recordsOf } from '../support.ts'
import { readCommitted } from '../transaction-support.ts'

const folder = `${directory}/orders-0`
/** Each batch gets a segment of its own. */
const tiny = { 'internal.segment.bytes': 120 }
const compacted = { ...tiny, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0, 'delete.retention.ms': 0 }

let simulation: Simulation
let host: SimulatedHost
let logs: LogManager
let log: PartitionLog

beforeEach(() => {
  simulation = createSimulation({ seed: 1 })
  host = simulation.host('a')
})

async function start(keys: Keys = {}, brokerKeys: Keys = {}): Promise<void> {
  logs = await simulation.run(
    openLogs(host.platform, { keys: { 'log.cleaner.backoff.ms': 2 ** 31 - 1, ...brokerKeys } }),
  )
  log = await simulation.run(openLog(logs, keys))
}

async function stop(how: 'close' | 'crash'): Promise<void> {
  if (how === 'close') await simulation.run(logs.close())
  host.crash()
  host.restart()
}

/** `key=value`; a key alone is a tombstone. */
function recordOf(text: string) {
  const [key = '', value] = text.split('=')
  return { timestamp: host.platform.clock.now(), key: Buffer.from(key), value: value ? Buffer.from(value) : null }
}

function data(id: number, text: string, { producerEpoch = 0, sequence = 0, transactional = true } = {}): Buffer {
  return buildBatch({ records: [recordOf(text)], transactional, ...idempotent(id, producerEpoch, sequence) })
}

function marker(
  producerId: number,
  type: 'commit' | 'abort',
  { producerEpoch = 0, coordinatorEpoch = 0 } = {},
): Buffer {
  return buildControlBatch({ type, producerId, producerEpoch, coordinatorEpoch, timestamp: host.platform.clock.now() })
}

const plain = (text: string) => buildBatch({ records: [recordOf(text)] })

/** Appends, flushes and commits. */
async function write(...batches: Buffer[]): Promise<void> {
  for (const batch of batches) appended(log, batch, { origin: 'coordinator' })
  await simulation.run(log.flush())
  log.setHighWatermark(log.logEndOffset)
}

const offer = (batch: Buffer, options: Partial<AppendOptions> = {}) =>
  log.appendAsLeader(batch, { leaderEpoch: epoch, origin: 'client', ...options })
const confirmed = { confirmation: { isCurrent: () => true, firstSequence: 0 } }
const committed = async () => (await simulation.run(readCommitted(log))).map(({ key, value }) => `${key}=${value}`)
const stored = async () => recordsOf(await simulation.run(readAll(log))).map(({ key, value }) => `${key}=${value}`)

async function indexFiles(): Promise<string[]> {
  const entries = (await simulation.run(host.platform.files.list(folder))) ?? []
  return entries.map(({ name }) => name).filter((name) => name.endsWith('.txnindex'))
}

describe('an aborted record stays hidden', () => {
  const index = `${folder}/00000000000000000000.txnindex`
  const checksum = index.replace('txnindex', 'txnsum')
  const textOf = async (path: string) =>
    (await simulation.run(host.platform.files.readFile(path, 100)))?.toString('latin1')

  beforeEach(async () => {
    await start()
    await write(data(1, 'a=1'), marker(1, 'abort'), plain('b=1'))
    await stop('close')
  })

  test.each([
    ['a bit in its producer id flips', () => host.disk.flipBit(index, 9, 4)],
    ['its .txnindex is lost', () => host.disk.loseFile(index)],
    ['the checksum is damaged', () => host.disk.flipBit(checksum, 5)],
    ['an older release has left no checksum', () => host.disk.loseFile(checksum)],
  ])('if %s', async (_, damage) => {
    damage()
    await start()
    expect(await committed()).toEqual(['b=1'])
    expect(await textOf(checksum)).toMatch(/^1\n1\n\d+\ncrc32c \d+\n$/)
  })

  test('if its .txnindex is damaged while the node runs, and the scrubber restores the file', async () => {
    await start()
    const sound = await textOf(index)
    host.disk.flipBit(index, 9, 4)
    await simulation.run(logs.scrub())
    expect([await committed(), await textOf(index)]).toEqual([['b=1'], sound])
  })

  test('if its checksum has a newer format: the partition is refused', async () => {
    await simulation.run(
      replaceFile(host.platform.files, folder, '00000000000000000000.txnsum', Buffer.from('2\nnew\n')),
    )
    await expect(start()).rejects.toThrow('.txnsum was made by a newer version of Rookery')
  })
})

test('aborted transactions stay hidden after a move to another directory and a crash', async () => {
  const directories = { 'log.dirs': `${directory},/data/other` }
  await start(tiny, directories)
  await write(data(1, 'a=1'), marker(1, 'abort'), data(2, 'b=1'), plain('c=1'))
  await simulation.run(logs.move('orders', 0, '/data/other'))
  await write(marker(2, 'abort'))
  await simulation.runUntil(() => logs.directories()[1]!.partitions.length === 1)
  await write(plain('d=1'))
  await stop('crash')
  await start(tiny, directories)
  log.setHighWatermark(log.logEndOffset)
  expect([await committed(), await indexFiles()]).toEqual([['c=1', 'd=1'], []])
})

describe('the last stable offset', () => {
  test('stays at the oldest transaction until its marker is below the high watermark', async () => {
    await start()
    await write(plain('a=1'), data(1, 'b=1'), data(2, 'c=1'), marker(2, 'commit'), data(3, 'd=1'))
    expect(log.lastStableOffset).toBe(1)
    appended(log, marker(1, 'commit'), { origin: 'coordinator' })
    expect(log.lastStableOffset).toBe(1)
    log.setHighWatermark(6)
    expect(log.lastStableOffset).toBe(4)
  })

  test.each(['close', 'crash'] as const)('is the same after a %s, with an uncommitted marker too', async (how) => {
    await start(tiny)
    await write(plain('a=1'), data(1, 'b=1'), data(2, 'c=1'))
    appended(log, marker(1, 'commit', { coordinatorEpoch: 7 }), { origin: 'coordinator' })
    appended(log, plain('d=1'))
    await simulation.run(log.flush())
    await stop(how)
    await start(tiny)
    log.setHighWatermark(3)
    expect(log.lastStableOffset).toBe(1)
    log.setHighWatermark(5)
    expect(log.lastStableOffset).toBe(2)
    expect([...log.activeProducers()]).toMatchObject([
      { producerId: 2, coordinatorEpoch: -1, transactionStartOffset: 2 },
      { producerId: 1, coordinatorEpoch: 7, transactionStartOffset: -1 },
    ])
  })

  test('follows the log start when the first records of a transaction are deleted', async () => {
    await start(tiny)
    await write(data(1, 'a=1'), plain('b=1'), data(1, 'c=1'), plain('d=1'))
    await simulation.run(deleteBefore(log, 2))
    await simulation.run(logs.enforceRetention())
    expect(log.lastStableOffset).toBe(2)
    await write(marker(1, 'abort'))
    expect(await committed()).toEqual(['d=1'])
  })
})

describe('a producer', () => {
  test('does not expire while its transaction is open', async () => {
    await start()
    await write(data(1, 'a=1'), data(2, 'b=1'), marker(2, 'commit'))
    await stop('close')
    await simulation.runFor(2 * 86_400_000)
    await start()
    expect([...log.activeProducers()]).toMatchObject([{ producerId: 1 }])
  })

  test('is still known after a crash took its snapshot and retention its batches', async () => {
    await start(tiny)
    await write(data(1, 'a=1'), plain('b=1'))
    await simulation.run(host.platform.files.remove(`${folder}/00000000000000000001.snapshot`))
    await simulation.run(host.platform.files.syncDirectory(folder))
    await stop('crash')
    await start(tiny)
    log.setHighWatermark(2)
    await simulation.run(deleteBefore(log, 1))
    await simulation.run(logs.enforceRetention())
    await stop('crash')
    await start(tiny)
    expect([...log.activeProducers()]).toMatchObject([{ producerId: 1, transactionStartOffset: 0 }])
  })

  test('starts at sequence 0 after a marker that raises its epoch, and goes on after one that does not', async () => {
    await start()
    await write(data(1, 'a=1'), marker(1, 'commit', { producerEpoch: 1 }), data(2, 'a=1'), marker(2, 'commit'))
    expect(offer(data(1, 'b=1', { sequence: 1 }), confirmed)).toMatchObject({ reason: 'invalid-producer-epoch' })
    expect(offer(data(1, 'b=1', { producerEpoch: 1, sequence: 5 }), confirmed)).toMatchObject({
      reason: 'out-of-order-sequence',
    })
    expect(offer(data(1, 'b=1', { producerEpoch: 1 }), confirmed)).toMatchObject({ duplicate: false })
    expect(offer(data(2, 'b=1', { sequence: 1 }), confirmed)).toMatchObject({ duplicate: false })
  })

  test('needs a confirmation to open a transaction, and sends nothing else while it is open', async () => {
    await start()
    const invalid = { reason: 'invalid-txn-state' }
    expect(offer(data(1, 'a=1'))).toMatchObject(invalid)
    expect(offer(data(1, 'a=1'), confirmed)).toMatchObject({ ok: true })
    expect(offer(data(1, 'a=2', { sequence: 1, transactional: false }))).toMatchObject(invalid)
    expect(offer(data(1, 'a=2', { producerEpoch: 1 }))).toMatchObject(invalid)
    expect(offer(data(1, 'a=2', { sequence: 1 }))).toMatchObject({ ok: true })
  })
})

describe('a marker', () => {
  const options = { origin: 'coordinator', transactionVersion: 2 } as const

  test('of version 2 may be repeated, but does not end the next transaction', async () => {
    await start()
    const abort = () => offer(marker(1, 'abort', { producerEpoch: 1 }), options)
    await write(data(1, 'a=1'))
    expect([abort(), abort()]).toMatchObject([{ ok: true }, { ok: true }])
    await write(data(1, 'a=2', { producerEpoch: 1 }))
    expect(abort()).toMatchObject({ reason: 'invalid-producer-epoch' })
    await write(marker(1, 'commit', { producerEpoch: 2 }))
    expect(await committed()).toEqual(['a=2'])
  })

  test('of an older coordinator is refused', async () => {
    await start()
    await write(marker(1, 'commit', { coordinatorEpoch: 3 }))
    expect(offer(marker(1, 'abort', { coordinatorEpoch: 2 }), options)).toMatchObject({
      reason: 'transaction-coordinator-fenced',
    })
  })
})

describe('the index of aborted transactions', () => {
  test('has the bytes that Kafka writes', async () => {
    await start()
    await write(data(9, 'a=1'), data(9, 'b=1'), marker(9, 'abort'))
    await stop('close')
    const bytes = await simulation.run(host.platform.files.readFile(`${folder}/00000000000000000000.txnindex`, 100))
    expect(bytes?.toString('hex')).toBe(`0000${['9', '0', '2', '3'].map((each) => each.padStart(16, '0')).join('')}`)
  })

  test('names only the transactions that overlap a read', async () => {
    await start(tiny)
    await write(plain('a=1'), data(1, 'b=1'), data(2, 'c=1'), marker(2, 'abort'), marker(1, 'abort'), plain('d=1'))
    const producersAt = async (fetchOffset: number) => {
      const read = await log.read({ fetchOffset, endOffset: 6, maxBytes: 1, minOneBatch: true, withAborted: true })
      return 'chunks' in read && read.abortedTransactions?.map(({ producerId }) => producerId)
    }
    expect(await simulation.run(Promise.all([0, 1, 2, 4, 5].map(producersAt)))).toEqual([
      undefined,
      [1],
      [2, 1],
      [1],
      undefined,
    ])
  })

  test('lists transactions in the order in which their producers appear from the fetch offset on', async () => {
    await start()
    const again = (id: number) => data(id, 'again=1', { sequence: 1 })
    await write(data(1, 'a=1'), data(2, 'b=1'), data(3, 'c=1'), again(3), data(4, 'd=1'), again(2))
    await write(marker(4, 'abort'), marker(3, 'abort'), marker(2, 'abort'), marker(1, 'abort'))
    const producersAt = async (fetchOffset: number) => {
      const read = await log.read({ fetchOffset, endOffset: 10, maxBytes: 1e6, minOneBatch: true, withAborted: true })
      return 'chunks' in read && read.abortedTransactions?.map(({ producerId }) => producerId)
    }
    expect(await simulation.run(Promise.all([0, 3, 6].map(producersAt)))).toEqual([
      [1, 2, 3, 4],
      [3, 4, 2, 1],
      [4, 3, 2, 1],
    ])
  })

  test('is rebuilt from earlier segments if it is damaged', async () => {
    await start(tiny)
    await write(data(1, 'a=1'), plain('b=1'), marker(1, 'abort'), plain('c=1'))
    await stop('close')
    expect(await indexFiles()).toEqual(['00000000000000000002.txnindex'])
    await simulation.run(replaceFile(host.platform.files, folder, '00000000000000000002.txnindex', Buffer.alloc(34)))
    await start(tiny)
    expect(await committed()).toEqual(['b=1', 'c=1'])
  })

  test('loses the entry of a marker that is truncated', async () => {
    await start(tiny)
    await write(data(1, 'a=1'), marker(1, 'abort'), plain('b=1'))
    await simulation.run(truncateTo(log, 1))
    expect([log.lastStableOffset, await indexFiles()]).toEqual([0, []])
    await write(marker(1, 'commit'))
    expect(await committed()).toEqual(['a=1'])
  })

  test('outlives the snapshots behind it in a truncation', async () => {
    await start(tiny)
    await write(data(1, 'a=1'), marker(1, 'abort'), plain('b=1'))
    const { files } = host.platform
    const [removals, syncs] = [vi.spyOn(files, 'remove').mock, vi.spyOn(files, 'syncDirectory').mock]
    await simulation.run(truncateTo(log, 0))
    const removedAt = (end: string) =>
      removals.invocationCallOrder[removals.calls.findIndex(([path]) => path.endsWith(end))]!
    // Some file systems reorder the changes to a directory between two syncs.
    expect(syncs.invocationCallOrder.some((at) => removedAt('2.snapshot') < at && at < removedAt('1.txnindex'))).toBe(
      true,
    )
  })

  test('moves to another directory with its log', async () => {
    const brokerKeys = { 'log.dirs': `${directory},/data/other` }
    await start(tiny, brokerKeys)
    await write(data(1, 'a=1'), marker(1, 'abort'), data(2, 'b=1'), plain('c=1'), marker(2, 'abort'))
    await simulation.run(logs.move('orders', 0, '/data/other'))
    await simulation.runUntil(() => logs.directories()[1]!.partitions.includes(log))
    await stop('close')
    await start(tiny, brokerKeys)
    expect(await committed()).toEqual(['c=1'])
  })

  test('goes with its segment', async () => {
    await start(tiny)
    await write(data(1, 'a=1'), marker(1, 'abort'), plain('b=1'))
    expect(await indexFiles()).toHaveLength(1)
    await simulation.run(deleteBefore(log, 2))
    await simulation.run(logs.enforceRetention())
    expect(await indexFiles()).toEqual([])
  })
})

describe('compaction', () => {
  async function clean(times = 1): Promise<void> {
    for (let i = 0; i < times; i++) {
      await write(plain('z=1'))
      await simulation.run(logs.clean())
    }
  }

  test('stops at the last stable offset', async () => {
    await start(compacted)
    await write(plain('a=1'), plain('a=2'), data(1, 'a=3'), plain('a=4'))
    await clean()
    expect(await stored()).toEqual(['a=2', 'a=3', 'a=4', 'z=1'])
  })

  test('drops aborted records, lets committed ones replace others, and drops markers last', async () => {
    await start(compacted)
    await write(plain('a=1'), plain('b=1'), plain('c=1'), data(1, 'a=2'), marker(1, 'abort'))
    await write(data(1, 'b=2'), data(1, 'c'), marker(1, 'commit'))
    await clean()
    expect(await stored()).toEqual(['a=1', 'b=2', 'c=null', 'z=1'])
    await clean(2)
    const views = (await simulation.run(readAll(log))).map((batch) => new BatchView(batch))
    expect(views.filter((view) => view.isControl).map((view) => view.baseOffset)).toEqual([7])
    expect(await indexFiles()).toEqual([])
    expect(await committed()).toEqual(['a=1', 'b=2', 'z=1', 'z=1'])
  })

  test('shows no aborted record behind the point at which the key map is full', async () => {
    await start({ ...compacted, 'internal.segment.bytes': 8000 }, { 'log.cleaner.dedupe.buffer.size': 1024 })
    const texts = Array.from({ length: 200 }, (_, i) => `k${i}=1`)
    await write(data(1, 'k0=2'), ...texts.slice(0, 90).map(plain), data(1, 'k1=2'), marker(1, 'abort'))
    await write(plain('k89=1'), ...texts.slice(90).map(plain))
    await simulation.run(logs.clean())
    expect(new Set(await committed())).toEqual(new Set(texts))
    expect(await stored()).not.toContain('k0=2')
  })

  test('syncs a marker before it acts on it', async () => {
    const keys = { ...compacted, 'internal.segment.bytes': 180, 'flush.messages': 1000 }
    await start(keys)
    await write(plain('a=1'), data(1, 'a=2'), plain('z=1'))
    appended(log, marker(1, 'commit'), { origin: 'coordinator' })
    log.setHighWatermark(4)
    await simulation.run(logs.clean())
    expect([await stored(), log.flushedOffset]).toEqual([['a=2', 'z=1'], 4])
  })

  test('leaves no transaction open after a truncation behind a marker that it removed', async () => {
    await start({ ...compacted, 'internal.segment.bytes': 240 })
    await write(plain('a=1'), plain('b=1'), data(1, 'x=1'), marker(1, 'abort'), plain('c=1'), plain('d=1'))
    await write(marker(1, 'abort', { producerEpoch: 1 }), plain('e=1'), plain('f=1'))
    await clean(12)
    await simulation.run(truncateTo(log, 5))
    expect(log.lastStableOffset).toBe(5)
  })
})
