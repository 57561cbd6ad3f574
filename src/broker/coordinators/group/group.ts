import type { KeptText } from '../runtime/index.ts'
import type { GroupOffsets } from './offsets.ts'
import type { PendingOffsets } from './pending-offsets.ts'
import type { GroupRecord } from './records.ts'
import type {
  CommitRefusal,
  FetchRefusal,
  GroupState,
  GroupType,
  OffsetCommitRequest,
  OffsetFetchRequest,
} from './types.ts'

/** The offsets of a group id. They survive a change of the group's type. */
export interface HeldOffsets {
  readonly offsets: GroupOffsets
  readonly pendingOffsets: PendingOffsets
}

/** A group of any type, as listing, deletion and the rules of offsets see it. */
export interface Group extends HeldOffsets {
  readonly groupId: string
  /** The id as it lies in memory. */
  readonly keptId: KeptText
  readonly type: GroupType
  readonly state: Exclude<GroupState, 'Dead'>
  readonly members: { readonly size: number }
  /** The estimated memory of the group and its offsets. It must not walk them. */
  readonly sizeBytes: number
  /** The size that `GroupTable` has counted, and its part outside the heap. */
  countedBytes: number
  countedOutsideBytes: number
  /** The group has no members. */
  readonly isEmpty: boolean
  /** The group holds nothing worth keeping, in memory or in the log. */
  readonly isVacant: boolean
  /** A client was given a member id and has not joined with it yet. */
  readonly expectsMembers: boolean
  /** The members have their assignments. */
  readonly isStable: boolean
  /** Null for a group that only commits offsets. */
  readonly protocolType: string | null
  /** The time when the last member left. Undefined if the group has members, never had any, or the time is unknown. */
  readonly emptySinceMs: number | undefined
  /** The topics that the members read. Undefined if unknown. */
  subscribedTopics(): ReadonlySet<string> | undefined
  /** Null if the commit is allowed. */
  refusalOfCommit(request: OffsetCommitRequest, isTransactional: boolean): CommitRefusal | null
  /** Null if the fetch is allowed. Left out by a type that allows all. */
  refusalOfFetch?(request: OffsetFetchRequest): FetchRefusal | null
  /** The records that remove the group from the log, without its offsets. */
  tombstones(): GroupRecord[]
}
