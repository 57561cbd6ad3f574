import { noAssignment } from './reconciliation.ts'
import type { MemberAssignment, MemberProfile } from './records.ts'

export const noProfile: MemberProfile = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  subscribedTopicNames: [],
  subscribedTopicRegex: '',
  rebalanceTimeoutMs: -1,
  serverAssignor: null,
  classicMemberMetadata: null,
}

/** All topics that a member reads, sorted. Members with the same topics share one object. */
export interface Subscription {
  readonly key: string
  readonly topics: readonly string[]
}

/** One member of a consumer group. Only `profile` and `assignment` are stored; a new coordinator starts the rest afresh. */
export class ConsumerMember {
  readonly memberId: string
  profile: MemberProfile = noProfile
  assignment: MemberAssignment = noAssignment
  /** The topics of its pattern that it may describe. Undefined until its first heartbeat to this coordinator. */
  match: { readonly pattern: string; readonly viewerId: string; readonly topics: readonly string[] } | undefined
  /** A cache of `ConsumerGroup.subscriptions`. */
  subscription: Subscription | undefined
  /** The member has reported that it owns its assignment. */
  isAcknowledged: boolean = true
  /** It was sent partitions that it has not reported since. A new coordinator must assume so. */
  hasUnreported: boolean = true
  /** A classic member has joined and has not asked for its assignment yet. */
  awaitsSync: boolean = false
  /** The end of the session (monotonic). */
  sessionEndMs = 0
  /** The time (monotonic) by which it must have released partitions, or as a classic member have joined or synced. */
  rebalanceEndMs: number | undefined
  /** Firing time of its timer; undefined if not set. It may precede both ends, since it is moved only when it fires. */
  timerEndMs: number | undefined

  constructor(memberId: string) {
    this.memberId = memberId
  }

  get isClassic(): boolean {
    return this.profile.classicMemberMetadata !== null
  }

  /** '' if it has none. */
  get pattern(): string {
    return this.profile.subscribedTopicRegex ?? ''
  }
}
