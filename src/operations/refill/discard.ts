import type { Cluster } from '../../client/engine/index.ts'
import { forEachBounded, partitionName, UsageError } from '../../foundation/base/index.ts'
import { isInternalTopic } from '../../foundation/config/index.ts'
import { describeTopics, selectorOf } from '../copy/index.ts'
import { outsiderCheckOf } from '../writers/index.ts'
import { BestReplica, maxConcurrentPartitions } from './best-replica.ts'
import { groupIdsOf } from './coordinator-state.ts'
import { withLiveTopicId } from './cut-copies.ts'
import type { FoundLog } from './found-logs.ts'
import { planRefill, withTopicIds } from './plan.ts'
import { type Presence, presenceOf } from './presence.ts'

interface Discard {
  readonly log: FoundLog
  readonly state: Presence
  readonly isChosen: boolean
}

interface DiscardOptions {
  /** Without a cluster, no log counts as present. */
  readonly target: Cluster | undefined
  readonly logs: readonly FoundLog[]
  /** False if brokers may have set aside more than `logs`. */
  readonly seesAll: boolean
  readonly topics: readonly string[]
  readonly topicId?: string | undefined
  /** Chooses the logs whose records the cluster lacks too. */
  readonly acceptsLoss: boolean
  readonly onWarning?: (text: string) => void
}

/** The set-aside logs of the selected topics, and which of them would go. Each log is judged alone. */
export async function planDiscard(options: DiscardOptions): Promise<Discard[]> {
  const { target, logs, seesAll, topics, topicId, acceptsLoss } = options
  // The last node may need the space. A log goes only if a broker serves each of its records, so an unconfirmed view is no reason to refuse.
  const warning = acceptsLoss ? undefined : await target?.tryConfirmView()
  if (warning !== undefined) options.onWarning?.(`${warning.message}. The logs are compared with its records`)
  const described = target === undefined ? [] : (await describeTopics(target, () => true)).topics
  const setAside = logs.flatMap((log) => (log.discard === undefined ? [] : withLiveTopicId(log, described)))
  const isSelected = selectorOf(topics)
  const selected = setAside.filter((log) => isSelected(log.topic) && log.topicId === (topicId ?? log.topicId))
  const unknown = topics.find((pattern) => !selected.some(({ topic }) => selectorOf([pattern])(topic)))
  if (unknown !== undefined) throw new UsageError(`There is no set-aside log of a topic ${unknown}`)
  if (topicId !== undefined && selected.length === 0) throw new UsageError(`--topic-id ${topicId}: no log has this id`)
  const states = new Map<FoundLog, Presence>()
  if (target !== undefined) {
    const strays = setAside.filter(({ kind }) => kind === 'log')
    const identified = new Map(withTopicIds(strays).map((log, index) => [strays[index]!, log]))
    const judgesInternal = seesAll && selected.some(isCoordinatorLog)
    const compared = [...new Set([...selected, ...(judgesInternal ? strays : [])])].filter(
      (log) => !isCoordinatorLog(log),
    )
    const hasOutsiders = outsiderCheckOf(target, options.onWarning)
    await forEachBounded(compared, maxConcurrentPartitions, async (log) => {
      states.set(log, await presenceOf(target, identified.get(log) ?? log, described, hasOutsiders))
    })
    // A later refill needs the groups and transactions of the internal topics.
    const isRefilled = (log: FoundLog) => states.get(log) === 'present' || states.get(log) === 'expired'
    if (judgesInternal && strays.every((log) => isCoordinatorLog(log) || isRefilled(log))) {
      for (const log of await spareCoordinatorLogs(target, strays)) states.set(log, 'present')
    }
  }
  return selected.map((log) => {
    const state = states.get(log) ?? 'missing'
    return { log, state, isChosen: state === 'present' || acceptsLoss }
  })
}

/** A refill restores the groups from such a log, and does not copy its records. */
function isCoordinatorLog({ kind, topic }: FoundLog): boolean {
  return kind === 'log' && isInternalTopic(topic)
}

/** The logs whose groups the cluster has. A refill has read only one history of each partition. */
async function spareCoordinatorLogs(target: Cluster, strays: readonly FoundLog[]): Promise<FoundLog[]> {
  const { groups } = await planRefill({ target, logs: strays, topics: [] })
  if (groupIdsOf(groups).length > 0) return []
  const spare: FoundLog[] = []
  const byPartition = Map.groupBy(strays.filter(isCoordinatorLog), (log) => `${log.topicId} ${partitionName(log)}`)
  await forEachBounded(byPartition.values(), maxConcurrentPartitions, async (own) => {
    spare.push(...(await BestReplica.of(own)).agreeingLogs)
  })
  return spare
}
