import type { Uuid } from '../../../../foundation/base/index.ts'
import { includesAll, isSameSorted, PartitionMap, type Partitions } from './partitions.ts'
import type { MemberAssignment } from './records.ts'

/**
 * The states of a member, with the numbers of Kafka's records.
 *
 *     stable     it holds its target for its epoch
 *     revoking   it must release partitions. It keeps its epoch and gets nothing until it reports that it has
 *     waiting    it has the target's epoch, but another member still holds a partition of its target, or it has dropped
 *                partitions that it never reported and has not confirmed the epoch yet
 */
export const memberStates = { stable: 0, revoking: 1, waiting: 2 } as const

export const noAssignment: MemberAssignment = {
  memberEpoch: 0,
  previousMemberEpoch: 0,
  state: memberStates.stable,
  assignedPartitions: [],
  partitionsPendingRevocation: [],
}

/** The assigned partitions, and those that the member has yet to release. */
export function heldPartitions({ assignedPartitions, partitionsPendingRevocation }: MemberAssignment): Partitions {
  if (partitionsPendingRevocation.length === 0) return assignedPartitions
  return PartitionMap.of([...assignedPartitions, ...partitionsPendingRevocation]).toHeld()
}

/** The group, as one member's reconciliation sees it. */
export interface Goal {
  readonly epoch: number
  readonly target: Partitions
  /** The members that hold the partition, or have yet to release it. */
  holderCount(topicId: Uuid, partition: number): number
}

/** The facts that a request tells about its member. */
export interface Report {
  /** Null means unchanged. */
  readonly owned: Partitions | null
  /** The request has the previous epoch, so the member has missed a response. */
  readonly isBehind?: boolean
  /** The member was sent partitions that it has never reported. It may be about to take them. */
  readonly hasUnreported?: boolean
}

/**
 * Moves a member one step toward its target. Returns `current` itself if nothing changes. A partition is assigned only while
 * no other member holds it.
 *
 * A report without a partition proves a release only if an earlier report had that partition. Otherwise the member may lose
 * this response and then follow the assignment before. So it stays the holder until it sends its new epoch. Kafka frees the
 * partition at once.
 */
export function reconcile(current: MemberAssignment, goal: Goal, report: Report): MemberAssignment {
  const { owned, isBehind = false, hasUnreported = false } = report
  const { memberEpoch, state, assignedPartitions, partitionsPendingRevocation } = current
  if (state === memberStates.stable && memberEpoch === goal.epoch) return current
  const released = PartitionMap.ofEpochs(partitionsPendingRevocation, memberEpoch)
  if (state === memberStates.revoking && (owned === null || released.hasAny(owned))) return current
  if (state === memberStates.waiting && !released.isEmpty) {
    if (isBehind) return current
    if (owned !== null && released.hasAny(owned)) return { ...current, state: memberStates.revoking }
  }

  const target = PartitionMap.of(assignedPartitions.length === 0 ? [] : goal.target)
  const kept = PartitionMap.ofEpochs(assignedPartitions, memberEpoch)
  const revoked = new PartitionMap()
  for (const { topicId, partitions } of assignedPartitions) {
    for (const partition of partitions) {
      if (target.has(topicId, partition)) continue
      revoked.set(topicId, partition, kept.get(topicId, partition) ?? memberEpoch)
      kept.delete(topicId, partition)
    }
  }
  if (!revoked.isEmpty && (owned === null || revoked.hasAny(owned))) {
    const lists = { assignedPartitions: kept.toHeld(), partitionsPendingRevocation: revoked.toHeld() }
    return { ...current, state: memberStates.revoking, ...lists }
  }

  let isWaiting = false
  for (const { topicId, partitions } of goal.target) {
    for (const partition of partitions) {
      if (kept.has(topicId, partition)) continue
      // The member still counts as a holder of the partitions that it has just released.
      const others = goal.holderCount(topicId, partition) - (released.has(topicId, partition) ? 1 : 0)
      if (others === 0) kept.set(topicId, partition, goal.epoch)
      else isWaiting = true
    }
  }
  const justReleased = state === memberStates.revoking ? partitionsPendingRevocation : []
  const unconfirmed = PartitionMap.ofEpochs(hasUnreported ? [...revoked.toHeld(), ...justReleased] : [], memberEpoch)
  for (const { topicId, partitions } of unconfirmed.isEmpty ? [] : goal.target) {
    for (const partition of partitions) unconfirmed.delete(topicId, partition)
  }
  const next = {
    memberEpoch: goal.epoch,
    previousMemberEpoch: memberEpoch === goal.epoch ? current.previousMemberEpoch : memberEpoch,
    state: isWaiting || !unconfirmed.isEmpty ? memberStates.waiting : memberStates.stable,
    assignedPartitions: kept.toHeld(),
    partitionsPendingRevocation: unconfirmed.toHeld(),
  }
  const isSame = next.memberEpoch === memberEpoch && next.state === state && released.isEmpty
  return isSame && isSameSorted(next.assignedPartitions, assignedPartitions) ? current : next
}

/**
 * Whether a heartbeat in `epoch` comes from the member as the group knows it. The previous epoch means that a response was
 * lost. That is harmless if the member owns nothing outside its assignment.
 */
export function acceptsEpoch(current: MemberAssignment, epoch: number, owned: Partitions | null): boolean {
  if (epoch === current.memberEpoch) return true
  if (epoch > current.memberEpoch || epoch !== current.previousMemberEpoch || owned === null) return false
  return includesAll(current.assignedPartitions, owned)
}
