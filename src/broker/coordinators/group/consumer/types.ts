import type { Uuid } from '../../../../foundation/base/index.ts'
import type { CoordinatorRefusal, Refused } from '../types.ts'
import type { Partitions } from './partitions.ts'

/** The broker settings for consumer groups. Kafka's keys are in parentheses. */
export interface ConsumerGroupConfig {
  /** False if `group.coordinator.rebalance.protocols` lacks `consumer`. */
  readonly isEnabled: boolean
  /** Most members of a group, 1 or more (`group.consumer.max.size`). */
  readonly maxSize: number
  /** Not empty. The first is the default (`group.consumer.assignors`). */
  readonly assignors: readonly string[]
  /** `group.consumer.migration.policy` */
  readonly migrationPolicy: 'bidirectional' | 'upgrade' | 'downgrade' | 'disabled'
  /** True if neither the broker nor the group sets a heartbeat interval. The coordinator then chooses it. */
  hasDefaultHeartbeatInterval(groupId: string): boolean
}

/** The member epoch of a join. A member leaves with -1. */
export const joinEpoch = 0
/** A static member stops, and keeps its partitions until its session ends. */
export const staticLeaveEpoch = -2

/** A field that is null, or a timeout of -1, has not changed since the member's last heartbeat. */
export interface ConsumerHeartbeatRequest {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly rebalanceTimeoutMs: number
  readonly subscribedTopicNames: readonly string[] | null
  /** '' removes the pattern. */
  readonly subscribedTopicRegex: string | null
  readonly serverAssignor: string | null
  /** The partitions that the member owns. */
  readonly topicPartitions: Partitions | null
  readonly clientId: string
  /** As Kafka shows it: `/127.0.0.1`. */
  readonly clientHost: string
}

/** The topics that one client can see. */
export interface TopicView {
  /** Equal for clients with the same permissions. */
  readonly viewerId: string
  /** Sorted. The array is the same while the result is. Undefined while the pattern is being matched for the first time. */
  matching(pattern: string): readonly string[] | undefined
}

export type ConsumerHeartbeatRefusal =
  | CoordinatorRefusal
  | 'unsupported-version'
  | 'invalid-request'
  | 'invalid-regular-expression'
  | 'unsupported-assignor'
  | 'group-id-not-found'
  | 'group-max-size-reached'
  | 'unknown-member-id'
  | 'fenced-member-epoch'
  | 'fenced-instance-id'
  | 'unreleased-instance-id'
  | 'unknown-server-error'

export type Explained<Reason extends string> = Refused<Reason> & { readonly message?: string }

export type ConsumerHeartbeatResult =
  | {
      readonly ok: true
      readonly memberId: string
      readonly memberEpoch: number
      /** Null if the member knows it already. */
      readonly assignment: Partitions | null
      /** The size of the group while it is not stable; otherwise 0. */
      readonly rebalancingMembers: number
    }
  | Explained<ConsumerHeartbeatRefusal>

export type ConsumerHeartbeatResponse =
  | (Extract<ConsumerHeartbeatResult, { ok: true }> & { readonly heartbeatIntervalMs: number })
  | Explained<ConsumerHeartbeatRefusal>

export type ConsumerGroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable'

export type DescribeConsumerGroupResponse =
  | {
      readonly ok: true
      readonly groupId: string
      readonly state: ConsumerGroupState
      readonly groupEpoch: number
      readonly assignmentEpoch: number
      readonly assignorName: string
      readonly members: readonly DescribedConsumer[]
    }
  | (Explained<CoordinatorRefusal | 'unsupported-version' | 'invalid-group-id' | 'group-id-not-found'> & {
      readonly groupId: string
    })

interface DescribedConsumer {
  readonly memberId: string
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly memberEpoch: number
  readonly clientId: string
  readonly clientHost: string
  readonly subscribedTopicNames: readonly string[]
  /** '' if it has none. */
  readonly subscribedTopicRegex: string
  /** Includes the partitions that it has yet to release. Both lists leave out deleted topics. */
  readonly assignment: readonly NamedPartitions[]
  readonly targetAssignment: readonly NamedPartitions[]
  /** The member speaks the classic protocol. */
  readonly isClassic: boolean
  /** The member has reported that it owns its assignment. A group can be Stable before that. */
  readonly isAcknowledged: boolean
}

export interface NamedPartitions {
  readonly topicId: Uuid
  readonly topicName: string
  readonly partitions: readonly number[]
}
