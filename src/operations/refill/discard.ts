import { UsageError } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import { isInternalTopic, refillSourceOf } from '../../config/index.ts'
import { describeTopics, selectorOf } from '../mirror/source-topics.ts'
import { groupIdsOf } from './coordinator-state.ts'
import { type Presence, presenceOf, withLiveTopicId } from './cut-copies.ts'
import { lacksDamagedRecords } from './damaged-records.ts'
import type { FoundLog } from './found-logs.ts'
import { planRefill, type TopicPlan } from './plan.ts'

interface Discard {
  readonly log: FoundLog
  readonly state: Presence
  readonly isChosen: boolean
}

interface DiscardOptions {
  /** Without a cluster, no log counts as present. */
  readonly target: Cluster | undefined
  readonly logs: readonly FoundLog[]
  readonly topics: readonly string[]
  readonly topicId?: string | undefined
  /** Chooses the logs whose records the cluster lacks too. */
  readonly acceptsLoss: boolean
}

/** The set-aside logs of the selected topics, and which of them would go. */
export async function planDiscard({ target, logs, topics, topicId, acceptsLoss }: DiscardOptions): Promise<Discard[]> {
  const hasCuts = target !== undefined && logs.some(({ kind }) => kind === 'records')
  const described = hasCuts ? (await describeTopics(target, () => true)).topics : []
  const setAside = logs.flatMap((log) => (log.discard === undefined ? [] : withLiveTopicId(log, described)))
  const strays = setAside.filter(({ kind }) => kind === 'log')
  const isSelected = selectorOf(topics)
  const selected = setAside.filter((log) => isSelected(log.topic) && log.topicId === (topicId ?? log.topicId))
  const unknown = topics.find((pattern) => !selected.some(({ topic }) => selectorOf([pattern])(topic)))
  if (unknown !== undefined) throw new UsageError(`There is no set-aside log of a topic ${unknown}`)
  if (topicId !== undefined && selected.length === 0) throw new UsageError(`--topic-id ${topicId}: no log has this id`)
  const plan = target && (await planRefill({ target, logs: strays, topics: [] }))
  const needsAll = selected.some(({ topic }) => isInternalTopic(topic))
  const refilled = new Map<string, Presence>()
  for (const topic of plan?.topics ?? []) {
    if (target === undefined || topic.state !== 'present' || !(needsAll || isSelected(topic.formerName))) continue
    for (const [partition, logs] of Map.groupBy(topic.logs, (log) => log.partition)) {
      const presence = await presenceOfPartition(target, topic, partition)
      for (const log of logs) refilled.set(keyOf(log), presence)
    }
  }
  // A later refill needs the groups and transactions of the internal topics.
  const hasGroups = plan !== undefined && groupIdsOf(plan.groups).length === 0
  const isRefilled = (log: FoundLog) => refilled.has(keyOf(log)) && refilled.get(keyOf(log)) !== 'damaged'
  const isAllPresent = hasGroups && strays.every((log) => isInternalTopic(log.topic) || isRefilled(log))
  const internalState = isAllPresent ? 'present' : 'missing'
  const discards: Discard[] = []
  for (const log of selected) {
    let state: Presence = isInternalTopic(log.topic) ? internalState : (refilled.get(keyOf(log)) ?? 'missing')
    if (log.kind !== 'log') state = target === undefined ? 'missing' : await presenceOf(target, log, described)
    discards.push({ log, state, isChosen: state === 'present' || acceptsLoss })
  }
  return discards
}

/** For a topic that reaches as far as its set-aside logs. Only a refill can have left out records before that end. */
async function presenceOfPartition(target: Cluster, topic: TopicPlan, partition: number): Promise<Presence> {
  if (topic.hasExpired) return 'expired'
  if (refillSourceOf(topic.existing!.own) === undefined) return 'present'
  return (await lacksDamagedRecords(target, topic.name, topic.replicas.get(partition)!)) ? 'damaged' : 'present'
}

function keyOf({ brokerId, path }: FoundLog): string {
  return `${brokerId} ${path}`
}
