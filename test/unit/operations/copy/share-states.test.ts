import { expect, test } from 'vitest'
import type { Cluster } from '../../../../src/client/engine/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { ShareStates } from '../../../../src/operations/copy/share-states.ts'

const topicPartition = { topic: 'jobs', partition: 0 }

/** Like Kafka after a reset of the offsets: the state has leader epoch 0, but the highest epoch so far still fences. */
function resetCoordinator(): Cluster {
  const leaderEpoch = 3
  const call = async (api: unknown, request: { topics: { partitions: { leaderEpoch: number }[] }[] }) => {
    const isFenced =
      api !== apis.ReadShareGroupStateSummary && request.topics[0]!.partitions[0]!.leaderEpoch < leaderEpoch
    const errorCode = isFenced ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.NONE
    const state = { errorCode, errorMessage: null, stateEpoch: 2, leaderEpoch: 0, startOffset: 5, stateBatches: [] }
    return { results: [{ partitions: [state] }] }
  }
  return {
    retrying: (work: () => unknown) => work(),
    refresh: async () => ({
      topics: [{ errorCode: 0, topicId: 'id', partitions: [{ partitionIndex: 0, leaderEpoch }] }],
    }),
    any: async () => ({ callVersion: async () => ({ coordinators: [{ errorCode: 0, nodeId: 1 }] }) }),
    broker: async () => ({ call }),
  } as unknown as Cluster
}

test('the state of a share group is read after Kafka has reset it', async () => {
  expect(await new ShareStates(resetCoordinator()).read('workers', topicPartition)).toEqual({
    startOffset: 5,
    states: [],
  })
})

test('the state of a share group is written to a partition that has had several leaders', async () => {
  const states = [{ firstOffset: 6, lastOffset: 6, deliveryState: 2, deliveryCount: 1 }]
  expect(
    await new ShareStates(resetCoordinator()).write('workers', { ...topicPartition, startOffset: 5, states }),
  ).toBe(true)
})
