import { type Cluster, openTransactions } from '../../client/engine/index.ts'
import {
  isUuid,
  listText,
  type Offset,
  partitionName,
  suggested,
  type TopicPartition,
  UsageError,
  type Uuid,
} from '../../foundation/base/index.ts'
import { isInternalTopic, refillSourceOf } from '../../foundation/config/index.ts'
import type { ObjectStore } from '../../foundation/platform/index.ts'
import { BatchView } from '../../foundation/protocol/index.ts'
import type { SavedGroups } from '../copy/index.ts'
import {
  batchAt,
  type CheckedEnd,
  type DescribedTopic,
  describeTopics,
  isSameBatch,
  mirrorSettingsOf,
  readGroups,
  readShareGroups,
  selectorOf,
  TargetLog,
  topicPartitionsOf,
  withAddedPartitions,
} from '../copy/index.ts'
import { outsiderCheckOf } from '../writers/index.ts'
import { type BestReplica, bestReplicasOf } from './best-replica.ts'
import { DecidedCommits, readFormerGroups } from './coordinator-state.ts'
import { chooseSources, withLiveTopicId } from './cut-copies.ts'
import { type FoundLog, locationOf } from './found-logs.ts'
import { compareRecords } from './presence.ts'
import { findUploaded } from './uploaded-copy.ts'

export interface PlanOptions {
  readonly target: Cluster
  readonly logs: readonly FoundLog[]
  /** Names or patterns; all topics without any. */
  readonly topics: readonly string[]
  /** Chooses among topics that have had the same name. */
  readonly topicId?: string | undefined
  /** Another name for the one selected topic. */
  readonly into?: string | undefined
  /** The former cluster's tiered storage. */
  readonly store?: ObjectStore | undefined
  readonly onWarning?: (text: string) => void
}

/** A former topic, and what the cluster has of it. */
export interface TopicPlan {
  readonly formerName: string
  readonly topicId: Uuid
  /** The topic that gets the records. */
  readonly name: string
  readonly existing: DescribedTopic | undefined
  /** By partition. A partition that never had a record has no directory, and so no entry. */
  readonly replicas: ReadonlyMap<number, BestReplica>
  readonly logs: readonly FoundLog[]
  /** The prefixes of its objects in the store. */
  readonly prefixes: readonly string[]
  /** 'present': the cluster has all of the records. 'refused': see `reason`. */
  readonly state: 'missing' | 'present' | 'refused'
  readonly reason?: string
  /** The partitions of `existing` that lack records. */
  readonly checkedEnds?: readonly CheckedEnd[]
}

export interface RefillPlan {
  readonly topics: readonly TopicPlan[]
  /** The offsets of groups that the cluster lacks. */
  readonly groups: SavedGroups
  readonly decided: DecidedCommits
  /** Sentences that name directories and records that no refill would use. */
  readonly leftOut: readonly string[]
}

