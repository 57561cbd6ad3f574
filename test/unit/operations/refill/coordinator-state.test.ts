import { expect, test } from 'vitest'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import { offsetsTopic, shareStateTopic } from '../../../../src/foundation/config/index.ts'
import {
  buildBatch,
  encodeRecordKey,
  encodeVersioned,
  ShareSnapshotValue,
  ShareUpdateKey,
} from '../../../../src/foundation/protocol/index.ts'
import { DecidedCommits, readFormerGroups } from '../../../../src/operations/refill/coordinator-state.ts'
import type { FoundLog } from '../../../../src/operations/refill/found-logs.ts'
import { commitOf, logWith } from './support.ts'

const topicId = `${'A'.repeat(21)}Q` as Uuid

async function groupsIn(log: FoundLog, isDecided = false) {
  const leftOut: string[] = []
  const decided = Object.assign(new DecidedCommits(), { has: () => isDecided })
  const sources = { target: undefined as never, logs: [log], lostIds: new Set<string>() }
  const topics = [{ topicId, formerName: 'orders', name: 'orders' }]
  return { ...(await readFormerGroups(sources, topics, decided, (text) => leftOut.push(text))), leftOut }
}

test('damaged commits are named, and the later ones are read', async () => {
  const batches = [commitOf(1), commitOf(2).fill(1, 70, 75), commitOf(3)]
  expect(await groupsIn(logWith(batches, { topic: offsetsTopic }))).toMatchObject({
    groups: [{ commits: [{ offset: 3 }] }],
    leftOut: [expect.stringContaining('has the offsets 1 to 1')],
  })
})

test.each([
  [true, 2],
  [false, 1],
])(
  'an offset in a transaction without a marker counts only if its commit was decided: %s',
  async (isDecided, offset) => {
    const batches = [
      commitOf(1),
      commitOf(2, { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true }),
    ]
    expect((await groupsIn(logWith(batches, { topic: offsetsTopic }), isDecided)).groups).toMatchObject([
      { commits: [{ offset }] },
    ])
  },
)

test("an update of a share group's state is not taken for its lost snapshot", async () => {
  const key = encodeRecordKey(ShareUpdateKey, { groupId: 'workers', topicId, partition: 0, updateIndex: 0 })
  const value = encodeVersioned(ShareSnapshotValue, 0, {
    ...{ snapshotEpoch: 0, stateEpoch: 0, leaderEpoch: 0, startOffset: 5 },
    ...{ createTimestamp: 1, writeTimestamp: 1, stateBatches: [] },
  })
  const log = logWith([buildBatch({ records: [{ timestamp: 1, key, value }] })], { topic: shareStateTopic })
  expect((await groupsIn(log)).shareGroups).toEqual([])
})
