import { partitionName, RookeryError, someOf, type TopicPartition } from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import { fetchCommitted } from './admin/groups.ts'
import { ClientError } from './client-error.ts'
import type { Cluster } from './cluster.ts'
import { type GroupConsumerOptions, positionAt, type Start, type Subscription } from './consumer/index.ts'
import { describeMembership } from './membership.ts'
import { earliest, latest, tryListOffsets } from './offsets.ts'

export interface StartOptions {
  readonly group: string
  readonly from?: 'earliest' | 'latest' | undefined
  /** The offset that the application has stored, if any. */
  readonly startOffset?: ((topicPartition: TopicPartition) => Promise<number | undefined>) | undefined
  /** The two values of `from`, as the user would write them. */
  readonly choices: Readonly<Record<'earliest' | 'latest', string>>
}

interface Caller {
  throwIfAborted(): void
  onProblem(error: ClientError): void
}

/** The starts of the partitions without an offset. One that is in neither field is read whole. */
interface Starts {
  readonly known: ReadonlyMap<string, Start>
  /** Partitions that hold records, which the group has never read or whose offsets it has lost. Only `from` can decide them. */
  readonly undecided?: readonly string[]
}

/** Covers an election after the death of a leader. */
const maxLeaderWaitMs = 15_000
/** A running member needs up to 5 s to notice a partition, and a heartbeat or a rebalance to get it. */
const maxMemberWaitMs = 12_000
const pollMs = 250

/**
 * Chooses the start of each assigned partition. Except for `earliest`, it notes the ends now. An end that is looked up at the
 * assignment would skip the records that arrive until then, and the first records of every new partition.
 *
 * A group whose offsets have expired looks like a new one. Starting at the end would lose its records, and starting at the
 * beginning would make a renamed group repeat them all. So without `from`, this throws if there are records to choose about.
 */
export async function startsOf(
  cluster: Cluster,
  subscription: Subscription,
  options: StartOptions,
  caller: Caller,
): Promise<GroupConsumerOptions['rangesOf']> {
  const { from, startOffset } = options
  const topicIds = new Map(
    subscription.partitions.map((topicPartition) => [partitionName(topicPartition), topicPartition.topicId]),
  )
  const { known: starts, undecided = [] }: Starts =
    from === 'earliest' ? { known: new Map() } : await notedStarts(cluster, subscription, options, caller)
  if (undecided.length > 0 && startOffset === undefined) throw noOffsetError(options, undecided)

  return (topicPartitions) =>
    Promise.all(
      topicPartitions.map(async ({ topic, partition, topicId, committed: position }) => {
        const name = partitionName(topic, partition)
        const stored = await startOffset?.({ topic, partition })
        if (stored !== undefined) return { start: stored === position?.offset ? position : positionAt(stored) }
        if (position !== null) return { start: position }
        if (topicIds.get(name) !== topicId) return { start: earliest }
        if (undecided.includes(name)) throw noOffsetError(options, [name])
        return { start: starts.get(name) ?? earliest }
      }),
    )
}

function noOffsetError({ group, choices }: StartOptions, names: readonly string[]): ClientError {
  const problem = `Group ${group} has no committed offsets in ${someOf(names)}, so it is new there or they have expired, and there may be records`
  const advice = `Pass ${choices.earliest} to read those records, or ${choices.latest} to skip them`
  return new ClientError('NO_OFFSET_FOR_PARTITION', `${problem}. ${advice}`)
}

async function notedStarts(
  cluster: Cluster,
  subscription: Subscription,
  options: StartOptions,
  caller: Caller,
): Promise<Starts> {
  const { group, from, startOffset, choices } = options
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
  // Retention may have emptied a partition, which leaves nothing to skip.
  for (const [name, first] of await tryListOffsets(cluster, skipping(), earliest)) {
    if (typeof first === 'number' && first === ends.get(name)) ends.delete(name)
  }
  if (skipping().length === 0) return { known: starts }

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
    const firsts = await tryListOffsets(cluster, skipping(), BigInt(calledAtMs - refreshMs - maxMemberWaitMs))
    for (const [name, first] of firsts) if (first === 0) starts.delete(name)
  }
  const withRecords = new Set(skipping().map((topicPartition) => partitionName(topicPartition)))
  const hasOffsets = fresh.length < subscription.partitions.length
  if (from === undefined && !hasOffsets && !isRunning) return { known: starts, undecided: [...withRecords] }
  const skipped: string[] = []
  for (const [topic, own] of Map.groupBy(fresh, (topicPartition) => topicPartition.topic)) {
    const knownCount = subscription.shapes.get(topic)!.partitionCount - own.length
    if (knownCount === 0 && from === 'latest') continue
    // Partitions are added at the end. A gap is a partition that another client has never committed.
    const areAdded = hasOffsets && own.every(({ partition }) => partition >= knownCount)
    const names = own.map((topicPartition) => partitionName(topicPartition))
    const filled = names.filter((name) => starts.has(name) && withRecords.has(name))
    if (areAdded) for (const name of names) starts.delete(name)
    else skipped.push(...filled)
    if (knownCount === 0 && areAdded && filled.length > 0 && startOffset === undefined) warnOfNewTopic(options, topic)
  }
  if (from === undefined) return { known: starts, undecided: skipped }
  if (skipped.length > 0 && startOffset === undefined) {
    const subject = hasOffsets ? 'has offsets in the same topic, but none' : 'has running members, but no offsets'
    const message = `Group ${group} ${subject} in ${skipped.join(', ')}, and skips the records that are there. Pass ${choices.earliest} to read them`
    caller.onProblem(new ClientError('RECORDS_SKIPPED', message))
  }
  return { known: starts }
}

/** This is no error, since the topic may have been created while the group was stopped. */
function warnOfNewTopic({ group, choices }: StartOptions, topic: string): void {
  process.emitWarning(
    `Group ${group} has no offsets in ${topic}, and reads it from its first record. ${choices.latest} would skip the records that are there`,
    'ConsumerWarning',
  )
}

/** An offset or an error for each partition. It waits a while for leaders that are being elected. */
async function endsOf(cluster: Cluster, topicPartitions: readonly TopicPartition[], caller: Caller) {
  const { clock, timers } = cluster.platform
  const endMs = clock.monotonic() + Math.min(cluster.timeoutMs, maxLeaderWaitMs)
  const ends = new Map<string, unknown>()
  for (let left = topicPartitions; ; await pause(timers, pollMs, { keepsAlive: true })) {
    caller.throwIfAborted()
    const results = await tryListOffsets(cluster, left, latest)
    for (const name of left.map((topicPartition) => partitionName(topicPartition))) {
      if (results.has(name)) ends.set(name, results.get(name))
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
