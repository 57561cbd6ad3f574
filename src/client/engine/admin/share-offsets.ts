import type { TopicPartition } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerCalls } from '../connection.ts'
import { expectNoError, RequestRefusedError } from '../errors.ts'
import { expectOffsetsStored } from '../stored-offsets.ts'
import { noFence, type WriteFence } from '../write-fence.ts'

/** A share group's progress in one partition. */
export interface ShareOffset extends TopicPartition {
  /** All records before it are finished. Null if the group has not read the partition, or its state cannot be read. */
  readonly startOffset: number | null
  /** The unfinished records. Null if unknown. */
  readonly lag: number | null
  readonly errorCode: number
}

/** One result for each group. With `only`, it has just those partitions. */
export async function askShareOffsets(
  coordinator: BrokerCalls,
  groupIds: readonly string[],
  only: readonly { topicName: string; partitions: readonly number[] }[] | null = null,
) {
  const groups = groupIds.map((groupId) => ({ groupId, topics: only }))
  const response = await coordinator.call(apis.DescribeShareGroupOffsets, { groups })
  return response.groups.map(({ groupId, errorCode, errorMessage, topics }) => {
    const offsets = topics.flatMap(({ topicName: topic, partitions }) =>
      partitions.map(
        ({ partitionIndex: partition, startOffset, lag, errorCode }): ShareOffset => ({
          topic,
          partition,
          startOffset: startOffset < 0 ? null : startOffset,
          lag: lag < 0 ? null : lag,
          errorCode,
        }),
      ),
    )
    return { groupId, errorCode, errorMessage, offsets }
  })
}

/** Throws `RequestRefusedError` for the group. A partition's error is in its result. */
export function fetchShareOffsets(cluster: Cluster, groupId: string): Promise<readonly ShareOffset[]> {
  return cluster.retrying(async () => {
    const group = (await askShareOffsets(await cluster.coordinatorOf(groupId), [groupId]))[0]!
    expectNoError(`Offsets of group ${groupId}`, group.errorCode, group.errorMessage)
    return group.offsets
  })
}

/** Sets the start offsets of a share group without members. Throws `RequestRefusedError`. */
export async function alterShareOffsets(
  cluster: Cluster,
  groupId: string,
  resets: readonly (TopicPartition & { readonly newOffset: number })[],
  fence: WriteFence = noFence,
): Promise<void> {
  const topics = [...Map.groupBy(resets, ({ topic }) => topic)].map(([topicName, own]) => ({
    topicName,
    partitions: own.map(({ partition, newOffset }) => ({ partitionIndex: partition, startOffset: newOffset })),
  }))
  await cluster.retrying(async () => {
    const coordinator = await cluster.coordinatorOf(groupId)
    const mirrorFence = await fence(topics.map(({ topicName }) => topicName))
    const response = await coordinator.call(apis.AlterShareGroupOffsets, { groupId, topics, mirrorFence })
    if (response.errorCode === ErrorCode.NON_EMPTY_GROUP) throw activeGroupError(groupId)
    expectNoError(`Group ${groupId}`, response.errorCode, response.errorMessage)
    const results = response.responses.flatMap(({ topicName: topic, partitions }) =>
      partitions.map((result) => ({ ...result, topic, partition: result.partitionIndex })),
    )
    expectOffsetsStored(groupId, results)
  })
}

export function activeGroupError(groupId: string): RequestRefusedError {
  const message = 'The group has active members: stop them first'
  return new RequestRefusedError(`Group ${groupId}`, ErrorCode.NON_EMPTY_GROUP, message)
}
