import { expect, test } from 'vitest'
import { shareRecordCodec } from '../../../../../src/broker/coordinators/share/records.ts'
import { SharePartition } from '../../../../../src/broker/coordinators/share/share-partition.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { mergeBatches } from '../../../../../src/foundation/jobs/index.ts'

const span = (firstOffset: number, lastOffset: number) => ({ firstOffset, lastOffset })
const acknowledged = { deliveryState: 2, deliveryCount: 0 }

function store(state: SharePartition) {
  const write = state.beginWrite()
  state.onStored(write.writeId)
  return write
}

test("cleared offsets are stored as acknowledged, with a tagged field behind Kafka's", () => {
  const { key } = shareRecordCodec.encode({ key: { groupId: 'g', topicId: zeroUuid, partition: 0 }, value: null })
  const batch = `${'0000000000000007'.repeat(2)}020000${'01914e08'}0000000000000009`
  const value = Buffer.from(`0000${'00'.repeat(36)}02${batch}00`, 'hex')
  const batches = shareRecordCodec.decode(key, value)!.value!.stateBatches
  expect(batches).toMatchObject([{ ...span(7, 7), ...acknowledged, clearedUntilMs: 9 }])
  const state = new SharePartition(7, batches)
  expect([state.startOffset, state.nextOffset(0, 10), state.cleared]).toMatchObject([7, 8, [span(7, 7)]])
})

test('one write clears a backlog of any size around a running job, and the start offset waits for its release', () => {
  const state = new SharePartition(0, [])
  state.acquire([{ ...span(2, 2), deliveryCount: 1 }], 'ann', 0, 1000)
  expect([state.clear([span(0, 999_999)], 'available', 9), state.cleared]).toEqual([999_999, []])
  expect(store(state)).toMatchObject({ startOffset: 0, stateBatches: [span(0, 1), span(3, 999_999)] })
  expect([state.lockCount, state.nextOffset(0, 10)]).toEqual([1, 1_000_000])
  expect([state.releaseCleared([span(0, 5)]), state.releaseCleared([span(0, 5)])]).toEqual([true, false])
  expect([store(state).startOffset, state.cleared, state.isHolder('ann')]).toMatchObject([2, [span(6, 999_999)], true])
})

test('a late write does not make released offsets cleared again, or cleared ones available', () => {
  const stages = [{ deliveryState: 0, deliveryCount: 3 }, { ...acknowledged, clearedUntilMs: 9 }, acknowledged]
  for (const index of [0, 1]) {
    const [earlier, later] = [[{ ...span(0, 0), ...stages[index]! }], [{ ...span(0, 0), ...stages[index + 1]! }]]
    expect([mergeBatches(earlier, later, 0), mergeBatches(later, earlier, 0)]).toEqual([later, later])
  }
})
