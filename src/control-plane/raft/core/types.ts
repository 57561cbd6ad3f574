import type { Brand, Uuid } from '../../../foundation/base/index.ts'

/** An election term: at most one leader in each. 0 before the first election; only grows. */
export type Term = Brand<number, 'Term'>
/** An entry's place in the Raft log. The first is 1; 0 is "before the first". A safe integer. */
export type LogIndex = Brand<number, 'LogIndex'>
/** `node.id` of a member of the quorum, 0 to 2^31-1. */
export type NodeId = Brand<number, 'NodeId'>

/**
 * 'noop' opens a leader's term and carries nothing; 'data' belongs to the state machine above; 'config' is a
 * `Membership` (`core/membership.ts` has its bytes), which every log follows from the moment it is appended. More kinds
 * may follow.
 */
export type EntryType = 'noop' | 'data' | 'config'

/**
 * (index, term) names an entry: two logs that agree on it agree on all before it (Raft §5.3). Never changed once made.
 */
export interface Entry {
  readonly index: LogIndex
  readonly term: Term
  readonly type: EntryType
  /** Opaque to Raft. The proposer must not change it afterwards. */
  readonly data: Uint8Array
}

/** An entry before the leader assigns its index and term. */
export interface Proposal {
  readonly type: 'noop' | 'data'
  readonly data: Uint8Array
}

/** A voting member. A node with the same id but another directory id is only an observer. */
export interface Voter {
  readonly id: NodeId
  /** Names the disk, so that a wiped one is not taken for the voter it was (KIP-853). */
  readonly directoryId: Uuid
  /** `host:port` where the others reach it; left out where that is known by other means. Not part of the identity. */
  readonly endpoint?: string
}

/**
 * The set of voters. Set at bootstrap, then changed one voter at a time by 'config' entries. Snapshots carry it, since
 * those entries may be compacted. Empty on a new observer until it learns the voters from the log.
 */
export interface Membership {
  readonly voters: readonly Voter[]
}

/**
 * The state machine's state after `index`; replaces the entries up to there. Index 0, with no data, is the bootstrap.
 */
export interface Snapshot {
  /** Last entry that is in it, inclusive. */
  readonly index: LogIndex
  readonly term: Term
  readonly membership: Membership
  readonly data: Uint8Array
}

/** A snapshot's metadata. Snapshots with equal headers have equal data. */
export interface SnapshotHeader {
  readonly index: LogIndex
  readonly term: Term
  readonly membership: Membership
  readonly totalBytes: number
  /** CRC-32 of the whole data. */
  readonly dataCrc: number
}

/** A piece of the leader's snapshot. Chunks arrive in order, and the last ends at `totalBytes`. */
export interface SnapshotChunk {
  readonly header: SnapshotHeader
  /** Byte offset of `data` in the snapshot. 0 discards any earlier partial snapshot. */
  readonly offset: number
  readonly data: Uint8Array
}

/** A partly received snapshot, which can be resumed after a restart. */
export interface PartialSnapshot {
  readonly header: SnapshotHeader
  /** Bytes received so far. */
  readonly nextOffset: number
}

/** State that must survive a crash, besides the log. Term and vote are durable before dependent messages leave. */
export interface HardState {
  readonly term: Term
  readonly votedFor: NodeId | null
  /** Directory id of `votedFor`: the same id with another disk is another candidate. Null if unknown or no vote. */
  readonly votedDirectoryId: Uuid | null
  /**
   * Last entry known to be committed, inclusive. A lower bound: it may be written late, or lost, and is learned again.
   */
  readonly commitIndex: LogIndex
}

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader'

/** Volatile state, reported to the host but never persisted. */
export interface SoftState {
  readonly role: Role
  readonly leaderId: NodeId | null
}

