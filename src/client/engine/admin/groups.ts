import {
  addressText,
  chunksOf,
  partitionName,
  RookeryError,
  type TopicPartition,
} from '../../../foundation/base/index.ts'
import {
  apis,
  ErrorCode,
  type ListGroupsResponse,
  type OffsetFetchResponse,
} from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerCalls } from '../connection.ts'
import { expectNoError, RequestRefusedError } from '../errors.ts'
import { describeMembership, type Membership } from '../membership.ts'
import { byTopicAndPartition, latest, tryListOffsets } from '../offsets.ts'
import { isConnectionError } from '../retry-state.ts'
import { listAtCoordinators } from './coordinator-listing.ts'
import { fetchShareOffsets } from './share-offsets.ts'

/** `foundation/config/` has it too, but a client does not load the broker's settings. */
const offsetsTopic = '__consumer_offsets'
const versionWithStates = 4
const versionWithTypes = 5
const versionWithStableOffsets = 7
const coordinatorRefusals: readonly number[] = [ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE]

export interface GroupListing {
  readonly groupId: string
  /** `Stable`, `Empty`; empty when the broker doesn't tell. */
  readonly state: string
  /** `consumer` */
  readonly protocolType: string
  readonly coordinatorId: number
  /** `classic`, `consumer` (KIP-848) or `share`. Kafka also has `streams`. */
  readonly type: string
  /** The coordinator has found the group by `GroupFilter.topic`. */
  readonly isOfTopic?: true
}

export interface GroupFilter {
  readonly type?: string
  readonly state?: string
  /** Kafka and 0.15 ignore it. `topic-groups.ts` allows for that. */
  readonly topic?: string
  /** Gets each broker that has not applied `topic`. */
  readonly onUnfiltered?: ((nodeId: number) => void) | undefined
}

/** One broker's word on the partitions of `__consumer_offsets`. Only Rookery gives it, from 0.15 on. */
type Coverage = Pick<ListGroupsResponse, 'partitionCount' | 'listedPartitions'>

/**
 * A listing that misses no group, also while coordinators move or are down. Use it wherever the absence of a group decides
 * something. A partition of `__consumer_offsets` without a coordinator fails the listing at the timeout. A caller that can do
 * without its groups gives `onLeaderless`, which gets the partition's name.
 */
export async function listAllGroups(
  cluster: Cluster,
  onLeaderless?: (partition: string) => void,
  filter: GroupFilter = {},
) {
  const mayBePartial = onLeaderless !== undefined
  let unlisted: readonly number[] = []
  const list = async () => {
    const coverages: Coverage[] = []
    const groups = await listGroups(cluster, filter, coverages)
    // The metadata doesn't show a leader whose disk is full, and not every user may see it.
    unlisted = unlistedPartitions(coverages)
    if (!mayBePartial && unlisted.length > 0)
      expectNoError('Groups', ErrorCode.COORDINATOR_NOT_AVAILABLE, 'Some groups have no coordinator')
    return groups
  }
  const idOf = ({ groupId }: GroupListing) => groupId
  const { entries, leaderless } = await listAtCoordinators(cluster, offsetsTopic, list, idOf, { mayBePartial })
  for (const partition of new Set([...leaderless, ...unlisted])) onLeaderless?.(partitionName(offsetsTopic, partition))
  return entries
}

/** The partitions that no broker has listed. A broker that doesn't tell, as during an upgrade, may have listed any of them. */
function unlistedPartitions(coverages: readonly Coverage[]): number[] {
  const counts = coverages.map(({ partitionCount }) => partitionCount)
  if (counts.includes(-1)) return []
  const listed = new Set(coverages.flatMap(({ listedPartitions }) => listedPartitions))
  return [...Array(Math.max(0, ...counts)).keys()].filter((partition) => !listed.has(partition))
}

/** Lists the groups of all brokers, sorted by id. Those without a coordinator are missing. */
export async function listGroups(
  cluster: Cluster,
  filter: GroupFilter = {},
  coverages?: Coverage[],
): Promise<readonly GroupListing[]> {
  const groups: GroupListing[] = []
  for (const { nodeId } of (await cluster.refresh([])).brokers) {
    try {
      for (const group of await groupsOf(cluster, nodeId, filter, coverages)) groups.push(group)
    } catch (error) {
      if (!isConnectionError(error) || cluster.addresses.has(nodeId)) throw error
      // The broker has left. Its groups may have moved to one that was asked before.
      coverages?.splice(0)
      return await listGroups(cluster, filter, coverages)
    }
  }
  groups.sort((left, right) => (left.groupId < right.groupId ? -1 : Number(left.groupId > right.groupId)))
  // Two brokers list a group that has moved meanwhile. The one that was asked later is right.
  return groups.filter(({ groupId }, index) => groupId !== groups[index + 1]?.groupId)
}

