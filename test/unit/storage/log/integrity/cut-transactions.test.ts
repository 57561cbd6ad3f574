import { describe, expect, test } from 'vitest'
import type { LeaderEpoch } from '../../../../../src/foundation/base/index.ts'
import { BatchView, buildControlBatch, readMarker } from '../../../../../src/foundation/protocol/index.ts'
import type { PartitionLog } from '../../../../../src/storage/log/index.ts'
import { DiskStage, oldId } from '../directory/stage.ts'
import { appended, batchOf, directory, idempotent, inCluster, type Keys, readAll } from '../support.ts'
import { readCommitted } from '../transaction-support.ts'
import { fileOf, kill, lose, plan, repair } from './repair-stage.ts'

const data = (text: string, sequence = 0) => batchOf(1, text, { ...idempotent(7, 0, sequence), transactional: true })
const plain = () => batchOf(1, 'a plain record')
const marker = (type: 'commit' | 'abort') =>
  buildControlBatch({ type, producerId: 7, producerEpoch: 0, coordinatorEpoch: 3, timestamp: 1 })
const leaderEpoch = 2 as LeaderEpoch

async function write(stage: DiskStage, log: PartitionLog, batches: readonly Buffer[]): Promise<void> {
  for (const batch of batches) appended(log, batch, { origin: 'coordinator', leaderEpoch })
  await stage.write(log, 0)
}

async function stoppedAfter(batches: readonly Buffer[], end: 'stop' | 'kill', keys: Keys = {}): Promise<DiskStage> {
  const stage = await DiskStage.start()
  await write(stage, await stage.open(oldId, keys), batches)
  if (end === 'stop') await stage.run(stage.logs.close())
  else kill(stage)
  return stage
}

/** Starts the node, lets the producer commit one more transaction, and returns what a consumer then gets. */
async function valuesAfterNextCommit(stage: DiskStage, sequence = 1): Promise<(string | null)[]> {
  await stage.start()
  const log = await stage.open(oldId)
  log.assignEpochStart(leaderEpoch)
  await write(stage, log, [data('next', sequence), marker('commit')])
  return (await stage.run(readCommitted(log))).map(({ value }) => value)
}

describe.each(['stop', 'kill'] as const)('after a %s, a repair that cuts', (end) => {
  test.each([
    ['an abort marker', [plain(), marker('abort')], 'abort', ['next-0']],
    [
      'a commit marker',
      [plain(), marker('commit'), data('later', 1), marker('abort')],
      'commit',
      ['first-0', 'next-0'],
    ],
    ['a damaged abort marker', [marker('abort'), data('later', 1), marker('commit')], /abort|unknown/, ['next-0']],
    ['no marker', [plain(), plain()], 'open', ['first-0', 'next-0']],
  ])("%s off gives the transaction's remaining records their own result", async (_, rest, result, values) => {
    const stage = await stoppedAfter([data('first'), ...rest.map((batch) => Buffer.from(batch))], end)
    stage.disk.flipBit(fileOf(0), data('first').length + 65)
    const transactions = [{ producerId: 7, firstOffset: 0, result: expect.stringMatching(result) }]
    expect((await plan(stage)).partitions).toMatchObject([{ action: 'cut', transactions }])
    await repair(stage)
    expect(await valuesAfterNextCommit(stage)).toEqual(values)
  })
})

test('a replica appends a cut marker only when it leads, and remembers it until then', async () => {
  const stage = await stoppedAfter([data('first'), plain(), marker('abort')], 'stop')
  stage.disk.flipBit(fileOf(0), data('first').length + 65)
  await repair(stage)
  expect(`${stage.bytesOf(`${directory}/replica-marks-checkpoint`)}`).toMatch(
    /^orders 0 .*ending=7@0@abort resumes=3$/m,
  )
  await stage.start()
  expect((await stage.open(oldId)).logEndOffset).toBe(1)
  await stage.run(stage.logs.close())
  expect(await valuesAfterNextCommit(stage)).toEqual(['next-0'])
  await stage.run(stage.logs.close())
  expect(stage.filesWith(/ending=/)).toEqual([])
})

