/**
 * Decides on AlterPartition, the request with which a partition's leader asks to shrink or expand the ISR (KIP-497, KIP-841,
 * KIP-903).
 *
 * The controller elects leaders from the ISR, so a replica may enter the ISR only while it has every committed record. The
 * leader knows that when it sends the request, but the request may arrive much later. So the request names the partition epoch
 * that it is based on, and is refused if anything has changed since. It also names each member's broker epoch, because a broker
 * that has restarted may have lost records.
 *
 * A refusal alone is not always enough. Say that the leader asks twice to add broker 3, because the first request seemed lost.
 * The second is refused, since broker 3 is fenced just then, and the leader goes on to commit records without broker 3. Now
 * broker 3 returns, and the first request arrives. It would be accepted. So that refusal also stores an empty change, which
 * raises the partition epoch and makes every copy of the request outdated.
 *
 * A repeat of a change that has been made is answered as a success, because its first response may have been lost. An ISR that
 * holds every replica that a reassignment waits for completes the reassignment. That may take the leadership from the broker
 * that asked.
 */
import type { BrokerId, LeaderEpoch, PartitionEpoch } from '../../../foundation/base/index.ts'
import type { MetadataImage, MetadataRecord, PartitionImage, TopicImage } from '../../metadata/index.ts'
import { registeredRun } from '../brokers/brokers.ts'
import type { ControllerSettings, Decision } from '../decision.ts'
import type {
  AlterPartitionRequest,
  AlterPartitionResult,
  IsrChange,
  IsrChangeRefusal,
  IsrChangeResult,
} from '../requests.ts'
import { type PartitionChange, PartitionRules, sameMembers } from './partition-change.ts'

type Refusal = Extract<IsrChangeResult, { ok: false }>

/** Checks each partition by itself, in the same order as Kafka, so that a leader gets the same errors. */
export function alterPartition(
  image: MetadataImage,
  request: AlterPartitionRequest,
  settings: ControllerSettings,
): Decision<AlterPartitionResult> {
  if (registeredRun(image, request) === undefined) {
    return { records: [], response: { ok: false, reason: 'stale-broker-epoch' } }
  }
  const rules = new PartitionRules(image, settings)
  const changed = new Map<string, PartitionImage>()
  const records: MetadataRecord[] = []
  const results = request.changes.map((change): IsrChangeResult => {
    const topic = image.topics.byId(change.topicId)
    if (topic === undefined) return refuse('unknown-topic-id', `There is no topic with id ${change.topicId}`)
    const key = `${change.topicId}-${change.partition}`
    const partition = changed.get(key) ?? topic.partitions[change.partition]
    if (partition === undefined)
      return refuse('unknown-partition', `${topic.name} has no partition ${change.partition}`)
    if (isRepeated(request.brokerId, partition, change)) return stateOf(partition)
    const refusal = epochRefusal(request.brokerId, partition, change) ?? isrRefusal(image, partition, change)
    if (refusal?.reason === 'ineligible-replica' && addsInactiveBroker(image, partition, change)) {
      // The leader now commits without the new member. A copy of this request may still be on its way, and would be
      // accepted once that broker is back. The next partition epoch fences the copy.
      const fence = { type: 'PartitionChange', topicId: topic.topicId, partition: change.partition } as const
      records.push(fence)
      changed.set(key, afterChange(partition, fence))
    }
    if (refusal !== undefined) return refusal
    const record = recordOf(rules, topic, partition, change)
    if (record === undefined) return stateOf(partition)
    records.push(record)
    const after = afterChange(partition, record)
    changed.set(key, after)
    if (after.leader === request.brokerId) return stateOf(after)
    return refuse('new-leader-elected', `The reassignment is complete, and broker ${after.leader} is the leader`)
  })
  return { records, response: { ok: true, results }, cause: 'reassignment' }
}

function recordOf(rules: PartitionRules, topic: TopicImage, partition: PartitionImage, change: IsrChange) {
  const { leaderRecoveryState } = change
  return rules.change(topic, partition, { isr: change.isr.map(({ brokerId }) => brokerId), leaderRecoveryState })
}

/** True if the change is already applied: same leader and state, one partition epoch later. */
function isRepeated(brokerId: BrokerId, partition: PartitionImage, change: IsrChange): boolean {
  return (
    partition.leader === brokerId &&
    partition.leaderEpoch === change.leaderEpoch &&
    partition.partitionEpoch === change.partitionEpoch + 1 &&
    partition.leaderRecoveryState === change.leaderRecoveryState &&
    sameMembers(
      partition.isr,
      change.isr.map((member) => member.brokerId),
    )
  )
}