async function groupsOf(
  cluster: Cluster,
  coordinatorId: number,
  filter: GroupFilter,
  coverages?: Coverage[],
): Promise<GroupListing[]> {
  const connection = await cluster.watched(coordinatorId)
  for (const retryState = cluster.retryState(); ;) {
    const { errorCode, groups, partitionCount, listedPartitions, isOfTopic } = await askForGroups(
      connection,
      filter,
      coverages !== undefined,
    )
    if (errorCode === 0) {
      coverages?.push({ partitionCount, listedPartitions })
      const listed = groups.map((group) => listingOf(group, coordinatorId))
      if (isOfTopic) return listed.map((group) => ({ ...group, isOfTopic }))
      filter.onUnfiltered?.(coordinatorId)
      return connection.serves(apis.ListGroups, versionWithStates) ? listed : await withStates(connection, listed)
    }
    await retryState.wait(new RequestRefusedError('Groups', errorCode))
  }
}

/** Sends one ListGroups request. A broker without the filter of types has only classic groups. */
export async function askForGroups(
  connection: BrokerCalls,
  { type, state, topic }: GroupFilter,
  asksPartitions = false,
) {
  const hasTypes = connection.serves(apis.ListGroups, versionWithTypes)
  const response = await connection.call(apis.ListGroups, {
    typesFilter: type !== undefined && hasTypes ? [type] : [],
    statesFilter: state !== undefined && connection.serves(apis.ListGroups, versionWithStates) ? [state] : [],
    topicFilter: topic ?? null,
    asksPartitions,
  })
  return hasTypes || (type ?? 'classic') === 'classic' ? response : { ...response, groups: [] }
}

/** For Kafka before 2.6. The state stays empty if the group has moved, or this user may not describe it. */
async function withStates(connection: BrokerCalls, listed: readonly GroupListing[]): Promise<GroupListing[]> {
  const { groups } = await connection.call(apis.DescribeGroups, { groups: listed.map(({ groupId }) => groupId) })
  const states = new Map(
    groups.map(({ groupId, errorCode, groupState }) => [groupId, errorCode === 0 ? groupState : '']),
  )
  return listed.map((group) => ({ ...group, state: states.get(group.groupId) ?? '' }))
}

/** A broker that names no type has only classic groups. */
export function listingOf(
  {
    groupId,
    groupState,
    protocolType,
    groupType,
  }: Record<'groupId' | 'groupState' | 'protocolType' | 'groupType', string>,
  coordinatorId: number,
): GroupListing {
  return { groupId, state: groupState, protocolType, coordinatorId, type: groupType.toLowerCase() || 'classic' }
}

export interface GroupDescription extends Membership {
  readonly groupId: string
  readonly coordinator: string
  /** Every partition that the group has committed or is assigned, sorted. */
  readonly offsets: readonly GroupOffset[]
  /** Partitions of its topics that have had records, but have no commit. Their unread records are in no lag. */
  readonly uncommittedPartitions: number
}

export interface GroupOffset extends TopicPartition {
  /** The next to be read, or a share group's start offset; null when nothing is committed. */
  readonly committedOffset: number | null
  /** Exclusive; null for a partition that isn't there any more, or can't be asked. */
  readonly endOffset: number | null
  /** Records between the two, less those that a share group has finished; null when one isn't known. */
  readonly lag: number | null
  /** The member that reads it; null when none does, and in a share group, whose members share partitions. */
  readonly memberId: string | null
}

/** Throws `RequestRefusedError`. A group that was never heard of is `Dead` and has neither members nor offsets. */
export async function describeGroup(cluster: Cluster, groupId: string): Promise<GroupDescription> {
  const membership = await describeMembership(cluster, groupId)
  const fetch = () => fetchCommitted(cluster, groupId, cluster.isolationLevel === 1, undefined, true)
  return {
    groupId,
    ...membership,
    coordinator: await coordinatorAddress(cluster, groupId),
    ...(await groupOffsets(cluster, groupId, membership, cluster.isolationLevel, fetch)),
  }
}

