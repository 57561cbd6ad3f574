import { groupVersion } from '../../../../control-plane/metadata/index.ts'
import { type Permissions, unrestricted } from '../../../../control-plane/security/index.ts'
import { suggested } from '../../../../foundation/base/index.ts'
import type { HeapAccount, Time } from '../../../../foundation/platform/index.ts'
import { isStorable } from '../../../../foundation/protocol/index.ts'
import {
  alwaysMayBeStale,
  heartbeatMayBeStale,
  type MayBeStale,
  type Now,
  type RuntimeResult,
  type Ticket,
} from '../../runtime/index.ts'
import type { GroupContext } from '../context.ts'
import { type Effects, shown } from '../effects.ts'
import type { MemberConnection, Sender } from '../member-connections.ts'
import type { ConsumerGroups } from './consumer-groups.ts'
import { TopicPatterns } from './topic-patterns.ts'
import {
  type ConsumerGroupConfig,
  type ConsumerHeartbeatRequest,
  type ConsumerHeartbeatResponse,
  type ConsumerHeartbeatResult,
  type DescribeConsumerGroupResponse,
  joinEpoch,
  staticLeaveEpoch,
  type TopicView,
} from './types.ts'

interface ConsumerCoordinatorOptions {
  readonly config: ConsumerGroupConfig
  readonly context: GroupContext
  /** The platform's time, which the manual clock does not stop. */
  readonly time: Time
  /** Counts the memory of compiled patterns. */
  readonly account?: HeapAccount | undefined
  /** Runs a decision in the partition of the group. */
  readonly run: <T>(
    groupId: string,
    decide: (groups: ConsumerGroups, now: Now, ticket: Ticket<T>) => Effects,
    mayBeStale: MayBeStale<T>,
    sender?: Sender,
  ) => Promise<RuntimeResult<T>>
  readonly newMemberId: () => string
  /** True if members may be gone because of a test's reset or manual clock. */
  readonly fencesUnknownMembers: () => boolean
}

/** The sender of a heartbeat. */
export interface Viewer {
  /** Its principal and address, which decide its permissions. */
  readonly viewerId: string
  readonly permissions: Permissions
  /** librdkafka uses the interval as the timeout of its next heartbeat. A replicated write may take more than 100 ms. */
  readonly isLibrdkafka?: boolean
  readonly connection?: MemberConnection
}

/** The interval while a group rebalances. A large group gets 1 ms for each member, which is 1,000 heartbeats a second. */
const minRebalancingIntervalMs = 100
/**
 * An owner learns only with a heartbeat that it must release a partition, so this interval decides how long a new member
 * waits. With default settings it is as short as the broker can afford at `stableHeartbeatsPerSecond`.
 */
const minStableIntervalMs = 500
const stableHeartbeatsPerSecond = 500
/** Bounds the time to sort a subscription. A longer one would not fit into a batch. */
const maxSubscribedTopics = 100_000

/** The part of the group coordinator that serves the consumer protocol: checks, patterns and heartbeat intervals. */
export class ConsumerCoordinator {
  readonly #options: ConsumerCoordinatorOptions
  readonly #patterns: TopicPatterns
  readonly #visible = new WeakMap<readonly string[], WeakMap<Permissions, readonly string[]>>()
  /** Counts the members of this broker: each heartbeat adds its interval, so a member adds the length of the window. */
  #window = { startMs: 0, intervalSumMs: 0, memberCount: 0 }

  constructor(options: ConsumerCoordinatorOptions) {
    this.#options = options
    this.#patterns = new TopicPatterns(() => options.context.topics(), options.time, options.account)
  }

