import { noLeader, type PartitionImage } from '../../control-plane/metadata/index.ts'
import type { BrokerId, LeaderEpoch, Offset } from '../../foundation/base/index.ts'

/** A follower's state in one leader epoch, as its `Partition` sees it. `FollowedReplica` explains the members. */
export interface Following {
  readonly conflict: 'ahead' | 'incomplete' | undefined
  readonly leaderHighWatermark: Offset
  readonly onLogStartMoved: (() => void) | undefined
  rest(): void
}

/** Input of the high watermark rule. */
export interface HighWatermarkInput {
  readonly current: Offset
  /** This replica's counted offset: its flushed offset where acknowledgements wait for syncs, else its LEO. Exclusive. */
  readonly localOffset: Offset
  readonly localId: BrokerId
  /** The committed ISR with pending additions: the largest set that may be the ISR. */
  readonly maximalIsr: readonly BrokerId[]
  /** Members of the committed ISR alone. */
  readonly committedIsrCount: number
  /** Counted offset of a follower, from its fetches; 0 if unknown. */
  readonly followers: { offsetOf(replica: BrokerId): Offset }
  readonly minInSyncReplicas: number
  readonly replicaCount: number
}

/**
 * The high watermark after an offset moved: the lowest counted offset over the maximal ISR. It never goes back while one
 * leader lasts, and stays where it is while fewer than min.insync.replicas (or all replicas, when there are fewer) are in
 * the committed ISR (KIP-966): until the controller has more in it, those that are eligible beside it may still be elected, and
 * the leader doesn't count them.
 */
export function highWatermarkAfter(input: HighWatermarkInput): Offset {
  if (input.committedIsrCount < effectiveMinIsr(input.minInSyncReplicas, input.replicaCount)) return input.current
  let lowest = input.localOffset
  for (const replica of input.maximalIsr) {
    if (replica === input.localId) continue
    lowest = Math.min(lowest, input.followers.offsetOf(replica))
  }
  return Math.max(input.current, lowest)
}

/** min.insync.replicas, but never more than there are replicas: a topic of one replica can always be written. */
export function effectiveMinIsr(minInSyncReplicas: number, replicaCount: number): number {
  return Math.min(minInSyncReplicas, replicaCount)
}

type ReplicaSets = Pick<PartitionImage, 'replicas' | 'addingReplicas' | 'isr' | 'elr'>

/** The replicas that count for min.insync.replicas and for a majority. */
export function copyCount(partition: ReplicaSets): number {
  return partition.replicas.filter((id) => isCopy(partition, id)).length
}

/** The role of an elected replica whose log end may still change. Its leader epoch must begin at the final one. */
export function beforeElection(image: PartitionImage): PartitionImage {
  return { ...image, leader: noLeader, leaderEpoch: (image.leaderEpoch - 1) as LeaderEpoch }
}

export function isOnlyCopy(partition: ReplicaSets, localId: BrokerId): boolean {
  return partition.replicas.every((id) => id === localId || !isCopy(partition, id))
}

/** A replica that a reassignment adds is no copy until it has been in sync. */
function isCopy({ addingReplicas, isr, elr }: ReplicaSets, id: BrokerId): boolean {
  return !addingReplicas.includes(id) || isr.includes(id) || elr.includes(id)
}