test.each(['start', 'repair', 'repair that accepts the loss'])(
  'after the loss of the segment with an abort marker, a %s serves no aborted record and every later one',
  async (step) => {
    const batches = [data('aborted'), marker('abort'), data('committed', 1), marker('commit')]
    const stage = await stoppedAfter(batches, 'stop', { 'internal.segment.bytes': 120 })
    lose(stage, /01\.log$/)
    if (step !== 'start') await repair(stage, step !== 'repair')
    expect(await valuesAfterNextCommit(stage, 2)).toEqual(['committed-0', 'next-0'])
  },
)

test.each([
  ['a start', 'abort', 'file'],
  ['a repair', 'abort', 'file'],
  ['a repair', 'commit', 'file'],
  ['a repair', 'abort', 'end'],
  ['a repair', 'commit', 'end'],
] as const)(
  '%s puts the %s marker that was lost with the %s of a segment back, for copies of the log',
  async (step, type, lost) => {
    const large = () => batchOf(1, 'v'.repeat(200))
    const batches = [large(), data('first'), plain(), marker(type), large(), data('second', 1), marker('commit')]
    const stage = await stoppedAfter(batches, 'stop', {
      'internal.segment.bytes': large().length + data('first').length,
    })
    if (lost === 'file') stage.disk.loseFile(fileOf(2))
    else stage.disk.cutFile(fileOf(2), plain().length)
    if (step === 'a repair') {
      expect((await repair(stage, true))[0]).toMatchObject({
        action: 'mark',
        markers: [{ producerId: 7, result: type }],
      })
      expect(await repair(stage, true)).toEqual([])
    }
    await stage.start()
    const log = await stage.open(oldId)
    const markers = (await stage.run(readAll(log))).flatMap((batch) => readMarker(new BatchView(batch))?.result ?? [])
    expect(markers).toEqual([type, 'commit'])
    const values = (await stage.run(readCommitted(log))).map(({ value }) => value)
    expect([values.includes('first-0'), values.includes('second-0')]).toEqual([type === 'commit', true])
  },
)

describe('a start that cuts a log whose recovery point is lost or outdated', () => {
  const checkpoints = /recovery-point|sync-notes|replication-offset/

  test.each([
    ['an abort marker', [plain(), marker('abort')], ['next-0']],
    ['a commit marker', [plain(), marker('commit'), data('later', 1), marker('abort')], ['first-0', 'next-0']],
    ['no marker', [plain(), plain()], ['first-0', 'next-0']],
    ['a torn marker, which the coordinator repeats,', [marker('commit'), plain()], ['first-0', 'next-0']],
  ])("and takes %s along, keeps the transaction's result", async (_, rest, values) => {
    const stage = await stoppedAfter([data('first'), ...rest.map((batch) => Buffer.from(batch))], 'kill')
    lose(stage, checkpoints)
    stage.disk.flipBit(fileOf(0), data('first').length + 65)
    // The result must outlast a crash before the replica leads.
    await stage.start()
    kill(stage)
    expect(await valuesAfterNextCommit(stage)).toEqual(values)
  })

  test('ends a committed transaction, which would otherwise hang', async () => {
    const batches = [data('first'), plain(), marker('commit'), plain()]
    const stage = await stoppedAfter(batches, 'kill', { 'internal.segment.bytes': 120 })
    lose(stage, checkpoints)
    lose(stage, /\.snapshot/)
    stage.disk.flipBit(fileOf(1), 65)
    await stage.start()
    const log = await stage.open(oldId)
    log.assignEpochStart(leaderEpoch)
    await stage.write(log, 0)
    expect((await stage.run(readCommitted(log))).map(({ value }) => value)).toEqual(['first-0'])
  })

  test('and takes a damaged marker along, does not take a later marker for it', async () => {
    const stage = await stoppedAfter([data('first'), marker('abort'), data('later', 1), marker('commit')], 'kill')
    lose(stage, checkpoints)
    stage.disk.flipBit(fileOf(0), data('first').length + 65)
    await stage.start()
    const log = await stage.open(oldId)
    log.assignEpochStart(leaderEpoch)
    expect([log.logEndOffset, log.hasOpenTransactions]).toEqual([1, true])
  })

  test.each([1, 1000])(
    'with flush.messages=%i, and finds committed records missing, guesses no outcome',
    async (count) => {
      const stage = await stoppedAfter([data('first'), marker('abort')], 'stop', { 'flush.messages': count })
      await stage.start()
      kill(stage)
      lose(stage, /recovery-point|sync-notes|\.snapshot|\.txn/)
      stage.disk.cutFile(fileOf(0), data('first').length)
      await stage.start()
      const log = await stage.open(oldId)
      log.assignEpochStart(leaderEpoch)
      expect([log.logEndOffset, log.hasOpenTransactions]).toEqual([1, true])
    },
  )
})

