import type { Offset, Uuid } from '../../../../foundation/base/index.ts'
import type { ErrorName } from '../../../../foundation/protocol/index.ts'
import type { CoordinatorRefusal } from '../types.ts'

/** Sorted by topic id and partition. No topic is empty. */
export type ShareAssignment = readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[]

export type ShareRefusal =
  | CoordinatorRefusal
  | 'invalid-request'
  | 'invalid-group-id'
  | 'group-id-not-found'
  | 'non-empty-group'
  | 'unknown-member-id'
  | 'fenced-member-epoch'
  | 'group-max-size-reached'
  | 'topic-authorization-failed'

export interface ShareRefused {
  readonly ok: false
  readonly reason: ShareRefusal
  readonly message?: string
}

export type ShareResult<T> = ({ readonly ok: true } & T) | ShareRefused

export interface ShareHeartbeatRequest {
  /** False for a topic on which the sender lacks Read. Such a member must not start a hold on the topic's records. */
  readonly mayRead?: (topic: string) => boolean
  readonly groupId: string
  /** Chosen by the client. */
  readonly memberId: string
  /** 0 joins, and -1 leaves. */
  readonly memberEpoch: number
  /** Null if unchanged, as is the next field. */
  readonly rackId: string | null
  readonly subscribedTopicNames: readonly string[] | null
  readonly clientId: string
  readonly clientHost: string
}

export type ShareHeartbeatResponse = ShareResult<{
  readonly memberEpoch: number
  readonly heartbeatIntervalMs: number
  /** Null if the member has it already. */
  readonly assignment: ShareAssignment | null
  /** A subscribed partition has no stored state yet, so it cannot be assigned. */
  readonly lacksState: boolean
}>

export interface ShareMember {
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Sorted, without duplicates. */
  readonly subscribedTopicNames: readonly string[]
}

export type ShareGroupDescription = ShareResult<{
  readonly state: 'Empty' | 'Stable'
  readonly groupEpoch: number
  readonly assignmentEpoch: number
  readonly members: readonly (ShareMember & {
    readonly memberId: string
    readonly memberEpoch: number
    readonly assignment: ShareAssignment
  })[]
}>

export interface TopicIdPartition {
  readonly topicId: Uuid
  readonly partition: number
}

export interface StartOffset extends TopicIdPartition {
  /** -1 leaves the choice to `share.auto.offset.reset`. */
  readonly startOffset: Offset | -1
}

export interface PartitionProgress extends StartOffset {
  readonly leaderEpoch: number
  /** The records from the start offset on that are neither accepted nor archived; -1 without a start offset. */
  readonly lag: number
  readonly error?: ErrorName
}

export type PortResult<T = object> = ({ readonly ok: true } & T) | { readonly ok: false; readonly error: ErrorName }

type Key = TopicIdPartition & { readonly groupId: string }

/** The stored state of share partitions. `share/` implements it. Results are in the order of the input; no call rejects. */
export interface ShareStatePort {
  initialize(
    partitions: readonly (Key & StartOffset & { readonly stateEpoch: number })[],
  ): Promise<readonly PortResult[]>
  delete(partitions: readonly Key[]): Promise<readonly PortResult[]>
  summaries(partitions: readonly Key[]): Promise<
    readonly PortResult<{
      readonly startOffset: Offset | -1
      readonly leaderEpoch: number
      readonly deliveryCompleteCount: number
    }>[]
  >
}

/** The high watermarks of partitions on any broker, in the order of the input. Never rejects. */
export type EndOffsets = (
  partitions: readonly TopicIdPartition[],
) => Promise<readonly PortResult<{ readonly offset: number }>[]>
