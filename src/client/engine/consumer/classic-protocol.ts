import type { TopicPartition } from '../../../foundation/base/index.ts'
import {
  apis,
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
  decodeVersioned,
  ErrorCode,
  encodeVersioned,
  type JoinGroupResponse,
} from '../../../foundation/protocol/index.ts'
import { assignInTurn, assignRanges } from '../assignors.ts'
import { ClientError } from '../client-error.ts'
import { assignedPartitions } from '../membership.ts'
import { groupByTopic } from '../offsets.ts'
import {
  type Beat,
  type GroupProtocol,
  type MemberIdentity,
  type ProtocolOptions,
  rebalanceTimeoutMs,
} from './group-protocol.ts'
import type { Ownership } from './ownership.ts'

/** In the order of preference. The coordinator chooses one that all members offer, and kafkajs offers only the last. */
const assignors = new Map([
  ['range', assignRanges],
  ['roundrobin', assignInTurn],
  ['RoundRobinAssigner', assignInTurn],
])
const heartbeatMs = 1000
/** The coordinator answers JoinGroup at the rebalance timeout at the latest. */
const joinTimeout = { timeoutMs: rebalanceTimeoutMs + 5000 }
/** GROUP_ID_NOT_FOUND means that the broker lost its data. */
const forgottenCodes: readonly number[] = [ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.GROUP_ID_NOT_FOUND]

/** JoinGroup, SyncGroup and Heartbeat. The member releases all partitions before it joins. */
export class ClassicProtocol implements GroupProtocol {
  readonly #options: ProtocolOptions
  #memberId = ''
  #generation = -1
  #mustJoin = true
  /** The topics as they were when the member joined. Undefined before that. */
  #joinedWith: string | undefined

  constructor(options: ProtocolOptions) {
    this.#options = options
  }