describe("a node's own repair", () => {
  async function repairedBefore(rest: readonly Buffer[]): Promise<DiskStage> {
    const stage = await DiskStage.start({ keys: inCluster })
    await write(stage, await stage.open(oldId), [data('first'), ...rest])
    kill(stage)
    stage.disk.flipBit(fileOf(0), data('first').length + 65)
    await stage.start()
    expect(stage.logs.damageOf('orders', 0)).toMatchObject({ endOffset: 1 })
    await stage.run(stage.logs.repair('orders', 0, () => false))
    return stage
  }

  test.each([
    ['abort', ['next-0']],
    ['commit', ['first-0']],
  ] as const)(
    'keeps a cut %s marker for the case that the replica leads before it has caught up',
    async (type, values) => {
      const stage = await repairedBefore([plain(), marker(type)])
      kill(stage)
      await stage.start()
      const log = await stage.open(oldId)
      log.assignEpochStart(leaderEpoch)
      await write(stage, log, [data('next', 1), marker(type === 'abort' ? 'commit' : 'abort')])
      expect((await stage.run(readCommitted(log))).map(({ value }) => value)).toEqual(values)
    },
  )

  test('aborts nothing on a guess, although the damage may hide a marker', async () => {
    const otherMarker = buildControlBatch({
      type: 'abort',
      producerId: 8,
      producerEpoch: 0,
      coordinatorEpoch: 3,
      timestamp: 1,
    })
    const stage = await repairedBefore([otherMarker, plain()])
    expect(stage.filesWith(/ending=/)).toEqual([])
    const log = await stage.open(oldId)
    log.assignEpochStart(leaderEpoch)
    await write(stage, log, [marker('commit')])
    expect((await stage.run(readCommitted(log))).map(({ value }) => value)).toEqual(['first-0'])
  })
})

test.each(['snapshot', 'txnindex'])(
  'a repair finds the result in the cut marker if the .%s is damaged',
  async (extension) => {
    const stage = await stoppedAfter([data('first'), plain(), marker('abort')], 'stop')
    stage.disk.flipBit(fileOf(0), data('first').length + 65)
    stage.disk.flipBit(stage.filesWith(new RegExp(`\\.${extension}$`)).at(-1)!, 5)
    expect((await plan(stage)).partitions).toMatchObject([{ transactions: [{ producerId: 7, result: 'abort' }] }])
  },
)

describe('a repair that accepts the loss of a segment with an abort marker and a commit marker', () => {
  async function stageWithGap(): Promise<DiskStage> {
    const other = batchOf(1, 'other', { ...idempotent(8, 0, 0), transactional: true })
    const commit = buildControlBatch({
      type: 'commit',
      producerId: 8,
      producerEpoch: 0,
      coordinatorEpoch: 3,
      timestamp: 1,
    })
    const first = [batchOf(1, 'v'.repeat(200)), data('first'), other]
    const batches = [...first, marker('abort'), commit, batchOf(1, 'v'.repeat(250))]
    const stage = await stoppedAfter(batches, 'stop', { 'internal.segment.bytes': Buffer.concat(first).length })
    stage.disk.loseFile(fileOf(3))
    return stage
  }

  test('gives each its own offset', async () => {
    expect((await repair(await stageWithGap(), true))[0]).toMatchObject({
      markers: [
        { producerId: 7, result: 'abort', offset: 3 },
        { producerId: 8, result: 'commit', offset: 4 },
      ],
    })
  })

  test('guesses no result if the transaction index is damaged', async () => {
    const stage = await stageWithGap()
    stage.disk.flipBit(fileOf(3, 'txnindex'), 5)
    expect((await repair(stage, true)).map(({ action }) => action)).not.toContain('mark')
  })
})
