/** A topic keeps its finished jobs after their group is deleted. The broker remembers how far that group had got. */
import { chunksOf, type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import { type Cluster, earliest, expectNoError, listOffsets, rememberedGroupsOf } from '../engine/index.ts'

/** The group had finished all records below `startOffset`, and none from `endOffset` on. */
interface DeletionMark extends TopicPartition {
  readonly groupId: string
  readonly startOffset: Offset
  readonly endOffset: Offset
}

const groupsPerRequest = 100

/**
 * The marks of all deleted groups in the partitions that still have a record which one had finished. Kafka keeps none. A broker
 * of 0.15 cannot find them by their topic, so `ownGroupId` is always asked for.
 */
export async function deletionMarksOf(
  cluster: Cluster,
  topicName: string,
  ownGroupId: string,
): Promise<DeletionMark[]> {
  const groupIds = [...new Set([ownGroupId, ...(await rememberedGroupsOf(cluster, topicName))])]
  const topics = [{ topicName, partitions: [] }]
  const marks: DeletionMark[] = []
  for (const some of chunksOf(groupIds, groupsPerRequest)) {
    const request = { groups: some.map((groupId) => ({ groupId, topics })), asksLeader: true, asksDeletions: true }
    await cluster.retrying(async () => {
      const { groups } = await (await cluster.any()).call(apis.DescribeShareGroupOffsets, request)
      for (const { groupId, topics } of groups)
        for (const { topicName: topic, partitions } of topics)
          for (const { partitionIndex: partition, deletedStartOffset, deletedEndOffset, errorCode } of partitions) {
            expectNoError(`Offsets of group ${groupId}`, errorCode)
            if (deletedEndOffset > 0)
              marks.push({ groupId, topic, partition, startOffset: deletedStartOffset, endOffset: deletedEndOffset })
          }
    })
  }
  const partitions = [...new Map(marks.map((each) => [partitionName(each), each])).values()]
  const firsts = marks.length === 0 ? undefined : await listOffsets(cluster, partitions, earliest)
  return marks.filter((each) => firsts!.get(partitionName(each))! < each.endOffset)
}