function epochRefusal(brokerId: BrokerId, partition: PartitionImage, change: IsrChange): Refusal | undefined {
  const { leader, leaderEpoch, partitionEpoch } = partition
  if (change.leaderEpoch > leaderEpoch) {
    return refuse(
      'not-controller',
      `The controller's leader epoch ${leaderEpoch} is older than the request's, ${change.leaderEpoch}`,
    )
  }
  if (change.partitionEpoch > partitionEpoch) {
    return refuse(
      'not-controller',
      `The controller's partition epoch ${partitionEpoch} is older than the request's, ${change.partitionEpoch}`,
    )
  }
  if (change.leaderEpoch < leaderEpoch) {
    return refuse(
      'fenced-leader-epoch',
      `The current leader epoch ${leaderEpoch} is newer than the request's, ${change.leaderEpoch}`,
    )
  }
  if (brokerId !== leader) return refuse('invalid-request', `The leader is ${leader}, not ${brokerId}`)
  if (change.partitionEpoch < partitionEpoch) {
    return refuse(
      'invalid-update-version',
      `The current partition epoch ${partitionEpoch} is newer than the request's, ${change.partitionEpoch}`,
    )
  }
  return undefined
}

function isrRefusal(image: MetadataImage, partition: PartitionImage, change: IsrChange): Refusal | undefined {
  const isr = change.isr.map(({ brokerId }) => brokerId)
  const { leader, replicas } = partition
  const text = `ISR [${isr.join(', ')}]`
  if (isr.length === 0) return refuse('invalid-request', 'The ISR is empty')
  if (new Set(isr).size < isr.length) return refuse('invalid-request', `${text} has a broker twice`)
  const stranger = isr.find((brokerId) => !replicas.includes(brokerId))
  if (stranger !== undefined) return refuse('invalid-request', `${text} has ${stranger}, which is not a replica`)
  if (!isr.includes(leader)) return refuse('invalid-request', `${text} lacks the leader, ${leader}`)
  if (change.leaderRecoveryState === 'recovering') {
    if (isr.length > 1)
      return refuse('invalid-request', `${text} must contain only the leader while the leader is recovering`)
    if (partition.leaderRecoveryState === 'recovered') {
      return refuse('invalid-request', 'The leader recovery state cannot change from recovered to recovering')
    }
  }
  for (const member of change.isr) {
    const problem = memberProblem(image, member)
    if (problem !== undefined) return refuse('ineligible-replica', `Broker ${member.brokerId} ${problem}`)
  }
  return undefined
}

/** True if a new member is ineligible only for the present. A broker epoch that has ended never returns. */
function addsInactiveBroker(image: MetadataImage, { isr }: PartitionImage, change: IsrChange): boolean {
  return change.isr.some(
    ({ brokerId }) => !isr.includes(brokerId) && memberProblem(image, { brokerId, brokerEpoch: null }) !== undefined,
  )
}

function memberProblem(image: MetadataImage, { brokerId, brokerEpoch }: IsrChange['isr'][number]): string | undefined {
  const broker = image.cluster.broker(brokerId)
  if (broker === undefined) return 'is not registered'
  if (broker.inControlledShutdown) return 'is shutting down'
  if (broker.fenced) return 'is fenced'
  if (brokerEpoch !== null && brokerEpoch !== broker.brokerEpoch) {
    return `was in sync in broker epoch ${brokerEpoch}, but is now in broker epoch ${broker.brokerEpoch}`
  }
  return undefined
}

/** The partition after `record` is replayed. */
function afterChange(before: PartitionImage, record: PartitionChange): PartitionImage {
  const { type: _type, topicId: _topicId, ...fields } = record
  return {
    ...before,
    ...fields,
    leaderEpoch: (before.leaderEpoch + (record.leader === undefined ? 0 : 1)) as LeaderEpoch,
    partitionEpoch: (before.partitionEpoch + 1) as PartitionEpoch,
  }
}

function stateOf({ leader, leaderEpoch, isr, leaderRecoveryState, partitionEpoch }: PartitionImage): IsrChangeResult {
  return { ok: true, leader, leaderEpoch, isr, leaderRecoveryState, partitionEpoch }
}

function refuse(reason: IsrChangeRefusal, message: string): Refusal {
  return { ok: false, reason, message }
}
