/**
 * group: groups in the classic and the consumer protocol, and the offsets that groups commit.
 *
 * `api/` calls `GroupCoordinator` with the requests and answers of `types.ts`.
 * Each partition of `__consumer_offsets` is a pure `GroupMachine`: `ClassicGroups` has the rules of
 * membership, `OffsetRules` those of offsets, `ClassicGroup` is one group's state and lists the states.
 * `TopicStart` says where a group is at offset 0 without a commit, and `IdleGroups` bounds the memory of unused groups.
 * `share/` has the membership of share groups. Their records are delivered by the top-level `share/`.
 *
 * `consumer/` has the groups of KIP-848, whose partitions the broker assigns: `ConsumerGroups` has the rules,
 * `ConsumerGroup` the state, `reconcile` one member's steps, and `HostedClassicMembers` serves classic members during a
 * migration. `GroupTable` holds the groups of all types.
 *
 * Invariants:
 * - A member of a consumer group gets a partition only after its previous owner has released it or was removed.
 * - The rules read no clock, draw no randomness, set no timer and know no promise: they return an `Effects` that
 *   `broker/coordinators/runtime/` carries out. A request that waits is a ticket in the group.
 * - A generation is stored when its leader has assigned, before any member sees its assignment. Earlier state (joins,
 *   waiting requests) is in memory only: after a move of the coordinator, members of a Stable group go on with a fresh
 *   session, and others find out by their next request that they must join again.
 * - A generation's number never goes back while the coordinator lives; after a move it is the last stored one.
 * - A member is dropped before its session ends only by a rebalance timeout, or by the rule of `DisconnectedMembers`.
 * - At most one instance of a static member is in the group; any other is fenced.
 * - An offset in a transaction stays in `PendingOffsets` until its marker. Only this coordinator writes to `__consumer_offsets`.
 * - Each rebalance logs two lines: its cause with the responsible member, and the resulting generation.
 * - No cost of a request depends on the number of groups; a heartbeat is a look-up and a number.
 *
 * `__consumer_offsets` holds Kafka's record formats, so that Kafka's tools can read them:
 *
 *     group    GroupMetadataKey -> GroupMetadataValue version 3, or a tombstone
 *     offset   OffsetCommitKey  -> OffsetCommitValue version 4 (1 and OffsetCommitTags if the commit had its own retention), or a tombstone
 *     consumer the record types 3, 5 to 8 and 16; see `ConsumerRecord`
 *
 * Differences from Kafka: a group gets its first record with its first assignment, not at its creation. Absent static
 * members are dropped when their session ends, never for a missing sync. The leader's preference breaks a tie between
 * protocols. A request that is replaced by a newer one of the same member is answered. A restarted member can be dropped early.
 *
 * Sources: Kafka's protocol guide, KIP-62, KIP-134, KIP-345, KIP-394, KIP-429, KIP-814, KIP-211, KIP-848, KIP-1251.
 */
export { compilePattern } from './client-pattern.ts'
export type { GroupConfig } from './config.ts'
export type { ConsumerHeartbeatRefusal, DescribeConsumerGroupResponse } from './consumer/types.ts'
export { GroupCoordinator } from './group-coordinator.ts'

export { type GroupRecord, groupRecordCodec } from './records.ts'
export type { EndOffsets, PartitionProgress, ShareRefusal, ShareRefused } from './share/types.ts'
export type {
  CoordinatorRefusal,
  DeleteGroupResponse,
  DescribeGroupResponse,
  FetchedOffset,
  GroupState,
  GroupType,
  HeartbeatResponse,
  JoinGroupRequest,
  JoinGroupResponse,
  JoinRefusal,
  LeaveGroupResponse,
  ListedGroup,
  ListGroupsRequest,
  MemberIdentity,
  OffsetCommitRequest,
  OffsetCommitResponse,
  OffsetDeleteResponse,
  OffsetFetchResponse,
  SyncGroupRequest,
  SyncGroupResponse,
  TxnOffsetCommitResponse,
} from './types.ts'
