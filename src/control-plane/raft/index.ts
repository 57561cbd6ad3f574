/**
 * raft: a log that a quorum of nodes agrees on, and one member of that quorum. It knows nothing of metadata: entries
 * are bytes.
 *
 * Read in this order: `core/types.ts` (entries, messages, `Ready`), `core/raft.ts` (`RaftCore`, the algorithm, pure),
 * `storage/raft-storage.ts` (`RaftStorage`), `raft-node.ts` (`RaftNode`, the loop that joins them). A node alone is a
 * quorum of one through the same code; it has no transport and leads one synced write after its start.
 *
 * Members are voters, named by node id and directory id together, and observers: all other nodes that ask for the log.
 * These are brokers without a vote, future voters, and voters whose disk was wiped. A quorum begins with the voters
 * that its first members were all formatted with, and changes by one voter at a time, as entries of the log.
 *
 * Invariants:
 *  - State is durable before a message reports it, and a node's own vote or copy counts only then: a vote or an
 *    acknowledgement that a crash takes back elects two leaders or loses a committed entry. A leader's appends claim
 *    nothing of its own disk, and leave while it writes.
 *  - Indexes in order: applied <= handed out <= commit <= last. A committed entry is never replaced (asserted).
 *  - A leader counts replicas only for entries of its own term; its first entry, a 'noop', brings the earlier ones
 *    along.
 *  - One write at a time; a failed write stops the node. The exception is a sole voter with a full disk, which waits.
 *    Damage on disk is refused at start, never cut off.
 *  - Membership comes from the last 'config' entry in the log, committed or not. A new one is appended only when the
 *    one before is committed, and so is an entry of the leader's own term: otherwise two majorities might not meet.
 *  - Votes and copies count by id and directory id: a wiped disk has forgotten what its node
 *    promised.
 *  - Time is ticks: safety never depends on clocks. A stall counts as one tick, after pending messages are read.
 *
 * On disk, in one ordered key-value store (Level) and one file; all values with a CRC and a version
 * (`storage/encoding.ts`):
 *
 *     f                 format version
 *     h                 term, vote (with the candidate's directory id), commit index
 *     l<index>          entry, with the CRC of the entry before it
 *     m, s<index><n>    snapshot: manifest (membership inside) and chunks
 *     p                 header of a snapshot that is coming; its chunks lie beside the others until it is whole
 *     quorum-state      term, vote, last durable entry: what the store must have, or the node doesn't start
 *
 * Files:
 *
 *     core/raft.ts         the algorithm           storage/raft-storage.ts   what is durable, one write at a time
 *     core/log.ts          durable and unstable    storage/load.ts           every check at start
 *     core/memory-log.ts   the durable log's image storage/encoding.ts       keys and values, golden bytes in the tests
 *     core/progress.ts     flow control            storage/quorum-state.ts   a second record on disk
 *     core/quorum.ts       majorities              storage/*-store.ts        Level (loaded when needed), memory
 *     core/membership.ts   config entries          storage/open.ts           on disk or in memory
 *     raft-node.ts         the loop                slow-write.ts             acts while the loop waits for its disk
 *     core/snapshot-receiver.ts  chunks come in    voter-change.ts           a voter is added or removed
 *     storage/full-disk.ts waits for room           transport.ts              the port to the peers
 *     rescue.ts            going on without a majority    core/divergence.ts  a log of another history
 *     storage/kept-logs.ts saves what Level would skip
 *
 * All runs on the event loop. Sources: Ongaro's thesis (membership §4, its correction on raft-dev of 2015, transfer
 * §3.10, pre-vote §9.6, check quorum §6.2), KIP-853 for directory ids, "Raft" §5 for the section numbers in
 * comments, etcd's raft for the shape of `Ready`, of the followers' progress and for forgetting a leader.
 */
export { RaftLog } from './core/log.ts'
export { decodeMembership, encodeMembership } from './core/membership.ts'
export { MemoryLog } from './core/memory-log.ts'
export { RaftCore } from './core/raft.ts'
export {
  defaultRaftConfig,
  type Entry,
  type EntryType,
  type HardState,
  type LogIndex,
  type Membership,
  type Message,
  type NodeId,
  type RaftConfig,
  type Ready,
  type Snapshot,
  type SnapshotChunk,
  type SnapshotHeader,
  type Term,
  type Voter,
} from './core/types.ts'
export type {
  Leadership,
  MemberState,
  QuorumDescription,
  RaftState,
} from './node-types.ts'
export { RaftNode } from './raft-node.ts'
export { isAcrossRescue, lastRescueTerm, replaceLog, rescuePosition } from './rescue.ts'
export { RaftStorageError } from './storage/errors.ts'
export type { KeyValueOperation, KeyValueStore } from './storage/key-value-store.ts'
export { MemoryStore } from './storage/memory-store.ts'
export { openDurableStorage, openMemoryStorage } from './storage/open.ts'
export { quorumStateFile } from './storage/quorum-state.ts'
export { RaftStorage } from './storage/raft-storage.ts'
export type { RaftReceiver, RaftTransport } from './transport.ts'
export type { MembershipResult } from './voter-change.ts'
