import type { NodeId, Role, Term } from './types.ts'

/** The reason for a change of a node's role, or of the leader that it knows. */
export type RoleCause =
  /** The leader's host refuses connections. */
  | 'leader-crashed'
  /** The leader has not been heard for an election timeout, or has stopped answering pings. */
  | 'leader-silent'
  /** No leader is known, and it is time to campaign. */
  | 'no-leader'
  /** The leader has named a successor. */
  | 'leadership-transfer'
  /** This leader has not heard from a majority for an election timeout. */
  | 'no-quorum'
  /** Another node is in a later term. */
  | 'higher-term'
  | 'not-a-voter'
  | 'leader-heard'
  | 'pre-vote-won'
  | 'pre-vote-lost'
  | 'election-won'
  | 'election-lost'

export type VoteRefusal =
  | 'has-leader'
  /** The candidate's log lacks entries that this node has. */
  | 'log-behind'
  | 'already-voted'
  | 'stale-term'
  /** An election is still open, because its votes are slow to store. */
  | 'election-in-progress'

/** A step of an election, for the host's log. Nothing depends on it. */
export type ElectionEvent =
  | {
      readonly type: 'role'
      readonly term: Term
      readonly role: Role
      readonly leaderId: NodeId | null
      readonly cause: RoleCause
    }
  | {
      readonly type: 'preVote' | 'vote'
      readonly term: Term
      readonly candidateId: NodeId
      readonly cause: VoteRefusal
    }

/** The last leader that a node has known, which may be the node itself, and the reason why it gave that leader up. */
export interface LostLeader {
  readonly id: NodeId
  readonly cause: RoleCause
}
