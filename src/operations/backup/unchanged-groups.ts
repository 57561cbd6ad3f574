/**
 * Finds the consumer groups whose offsets are still those of the last snapshot. One-off group ids stay for a year, and to
 * fetch the offsets of each would take most of a backup's time.
 *
 * Every change of an offset is a record in the group's partition of `__consumer_offsets`. So a snapshot notes a mark for each
 * of those partitions, before it fetches their groups. While a mark stays the same, so do the groups' offsets.
 */
import { type Cluster, featuresOf, type GroupListing, latest, tryListOffsets } from '../../client/engine/index.ts'
import { partitionName } from '../../foundation/base/index.ts'
import { offsetsTopic, partitionFor } from '../../foundation/config/index.ts'
import { crc32c } from '../../foundation/protocol/index.ts'
import type { SourceTopic } from '../copy/index.ts'
import type { Snapshot } from './format/index.ts'

export type MarkedTopic = Pick<SourceTopic, 'name' | 'topicId' | 'partitionCount'>
/** By partition of `__consumer_offsets`. Null if its end could not be read. */
type Marks = readonly (string | null)[]

/** So many groups fit into one OffsetFetch, which costs no more than the marks. */
const maxUnmarkedGroups = 500

/**
 * A mark covers the partition's end, and its leader epoch, since a new leader may have cut the log. It also covers the groups
 * that this user sees there, and the sizes of `topics`, since a group has the offset 0 in an added partition without a commit.
 * The result is empty if the source gives no marks.
 */
export async function readGroupMarks(
  source: Cluster,
  topics: readonly MarkedTopic[],
  listing: readonly GroupListing[],
): Promise<Marks> {
  if (listing.length <= maxUnmarkedGroups) return []
  // Only Rookery has this feature. Kafka's coordinator may answer from a state that is older than the partition's end.
  const { supported } = await source.retrying(async () => await featuresOf(await source.any()))
  if (!supported.has('schedule.version')) return []
  const { topicId, partitions = [] } = (await source.retrying(() => source.refresh([offsetsTopic]))).topics[0] ?? {}
  if (partitions.length === 0) return []
  const logs = partitions.map((_, partition) => ({ topic: offsetsTopic, partition }))
  const epochs = logs.map((log) => source.leaderEpochOf(log))
  const ends = await tryListOffsets(source, logs, latest, 0)
  const groups = Map.groupBy(listing, ({ groupId }) => partitionFor(groupId, logs.length))
  const ofTopics = checksumOf([topicId, topics.map((topic) => [topic.topicId, topic.partitionCount])])
  return logs.map((log, partition) => {
    const endOffset = ends.get(partitionName(log))
    if (typeof endOffset !== 'number') return null
    const ofGroups = checksumOf(groups.get(partition)?.map(({ groupId }) => groupId) ?? [])
    return `${epochs[partition]} ${endOffset} ${ofGroups} ${ofTopics}`
  })
}

/** Tells whether `base` has a group's current offsets in `topics`. */
export function unchangedSince(
  base: Snapshot | undefined,
  topics: readonly MarkedTopic[],
  marks: Marks,
): (groupId: string) => boolean {
  const earlier = base?.groupMarks
  if (earlier === undefined || marks.length === 0) return () => false
  // A topic that failed in that run, or that another job has saved since, has its offsets from another time.
  const savedMs = new Map(base!.topics.map(({ topicId, timeMs }) => [topicId, timeMs]))
  if (topics.some(({ topicId }) => savedMs.get(topicId) !== earlier.timeMs)) return () => false
  const isSame = marks.map((mark, partition) => mark !== null && mark === earlier.partitions[partition])
  return (groupId) => isSame[partitionFor(groupId, marks.length)]!
}

function checksumOf(value: object): number {
  return crc32c(Buffer.from(JSON.stringify(value)))
}
