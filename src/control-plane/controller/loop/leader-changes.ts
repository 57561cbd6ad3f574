/**
 * Logs and counts the changes of partitions' leaders. Every decision passes here, in both coordination modes.
 *
 * A decision is reported once it is stored. If its controller is replaced before that, the next one may still store it, and
 * cannot know the cause. So the old controller logs the cause with an open outcome, and the new one reports what it has inherited.
 */
import { type BrokerId, partitionName } from '../../../foundation/base/index.ts'
import { isInternalTopic, schemasTopic } from '../../../foundation/config/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import { isTrusted, type MetadataImage, noLeader, type PartitionImage } from '../../metadata/index.ts'
import type { Decision } from '../decision.ts'
import { type LeaderChangeCause, leaderChangeCauses } from '../elections/causes.ts'

/** The changes of one decision that have the same cause. */
interface Batch {
  count: number
  /** Partitions that are left without a leader. */
  offlineCount: number
  uncleanCount: number
  /** The first changes in users' topics, and in internal ones, as they are logged. */
  readonly first: Readonly<Record<'user' | 'internal', string[]>>
}

export type LeaderChanges = ReadonlyMap<LeaderChangeCause, Batch>

const maxNamedPartitions = 10

/** The leaders that `decision` changes in `image`. A new leader epoch with the same leader is no change. */
export function decidedLeaderChanges(image: MetadataImage, decision: Decision<unknown>): LeaderChanges {
  const { records, cause = 'unknown' } = decision
  const changes = new Map<LeaderChangeCause, Batch>()
  for (const record of records) {
    if (record.type !== 'PartitionChange' || record.leader === undefined) continue
    const topic = image.topics.byId(record.topicId)
    const before = topic?.partitions[record.partition]
    if (topic === undefined || before === undefined || before.leader === record.leader) continue
    const isUnclean = record.leaderRecoveryState === 'recovering' || !isTrusted(before, record.leader)
    const own = typeof cause === 'string' ? cause : (cause.get(record) ?? 'unknown')
    add(changes.getOrInsertComputed(own, newBatch), topic.name, before, record.leader, isUnclean)
  }
  return changes
}

/** The leaders that differ between a node's image at its election, and the image with all that its predecessors have stored. */
export function inheritedLeaderChanges(known: MetadataImage, loaded: MetadataImage): LeaderChanges {
  const batch = newBatch()
  for (const { topicId, name, partitions } of loaded.topics.all()) {
    const earlier = known.topics.byId(topicId)?.partitions
    if (earlier === undefined || earlier === partitions) continue
    for (const before of earlier) {
      const after = partitions[before.partition]
      if (after === undefined || after.leader === before.leader) continue
      add(batch, name, before, after.leader, after.leaderRecoveryState === 'recovering')
    }
  }
  return new Map(batch.count === 0 ? [] : [['previous-controller', batch]])
}

export class LeaderChangeLog {
  readonly #logger: Logger
  readonly #metrics: Metrics | undefined

  constructor(logger: Logger, metrics: Metrics | undefined) {
    this.#logger = logger
    this.#metrics = metrics
  }

  onStored(changes: LeaderChanges): void {
    for (const [cause, batch] of changes) {
      const { count, offlineCount, uncleanCount } = batch
      this.#logger[uncleanCount > 0 ? 'warn' : 'info'](fieldsOf(cause, batch), 'partition leaders changed')
      if (this.#metrics === undefined) continue
      this.#metrics.counter(electionsKey(cause)).value += count - offlineCount
      this.#metrics.counter(uncleanElectionsKey).value += uncleanCount
    }
  }

  /** This node is no longer the controller, and has not seen the changes stored. */
  onAbandoned(changes: LeaderChanges): void {
    for (const [cause, batch] of changes) {
      this.#logger.info(fieldsOf(cause, batch), 'change of partition leaders is left to the next controller')
    }
  }
}

/** Call at the node's start. Prometheus misses the first increase of a counter that it has not seen at 0. */
export function declareElectionMetrics(metrics: Metrics): void {
  for (const cause of leaderChangeCauses) metrics.counter(electionsKey(cause))
  metrics.counter(uncleanElectionsKey)
}

const electionsKey = (cause: LeaderChangeCause) => `LeaderElectionsPerSec,cause=${cause}`
const uncleanElectionsKey = 'UncleanLeaderElectionsPerSec'

function newBatch(): Batch {
  return { count: 0, offlineCount: 0, uncleanCount: 0, first: { user: [], internal: [] } }
}

function add(batch: Batch, topic: string, before: PartitionImage, leader: BrokerId, isUnclean: boolean): void {
  batch.count++
  if (leader === noLeader) batch.offlineCount++
  else if (isUnclean) batch.uncleanCount++
  const named = batch.first[isInternalTopic(topic) || topic === schemasTopic ? 'internal' : 'user']
  if (named.length === maxNamedPartitions) return
  named.push(`${partitionName(topic, before.partition)}: ${leaderText(before.leader)} -> ${leaderText(leader)}`)
}

function leaderText(leader: BrokerId): string {
  return leader === noLeader ? 'none' : `${leader}`
}

function fieldsOf(cause: LeaderChangeCause, { count, offlineCount, uncleanCount, first }: Batch) {
  return {
    cause,
    count,
    ...(offlineCount > 0 && { offline: offlineCount }),
    ...(uncleanCount > 0 && { unclean: uncleanCount }),
    partitions: [...first.user, ...first.internal].slice(0, maxNamedPartitions),
  }
}