/** Chooses the replicas, and compares them with the cluster's topics. Changes nothing. */
export async function planRefill(options: PlanOptions): Promise<RefillPlan> {
  const { target, topics: patterns, topicId: wantedId, into } = options
  await target.tryConfirmView()
  const { topics: described } = await describeTopics(target, () => true)
  const { sources, passedOver } = chooseSources(options.logs, into)
  const logs = withTopicIds(
    sources.map((log) => (wantedId === undefined ? withLiveTopicId(log, described) : log)),
    patterns.length === 1 ? { topic: patterns[0]!, topicId: wantedId } : undefined,
  )
  const isSelected = selectorOf(patterns)
  const selected = logs.filter(({ topic }) => !isInternalTopic(topic) && isSelected(topic))
  const unknown = patterns.find(
    (pattern) => ![...selected, ...passedOver].some(({ topic }) => selectorOf([pattern])(topic)),
  )
  if (unknown !== undefined) {
    const hint = isInternalTopic(unknown) ? ' to refill: groups come back with the topics that they read' : ''
    throw new UsageError(`There is no log of a topic ${unknown}${hint}`)
  }
  const byId = Map.groupBy(
    selected.filter(({ topicId }) => topicId !== null && topicId === (wantedId ?? topicId)),
    ({ topic, topicId }) => `${topic} ${topicId}`,
  )
  if (wantedId !== undefined && byId.size === 0) throw new UsageError(`--topic-id ${wantedId}: no such log has this id`)
  if (into !== undefined && byId.size !== 1) {
    throw new UsageError(
      `--into ${into} takes the logs of one topic, and there are ${byId.size}. Name it, or give --topic-id`,
    )
  }
  const topics: TopicPlan[] = []
  for (const [, own] of [...byId].sort(([a], [b]) => (a < b ? -1 : 1))) {
    topics.push(await planTopic(options, own, described))
  }
  const planned = topics.map((topic) => unlessAmbiguous(topic, topics))
  const nameless = selected.filter(({ topicId }) => topicId === null)
  const leftOut = [
    ...passedOver.flatMap(({ topic, text }) => (isSelected(topic) ? text : [])),
    ...nameless.map(
      (log) =>
        `${locationOf(log)} has no readable partition.metadata, so its topic is unknown. To use it, name the topic and give --topic-id`,
    ),
    ...topics.flatMap(({ replicas }) => [...replicas.values()].flatMap(({ unusedEnds }) => unusedEnds)),
  ]
  const onLeftOut = (text: string) => void leftOut.push(text)
  const decided = await DecidedCommits.read(logs, onLeftOut)
  // The cluster may have lost only the offsets topic, or a topic's logs may be discarded already.
  const isWhole = wantedId === undefined && into === undefined
  const live = isWhole
    ? withFormerIds(
        described.filter(({ name }) => isSelected(name)),
        logs,
        onLeftOut,
      )
    : []
  const refilled = planned.filter(({ state }) => state !== 'refused')
  const read = [...live, ...refilled]
  const liveIds = new Set<string>(described.map(({ topicId }) => topicId))
  const lostIds = new Set(read.map(({ topicId }) => topicId).filter((topicId) => !liveIds.has(topicId)))
  const former = await readFormerGroups({ target, logs, lostIds }, read, decided, onLeftOut)
  const counts = new Map(refilled.map(({ name, replicas }) => [name, Math.max(...replicas.keys()) + 1]))
  const shareGroups = former.shareGroups.map((group) => withAddedPartitions(group, counts))
  const fresh = refilled.filter(({ state, existing, topicId }) => state === 'missing' && existing?.topicId !== topicId)
  const inUse = new Set(described.map(({ name }) => name).filter((name) => !fresh.some((each) => each.name === name)))
  return { topics: planned, groups: await withoutKnown(target, { ...former, shareGroups }, inUse), decided, leftOut }
}

/** A topic's claim to be a refill counts unless a log has that id under another name, or another topic claims it too. */
function withFormerIds(
  topics: readonly DescribedTopic[],
  logs: readonly FoundLog[],
  onLeftOut: (text: string) => void,
): Pick<TopicPlan, 'name' | 'formerName' | 'topicId'>[] {
  const formerNames = new Map([
    ...logs.map(({ topicId, topic }) => [topicId, topic] as const),
    ...topics.map(({ topicId, name }) => [topicId, name] as const),
  ])
  const byClaim = Map.groupBy(topics, ({ own, topicId }) => (refillSourceOf(own)?.topicId ?? topicId) as Uuid)
  return [...byClaim].flatMap(([claimedId, claimants]) => {
    const names = claimants.map(({ name }) => name)
    const owner = formerNames.get(claimedId) ?? (names.length === 1 ? names[0] : undefined)
    if (owner === undefined)
      onLeftOut(`${listText(names)} are refills of one topic. To give one of them that topic's groups, name it`)
    return claimants.map(({ name, topicId }) => ({
      name,
      formerName: name,
      topicId: name === owner ? claimedId : (topicId as Uuid),
    }))
  })
}

