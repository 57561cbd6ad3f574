/**
 * Copies the leader's log to the other nodes, by appends, snapshots and heartbeats. `RaftCore` decides who leads and what is
 * committed.
 *
 * A new leader does not know where a follower's log agrees with its own. Say that the leader has 100 entries, and the follower
 * 60. The leader first probes: it sends one append after entry 100, and waits. The follower rejects it, with the hint that its
 * log ends at 60. The next probe, after entry 60, is accepted. From then on the leader sends appends without waiting for their
 * responses, up to the limits of `Inflights`. If entry 61 has been compacted, the leader sends its snapshot instead, one chunk at
 * a time.
 *
 * Textbook Raft trusts that a follower never loses what it has acknowledged, and that equal index and term mean equal entries.
 * Real disks break both assumptions:
 *
 * - A follower whose disk was rolled back rejects an append that follows an entry which it had acknowledged. It then gets a new
 *   `Progress`, and is probed again. Otherwise it would be sent the same append until the next term.
 * - Each append carries the checksum of the entry before it. A follower with another entry there answers that it has diverged.
 *   If a majority of the voters says so, the leader stops itself. Otherwise the leader tells that follower to stop, but only
 *   after it has committed an entry of its own term, which shows that a majority shares its history.
 */
import { crc32 } from 'node:zlib'
import { assert, type Uuid } from '../../../foundation/base/index.ts'
import { crcAt, divergedError } from './divergence.ts'
import type { RaftLog } from './log.ts'
import { hasVoter } from './membership.ts'
import { Inflights, Progress, type ProgressView } from './progress.ts'
import { majority } from './quorum.ts'
import type {
  AppendResponseMessage,
  LogIndex,
  Message,
  NodeId,
  RaftConfig,
  Snapshot,
  SnapshotChunkResponseMessage,
  SnapshotHeader,
  Term,
  Voter,
} from './types.ts'

/** A message without sender and receiver. `term` defaults to the sender's term. */
export type Draft<T = Message> = T extends Message
  ? Omit<T, 'from' | 'fromDirectoryId' | 'to' | 'term'> & { readonly term?: Term }
  : never

export interface FollowersOptions {
  /** The leader's id. */
  readonly id: NodeId
  readonly directoryId: Uuid
  readonly config: RaftConfig
  readonly log: RaftLog
  /** Since the start of the node. */
  readonly ticks: () => number
  readonly send: (to: NodeId, draft: Draft) => void
}

/** Election timeouts of silence after which an observer is dropped. */
const observerTimeouts = 4

/** The leader's `Progress` for each voter and observer, itself included. It is empty in other roles. */
export class Followers {
  readonly #options: FollowersOptions
  readonly #log: RaftLog
  readonly #progress = new Map<NodeId, Progress>()
  #sentSnapshot: { readonly snapshot: Snapshot; readonly header: SnapshotHeader } | undefined

  constructor(options: FollowersOptions) {
    this.#options = options
    this.#log = options.log
  }

  get all(): ReadonlyMap<NodeId, Progress> {
    return this.#progress
  }

  get(id: NodeId): Progress | undefined {
    return this.#progress.get(id)
  }

  /** The voter's progress. Undefined if its id is unknown or answers with another directory id. */
  ofVoter({ id, directoryId }: Voter): Progress | undefined {
    const progress = this.#progress.get(id)
    return progress?.directoryId === directoryId ? progress : undefined
  }

  /** Starts tracking a follower. Replaces any progress of `id` under another directory id. */
  add(id: NodeId, directoryId: Uuid, nextIndex: LogIndex): Progress {
    const { config, ticks } = this.#options
    const inflights = new Inflights(config.maxInflightCount, config.maxInflightBytes)
    const progress = new Progress(directoryId, nextIndex, ticks(), inflights)
    this.#progress.set(id, progress)
    return progress
  }

  clear(): void {
    this.#progress.clear()
  }

  isHeard(progress: ProgressView): boolean {
    return this.#options.ticks() - progress.lastContactTick < this.#options.config.electionTicks
  }

  isSelf({ id, directoryId }: Voter): boolean {
    return id === this.#options.id && directoryId === this.#options.directoryId
  }

  /** True if it is not heard, but says that it waits for its disk. */
  isWriting(progress: ProgressView): boolean {
    const { ticks, config } = this.#options
    return !this.isHeard(progress) && ticks() - progress.lastWritingTick < config.electionTicks
  }

  /** Whether a majority of the voters is heard, or writing. */
  get hasQuorumContact(): boolean {
    const { voters } = this.#log.membership
    let heard = 0
    for (const voter of voters) {
      const progress = this.ofVoter(voter)
      if (this.isSelf(voter) || (progress !== undefined && (this.isHeard(progress) || this.isWriting(progress))))
        heard++
    }
    return heard >= majority(voters.length)
  }