/**
 * A group's offsets beside the high watermarks. It does not wait for open transactions. The caller retries.
 *
 * A coordinator confirms offsets by proving that it still leads. The last running node of a cluster cannot do that, because it
 * looks just like a node that is cut off. Its offsets are then returned as unconfirmed.
 */
export async function describeOffsets(
  cluster: Cluster,
  groupId: string,
): Promise<{ readonly offsets: readonly GroupOffset[]; readonly isConfirmed: boolean }> {
  const describe = async (via: Cluster, mayBeStale: boolean) => {
    const fetch = () => fetchCommittedOnce(via, groupId, { requireStable: false, mayBeStale })
    const { offsets } = await groupOffsets(via, groupId, await describeMembership(via, groupId), 0, fetch)
    return { offsets, isConfirmed: !mayBeStale }
  }
  try {
    // This asks only once, while the calls below would look for a coordinator until the timeout.
    await cluster.coordinatorIdOf(groupId)
    return await describe(cluster, false)
  } catch (error) {
    const lacksCoordinator = error instanceof RequestRefusedError && coordinatorRefusals.includes(error.errorCode)
    // If most brokers answer, they name the next coordinator soon, and the caller's retry finds it.
    if (!lacksCoordinator || (await cluster.tryConfirmView([])) === undefined) throw error
    return await cluster.asTool((tool) => describe(tool, true))
  }
}

/** Deletes a group and its offsets. Throws `RequestRefusedError` if it has members or does not exist. */
export async function deleteGroup(cluster: Cluster, groupId: string): Promise<void> {
  await cluster.retrying(async () => {
    const coordinator = await cluster.coordinatorOf(groupId)
    const { results } = await coordinator.call(apis.DeleteGroups, { groupsNames: [groupId] })
    expectNoError(`Group ${groupId}`, results[0]!.errorCode)
  })
}

/** The group's committed offsets, in `topics` or in all. Offsets that are only shown `mayBeStale`: a cut-off node has them too. */
export async function fetchCommitted(
  cluster: Cluster,
  groupId: string,
  requireStable = cluster.isolationLevel === 1,
  topics?: ReadonlySet<string>,
  mayBeStale = false,
): Promise<readonly CommittedOffset[]> {
  return await cluster.retrying(() => fetchCommittedOnce(cluster, groupId, { requireStable, topics, mayBeStale }))
}

interface OffsetQuestion {
  readonly requireStable: boolean
  readonly topics?: ReadonlySet<string> | undefined
  readonly mayBeStale: boolean
}

async function fetchCommittedOnce(
  cluster: Cluster,
  groupId: string,
  { requireStable, topics, mayBeStale }: OffsetQuestion,
): Promise<readonly CommittedOffset[]> {
  const coordinator = await cluster.coordinatorOf(groupId)
  const response = await coordinator.call(apis.OffsetFetch, {
    groupId,
    topics: null,
    mayBeStale,
    // As in Java's client, a broker from before Kafka 2.5 answers without waiting for transactions.
    requireStable: requireStable && coordinator.serves(apis.OffsetFetch, versionWithStableOffsets),
  })
  return committedIn(groupId, response, topics)
}

/**
 * Like `fetchCommitted` for many groups, in few requests. It makes one attempt, and leaves out each group for which that fails, as
 * do all with a broker from before Kafka 3.0. The caller asks for those singly, and gets their errors then.
 */
export async function fetchCommittedOfMany(
  cluster: Cluster,
  groupIds: readonly string[],
  { requireStable, topics }: Omit<OffsetQuestion, 'mayBeStale'>,
): Promise<ReadonlyMap<string, readonly CommittedOffset[]>> {
  const found = new Map<string, readonly CommittedOffset[]>()
  const fetchChunk = async (coordinatorKeys: readonly string[]) => {
    const connection = await cluster.any()
    if (!connection.serves(apis.FindCoordinator, 4)) return
    const { coordinators } = await connection.callVersion(apis.FindCoordinator, 4, { coordinatorKeys })
    const known = coordinators.filter(({ errorCode }) => errorCode === ErrorCode.NONE)
    for (const [nodeId, own] of Map.groupBy(known, ({ nodeId }) => nodeId)) {
      const request = { groups: own.map(({ key }) => ({ groupId: key, topics: null })), requireStable }
      for (const group of (await (await cluster.broker(nodeId)).callVersion(apis.OffsetFetch, 8, request)).groups) {
        const parts = [group, ...group.topics.flatMap(({ partitions }) => partitions)]
        if (parts.every(({ errorCode }) => errorCode === ErrorCode.NONE))
          found.set(group.groupId, committedIn(group.groupId, group, topics))
      }
    }
  }
  try {
    for (const chunk of chunksOf(groupIds, groupsPerFetch)) await fetchChunk(chunk)
  } catch (error) {
    if (!(error instanceof RookeryError)) throw error
  }
  return found
}