/** In the topics that are in use, an offset that a group has is newer than the former one. */
export async function withoutKnown(
  target: Cluster,
  former: SavedGroups,
  topics: ReadonlySet<string>,
): Promise<SavedGroups> {
  const keyOf = (groupId: string, topicPartition: TopicPartition) => `${partitionName(topicPartition)} ${groupId}`
  const consumers = former.groups.length === 0 ? [] : await readGroups(target, topics)
  const shared = former.shareGroups.length === 0 ? [] : await readShareGroups(target, topics)
  const known = new Set([
    ...consumers.flatMap(({ groupId, commits }) => commits.map((topicPartition) => keyOf(groupId, topicPartition))),
    ...shared.flatMap(({ groupId, positions }) => positions.map((topicPartition) => keyOf(groupId, topicPartition))),
  ])
  const unknownTo = (groupId: string) => (topicPartition: TopicPartition) => !known.has(keyOf(groupId, topicPartition))
  return {
    groups: former.groups
      .map(({ groupId, commits }) => ({ groupId, commits: commits.filter(unknownTo(groupId)) }))
      .filter(({ commits }) => commits.length > 0),
    shareGroups: former.shareGroups
      .map(({ groupId, positions }) => ({ groupId, positions: positions.filter(unknownTo(groupId)) }))
      .filter(({ positions }) => positions.length > 0),
  }
}

/** A directory that has lost its topic id takes that of its topic's other directories if they agree, or `given` if none has one. */
export function withTopicIds(
  logs: readonly FoundLog[],
  given?: { topic: string; topicId: string | undefined },
): FoundLog[] {
  const byName = Map.groupBy(logs, ({ topic }) => topic)
  return logs.map((log) => {
    if (log.topicId !== null) return log
    const ids = new Set(byName.get(log.topic)!.flatMap(({ topicId }) => topicId ?? []))
    if (ids.size === 0 && given?.topic === log.topic && given.topicId !== undefined && isUuid(given.topicId))
      ids.add(given.topicId)
    return ids.size === 1 ? { ...log, topicId: [...ids][0]! } : log
  })
}

async function planTopic(
  { target, into, store, onWarning }: PlanOptions,
  logs: readonly FoundLog[],
  described: readonly DescribedTopic[],
): Promise<TopicPlan> {
  const [formerName, topicId] = [logs[0]!.topic, logs[0]!.topicId!]
  const isRefillOfIt = ({ own }: DescribedTopic) => refillSourceOf(own)?.topicId === topicId
  const refills = described.filter(isRefillOfIt).map((topic) => topic.name)
  const name = into ?? (refills.includes(formerName) ? formerName : (refills[0] ?? formerName))
  const existing = described.find((topic) => topic.name === name)
  const replicas = await bestReplicasOf(logs)
  const prefixes = new Set<string>()
  for (const replica of replicas.values()) {
    if (store === undefined || replica.tieringGeneration < 0) continue
    const uploaded = await findUploaded(store, topicId, replica)
    replica.addUploaded(uploaded.segments)
    for (const prefix of uploaded.prefixes) prefixes.add(prefix)
  }
  const plan = { formerName, topicId, name, existing, replicas, logs, prefixes: [...prefixes] }
  if (existing === undefined) return { ...plan, state: 'missing' }
  const isRelated = existing.topicId === topicId || isRefillOfIt(existing)
  const verdict = await target.retrying(() => compare(target, existing, replicas, isRelated))
  // A topic's owner can set mirror.source, so only the operator can send records to another name.
  const isChosen = name === (into ?? formerName)
  if (!isChosen && (verdict !== 'present' || (await outsiderCheckOf(target, onWarning)(name, formerName)))) {
    const way = (to: string) => suggested`rookery strays refill ${formerName} --topic-id=${topicId} --into ${to}`
    const reason = `The mirror.source of ${name} says that it is a refill of ${formerName}. To refill ${formerName} itself, run \`${way(formerName)}\`. Only if you began that other refill, run \`${way(name)}\``
    return { ...plan, state: 'refused', reason }
  }
  if (verdict === 'present') return { ...plan, state: verdict }
  if ('checkedEnds' in verdict) return { ...plan, ...verdict, state: 'missing' }
  const way = suggested`rookery strays refill ${formerName} --into NEW-NAME`
  return { ...plan, state: 'refused', reason: `${verdict.obstacle}. To keep both, run: ${way}` }
}

