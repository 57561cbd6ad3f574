/** The part of a group member that differs between the classic protocol and the consumer protocol. */
import type { ClientError } from '../client-error.ts'
import type { Coordinator } from './coordinator.ts'
import type { Assigned, Ownership } from './ownership.ts'
import type { Subscription } from './subscription.ts'

export interface GroupProtocol {
  readonly identity: MemberIdentity
  /** The member has to join before it can get partitions. */
  readonly isRebalancing: boolean
  /** Makes one exchange with the coordinator. Throws if it has failed. */
  beat(ownership: Pick<Ownership, 'held' | 'isEmpty'>): Promise<Beat>
  /** The member has dropped its partitions, and must join again to get any. */
  rejoin(): void
  /** Throws if the coordinator has not confirmed it. */
  leave(): Promise<void>
}

export interface Beat {
  /** The partitions that the member should have, if the beat tells them. */
  readonly target?: readonly Assigned[]
  /** The group no longer counts this member as the owner of anything. */
  readonly isFenced?: boolean
  /** The time until the next beat. */
  readonly nextMs: number
}

/** The coordinator accepts a commit only with the current identity. */
export interface MemberIdentity {
  readonly groupId: string
  readonly memberId: string
  /** The generation of a classic group, or the member epoch. */
  readonly generation: number
  readonly instanceId: string | null
}

export interface ProtocolOptions {
  readonly coordinator: Coordinator
  readonly subscription: Subscription
  readonly instanceId: string | null
  /** In the consumer protocol the broker sets the session, and this is only the member's guess at it. */
  readonly sessionTimeoutMs: number
  /** Reports a problem that does not stop the consumer. */
  onProblem(error: ClientError): void
}

/** The time that a member has to release its partitions before the coordinator removes it. */
export const rebalanceTimeoutMs = 60_000
