import { partitionName, RookeryError, type TopicPartition } from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import { type GroupConsumerOptions, positionAt, type Start, type Subscription } from '../engine/consumer/index.ts'
import {
  ClientError,
  type Cluster,
  check,
  describeMembership,
  earliest,
  fetchCommitted,
  latest,
  probeOffsets,
  requireValid,
} from '../engine/index.ts'
import { isOffset } from './consume-options.ts'
import type { ConsumeOptions } from './consume-types.ts'

interface Caller {
  throwIfAborted(): void
  onProblem(error: ClientError): void
}

/** Covers an election after the death of a leader. */
const maxLeaderWaitMs = 15_000
/** A running member needs up to 5 s to notice a partition, and a heartbeat or a rebalance to get it. */
const maxMemberWaitMs = 12_000
const pollMs = 250

/**
 * Chooses the start of each assigned partition. For `latest` it notes the ends now. An end that is looked up at the
 * assignment would skip the records that arrive until then, and the first records of every new partition.
 */
export async function startsOf(
  cluster: Cluster,
  subscription: Subscription,
  options: ConsumeOptions,
  caller: Caller,
): Promise<GroupConsumerOptions['rangesOf']> {
  const { from = 'latest', startOffset } = options
  const topicIds = new Map(
    subscription.partitions.map((topicPartition) => [partitionName(topicPartition), topicPartition.topicId]),
  )
  const starts =
    from === 'latest' ? await latestStarts(cluster, subscription, options, caller) : new Map<string, Start>()

  return (topicPartitions) =>
    Promise.all(
      topicPartitions.map(async ({ topic, partition, topicId, committed: position }) => {
        const name = partitionName(topic, partition)
        const stored = await startOffset?.({ topic, partition })
        if (stored !== undefined) {
          requireValid(
            check(`The result of startOffset for ${name}`, stored, isOffset(stored), 'an offset or undefined'),
          )
          return { start: stored === position?.offset ? position : positionAt(stored) }
        }
        return { start: position ?? (topicIds.get(name) === topicId ? starts.get(name) : undefined) ?? earliest }
      }),
    )
}

/** The starts of the partitions without an offset. One that is left out is newer than its group, and is read whole. */
async function latestStarts(
  cluster: Cluster,
  subscription: Subscription,
  { group, startOffset }: ConsumeOptions,
  caller: Caller,
): Promise<ReadonlyMap<string, Start>> {
  const { clock, timers } = cluster.platform
  const calledAtMs = clock.now()
  const withoutOffset = async (topicPartitions: readonly TopicPartition[]) => {
    const known = new Set(
      (await fetchCommitted(cluster, group, false)).map((topicPartition) => partitionName(topicPartition)),
    )
    return topicPartitions.filter((topicPartition) => !known.has(partitionName(topicPartition)))
  }
  let fresh = await withoutOffset(subscription.partitions)
  const ends = await endsOf(cluster, fresh, caller)
  // Without a leader, the time of the call has to stand for the end.
  const starts = new Map<string, Start>(
    [...ends].map(([name, end]) => [name, typeof end === 'number' ? positionAt(end) : BigInt(calledAtMs)]),
  )
  const skipping = () => fresh.filter((topicPartition) => (ends.get(partitionName(topicPartition)) ?? 0) !== 0)
  if (skipping().length === 0) return starts

  // Only the running members know whether a partition is newer than they are. They commit its start once they have it.
  const isRunning = await hasMembers(cluster, group)
  for (
    const endMs = clock.monotonic() + maxMemberWaitMs;
    isRunning && skipping().length > 0 && clock.monotonic() < endMs;
  ) {
    await pause(timers, pollMs, { keepsAlive: true })
    caller.throwIfAborted()
    fresh = await withoutOffset(fresh)
  }
  // In a large cluster the members look for new partitions less often than this waits.
  const { refreshMs } = subscription
  if (isRunning && refreshMs > maxMemberWaitMs / 2) {
    const firsts = await probeOffsets(cluster, skipping(), BigInt(calledAtMs - refreshMs - maxMemberWaitMs))
    for (const [name, first] of firsts) if (first === 0) starts.delete(name)
  }
  const skipped: string[] = []
  for (const [topic, own] of Map.groupBy(fresh, (topicPartition) => topicPartition.topic)) {
    const knownCount = subscription.shapes.get(topic)!.partitionCount - own.length
    if (knownCount === 0) continue
    // Partitions are added at the end. A gap is a partition that another client has never committed.
    const areAdded = own.every(({ partition }) => partition >= knownCount)
    for (const name of own.map((topicPartition) => partitionName(topicPartition))) {
      if (areAdded) starts.delete(name)
      else if (starts.has(name) && ends.get(name) !== 0) skipped.push(name)
    }
  }
  if (skipped.length > 0 && startOffset === undefined) {
    const message = `Group ${group} has offsets in the same topic, but none in ${skipped.join(', ')}, and skips the records that are there. Pass from: 'earliest' to read them`
    caller.onProblem(new ClientError('RECORDS_SKIPPED', message))
  }
  return starts
}

/** An offset or an error for each partition. It waits a while for leaders that are being elected. */
async function endsOf(cluster: Cluster, topicPartitions: readonly TopicPartition[], caller: Caller) {
  const { clock, timers } = cluster.platform
  const endMs = clock.monotonic() + Math.min(cluster.timeoutMs, maxLeaderWaitMs)
  const ends = new Map<string, unknown>()
  for (let left = topicPartitions; ; await pause(timers, pollMs, { keepsAlive: true })) {
    caller.throwIfAborted()
    const answers = await probeOffsets(cluster, left, latest)
    for (const name of left.map((topicPartition) => partitionName(topicPartition))) {
      if (answers.has(name)) ends.set(name, answers.get(name))
      else ends.delete(name)
    }
    left = left.filter((topicPartition) => typeof (ends.get(partitionName(topicPartition)) ?? 0) !== 'number')
    if (left.length === 0 || clock.monotonic() >= endMs) return ends
    cluster.forgetTopics()
  }
}

/** False also for a user who may not describe the group. */
async function hasMembers(cluster: Cluster, group: string): Promise<boolean> {
  try {
    return (await describeMembership(cluster, group)).members.length > 0
  } catch (error) {
    if (error instanceof RookeryError) return false
    throw error
  }
}