/** `isRelated`: the cluster's topic is the former one, or a refill of it. */
async function compare(
  target: Cluster,
  existing: DescribedTopic,
  replicas: TopicPlan['replicas'],
  isRelated: boolean,
): Promise<'present' | { readonly checkedEnds: readonly CheckedEnd[] } | { readonly obstacle: string }> {
  const { name } = existing
  const isClosed = (mirrorSettingsOf(existing)?.state ?? 'promoted') !== 'promoted'
  if (isClosed && !isRelated)
    return { obstacle: `Topic ${name} is being filled by a mirror, a restore or another refill` }
  const topicPartitions = topicPartitionsOf([existing])
  const positions = await new TargetLog(target, () => undefined).locate(topicPartitions)
  const checkedEnds: CheckedEnd[] = []
  const isMissing = isClosed || !isRelated || [...replicas.keys()].some((index) => index >= existing.partitionCount)
  for (const topicPartition of topicPartitions) {
    const position = positions.get(partitionName(topicPartition))!
    if (position instanceof Error) throw position
    if (!isRelated && position.endOffset > 0) return { obstacle: `Topic ${name} exists, and has other records` }
    const replica = replicas.get(topicPartition.partition)
    if (replica === undefined) continue
    if (position.endOffset < replica.endOffset) checkedEnds.push({ ...topicPartition, endOffset: position.endOffset })
    // A refill ends by deleting the records below its first one. Only a whole log that overlaps the partition shows
    // that retention has deleted those same records.
    const hasEarlier = position.startOffset < Math.min(replica.startOffset, position.endOffset)
    const overlaps = replica.log.kind === 'log' && Math.min(position.endOffset, replica.endOffset) > replica.startOffset
    if (!overlaps && hasEarlier && !isClosed) {
      return { obstacle: `${partitionName(topicPartition)} has earlier records than ${locationOf(replica.log)}` }
    }
    const offset = Math.min(position.endOffset, replica.endOffset) - 1
    if (offset < Math.max(position.startOffset, replica.startOffset)) continue
    const agrees =
      (await hasSameBatch(target, topicPartition, replica, offset)) ||
      (await compareRecords(target, existing, position, replica)) !== 'missing'
    if (!agrees) {
      return {
        obstacle: `${partitionName(topicPartition)} has other records up to offset ${offset} than ${locationOf(replica.log)}`,
      }
    }
  }
  if (!isMissing && checkedEnds.length === 0) return 'present'
  // The end of a refill aborts them, behind the back of their producers.
  const [open] = isClosed ? [] : await openTransactions(target, topicPartitions)
  return open === undefined ? { checkedEnds } : { obstacle: `${partitionName(open)} has an open transaction` }
}

/** Spares a refill that resumes the comparison of all records. A gap on either side proves nothing. */
async function hasSameBatch(
  target: Cluster,
  topicPartition: TopicPartition,
  replica: BestReplica,
  offset: Offset,
): Promise<boolean> {
  const theirs = await batchAt(target, { ...topicPartition, fetchOffset: offset })
  const { value: ours } = await replica.read(offset).next()
  if (theirs === undefined || ours === undefined || !('bytes' in ours)) return false
  const live = new BatchView(theirs)
  return live.recordCount > 0 && isSameBatch(live, new BatchView(ours.bytes), false)
}

/** Of several former topics with one name, none gets that name by a guess. */
function unlessAmbiguous(topic: TopicPlan, all: readonly TopicPlan[]): TopicPlan {
  const rivals = all.filter(({ name, state }) => name === topic.name && state === 'missing')
  if (topic.state !== 'missing' || rivals.length < 2) return topic
  const ids = rivals.map(({ topicId }) => topicId).join(', ')
  const reason = `${rivals.length} topics were named ${topic.name}: ${ids}. Choose one with --topic-id, and give the others new names with --into`
  return { ...topic, state: 'refused', reason }
}
