import type { LogIndex, Term } from './types.ts'

export type ProposeOutcome =
  /** In the leader's log, not yet durable. The entries take `lastIndex` and the indexes before it. */
  | { readonly ok: true; readonly lastIndex: LogIndex; readonly term: Term }
  /** 'busy': `maxUncommittedBytes` are waiting for their commit already, or leadership is being handed over. */
  | { readonly ok: false; readonly reason: 'not-leader' | 'busy' }

export type MembershipRefusal =
  | 'not-leader'
  /** Nothing of the leader's own term is committed yet: a change now could overlap with one of another leader. */
  | 'not-ready'
  /** The change before this one isn't committed yet. */
  | 'in-flight'
  /** Leadership is being handed over. */
  | 'transferring'
  /** The new voter is silent or far behind, and would delay commits. */
  | 'not-caught-up'
  /** One id would vote with two disks: the old one must be removed first. */
  | 'duplicate-voter'
  /** Nobody would be left. */
  | 'last-voter'
  /** More than one voter changes, so the old and new majorities might not overlap. */
  | 'too-many'

export type MembershipOutcome =
  | { readonly ok: true; readonly index: LogIndex; readonly term: Term }
  | { readonly ok: false; readonly reason: MembershipRefusal }

export type TransferRefusal =
  | 'not-leader'
  /** The target is not a voter, or is this node. */
  | 'not-voter'
  /** The target is silent, or needs a snapshot first. */
  | 'lagging'
  /** A transfer to another voter is in progress. */
  | 'busy'