  get matchIndexes(): LogIndex[] {
    return this.#log.membership.voters.map((voter) => this.ofVoter(voter)?.matchIndex ?? (0 as LogIndex))
  }

  /** The responsive voter with the longest matching log, if any. */
  get bestSuccessor(): NodeId | undefined {
    let best: Progress | undefined
    let bestId: NodeId | undefined
    for (const voter of this.#log.membership.voters) {
      const progress = this.ofVoter(voter)
      if (voter.id === this.#options.id || progress === undefined || !this.isHeard(progress)) continue
      if (best !== undefined && progress.matchIndex <= best.matchIndex) continue
      best = progress
      bestId = voter.id
    }
    return bestId
  }

  // ---- heartbeats ----

  /** Sends heartbeats to the voters only. */
  sendHeartbeats(): void {
    for (const { id } of this.#log.membership.voters) {
      const progress = this.#progress.get(id)
      if (id !== this.#options.id && progress !== undefined) this.sendHeartbeat(id, progress)
    }
  }

  /** Sends heartbeats to the observers, and drops those that have been silent too long. */
  sendObserversHeartbeats(): void {
    const { id, config, ticks } = this.#options
    const { membership } = this.#log
    const silence = observerTimeouts * config.electionTicks
    for (const [follower, progress] of this.#progress) {
      if (follower === id || hasVoter(membership, follower, progress.directoryId)) continue
      const isVoterId = membership.voters.some((voter) => voter.id === follower)
      if (ticks() - progress.lastContactTick >= silence && !isVoterId) this.#progress.delete(follower)
      else this.sendHeartbeat(follower, progress)
    }
  }

  sendHeartbeatToAll(): void {
    for (const [follower, progress] of this.#progress) {
      if (follower !== this.#options.id) this.sendHeartbeat(follower, progress)
    }
  }

  sendHeartbeat(to: NodeId, progress: Progress): void {
    const { send } = this.#options
    const commitIndex = Math.min(progress.matchIndex, this.#log.commitIndex) as LogIndex
    const commitTerm = this.#log.term(commitIndex)
    if (typeof commitTerm === 'number') send(to, { type: 'heartbeat', commitIndex, commitTerm })
    else send(to, { type: 'heartbeat', commitIndex: 0 as LogIndex, commitTerm: 0 as Term })
  }

  // ---- entries ----

  /** Sends new entries and the commit index to all followers. */
  broadcast(): void {
    for (const [follower, progress] of this.#progress) {
      if (follower === this.#options.id) continue
      this.#maybeSendAppend(follower, progress, true)
      this.sendAppends(follower, progress)
    }
  }

  sendAppends(to: NodeId, progress: Progress): void {
    while (this.#maybeSendAppend(to, progress, false)) {}
  }

  /** Sends one append, or the snapshot if the entries are compacted. Returns false if nothing was sent. */
  #maybeSendAppend(to: NodeId, progress: Progress, evenIfEmpty: boolean): boolean {
    if (progress.isPaused || progress.state === 'snapshot') return false
    const prevIndex = (progress.nextIndex - 1) as LogIndex
    const prevTerm = this.#log.term(prevIndex)
    if (typeof prevTerm !== 'number') {
      assert(prevTerm === 'compacted', 'a leader sends from within its log')
      return this.#sendSnapshot(to, progress)
    }
    const isThrottled = progress.state === 'replicate' && progress.inflights.isFull
    const entries = isThrottled
      ? []
      : this.#log.entries(progress.nextIndex, this.#log.lastIndex, this.#options.config.maxBytesPerMessage)
    if (entries.length === 0 && !evenIfEmpty) return false
    let bytes = 0
    for (const { data } of entries) bytes += data.length
    progress.sent(entries.length, bytes)
    const prevCrc = crcAt(this.#log, prevIndex)
    this.#options.send(to, {
      type: 'append',
      prevIndex,
      prevTerm,
      prevCrc,
      entries,
      commitIndex: this.#log.commitIndex,
    })
    return true
  }

  onRejected({ from, index, rejection }: AppendResponseMessage, progress: Progress): void {
    assert(rejection !== null, 'a refusal says where the logs may agree')
    let { hintIndex } = rejection
    if (rejection.hintTerm !== 0) hintIndex = this.#log.findConflictByTerm(hintIndex, rejection.hintTerm).index
    if (!progress.maybeDecreaseTo(index, hintIndex)) return
    if (progress.state === 'replicate') progress.becomeProbe()
    else if (progress.nextIndex > index) {
      // The follower lacks entries it acknowledged, as after a rollback of its disk. The next heartbeat response probes anew.
      this.add(from, progress.directoryId, (hintIndex + 1) as LogIndex)
      return
    }
    this.#maybeSendAppend(from, progress, true)
  }

  /** Throws if a majority contradicts this leader. `isEstablished`: it has committed an entry of its term. */
  onDiverged(from: NodeId, progress: Progress, isEstablished: boolean): void {
    const { id, send } = this.#options
    const { voters } = this.#log.membership
    progress.isDiverged = true
    if (progress.state !== 'probe') progress.becomeProbe()
    if (voters.filter((voter) => this.ofVoter(voter)?.isDiverged).length >= majority(voters.length))
      throw divergedError(id)
    if (!isEstablished) return
    send(from, { type: 'heartbeat', commitIndex: 0 as LogIndex, commitTerm: 0 as Term, isDiverged: true })
  }

  /** Records that the follower has all entries up to `index`. Returns false for a stale response. */
  onAccepted({ index }: AppendResponseMessage, progress: Progress): boolean {
    progress.isDiverged = false
    const isNews = progress.maybeUpdate(index)
    this.#noteCaughtUp(progress)
    if (!isNews && !(progress.state === 'probe' && progress.matchIndex === index)) return false
    if (progress.state === 'probe') progress.becomeReplicate()
    else if (progress.state === 'replicate') progress.inflights.freeTo(index)
    else if (this.#needsNoMoreOf(progress)) progress.becomeReplicate()
    return true
  }

  /** Sends the follower any entries it lacks. */
  onHeartbeatResponse(from: NodeId, progress: Progress): void {
    this.#noteCaughtUp(progress)
    // Send even an empty append: if all messages in flight were lost, its rejection restarts replication.
    if (progress.matchIndex < this.#log.lastIndex || progress.state === 'probe') {
      this.#maybeSendAppend(from, progress, true)
    }
  }

  #noteCaughtUp(progress: Progress): void {
    if (progress.matchIndex === this.#log.lastIndex) progress.lastCaughtUpTick = this.#options.ticks()
  }

  /** The transport knows that what was sent to `follower` did not arrive. */
  reportUnreachable(follower: NodeId): void {
    const progress = this.#progress.get(follower)
    if (progress?.state === 'replicate') progress.becomeProbe()
  }

  // ---- the snapshot ----

  #sendSnapshot(to: NodeId, progress: Progress): boolean {
    // Skip a silent follower. Its next heartbeat response triggers another attempt.
    if (!this.isHeard(progress)) return false
    const { snapshot } = this.#log
    assert(snapshot.index > 0, 'what is compacted is in a snapshot')
    if (this.#sentSnapshot?.snapshot !== snapshot) this.#sentSnapshot = { snapshot, header: headerOf(snapshot) }
    progress.becomeSnapshot({ ...this.#sentSnapshot, offset: 0 })
    this.#sendChunk(to, progress)
    return true
  }

  #sendChunk(to: NodeId, progress: Progress): void {
    const { transfer } = progress
    const { config, ticks, send } = this.#options
    assert(transfer !== undefined, 'a chunk is of a snapshot on its way')
    const { header, offset, snapshot } = transfer
    const data = snapshot.data.subarray(offset, offset + config.maxSnapshotChunkBytes)
    progress.chunkSentTick = ticks()
    send(to, { type: 'snapshotChunk', header, offset, data, crc: crc32(data) })
  }

  /** Resends unanswered chunks to responsive followers. */
  sendOverdueChunks(): void {
    for (const [follower, progress] of this.#progress) {
      const isOverdue = this.#options.ticks() - progress.chunkSentTick >= this.#options.config.snapshotRetryTicks
      if (progress.state === 'snapshot' && isOverdue && this.isHeard(progress)) this.#sendChunk(follower, progress)
    }
  }

  onChunkResponse({ from, index, nextOffset }: SnapshotChunkResponseMessage, progress: Progress): void {
    const { transfer } = progress
    if (transfer === undefined || transfer.header.index !== index) return
    // An unchanged offset means a duplicate (must not start a second stream) or a damaged chunk (the timer resends).
    if (nextOffset === transfer.offset || nextOffset >= transfer.header.totalBytes) return
    transfer.offset = nextOffset
    this.#sendChunk(from, progress)
  }

  /** The transport knows that a chunk for `follower` did not arrive. */
  reportSnapshotFailed(follower: NodeId): void {
    const progress = this.#progress.get(follower)
    // The next tick resends the chunk if the follower is responsive.
    if (progress?.state !== 'snapshot') return
    progress.chunkSentTick = this.#options.ticks() - this.#options.config.snapshotRetryTicks
  }

  /** True if the follower has the snapshot being sent, or can catch up from the log. */
  #needsNoMoreOf({ matchIndex, transfer }: Progress): boolean {
    return matchIndex >= (transfer?.header.index ?? 0) || matchIndex + 1 >= this.#log.firstIndex
  }
}

function headerOf({ index, term, membership, data }: Snapshot): SnapshotHeader {
  return { index, term, membership, totalBytes: data.length, dataCrc: crc32(data) }
}
