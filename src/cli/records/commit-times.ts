import { groupRecordCodec } from '../../broker/coordinators/group/index.ts'
import {
  type Cluster,
  type FetchedRecord,
  Fetcher,
  type GroupDescription,
  type GroupOffset,
  rangesFromEnd,
  startingOffsets,
} from '../../client/engine/index.ts'
import { partitionName, RookeryError, type TopicPartition } from '../../foundation/base/index.ts'
import { offsetsTopic, partitionFor } from '../../foundation/config/index.ts'

/** The search gives up after so many records, over all partitions. */
const maxSearchedRecords = 500_000
const stepRecords = 1000

/**
 * Finds when offsets were last committed, in milliseconds since 1970. No API tells this, so the groups' topic is read backwards.
 * An offset has no entry if its commit is too far back, or the topic cannot be read.
 */
export async function findCommitTimes(
  cluster: Cluster,
  groups: readonly GroupDescription[],
): Promise<ReadonlyMap<GroupOffset, number>> {
  const times = new Map<GroupOffset, number>()
  try {
    const { partitions } = await cluster.topic(offsetsTopic)
    const byPartition = Map.groupBy(groups, ({ groupId }) => partitionFor(groupId, partitions.length))
    for (const [partition, stored] of byPartition) {
      const found = await search(
        cluster,
        { topic: offsetsTopic, partition },
        stored,
        maxSearchedRecords / byPartition.size,
      )
      for (const [offset, time] of found) times.set(offset, time)
    }
  } catch (error) {
    if (!(error instanceof RookeryError)) throw error
  }
  return times
}

async function search(
  cluster: Cluster,
  topicPartition: TopicPartition,
  groups: readonly GroupDescription[],
  maxRecords: number,
): Promise<ReadonlyMap<GroupOffset, number>> {
  const wanted = new Map<string, GroupOffset>()
  for (const { groupId, offsets } of groups) {
    for (const each of offsets)
      if (each.committedOffset !== null) wanted.set(commitName(groupId, each, each.committedOffset), each)
  }
  const times = new Map<GroupOffset, number>()
  let count = 0
  const onRecords = async (records: readonly FetchedRecord[]) => {
    for (const { key, value } of records) {
      const record = key === null ? undefined : groupRecordCodec.decode(key, value)
      if (record?.kind !== 'offset' || record.value === null) continue
      const offset = wanted.get(commitName(record.groupId, record, record.value.offset))
      if (offset !== undefined) times.set(offset, Math.max(times.get(offset) ?? 0, record.value.commitTimestampMs))
    }
    count += records.length
    return records.length
  }
  const whole = (await startingOffsets(cluster, [topicPartition], { kind: 'beginning' }))[0]!
  for (const range of rangesFromEnd(whole, stepRecords)) {
    if (times.size === wanted.size || count >= maxRecords) break
    await new Fetcher(cluster, [range], { onRecords, onOutOfRange: () => undefined }).run()
  }
  return times
}

function commitName(groupId: string, topicPartition: TopicPartition, offset: number): string {
  return `${partitionName(topicPartition)} ${offset} ${groupId}`
}