const groupsPerFetch = 500

function committedIn(
  groupId: string,
  response: Pick<OffsetFetchResponse, 'errorCode' | 'topics'>,
  topics: OffsetQuestion['topics'],
): CommittedOffset[] {
  expectNoError(`Offsets of group ${groupId}`, response.errorCode)
  const wanted = response.topics.filter(({ name }) => topics?.has(name) ?? true)
  return wanted.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, committedOffset, committedLeaderEpoch, metadata, errorCode }) => {
      expectNoError(`Offset of group ${groupId} in ${topic}-${partition}`, errorCode)
      return committedOffset < 0 ? [] : [{ topic, partition, committedOffset, committedLeaderEpoch, metadata }]
    }),
  )
}

export interface CommittedOffset extends TopicPartition {
  readonly committedOffset: number
  /** Of the last record that was read; -1 if the consumer has given none. */
  readonly committedLeaderEpoch: number
  /** Text that the consumer stored with the offset. */
  readonly metadata: string | null
}

async function coordinatorAddress(cluster: Cluster, groupId: string): Promise<string> {
  return await cluster.retrying(async () => {
    const found = await cluster.askAny((connection) => connection.call(apis.FindCoordinator, { key: groupId }))
    expectNoError(`Coordinator of group ${groupId}`, found.errorCode)
    return addressText(found)
  })
}

async function groupOffsets(
  cluster: Cluster,
  groupId: string,
  { type, members }: Membership,
  isolationLevel: Cluster['isolationLevel'],
  fetch: () => Promise<readonly CommittedOffset[]>,
): Promise<Pick<GroupDescription, 'offsets' | 'uncommittedPartitions'>> {
  const shared = type === 'share' ? await fetchShareOffsets(cluster, groupId) : undefined
  const committed = shared?.map((each) => ({ ...each, committedOffset: each.startOffset })) ?? (await fetch())
  const shareLags = new Map(shared?.map((each) => [partitionName(each), each.lag]))
  const committedBy = new Map(committed.map((each) => [partitionName(each), each.committedOffset]))
  const memberBy = new Map(
    members.flatMap(({ memberId, partitions }) => partitions.map((p) => [partitionName(p), memberId])),
  )
  const topicPartitions = new Map<string, TopicPartition>()
  for (const topicPartition of [...committed, ...members.flatMap(({ partitions }) => partitions)]) {
    topicPartitions.set(partitionName(topicPartition), {
      topic: topicPartition.topic,
      partition: topicPartition.partition,
    })
  }
  const ends = await tryListOffsets(
    cluster,
    await allPartitionsOf(cluster, [...topicPartitions.values()]),
    latest,
    isolationLevel,
  )
  const offsets = [...topicPartitions].map(([name, topicPartition]): GroupOffset => {
    const committedOffset = committedBy.get(name) ?? null
    const end = ends.get(name)
    const endOffset = typeof end === 'number' ? end : null
    if (shared)
      return { ...topicPartition, committedOffset, endOffset, lag: shareLags.get(name) ?? null, memberId: null }
    const lag = committedOffset === null || endOffset === null ? null : Math.max(0, endOffset - committedOffset)
    return { ...topicPartition, committedOffset, endOffset, lag, memberId: memberBy.get(name) ?? null }
  })
  offsets.sort(byTopicAndPartition)
  const uncommittedPartitions = [...ends].filter(
    ([name, end]) => end !== 0 && (committedBy.get(name) ?? null) === null,
  ).length
  return { offsets, uncommittedPartitions }
}

/** Every partition of the topics that `topicPartitions` name. A deleted topic has none. */
export async function allPartitionsOf(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
): Promise<readonly TopicPartition[]> {
  if (topicPartitions.length === 0) return topicPartitions
  const names = new Set(topicPartitions.map(({ topic }) => topic))
  const { topics } = await cluster.refresh([...names])
  return topics.flatMap(({ name: topic, partitions }) =>
    topic !== null && names.has(topic)
      ? partitions.map(({ partitionIndex }) => ({ topic, partition: partitionIndex }))
      : [],
  )
}