  get identity(): MemberIdentity {
    const { coordinator, instanceId } = this.#options
    return { groupId: coordinator.groupId, memberId: this.#memberId, generation: this.#generation, instanceId }
  }

  get isRebalancing(): boolean {
    return this.#mustJoin
  }

  async beat({ isEmpty }: Pick<Ownership, 'isEmpty'>): Promise<Beat> {
    if (this.#joinedWith !== this.#topicsText()) this.#mustJoin = true
    if (this.#mustJoin && isEmpty) return await this.#join()
    if (this.#generation < 0) return { nextMs: heartbeatMs }
    // Heartbeats go on while partitions are released, so a slow handler does not end the session.
    const request = this.#fields()
    const { errorCode } = await this.#options.coordinator.ask((connection) => connection.call(apis.Heartbeat, request))
    if (!this.#isAccepted('Heartbeat', errorCode) && this.#generation < 0) return { isFenced: true, nextMs: 0 }
    return this.#mustJoin ? { target: [], nextMs: isEmpty ? 0 : heartbeatMs } : { nextMs: heartbeatMs }
  }

  rejoin(): void {
    this.#mustJoin = true
  }

  /** A static member stays in the group, so that its restart causes no rebalance. */
  async leave(): Promise<void> {
    const { groupId, memberId, instanceId } = this.identity
    if (memberId === '' || instanceId !== null) return
    const { coordinator } = this.#options
    const { errorCode } = await coordinator.ask((connection) => connection.call(apis.LeaveGroup, { groupId, memberId }))
    coordinator.check('Leaving', errorCode)
  }

  async #join(): Promise<Beat> {
    const { coordinator, subscription, sessionTimeoutMs } = this.#options
    const { groupId, memberId, groupInstanceId } = this.#fields()
    const { names: topics } = subscription
    const metadata = encodeVersioned(ConsumerProtocolSubscription, 1, { topics })
    const protocols = [...assignors.keys()].map((name) => ({ name, metadata }))
    const timeouts = { sessionTimeoutMs, rebalanceTimeoutMs }
    const request = { groupId, memberId, groupInstanceId, ...timeouts, protocolType: 'consumer', protocols }
    const joined = await coordinator.ask((connection) => connection.call(apis.JoinGroup, request, joinTimeout))
    if (joined.errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
      this.#memberId = joined.memberId
      return { nextMs: 0 }
    }
    if (!this.#isAccepted('Joining', joined.errorCode)) return { nextMs: 50 }
    this.#memberId = joined.memberId
    this.#generation = joined.generationId
    const assignments = await this.#assign(joined)
    this.#joinedWith = this.#topicsText(topics)
    const sync = { ...this.#fields(), protocolType: 'consumer', protocolName: joined.protocolName, assignments }
    const synced = await coordinator.ask((connection) => connection.call(apis.SyncGroup, sync, joinTimeout))
    if (!this.#isAccepted('Synchronizing', synced.errorCode)) return { nextMs: 50 }
    this.#mustJoin = false
    const topicPartitions = this.#subscribedOf(assignedPartitions(synced.assignment), topics)
    const target = topicPartitions.map((topicPartition) => ({
      ...topicPartition,
      topicId: subscription.shapes.get(topicPartition.topic)?.topicId,
    }))
    return { target, nextMs: heartbeatMs }
  }

  /** A leader on kafkajs divides its own topics among all members, whatever they have subscribed to. */
  #subscribedOf(topicPartitions: readonly TopicPartition[], topics: readonly string[]): readonly TopicPartition[] {
    const { coordinator, onProblem } = this.#options
    const isSubscribed = new Set(topics)
    const foreign = [...new Set(topicPartitions.map(({ topic }) => topic))].filter((topic) => !isSubscribed.has(topic))
    if (foreign.length > 0) {
      const message = `The leader of group ${coordinator.groupId} has assigned partitions of ${foreign.join(', ')} to this consumer, which has not subscribed to them. They are not read until all members have the same topics`
      onProblem(new ClientError('ASSIGNMENT_IGNORED', message))
    }
    return topicPartitions.filter(({ topic }) => isSubscribed.has(topic))
  }

  /** Each member's assignment, if this member leads the group. */
  async #assign({ leader, members, protocolName, skipAssignment }: JoinGroupResponse) {
    const { subscription } = this.#options
    const subscriptions = members.map(({ memberId, groupInstanceId, metadata }) => {
      const { topics } = decodeVersioned(ConsumerProtocolSubscription, metadata, { newerAsNewest: true })
      return { memberId, instanceId: groupInstanceId, topics }
    })
    subscription.others = [...new Set(subscriptions.flatMap(({ topics }) => topics))].sort()
    await subscription.refresh()
    if (leader !== this.#memberId || skipAssignment) return []
    const counts = subscription.others.map(
      (name) => [name, subscription.shapes.get(name)?.partitionCount ?? 0] as const,
    )
    const assign = assignors.get(protocolName ?? '') ?? assignRanges
    return [...assign(subscriptions, new Map(counts))].map(([memberId, topicPartitions]) => {
      const topics = groupByTopic(topicPartitions).map(([topic, partitions]) => ({ topic, partitions }))
      return { memberId, assignment: encodeVersioned(ConsumerProtocolAssignment, 1, { assignedPartitions: topics }) }
    })
  }

  /** A change of this text needs a rebalance. Only the leader has `others`, so only it reacts to new partitions. */
  #topicsText(names = this.#options.subscription.names): string {
    const { subscription } = this.#options
    return `${names} ${subscription.fingerprint(subscription.others)}`
  }

  #fields() {
    const { groupId, memberId, generation, instanceId } = this.identity
    return { groupId, memberId, generationId: generation, groupInstanceId: instanceId }
  }

  /** False if the member must join again. Throws `RequestRefusedError` for the other errors. */
  #isAccepted(what: string, errorCode: number): boolean {
    const isForgotten = this.#memberId !== '' && forgottenCodes.includes(errorCode)
    if (isForgotten) this.#memberId = ''
    if (isForgotten || errorCode === ErrorCode.ILLEGAL_GENERATION) this.#generation = -1
    else if (errorCode !== ErrorCode.REBALANCE_IN_PROGRESS) {
      this.#options.coordinator.check(what, errorCode)
      return true
    }
    this.#mustJoin = true
    return false
  }
}