interface Envelope {
  readonly from: NodeId
  /** The sender's disk. The message counts as a voter's only if this matches the membership. */
  readonly fromDirectoryId: Uuid
  readonly to: NodeId
  /** The sender's term; in a preVote the term it would campaign in, and in a granted preVoteResponse that term again. */
  readonly term: Term
}

/** Plain data, fit for any encoding. Fields are only ever added, each with a meaning for "absent". */
export type Message =
  | VoteMessage
  | (Envelope & { readonly type: 'preVoteResponse' | 'voteResponse'; readonly granted: boolean })
  | AppendMessage
  | AppendResponseMessage
  | (Envelope & {
      readonly type: 'heartbeat'
      /** An entry that is committed and that the leader believes the receiver has; the term proves it (0, 0: none). */
      readonly commitIndex: LogIndex
      readonly commitTerm: Term
      /** The receiver's log has diverged from the majority's, and it must stop. See `divergence.ts`. */
      readonly isDiverged?: boolean
    })
  | (Envelope & {
      readonly type: 'heartbeatResponse'
      /** The sender waits for its disk, and has not read the heartbeat yet. See `SlowWrite`. */
      readonly isWriting?: boolean
    })
  | SnapshotChunkMessage
  | SnapshotChunkResponseMessage
  /** Leadership transfer: tells a caught-up voter to campaign at once, without a pre-vote. */
  | (Envelope & { readonly type: 'timeoutNow'; readonly lastIndex: LogIndex; readonly lastTerm: Term })
  /** Request for the log, sent by a node without a leader to its contacts. The term is ignored. */
  | (Envelope & { readonly type: 'follow'; readonly lastIndex: LogIndex })
  /** Names the leader, in reply to 'follow' or to a non-voter's vote request. The term is ignored. */
  | (Envelope & { readonly type: 'leaderHint'; readonly leader: Voter })

export type VoteMessage = Envelope & {
  readonly type: 'preVote' | 'vote'
  readonly lastIndex: LogIndex
  readonly lastTerm: Term
  /** The leader requested this election, so stickiness does not apply. Never set in a preVote. */
  readonly isTransfer: boolean
}

export type AppendMessage = Envelope & {
  readonly type: 'append'
  /** The entry before `entries`: the receiver takes them only if it has this one. */
  readonly prevIndex: LogIndex
  readonly prevTerm: Term
  /** See `crcAt`. Absent or 0 if the sender doesn't know it. */
  readonly prevCrc?: number
  readonly entries: readonly Entry[]
  readonly commitIndex: LogIndex
}

export type AppendResponseMessage = Envelope & {
  readonly type: 'appendResponse'
  /**
   * Accepted: the receiver's log equals the sender's up to here, durably. Rejected: the `prevIndex` it did not have.
   */
  readonly index: LogIndex
  /** Hint for the retry: the logs may agree at `hintIndex`, where the receiver has `hintTerm` (0: it can't tell). */
  readonly rejection: { readonly hintIndex: LogIndex; readonly hintTerm: Term } | null
  /** The append contradicts the receiver's log. The rejection is then at index 0, which an older leader ignores. */
  readonly isDiverged?: boolean
}

/** One at a time to one receiver. At most `maxSnapshotChunkBytes` of data. */
export type SnapshotChunkMessage = Envelope & {
  readonly type: 'snapshotChunk'
  readonly header: SnapshotHeader
  readonly offset: number
  readonly data: Uint8Array
  /** CRC-32 of `data`. */
  readonly crc: number
}

/** Answers every chunk but the last. An `appendResponse` confirms the complete, durable snapshot. */
export type SnapshotChunkResponseMessage = Envelope & {
  readonly type: 'snapshotChunkResponse'
  /** Index of the snapshot. */
  readonly index: LogIndex
  /** Offset of the first byte that the receiver lacks. */
  readonly nextOffset: number
}

