import type { Uuid } from '../../../foundation/base/index.ts'
import type { MembershipRefusal, MembershipRequest } from '../../replication/index.ts'
import type { KeptText, ProducerRefusal } from '../runtime/index.ts'
import type { GroupTopic } from './context.ts'

/**
 * Requests and answers of the group coordinator: Kafka's fields without its versions. Facts that depend on a request's
 * version are flags. Byte strings of a request are copied before they are kept; those of a response must not be changed.
 */

export type GroupType = 'classic' | 'consumer' | 'share'

/** Only classic groups prepare and complete a rebalance. Only consumer groups are Assigning or Reconciling. */
export type GroupState =
  'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Assigning' | 'Reconciling' | 'Stable' | 'Dead'

/** Why the coordinator of the group cannot be asked here and now. Worth a retry. */
export type CoordinatorRefusal = 'not-coordinator' | 'coordinator-load-in-progress' | 'coordinator-not-available'

/** Errors that report a member's mistake or its next step. */
export type MemberRefusal =
  | 'unknown-member-id'
  | 'illegal-generation'
  | 'rebalance-in-progress'
  | 'inconsistent-group-protocol'
  | 'fenced-instance-id'

/** A group's reasons to refuse a whole commit. */
export type CommitRefusal = MemberRefusal | 'group-id-not-found' | 'stale-member-epoch' | 'unsupported-version'

export type FetchRefusal = 'unknown-member-id' | 'stale-member-epoch' | 'illegal-generation'

export interface Refused<Reason extends string> {
  readonly ok: false
  readonly reason: Reason
}

export interface JoinGroupRequest {
  readonly groupId: string
  /** '' on the first join. */
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** Truncated to 1,000 characters. */
  readonly clientId: string
  /** As Kafka shows it: `/127.0.0.1`. */
  readonly clientHost: string
  readonly sessionTimeoutMs: number
  /** Below 0 (version 0 has none): the session timeout. */
  readonly rebalanceTimeoutMs: number
  readonly protocolType: string
  /** In order of preference. If a name repeats, the first entry counts. */
  readonly protocols: readonly GroupProtocol[]
  /** Version 4 on: a dynamic member without an id is given one and told to join again with it. */
  readonly requireKnownMemberId: boolean
  /** Version 9 on: a static leader that comes back may be told to leave the assignment as it is. */
  readonly supportsSkippingAssignment: boolean
  /** Version 8 on: why it joins, in the client's words, for the log. */
  readonly reason?: string | null
}

export interface GroupProtocol {
  readonly name: string
  readonly metadata: Buffer
}

export type JoinGroupResponse =
  | {
      readonly ok: true
      readonly memberId: string
      readonly generationId: number
      readonly protocolType: string
      readonly protocolName: string
      readonly leader: string
      readonly skipAssignment: boolean
      /** Empty but for the leader. */
      readonly members: readonly JoinedMember[]
    }
  | (Refused<JoinRefusal> & {
      /** To be sent back: the new id with 'member-id-required', '' where the old one is no longer good. */
      readonly memberId: string
    })

export type JoinRefusal =
  | CoordinatorRefusal
  | MemberRefusal
  | 'invalid-group-id'
  | 'invalid-session-timeout'
  | 'member-id-required'
  | 'group-max-size-reached'
  | 'unknown-server-error'

export interface JoinedMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** The member's metadata for the chosen protocol. */
  readonly metadata: Buffer
}

export interface MemberIdentity {
  readonly memberId: string
  readonly groupInstanceId: string | null
}

export interface SyncGroupRequest extends MemberIdentity {
  readonly groupId: string
  readonly generationId: number
  /** Null (before version 5): not checked. */
  readonly protocolType: string | null
  readonly protocolName: string | null
  /** From the leader: one for each member. */
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Buffer }[]
}

export type SyncGroupResponse =
  | {
      readonly ok: true
      readonly protocolType: string
      readonly protocolName: string
      /** Empty for a member that the leader left out. */
      readonly assignment: Buffer
    }
  | Refused<CoordinatorRefusal | MemberRefusal | 'invalid-group-id' | 'unknown-server-error'>

export interface HeartbeatRequest extends MemberIdentity {
  readonly groupId: string
  readonly generationId: number
}

export type HeartbeatResponse = { readonly ok: true } | Refused<CoordinatorRefusal | MemberRefusal | 'invalid-group-id'>

export interface LeaveGroupRequest {
  readonly groupId: string
  /** A static member may be named by its instance id alone, with an empty member id. */
  readonly members: readonly (MemberIdentity & {
    /** Version 5 on: why it leaves, in the client's words, for the log. */
    readonly reason?: string | null
  })[]
}

export type LeaveGroupResponse =
  | {
      readonly ok: true
      /** In the order asked; `reason` null for a member that left. Before version 3 the only one's reason is the response's. */
      readonly members: readonly (MemberIdentity & {
        readonly reason: 'unknown-member-id' | 'fenced-instance-id' | null
      })[]
    }
  | Refused<CoordinatorRefusal | 'invalid-group-id'>

