import type { BrokerId } from '../../foundation/base/index.ts'
import type { PartitionImage } from './image.ts'
import { noLeader } from './records.ts'

/**
 * What the metadata vouches for in a replica's log.
 *
 *     in-sync       a member of the ISR: it has every acknowledged record
 *     eligible      a member of the ELR: it has them too, because nothing was acknowledged since it left the ISR
 *     placeholder   the one member of an ISR whose members have all lost records. An ISR is never empty, so it holds the
 *                   place until the next election. It may lack any record
 *     none          it may lack any record
 */
export type ReplicaState = 'in-sync' | 'eligible' | 'placeholder' | 'none'

export type Membership = Pick<PartitionImage, 'isr' | 'elr' | 'leader' | 'leaderRecoveryState'>

export function replicaStateOf(
  { isr, elr, leader, leaderRecoveryState }: Membership,
  brokerId: BrokerId,
): ReplicaState {
  if (!isr.includes(brokerId)) return elr.includes(brokerId) ? 'eligible' : 'none'
  return leader === noLeader && leaderRecoveryState === 'recovering' ? 'placeholder' : 'in-sync'
}

/** True if the replica is known to have every acknowledged record. */
export function isTrusted(partition: Membership, brokerId: BrokerId): boolean {
  const replicaState = replicaStateOf(partition, brokerId)
  return replicaState === 'in-sync' || replicaState === 'eligible'
}
