import { expect, test } from 'vitest'
import { type Cluster, RequestRefusedError } from '../../../../src/client/engine/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { translatedJobs } from '../../../../src/operations/copy/share-groups.ts'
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

test('a user who was denied does not ask again, and another refusal is thrown', async () => {
  const asked: number[] = []
  const refusing = (errorCode: number) => {
    const broker = async () => {
      asked.push(errorCode)
      throw new RequestRefusedError('State', errorCode)
    }
    return new ShareStates({ ...resetCoordinator(), broker } as unknown as Cluster)
  }
  const denied = refusing(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  for (const groupId of ['first', 'second']) expect(await denied.read(groupId, topicPartition)).toBeNull()
  expect(asked).toHaveLength(1)
  await expect(refusing(ErrorCode.INVALID_REQUEST).read('workers', topicPartition)).rejects.toThrow('INVALID_REQUEST')
})

test('the brokers are tried in turn for a group id that fits into no request for a coordinator', async () => {
  const sound = resetCoordinator()
  const cluster = {
    ...sound,
    addresses: new Map([
      [3, {}],
      [2, {}],
    ]),
    retrying: (work: () => Promise<unknown>) => work().catch(work),
    broker: async (nodeId: number) =>
      nodeId === 3 ? sound.broker(nodeId) : Promise.reject(new RequestRefusedError('State', ErrorCode.NOT_COORDINATOR)),
  } as unknown as Cluster
  expect(await new ShareStates(cluster).read('g'.repeat(32_767), topicPartition)).toMatchObject({ startOffset: 5 })
})

test('a share group gets no position in a partition that was not copied', () => {
  expect(translatedJobs({ ...topicPartition, startOffset: 5, states: [] }, () => undefined)).toBeUndefined()
})
