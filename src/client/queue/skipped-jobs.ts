import { partitionName, RookeryError, suggested } from '../../foundation/base/index.ts'
import { type Cluster, earliest, fetchShareOffsets, latest, listOffsets } from '../engine/index.ts'
import { QueueError } from './errors.ts'

/**
 * Notes the records in the partitions that a group has never read. Call it before the first fetch, and its result when
 * the group has chosen its start offsets. That gives a warning if the group has skipped any, and the cluster tells.
 */
export async function watchForSkippedJobs(
  cluster: Cluster,
  groupId: string,
  topics: readonly string[],
): Promise<() => Promise<QueueError | undefined>> {
  const unread = (await unreadRanges(cluster, groupId, topics).catch(unlessBug)) ?? []
  return async () => {
    const offsets = unread.length === 0 ? undefined : await fetchShareOffsets(cluster, groupId).catch(unlessBug)
    if (offsets === undefined) return undefined
    const starts = new Map(offsets.map((each) => [partitionName(each), each.startOffset]))
    // Kafka reports no start offset before the first acknowledgement.
    const startOf = ({ name, end }: (typeof unread)[number]) => starts.get(name) ?? end
    const skipped = unread.filter((each) => startOf(each) > each.first)
    if (skipped.length === 0) return undefined
    // Jobs that arrived after the first look are skipped too, unless another new worker has finished them already.
    const count = skipped.reduce((sum, each) => sum + Math.min(each.end, startOf(each)) - each.first, 0)
    return warningOf(groupId, [...new Set(skipped.map(({ topic }) => topic))], count)
  }
}

async function unreadRanges(cluster: Cluster, groupId: string, topics: readonly string[]) {
  const offsets = await fetchShareOffsets(cluster, groupId)
  const read = new Set(offsets.filter((each) => each.startOffset !== null || each.errorCode !== 0).map(partitionName))
  const unread = (await Promise.all(topics.map((topic) => cluster.topic(topic))))
    .flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })))
    .filter((each) => !read.has(partitionName(each)))
  if (unread.length === 0) return []
  const firsts = await listOffsets(cluster, unread, earliest)
  const ends = await listOffsets(cluster, unread, latest)
  return unread
    .map((each) => ({ topic: each.topic, name: partitionName(each) }))
    .map((each) => ({ ...each, first: firsts.get(each.name) ?? 0, end: ends.get(each.name) ?? 0 }))
}

function warningOf(groupId: string, topics: readonly string[], count: number): QueueError {
  const known = `skips ${count === 1 ? 'the record' : `the ${count} records`} from before its first worker`
  const effect = count > 0 ? known : 'may skip the records that were added while its first worker started'
  const command = suggested`rookery groups reset-offsets ${groupId} --topic ${topics} --to beginning --execute`
  const message = `Group ${groupId} is new to ${topics.join(', ')}, and ${effect}. To run them, stop its workers and run \`${command}\`. Pass from: 'earliest' so that a new group runs them, or from: 'latest' to skip them without this warning`
  return new QueueError('JOBS_SKIPPED', message)
}

function unlessBug(error: unknown): undefined {
  if (error instanceof RookeryError) return undefined
  throw error
}