  /** The reason why the protocol is not served, if any. */
  get unsupportedMessage(): string | undefined {
    if (!this.#options.config.isEnabled) {
      return 'The consumer protocol is off: add consumer to group.coordinator.rebalance.protocols, or use group.protocol=classic'
    }
    const { feature } = groupVersion
    if (this.#options.context.featureLevel(feature) > 0) return undefined
    return `The consumer protocol needs ${feature} 1: upgrade every node, then run ${suggested`rookery features upgrade ${feature}`}`
  }

  /** With `assignsMemberId` (version 0), a member may join without an id. */
  async heartbeat(
    asked: ConsumerHeartbeatRequest,
    viewer: Viewer,
    assignsMemberId: boolean,
  ): Promise<ConsumerHeartbeatResponse> {
    const { config, run, newMemberId, fencesUnknownMembers } = this.#options
    const { unsupportedMessage } = this
    if (unsupportedMessage !== undefined)
      return { ok: false, reason: 'unsupported-version', message: unsupportedMessage }
    const needsId = assignsMemberId && asked.memberId === '' && asked.memberEpoch === joinEpoch
    const request = needsId ? { ...asked, memberId: newMemberId() } : asked
    const problem = problemOf(request)
    if (problem !== undefined) return { ok: false, reason: 'invalid-request', message: problem }
    const { groupId, memberEpoch, serverAssignor, subscribedTopicRegex: pattern } = request
    if (serverAssignor !== null && !config.assignors.includes(serverAssignor)) {
      const message = `Assignor ${shown(serverAssignor)} is not supported: expected ${config.assignors.join(' or ')}`
      return { ok: false, reason: 'unsupported-assignor', message }
    }
    if (pattern !== null && pattern !== '' && memberEpoch >= 0) {
      const reason = await this.#patterns.prepare(pattern)
      if (reason !== undefined) {
        const message = `Pattern ${shown(pattern)} is not a usable RE2 regular expression: ${shown(reason)}`
        return { ok: false, reason: 'invalid-regular-expression', message }
      }
    }
    const result = await run<ConsumerHeartbeatResult>(
      groupId,
      (groups, now, ticket) => groups.heartbeat(request, this.#viewOf(viewer), ticket, now),
      heartbeatMayBeStale,
      { memberId: request.memberId, connection: viewer.connection },
    )
    if (!result.ok) {
      if (result.reason !== 'record-too-large') return { ok: false, reason: result.reason }
      return {
        ok: false,
        reason: 'unknown-server-error',
        message: 'The records of the group exceed the max.message.bytes of __consumer_offsets',
      }
    }
    const { value } = result
    if (value.ok)
      return {
        ...value,
        heartbeatIntervalMs: memberEpoch < 0 ? 0 : this.#intervalOf(groupId, value.rebalancingMembers, viewer),
      }
    // Java and librdkafka give up on GROUP_ID_NOT_FOUND, and @platformatic/kafka joins again only when it is fenced.
    const isGone = value.reason === 'unknown-member-id' || value.reason === 'group-id-not-found'
    return isGone && memberEpoch > 0 && fencesUnknownMembers() ? { ...value, reason: 'fenced-member-epoch' } : value
  }

  async describe(groupId: string): Promise<DescribeConsumerGroupResponse> {
    const { unsupportedMessage: message } = this
    if (message !== undefined) return { ok: false, groupId, reason: 'unsupported-version', message }
    if (groupId === '') return { ok: false, groupId, reason: 'invalid-group-id' }
    const result = await this.#options.run<DescribeConsumerGroupResponse>(
      groupId,
      (groups, now, ticket) => groups.describe(groupId, ticket, now),
      alwaysMayBeStale,
    )
    if (result.ok) return result.value
    return {
      ok: false,
      groupId,
      reason: result.reason === 'record-too-large' ? 'coordinator-not-available' : result.reason,
    }
  }

  /** A change of the ACLs makes new `permissions`, so the next heartbeat filters again. */
  #viewOf({ viewerId, permissions }: Viewer): TopicView {
    if (permissions === unrestricted) return { viewerId: '', matching: (pattern) => this.#patterns.matching(pattern) }
    const matching = (pattern: string) => {
      const all = this.#patterns.matching(pattern)
      if (all === undefined) return undefined
      const byPermissions = this.#visible.get(all) ?? new WeakMap()
      const visible = byPermissions.get(permissions) ?? all.filter((name) => permissions.has('describe', 'topic', name))
      this.#visible.set(all, byPermissions.set(permissions, visible))
      return visible
    }
    return { viewerId, matching }
  }

  #intervalOf(groupId: string, rebalancingMembers: number, { isLibrdkafka }: Viewer): number {
    const { config, context, time } = this.#options
    const nowMs = time.clock.monotonic()
    const elapsedMs = nowMs - this.#window.startMs
    if (elapsedMs >= 10_000)
      this.#window = { startMs: nowMs, intervalSumMs: 0, memberCount: this.#window.intervalSumMs / elapsedMs }
    let intervalMs = context.settingsOf(groupId).consumerHeartbeatIntervalMs
    // librdkafka also takes the interval as a timeout. On a link that is slower, it would never learn of a longer one.
    const mayShorten = isLibrdkafka !== true
    if (mayShorten && config.hasDefaultHeartbeatInterval(groupId)) {
      const affordableMs = Math.ceil((1000 * this.#window.memberCount) / stableHeartbeatsPerSecond)
      intervalMs = Math.min(intervalMs, Math.max(minStableIntervalMs, affordableMs))
    }
    if (mayShorten && rebalancingMembers > 0)
      intervalMs = Math.min(intervalMs, Math.max(minRebalancingIntervalMs, rebalancingMembers))
    this.#window.intervalSumMs += intervalMs
    return intervalMs
  }
}

/** Kafka's rules for the fields of a heartbeat. */
function problemOf(request: ConsumerHeartbeatRequest): string | undefined {
  const {
    groupId,
    memberId,
    instanceId,
    rackId,
    memberEpoch,
    subscribedTopicNames: names,
    subscribedTopicRegex,
  } = request
  for (const [field, text] of Object.entries({
    GroupId: groupId,
    MemberId: memberId,
    InstanceId: instanceId,
    RackId: rackId,
  })) {
    if (text?.trim() === '') return `${field} is empty`
    if (text !== null && !isStorable(text)) return `${field} is too long`
  }
  if (names !== null && (names.length > maxSubscribedTopics || !names.every(isStorable)))
    return 'SubscribedTopicNames is too long'
  if (memberEpoch < staticLeaveEpoch) return `MemberEpoch ${memberEpoch}: expected ${staticLeaveEpoch} or more`
  if (memberEpoch === staticLeaveEpoch && instanceId === null) return `MemberEpoch ${memberEpoch} needs an InstanceId`
  if (memberEpoch !== joinEpoch) return undefined
  if (request.rebalanceTimeoutMs < 0) return 'A join needs RebalanceTimeoutMs'
  if (request.topicPartitions?.length !== 0) return 'A join needs an empty list of TopicPartitions'
  return names === null && subscribedTopicRegex === null
    ? 'A join needs SubscribedTopicNames or SubscribedTopicRegex'
    : undefined
}