export interface OffsetCommitRequest extends MemberIdentity {
  readonly groupId: string
  /** The member epoch in a consumer group. Negative if the client is not a member. */
  readonly generationId: number
  /** How long to keep the offsets, in milliseconds (versions 2 to 4); below 0: as long as the broker keeps offsets. */
  readonly retentionTimeMs: number
  /**
   * Version 9 on (6 in a transaction): the client knows 'group-id-not-found' and 'stale-member-epoch'. Before, both are
   * 'illegal-generation'.
   */
  readonly reportsUnknownGroup: boolean
  /** Only existing partitions; the caller has checked them. */
  readonly topics: readonly {
    readonly topic: string
    /** `zeroUuid` when not known. */
    readonly topicId: Uuid
    readonly partitions: readonly {
      readonly partition: number
      readonly offset: number
      /** -1: none. */
      readonly leaderEpoch: number
      /** Null is kept as ''. */
      readonly metadata: string | null
    }[]
  }[]
}

export type OffsetCommitResponse =
  | {
      readonly ok: true
      /** In the order asked; `reason` null for what was committed. */
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly {
          readonly partition: number
          readonly reason: 'offset-metadata-too-large' | 'offset-out-of-range' | 'unknown-topic-or-partition' | null
        }[]
      }[]
    }
  | Refused<CoordinatorRefusal | CommitRefusal | 'invalid-group-id' | 'unknown-server-error'>

export interface TxnOffsetCommitRequest extends OffsetCommitRequest {
  readonly transaction: Omit<MembershipRequest, 'topic' | 'partition'>
}

export type TxnOffsetCommitResponse =
  | Extract<OffsetCommitResponse, { ok: true }>
  | Refused<Extract<OffsetCommitResponse, { ok: false }>['reason'] | MembershipRefusal | ProducerRefusal>

export interface OffsetFetchRequest {
  /** True: a partition with an offset in an open transaction is reported as unstable (KIP-447). */
  readonly requireStable?: boolean
  /** True: the offsets are only shown, so a coordinator that may have been replaced answers too. */
  readonly mayBeStale?: boolean
  /** Version 9 on: a member of a consumer group names itself. */
  readonly memberId?: string | null
  readonly memberEpoch?: number
  readonly groupId: string
  /** Null: all that the group committed. */
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null
}

export type OffsetFetchResponse =
  | {
      readonly ok: true
      readonly groupId: string
      readonly topics: readonly { readonly topic: string; readonly partitions: readonly FetchedOffset[] }[]
    }
  | (Refused<CoordinatorRefusal | FetchRefusal> & { readonly groupId: string })

export interface FetchedOffset {
  readonly isUnstable?: true
  readonly partition: number
  /** -1, with epoch -1 and metadata '': nothing was committed. */
  readonly offset: number
  readonly leaderEpoch: number
  readonly metadata: string
}

export type DescribeGroupResponse =
  | {
      readonly ok: true
      readonly groupId: string
      readonly state: Exclude<GroupState, 'Dead'>
      /** '' for a group that only commits offsets. */
      readonly protocolType: string
      /** The protocol in use; '' when the group is not Stable, as are all the members' bytes. */
      readonly protocolName: string
      readonly members: readonly DescribedMember[]
    }
  | (Refused<CoordinatorRefusal | 'group-id-not-found'> & { readonly groupId: string })

interface DescribedMember extends MemberIdentity {
  readonly clientId: string
  readonly clientHost: string
  readonly metadata: Buffer
  readonly assignment: Buffer
}

export interface ListGroupsRequest {
  /** Asks for `coverage`. */
  readonly asksPartitions?: boolean
  /** Case-insensitive; empty means all states. */
  readonly states: readonly string[]
  /** Case-insensitive; empty means all types. */
  readonly types: readonly string[]
  /** Asks only for the groups with offsets or share state in this topic. */
  readonly topic?: GroupTopic | undefined
}

export type ListGroupsResponse =
  | { readonly ok: true; readonly groups: readonly ListedGroup[]; readonly coverage?: ListCoverage }
  | Refused<'coordinator-load-in-progress' | 'coordinator-not-available'>

/** The partitions of `__consumer_offsets`, and those whose groups were listed. */
interface ListCoverage {
  readonly partitionCount: number
  readonly listedPartitions: readonly number[]
}

export interface ListedGroup {
  /** Read it with `textOf`, one at a time: all long ids together may not fit into the heap. */
  readonly groupId: KeptText
  readonly protocolType: string
  readonly state: GroupState
  readonly type: GroupType
}

export interface DeleteGroupResponse {
  readonly groupId: string
  /** Null: deleted. */
  readonly reason: CoordinatorRefusal | 'group-id-not-found' | 'non-empty-group' | 'unknown-server-error' | null
}

export interface OffsetDeleteRequest {
  readonly groupId: string
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

export type OffsetDeleteResponse =
  | {
      readonly ok: true
      /** In the order asked; `reason` null where nothing is committed any more. */
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly {
          readonly partition: number
          readonly reason: 'group-subscribed-to-topic' | null
        }[]
      }[]
    }
  | Refused<CoordinatorRefusal | 'group-id-not-found' | 'non-empty-group' | 'unknown-server-error'>
