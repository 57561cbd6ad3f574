/** A topic keeps its finished jobs after their group is deleted. The broker remembers how far that group had got. */
import { chunksOf, type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import {
  type Cluster,
  earliest,
  expectNoError,
  groupsWithConfigs,
  isMissingApi,
  isPermissionFault,
  listOffsets,
} from '../engine/index.ts'

/** The group had finished all records below `startOffset`, and none from `endOffset` on. */
interface DeletionMark extends TopicPartition {
  readonly startOffset: Offset
  readonly endOffset: Offset
}

const groupsPerRequest = 100

/** The marks of these groups in the partitions that still have a record which one had finished. Kafka keeps none. */
export async function deletionMarksOf(
  cluster: Cluster,
  groupIds: readonly string[],
  topicNames: readonly string[],
): Promise<DeletionMark[]> {
  const topics = topicNames.map((topicName) => ({ topicName, partitions: [] }))
  const marks: DeletionMark[] = []
  for (const some of topics.length === 0 ? [] : chunksOf(groupIds, groupsPerRequest)) {
    const request = { groups: some.map((groupId) => ({ groupId, topics })), asksLeader: true, asksDeletions: true }
    await cluster.retrying(async () => {
      const { groups } = await (await cluster.any()).call(apis.DescribeShareGroupOffsets, request)
      for (const { groupId, topics } of groups)
        for (const { topicName: topic, partitions } of topics)
          for (const { partitionIndex: partition, deletedStartOffset, deletedEndOffset, errorCode } of partitions) {
            expectNoError(`Offsets of group ${groupId}`, errorCode)
            if (deletedEndOffset > 0)
              marks.push({ topic, partition, startOffset: deletedStartOffset, endOffset: deletedEndOffset })
          }
    })
  }
  const partitions = [...new Map(marks.map((each) => [partitionName(each), each])).values()]
  const firsts = marks.length === 0 ? undefined : await listOffsets(cluster, partitions, earliest)
  return marks.filter((each) => firsts!.get(partitionName(each))! < each.endOffset)
}

/**
 * The marks of any group in a topic. A deleted group is found by its settings, which its workers have made and which outlast
 * it. A user who may not list those finds only `groupId`.
 */
export async function anyDeletionMarksOf(cluster: Cluster, topic: string, groupId: string | null) {
  const unlessHidden = (error: unknown) =>
    isPermissionFault(error) || isMissingApi(error) ? [] : Promise.reject(error)
  const others = await cluster.retrying(() => groupsWithConfigs(cluster)).catch(unlessHidden)
  return await deletionMarksOf(cluster, [...new Set([groupId ?? topic, ...others])], [topic])
}
