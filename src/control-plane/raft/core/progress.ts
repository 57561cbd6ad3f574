import type { Uuid } from '../../../foundation/base/index.ts'
import type { LogIndex, Snapshot, SnapshotHeader } from './types.ts'

/** Append messages on their way to one follower, oldest first, bounded by count and by bytes. */
export class Inflights {
  readonly #maxCount: number
  readonly #maxBytes: number
  readonly #sent: { readonly lastIndex: LogIndex; readonly bytes: number }[] = []
  #bytes = 0

  constructor(maxCount: number, maxBytes: number) {
    this.#maxCount = maxCount
    this.#maxBytes = maxBytes
  }

  get count(): number {
    return this.#sent.length
  }

  get bytes(): number {
    return this.#bytes
  }

  /** The byte limit is soft: the last message may exceed it. */
  get isFull(): boolean {
    return this.#sent.length >= this.#maxCount || this.#bytes >= this.#maxBytes
  }

  add(lastIndex: LogIndex, bytes: number): void {
    this.#sent.push({ lastIndex, bytes })
    this.#bytes += bytes
  }

  /** Forgets every message whose last entry is at or below `index`. */
  freeTo(index: LogIndex): void {
    let count = 0
    for (const sent of this.#sent) {
      if (sent.lastIndex > index) break
      this.#bytes -= sent.bytes
      count++
    }
    if (count > 0) this.#sent.splice(0, count)
  }

  clear(): void {
    this.#sent.length = 0
    this.#bytes = 0
  }
}

/** Read-only view of a follower's progress. */
export type ProgressView = Readonly<
  Pick<
    Progress,
    | 'state'
    | 'directoryId'
    | 'matchIndex'
    | 'nextIndex'
    | 'isPaused'
    | 'isDiverged'
    | 'inflights'
    | 'lastContactTick'
    | 'lastWritingTick'
    | 'lastCaughtUpTick'
    | 'transfer'
  >
>

/** A snapshot being sent to one follower in chunks. The transfer continues even if the leader takes a newer one. */
export interface SnapshotTransfer {
  readonly snapshot: Snapshot
  readonly header: SnapshotHeader
  /** Byte offset of the unanswered chunk. */
  offset: number
}

/**
 * The leader's replication state for one voter or observer. States:
 *
 *  - `probe`: where the logs agree isn't known; one append at a time, then wait for its response (or a heartbeat's).
 *  - `replicate`: known; appends are sent ahead of their responses, up to the inflight bounds. Left on a rejection.
 *  - `snapshot`: what it needs is compacted; the snapshot is sent in chunks, and nothing else until it is there.
 *
 * Always `matchIndex < nextIndex`.
 */
export class Progress {
  state: 'probe' | 'replicate' | 'snapshot' = 'probe'
  /** Last entry known to be durable there and equal to the leader's, inclusive. Only grows: a follower that loses entries gets a new `Progress`. */
  matchIndex = 0 as LogIndex
  /** First entry to send next. */
  nextIndex: LogIndex
  /** No append until a response of any kind comes. */
  isPaused: boolean = false
  /** Its last response showed that its log contradicts the leader's. */
  isDiverged: boolean = false
  /** The follower's disk. The same node id with another disk is a new follower. */
  readonly directoryId: Uuid
  /** Tick of the last message from it in this term. */
  lastContactTick: number
  /** Tick at which it last said that it waits for its disk. That counts only for check quorum. */
  lastWritingTick = Number.NEGATIVE_INFINITY
  /** Tick at which it last had all that the leader had. */
  lastCaughtUpTick = 0
  /** In state `snapshot` only. */
  transfer: SnapshotTransfer | undefined
  chunkSentTick = 0
  readonly inflights: Inflights

  constructor(directoryId: Uuid, nextIndex: LogIndex, contactTick: number, inflights: Inflights) {
    this.directoryId = directoryId
    this.nextIndex = nextIndex
    this.lastContactTick = contactTick
    this.inflights = inflights
  }

  becomeProbe(): void {
    this.#enter('probe')
    this.nextIndex = (this.matchIndex + 1) as LogIndex
  }

  becomeReplicate(): void {
    this.#enter('replicate')
    this.nextIndex = (this.matchIndex + 1) as LogIndex
  }

  becomeSnapshot(transfer: SnapshotTransfer): void {
    this.#enter('snapshot')
    this.transfer = transfer
    this.nextIndex = (transfer.header.index + 1) as LogIndex
  }

  /** Resets flow control, so that the old state cannot throttle the new one. */
  #enter(state: Progress['state']): void {
    this.state = state
    this.isPaused = false
    this.transfer = undefined
    this.inflights.clear()
  }

  /** Records a sent append of `count` entries (0 or more). */
  sent(count: number, bytes: number): void {
    if (this.state === 'probe') {
      this.isPaused = true
      return
    }
    if (count > 0) {
      this.nextIndex = (this.nextIndex + count) as LogIndex
      this.inflights.add((this.nextIndex - 1) as LogIndex, bytes)
    }
    this.isPaused = this.inflights.isFull
  }

  /** Records an acknowledgement up to `index`. Returns false if it is stale. */
  maybeUpdate(index: LogIndex): boolean {
    if (index <= this.matchIndex) return false
    this.matchIndex = index
    this.nextIndex = Math.max(this.nextIndex, index + 1) as LogIndex
    this.isPaused = false
    return true
  }

  /**
   * An append after `rejectedIndex` was refused; the logs may agree at `hintIndex`. False when the refusal is stale:
   * a copy, or overtaken by an acceptance.
   */
  maybeDecreaseTo(rejectedIndex: LogIndex, hintIndex: LogIndex): boolean {
    if (this.state === 'snapshot') return false
    if (this.state === 'replicate') return rejectedIndex > this.matchIndex
    if (this.nextIndex - 1 !== rejectedIndex) return false
    this.nextIndex = Math.max(Math.min(rejectedIndex, hintIndex + 1), this.matchIndex + 1) as LogIndex
    this.isPaused = false
    return true
  }
}
