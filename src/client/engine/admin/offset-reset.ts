import { isTimeInSeconds, partitionName, type TopicPartition, UsageError } from '../../../foundation/base/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'
import { isShareGroup } from '../membership.ts'
import { commitOffsets, commitShift } from '../offset-commit.ts'
import { byTopicAndPartition, earliest, latest, listOffsets } from '../offsets.ts'
import { beyondEndText, type Froms, missingPartition, parseFroms, startingOffsetsEach } from '../starting-offsets.ts'
import { type CommittedOffset, fetchCommitted } from './groups.ts'
import { activeGroupError, alterShareOffsets, fetchShareOffsets } from './share-offsets.ts'

export interface OffsetReset extends TopicPartition {
  /** Null: nothing is committed. */
  readonly committedOffset: number | null
  /** Within the partition: between its first offset and its end. */
  readonly newOffset: number
  /** Records between the new offset and the end. */
  readonly lag: number
  /** Text to store with the offset; empty when left out. */
  readonly metadata?: string | null
}

/**
 * Computes a group's new offsets for the partitions of `topics` that `to` names. Without topics, uses those with committed
 * offsets, and those that `to` names by number. Changes nothing. Throws `UsageError` for a partition that no topic has. As in
 * Kafka's tool, a partition ends at its high watermark, also beside an open transaction.
 */
export async function planReset(
  cluster: Cluster,
  groupId: string,
  topics: readonly string[],
  to: Froms,
): Promise<readonly OffsetReset[]> {
  await cluster.tryConfirmView([...new Set(topics)])
  const committed = await fetchPositions(cluster, groupId)
  const committedBy = new Map(committed.map((each) => [partitionName(each), each.committedOffset]))
  const topicPartitions: TopicPartition[] = []
  for (const topic of new Set(topics.length > 0 ? topics : committed.map((each) => each.topic))) {
    const { partitions } = await cluster.topic(topic)
    for (const { partition } of partitions) {
      const isNamed = 'byPartition' in to && to.byPartition.has(partition)
      const isWanted = topics.length > 0 || isNamed || committedBy.has(partitionName({ topic, partition }))
      if (isWanted) topicPartitions.push({ topic, partition })
    }
  }
  const missing = missingPartition(to, 1 + Math.max(-1, ...topicPartitions.map(({ partition }) => partition)))
  if (missing !== undefined && topicPartitions.length > 0) {
    const names = [...new Set(topicPartitions.map(({ topic }) => topic))].join(', ')
    // `13:30` is offset 30 in partition 13.
    const hint = 'byPartition' in to && to.byPartition.size === 1 && missing < 24 ? '. A time needs its date' : ''
    throw new UsageError(`Partition ${missing} does not exist in ${names}${hint}`)
  }
  const firsts = await listOffsets(cluster, topicPartitions, earliest)
  const ranges = await startingOffsetsEach(cluster, topicPartitions, to, 0)
  return ranges.map(({ topic, partition, nextOffset, endOffset }) => {
    const name = partitionName({ topic, partition })
    const newOffset = Math.min(Math.max(nextOffset, firsts.get(name) ?? 0), endOffset)
    return { topic, partition, committedOffset: committedBy.get(name) ?? null, newOffset, lag: endOffset - newOffset }
  })
}

/**
 * Moves the committed offset by `count`, within the partition. `toBeginning` is a reset to the beginning, which tells both
 * ends of the partition. Without a committed offset, the count starts at the end.
 */
export function shiftedReset(toBeginning: OffsetReset, count: number): OffsetReset {
  const { committedOffset, newOffset: firstOffset, lag } = toBeginning
  const endOffset = firstOffset + lag
  const newOffset = Math.min(Math.max((committedOffset ?? endOffset) + count, firstOffset), endOffset)
  return { ...toBeginning, newOffset, lag: endOffset - newOffset }
}

