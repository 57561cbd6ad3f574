import { expect, test } from 'vitest'
import type { Offset } from '../../../../src/foundation/base/index.ts'
import { buildBatch, buildControlBatch } from '../../../../src/foundation/protocol/index.ts'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import { scaled } from '../../../support/scale.ts'
import { seedsOf } from '../../../support/seeds.ts'
import { deleteBefore, truncateTo } from '../../../support/storage/removals.ts'
import { directory, drawing, openLog, openLogs } from '../../../unit/storage/log/support.ts'
import { readCommitted } from '../../../unit/storage/log/transaction-support.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

/**
 * A follower's log with interleaved transactions goes through truncation, retention, compaction and power losses. The model
 * is the list of its batches, one record each. ROOKERY_LOG_SEEDS sets the number of seeds.
 */
const seeds = scaled(30, 'ROOKERY_LOG_SEEDS')

interface Entry {
  /** -1: not transactional. */
  readonly producerId: number
  readonly key: string
  readonly marker: 'commit' | 'abort' | undefined
}

/** By offset: the fate of each entry, judged by the markers among `entries`. */
function fatesOf(entries: readonly Entry[]): string[] {
  const next = new Map([[-1, 'commit']])
  const fates = entries.toReversed().map(({ producerId, marker }) => {
    if (marker === undefined) return next.get(producerId) ?? 'open'
    next.set(producerId, marker)
    return 'marker'
  })
  return fates.reverse()
}

async function check(
  log: PartitionLog,
  entries: readonly Entry[],
  isCompacted: boolean,
  maxBytes: number,
): Promise<void> {
  const { highWatermark, logStartOffset } = log
  const fates = fatesOf(entries.slice(0, highWatermark))
  const stableOffset = fates.includes('open') ? Math.max(logStartOffset, fates.indexOf('open')) : highWatermark
  expect(log.lastStableOffset, 'last stable offset').toBe(stableOffset)
  const visible = [...fates.keys()].slice(logStartOffset, stableOffset).filter((offset) => fates[offset] === 'commit')
  const needed = isCompacted ? [...new Map(visible.map((offset) => [entries[offset]!.key, offset])).values()] : visible
  const read = (await readCommitted(log, maxBytes)).map(({ offset }) => offset)
  expect(
    read.filter((offset) => !visible.includes(offset)),
    'uncommitted records',
  ).toEqual([])
  expect(
    needed.filter((offset) => !read.includes(offset)),
    'lost records',
  ).toEqual([])
}

function drawEntry(draw: (end: number) => number): Entry {
  const producerId = draw(4) - 1
  const marker = producerId < 0 ? undefined : (['commit', 'abort'] as const)[draw(5)]
  return { producerId, marker, key: `k${draw(draw(4) === 0 ? 60 : 5)}` }
}

function batchOf({ producerId, key, marker }: Entry, baseOffset: Offset, timestamp: number): Buffer {
  const header = { producerId, producerEpoch: 0, baseOffset, leaderEpoch: 1 }
  if (marker !== undefined) return buildControlBatch({ ...header, type: marker, coordinatorEpoch: 0, timestamp })
  const records = [{ timestamp, key: Buffer.from(key), value: Buffer.from('v') }]
  return buildBatch({ ...header, records, baseSequence: baseOffset, transactional: producerId >= 0 })
}

test.each(seedsOf(seeds))('read_committed sees exactly the committed records (seed %i)', async (seed) => {
  const simulation = createSimulation({ seed })
  const host = simulation.host('a')
  host.disk.syncUs = [100, 1500]
  const draw = drawing(seed)
  const isCompacted = seed % 3 > 0
  const keys = {
    'cleanup.policy': isCompacted ? 'compact' : 'delete',
    'internal.segment.bytes': 300 + draw(900),
    'min.cleanable.dirty.ratio': 0,
    'delete.retention.ms': draw(20),
  }
  const isReplacing = () => {
    const folder = host.disk.find(`${directory}/orders-0`)
    return folder?.kind === 'directory' && [...folder.entries.keys()].some((name) => name.endsWith('.cleaned'))
  }
  const entries: Entry[] = []
  let highWatermark = 0
  for (let run = 0; run < 8; run++) {
    const logs = await simulation.run(
      openLogs(host.platform, { keys: { 'log.cleaner.backoff.ms': 10, 'log.cleaner.io.buffer.size': 8192 } }),
    )
    const log = await simulation.run(openLog(logs, keys))
    expect(log.logEndOffset).toBeGreaterThanOrEqual(highWatermark)
    entries.length = log.logEndOffset
    log.setHighWatermark(highWatermark)
    const verify = () => simulation.run(check(log, entries, isCompacted, 1 + draw(2000)))
    const truncate = () => truncateTo(log, highWatermark + draw(log.logEndOffset - highWatermark + 1))
    await verify()
    for (let steps = 10 + draw(60); steps > 0; steps--) {
      const action = draw(100)
      if (action < 4) {
        await simulation.run(truncate())
        entries.length = log.logEndOffset
      } else if (action < 5) {
        await simulation.run(deleteBefore(log, draw(highWatermark + 1)))
        await simulation.run(logs.enforceRetention())
      } else if (action < 10) {
        await verify()
      } else if (action < 25) {
        await simulation.runFor(draw(40))
        highWatermark += draw(log.flushedOffset - highWatermark + 1)
        log.setHighWatermark(highWatermark)
      } else {
        entries.push(drawEntry(draw))
        log.appendAsFollower(batchOf(entries.at(-1)!, log.logEndOffset, host.platform.clock.now()))
      }
    }
    const interrupted = draw(4)
    if (interrupted === 0) void logs.close().catch(() => {})
    if (interrupted === 1) void truncate().catch(() => {})
    if (interrupted === 2) for (let i = 0; i < 50 && !isReplacing(); i++) await simulation.runFor(1)
    await simulation.runFor(draw(150) / 10)
    host.crash()
    host.restart()
  }
})
