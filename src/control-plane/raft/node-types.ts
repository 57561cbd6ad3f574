import type { Uuid } from '../../foundation/base/index.ts'
import type { Clock, Random, Timers } from '../../foundation/platform/index.ts'
import type { Metrics } from '../../foundation/telemetry/index.ts'
import type { RoleCause } from './core/events.ts'
import type { TransferRefusal } from './core/outcomes.ts'
import type { LogIndex, Membership, NodeId, RaftConfig, Role, Term } from './core/types.ts'
import type { RaftStorage } from './storage/raft-storage.ts'
import type { RaftTransport } from './transport.ts'

export interface RaftNodeOptions {
  readonly id: NodeId
  /**
   * Id of the directory that holds the Raft log (`meta.properties`); a wiped one gets a new id, and with it no vote
   * (KIP-853).
   */
  readonly directoryId: Uuid
  /** Open; closed by `stop`. */
  readonly storage: RaftStorage
  /** Undefined only for the one voter of its quorum, which then can't get a second. */
  readonly transport: RaftTransport | undefined
  readonly platform: { readonly clock: Clock; readonly timers: Timers; readonly random: Random }
  readonly logger: RaftLogger
  readonly metrics?: Metrics
  /** Length of a tick; 50 unless given. */
  readonly tickMs?: number
  readonly config?: Partial<RaftConfig>
  /**
   * Entries kept below a snapshot for lagging followers. By default those since the previous snapshot, at least 1,000
   * and at most 10,000. None without followers.
   */
  readonly keptEntries?: number
  /** See `setContacts`. */
  readonly contacts?: readonly NodeId[]
}

/** The subset of pino's logger that Raft uses. */
export interface RaftLogger {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

export interface RaftState {
  readonly role: Role
  readonly term: Term
  readonly leaderId: NodeId | null
  readonly commitIndex: LogIndex
  /** Last entry handed to the `onCommitted` listeners, or in the snapshot that they got. */
  readonly appliedIndex: LogIndex
  readonly lastIndex: LogIndex
  /** The latest membership in the log, committed or not. */
  readonly membership: Membership
  /** Whether this node, with its disk, is one of them. */
  readonly hasVote: boolean
}

/** One member as the leader sees it. */
export interface MemberState {
  readonly id: NodeId
  readonly directoryId: Uuid
  readonly endpoint?: string
  /** Last entry that it is known to have, durably. */
  readonly matchIndex: LogIndex
  /**
   * Time since the last contact (since the election if there was none), and since the member was last caught up. 0 for
   * the leader itself; null if it has not happened in this term.
   */
  readonly lastContactMs: number | null
  readonly lastCaughtUpMs: number | null
}

/** For DescribeQuorum. */
export interface QuorumDescription {
  readonly leaderId: NodeId
  readonly term: Term
  readonly commitIndex: LogIndex
  readonly lastIndex: LogIndex
  readonly voters: readonly MemberState[]
  /** Non-voting followers: brokers, future voters, and voters with a replaced disk. */
  readonly observers: readonly MemberState[]
}

export type TransferResult =
  | { readonly ok: true }
  /**
   * 'no-successor': no other voter responds. 'timeout': this node still leads, or no leader is known. 'other-leader': a
   * node other than the target was elected.
   */
  | { readonly ok: false; readonly reason: TransferRefusal | 'no-successor' | 'timeout' | 'other-leader' | 'stopped' }

export type ProposeRefusal = {
  readonly ok: false
  /**
   * 'not-leader', 'busy' (too much waits for its commit, or leadership is being handed over) and 'stopped' before it
   * was appended: it will not happen. 'leadership-lost', or 'stopped' after it was appended: it may or may not be
   * committed, by the next leader.
   */
  readonly reason: 'not-leader' | 'busy' | 'leadership-lost' | 'stopped'
}

export type ProposeResult = { readonly ok: true; readonly index: LogIndex; readonly term: Term } | ProposeRefusal

export type ProposeNowResult =
  | {
      readonly ok: true
      /** Index of the entry in the leader's log. It is not yet committed or durable. */
      readonly index: LogIndex
      readonly term: Term
      readonly committed: Promise<ProposeResult>
    }
  | ProposeRefusal

export interface Leadership {
  readonly isLeader: boolean
  readonly term: Term
  /** The reason why the previous leader was given up, or why this node leads no longer. */
  readonly cause: RoleCause | 'stopped' | 'failed'
  /** For a new leader: the last leader that it has known since its start. */
  readonly previousId?: NodeId | undefined
}
