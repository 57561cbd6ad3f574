import {
  beyondEndText,
  type Cluster,
  deleteRecords,
  earliest,
  type Froms,
  listOffsets,
  missingPartition,
  missingText,
  parseFroms,
  startingOffsetsEach,
} from '../../client/engine/index.ts'
import { requireNoUnfinishedJobs } from '../../client/jobs/index.ts'
import { partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { UsageError } from '../exit.ts'
import { note, show, table } from '../terminal/output.ts'

export interface DeleteRecordsOptions extends ClusterCommandOptions {
  readonly before: string
  /** All when left out. */
  readonly partition?: readonly number[]
  readonly execute?: boolean
  readonly force?: boolean
}

interface Deletion extends TopicPartition {
  readonly firstOffset: number
  readonly newFirstOffset: number
  readonly endOffset: number
}

/** Shows the new first offset of each partition, and deletes the records below it only on request. */
export async function deleteRecordsBefore(topics: readonly string[], options: DeleteRecordsOptions): Promise<void> {
  const before = parseFroms('--before', options.before, Date.now())
  const executed = options.execute === true
  await withCluster(options, async (cluster) => {
    const partitions = await planDeletions(cluster, topics, before, options.partition)
    const cuts = partitions
      .filter(({ firstOffset, newFirstOffset }) => newFirstOffset > firstOffset)
      .map((each) => ({ ...each, beforeOffset: each.newFirstOffset }))
    if (options.force !== true) await requireNoUnfinishedJobs(cluster, cuts)
    if (executed) await deleteRecords(cluster, cuts)
    await show(options, { executed, partitions }, () =>
      table(
        [
          { title: 'TOPIC', value: (each) => each.topic },
          { title: 'PARTITION', value: (each) => each.partition },
          { title: 'FIRST OFFSET', value: (each) => each.firstOffset },
          { title: executed ? 'NEW FIRST OFFSET' : 'WOULD BE', value: (each) => each.newFirstOffset },
          { title: 'END OFFSET', value: (each) => each.endOffset },
        ],
        partitions,
      ),
    )
    if (!executed) note('Nothing was changed; --execute deletes the records before these offsets')
  })
}

async function planDeletions(
  cluster: Cluster,
  topics: readonly string[],
  before: Froms,
  only: readonly number[] | undefined,
): Promise<Deletion[]> {
  await cluster.tryConfirmView([...new Set(topics)])
  const topicPartitions: TopicPartition[] = []
  for (const topic of new Set(topics)) {
    const { partitions } = await cluster.topic(topic)
    const missing = missingPartition(before, partitions.length) ?? only?.find((each) => each >= partitions.length)
    if (missing !== undefined) throw new UsageError(missingText(topic, missing, partitions.length))
    for (const { partition } of partitions)
      if (only?.includes(partition) ?? true) topicPartitions.push({ topic, partition })
  }
  const firsts = await listOffsets(cluster, topicPartitions, earliest)
  const ranges = await startingOffsetsEach(cluster, topicPartitions, before)
  // Such an offset is a mistake, and capping it would delete everything.
  const beyond = beyondEndText(before, ranges)
  if (beyond !== undefined) throw new UsageError(beyond)
  return ranges.map(({ nextOffset, endOffset, ...topicPartition }) => {
    const firstOffset = firsts.get(partitionName(topicPartition)) ?? 0
    return { ...topicPartition, firstOffset, newFirstOffset: Math.max(firstOffset, nextOffset), endOffset }
  })
}
