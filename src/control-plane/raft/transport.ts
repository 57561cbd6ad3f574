import type { Membership, Message, NodeId, Voter } from './core/types.ts'

/**
 * Carries messages between the members of one quorum: voters, and nodes without a vote that follow. The network's
 * implementation is in `rpc/`; a node that votes alone has none.
 *
 * It can reach every voter of the membership (by its `endpoint`, or by what the configuration says of its id), every
 * node of `RaftNode.setContacts`, and any node that connected to this one. Observers are answered on their own
 * connection. A 'snapshotChunk' is large (`RaftConfig.maxSnapshotChunkBytes`) and better kept off the way of the
 * others.
 */
export interface RaftTransport {
  /** From now on what arrives goes to `receiver`. Called once. */
  start(receiver: RaftReceiver): void
  /** Called after `start` and on each membership change, committed or not. Non-members can still be sent to. */
  setMembership(membership: Membership): void
  /** Records the address of a leader named in a hint, which may not be in the known membership. */
  learn(voter: Voter): void
  /**
   * Hands `message` over for `message.to`; never throws. Best effort: it may be lost, delayed, repeated or overtaken.
   * A sender that is faster than the network has its oldest messages dropped, not queued without bound.
   */
  send(message: Message): void
  /** Stops sending and receiving. Messages already queued are flushed if that needs no waiting. */
  stop(): void
}

export interface RaftReceiver {
  /**
   * `message` is well formed: whoever decoded it has checked every field's type and range. Its bytes may be a view of
   * what arrived, and must not change afterwards.
   */
  onMessage(message: Message): void
  /** Recent messages to `node` were lost. This hint affects only speed. */
  onUnreachable(node: NodeId): void
  /** A connection to `node` was established. This hint affects only speed. */
  onReachable(node: NodeId): void
  /** A chunk of a snapshot sent to `node` did not arrive. */
  onSnapshotFailed(node: NodeId): void
  /**
   * The process of `node` has died: its stream closed and reconnects were refused. If it was the leader, an election
   * starts at once. A wrong hint costs only that election, and hints are then ignored for a while.
   */
  onCrashed(node: NodeId): void
}