/** Computes the resets that give group `target` the offsets of `source`, in `topics` or in all topics. Changes nothing. */
export async function planCopy(
  cluster: Cluster,
  source: string,
  target: string,
  topics: readonly string[],
): Promise<readonly OffsetReset[]> {
  await cluster.tryConfirmView([...new Set(topics)])
  const copied = (await fetchPositions(cluster, source))
    .filter(({ topic }) => topics.length === 0 || topics.includes(topic))
    .sort(byTopicAndPartition)
  const before = new Map(
    (await fetchPositions(cluster, target)).map((each) => [partitionName(each), each.committedOffset]),
  )
  const ends = await listOffsets(cluster, copied, latest, 0)
  return copied.map(({ topic, partition, committedOffset: newOffset, metadata }) => ({
    topic,
    partition,
    committedOffset: before.get(partitionName(topic, partition)) ?? null,
    newOffset,
    lag: Math.max(0, (ends.get(partitionName(topic, partition)) ?? 0) - newOffset),
    metadata,
  }))
}

/** A group's committed offsets, or a share group's start offsets. */
async function fetchPositions(cluster: Cluster, groupId: string): Promise<readonly CommittedOffset[]> {
  if (!(await isShareGroup(cluster, groupId))) return await fetchCommitted(cluster, groupId, false)
  return (await fetchShareOffsets(cluster, groupId)).flatMap(({ topic, partition, startOffset, errorCode }) => {
    if (startOffset !== null)
      return [{ topic, partition, committedOffset: startOffset, committedLeaderEpoch: -1, metadata: null }]
    expectNoError(`Offset of group ${groupId} in ${partitionName({ topic, partition })}`, errorCode)
    return []
  })
}

/**
 * Commits `resets` for a group that has no members, or sets a share group's start offsets. With `asShareGroup`, a missing group
 * becomes a share group. Throws `RequestRefusedError`.
 */
export async function applyReset(
  cluster: Cluster,
  groupId: string,
  resets: readonly (TopicPartition & Pick<OffsetReset, 'newOffset' | 'metadata'>)[],
  { isShift = false, asShareGroup = false } = {},
): Promise<void> {
  if (asShareGroup || (await isShareGroup(cluster, groupId))) return await alterShareOffsets(cluster, groupId, resets)
  const commits = resets.map(({ topic, partition, newOffset: offset, metadata = '' }) => ({
    topic,
    partition,
    offset,
    metadata,
  }))
  const commit = isShift ? commitShift : commitOffsets
  if (!(await commit(cluster, groupId, commits))) throw activeGroupError(groupId)
}

/** Like `parseFroms`, but refuses a time in the future, which would skip every unread record. */
export function parseResetTarget(option: string, text: string, nowMs: number): Froms {
  const target = parseFroms(option, text, nowMs)
  const froms = 'all' in target ? [target.all] : [...target.byPartition.values()]
  // A day allows for a clock or a time zone that differs from the producers'.
  if (froms.some((from) => from.kind === 'time' && from.timestamp > nowMs + 86_400_000))
    throw new UsageError(`${option} ${text} lies in the future. To skip all records, reset to latest`)
  return target
}

/**
 * One offset for all partitions may rightly pass the shorter ones, and the result then says so. Any other offset beyond an end
 * is a mistake that would skip every unread record, and throws `UsageError`.
 */
export function checkResetEnds(to: Froms, resets: readonly OffsetReset[]): string | undefined {
  const ends = resets.map((each) => ({ ...each, endOffset: each.newOffset + each.lag }))
  const beyond = beyondEndText(to, ends)
  const offset = 'all' in to && to.all.kind === 'offset' ? to.all.offset : Infinity
  const fitsLongerPartition = !isTimeInSeconds(offset) && ends.some(({ endOffset }) => endOffset >= offset)
  if (beyond !== undefined && !fitsLongerPartition) throw new UsageError(beyond)
  return beyond
}