/**
 * Work for the host, in this order: make `snapshot`, then `entriesToPersist`, then `hardState` durable in one step
 * (synced when `mustSync`); then keep `snapshotChunks` apart from the log (no sync needed); send `messages`; hand
 * `snapshot`, then `committedEntries` to the state machine; call `advance`. When a chunk was the last of its snapshot
 * it then puts the whole together and gives it back by `snapshotAssembled`.
 */
export interface Ready {
  readonly messages: readonly Message[]
  /**
   * The messages may be sent before the write. This holds for a leader, whose own copy counts only at `advance`, so it
   * writes in parallel with its followers (thesis §10.2.1).
   */
  readonly sendsFirst: boolean
  /** Appended to the log, replacing any entries from the first one's index on. */
  readonly entriesToPersist: readonly Entry[]
  /** Undefined when unchanged. */
  readonly hardState: HardState | undefined
  /** Came from the leader: replaces the whole log. Its chunks were kept before. */
  readonly snapshot: Snapshot | undefined
  /** In order. They belong to a different snapshot than `snapshot`, and may replace its chunks. */
  readonly snapshotChunks: readonly SnapshotChunk[]
  readonly committedEntries: readonly Entry[]
  /** Undefined when unchanged. */
  readonly softState: SoftState | undefined
  /** The new membership, committed or not; undefined when unchanged. */
  readonly membership: Membership | undefined
  /** False when only the commit index moved: losing that costs nothing. */
  readonly mustSync: boolean
}

/**
 * The durable log as the core reads it: synchronous, from memory. Changes only between `ready` and `advance`, or by
 * compaction.
 */
export interface LogView {
  readonly snapshot: Snapshot
  /** First entry kept; at most `snapshot.index + 1`, and `lastIndex + 1` when none is. */
  readonly firstIndex: LogIndex
  /** Last entry, inclusive; `snapshot.index` or more. */
  readonly lastIndex: LogIndex
  /** Known from `firstIndex - 1` on: one before the first, to check what follows it. */
  term(index: LogIndex): Term | 'compacted' | 'missing'
  /** `firstIndex <= index <= lastIndex`. */
  entry(index: LogIndex): Entry
}

export interface RaftConfig {
  /** Ticks without a word from the leader before a follower campaigns: random in [electionTicks, 2 x electionTicks). */
  readonly electionTicks: number
  /** Ticks that a candidate waits for votes before it campaigns anew: random in [campaignTicks, 2 x campaignTicks). */
  readonly campaignTicks: number
  readonly heartbeatTicks: number
  /** Entry payload in one append message; a single larger entry still goes, alone. */
  readonly maxBytesPerMessage: number
  /** Append messages sent to one follower and not answered yet. */
  readonly maxInflightCount: number
  readonly maxInflightBytes: number
  /** Payload proposed and not committed yet; beyond it proposals are refused. One proposal always fits. */
  readonly maxUncommittedBytes: number
  /** Payload handed to the state machine in one `Ready`; at least one entry. */
  readonly maxCommittedBytesPerReady: number
  /** Data in one chunk of a snapshot. */
  readonly maxSnapshotChunkBytes: number
  /** Ticks after which an unanswered chunk is sent again. */
  readonly snapshotRetryTicks: number
  /** Maximum number of observers that a leader replicates to. Further ones are ignored. */
  readonly maxObservers: number
  /** Ticks for which hints that the leader crashed are not believed, after one of them was wrong. */
  readonly falseHintTicks: number
}

/** For ticks of 50 ms: election after 1 to 2 s, heartbeat each 100 ms. */
export const defaultRaftConfig: RaftConfig = {
  electionTicks: 20,
  campaignTicks: 20,
  heartbeatTicks: 2,
  maxBytesPerMessage: 1 << 20,
  maxInflightCount: 64,
  maxInflightBytes: 16 << 20,
  maxUncommittedBytes: 64 << 20,
  maxCommittedBytesPerReady: 4 << 20,
  maxSnapshotChunkBytes: 256 << 10,
  snapshotRetryTicks: 40,
  maxObservers: 1000,
  falseHintTicks: 1200,
}
