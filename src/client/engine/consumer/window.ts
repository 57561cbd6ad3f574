/**
 * The records of one partition, from the first unfinished one to the last that was admitted. Pure: no clock, no promise.
 *
 *     waiting --(the entry before it with its key finishes)--> ready --take--> started --finish--> finished
 *                                                                ^----retry-------'
 *
 * Invariants:
 * - Entries with one key start in their order, each after the one before it has finished. Entries without a key wait for none.
 * - `finished` never passes an unfinished entry, so it is always safe to commit. `onPassed` sees entries in their order.
 * - A position pairs an offset with the leader epoch of the batch just before it.
 * - The window holds at most `maxEntries`, and at most one entry beyond `maxBytes`.
 * - Without `overtakes`, entries also start in their order, so `started` never passes one that has not started.
 */
import { Deque } from '../../../foundation/base/index.ts'
import type { Position } from './feed.ts'

export interface WindowOptions<Work> {
  readonly maxEntries: number
  readonly maxBytes: number
  /** An entry may start while an earlier one waits for its key. */
  readonly overtakes: boolean
  /** The finished prefix has grown by this entry. */
  onPassed(work: Work, entry: Entry<Work>): void
}

export interface Entry<Work> {
  readonly work: Work
  readonly key: string | undefined
  readonly sizeBytes: number
  readonly sequence: number
  /** The position behind the entry, and behind the markers and aborted records that follow it. */
  offset: number
  leaderEpoch: number
  isFinished: boolean
  /** The next entry with the same key. */
  successor: Entry<Work> | undefined
}

export class Window<Work> {
  readonly #options: WindowOptions<Work>
  readonly #entries = new Deque<Entry<Work>>()
  readonly #ready = new Deque<Entry<Work>>()
  /** The last unfinished entry of each key. */
  readonly #lastOfKey = new Map<string, Entry<Work>>()
  #last: Entry<Work> | undefined
  /** The started entry with the highest sequence, while it is in the window. */
  #lastStarted: Entry<Work> | undefined
  #sizeBytes = 0
  #nextSequence = 0
  /** Entries from this sequence on do not start. */
  #endSequence = Number.POSITIVE_INFINITY
  #offset = -1
  #leaderEpoch = -1

  constructor(options: WindowOptions<Work>) {
    this.#options = options
  }

  /** The position behind the finished prefix. The offset is -1 before the first `skipTo`. */
  get finished(): Position {
    return { offset: this.#offset, leaderEpoch: this.#leaderEpoch }
  }

  /** The position behind the last entry that has started. */
  get started(): Position {
    const last = this.#lastStarted
    return last === undefined ? this.finished : { offset: last.offset, leaderEpoch: last.leaderEpoch }
  }

  get isEmpty(): boolean {
    return this.#last === undefined
  }

  get hasRoom(): boolean {
    const { maxEntries, maxBytes, overtakes } = this.#options
    if (this.#endSequence !== Number.POSITIVE_INFINITY) return false
    return (
      this.#entries.length < maxEntries && this.#sizeBytes < maxBytes && (overtakes || this.#last === this.#lastStarted)
    )
  }

  get hasReady(): boolean {
    const ready = this.#ready
    while (ready.length > 0 && ready.front()!.sequence >= this.#endSequence) ready.popFront()
    return ready.length > 0
  }

  /** Requires `hasRoom`. `end` is the position behind the entry. */
  add(work: Work, key: string | undefined, sizeBytes: number, { offset, leaderEpoch }: Position): void {
    const sequence = this.#nextSequence++
    const entry = { work, key, sizeBytes, sequence, offset, leaderEpoch, isFinished: false, successor: undefined }
    this.#entries.pushBack(entry)
    this.#last = entry
    this.#sizeBytes += sizeBytes
    const predecessor = key === undefined ? undefined : this.#lastOfKey.get(key)
    if (key !== undefined) this.#lastOfKey.set(key, entry)
    if (predecessor === undefined) this.#ready.pushBack(entry)
    else predecessor.successor = entry
  }

  /** There is no record between the last entry and this position. Returns true if `finished` has changed. */
  skipTo({ offset, leaderEpoch }: Position): boolean {
    if (this.#last !== undefined) {
      this.#last.offset = offset
      this.#last.leaderEpoch = leaderEpoch
      return false
    }
    const hasChanged = offset !== this.#offset
    this.#offset = offset
    this.#leaderEpoch = leaderEpoch
    return hasChanged
  }

  /** Starts the entry that has been ready for longest. Requires `hasReady`. */
  take(): Entry<Work> {
    const entry = this.#ready.popFront()!
    if (this.#lastStarted === undefined || entry.sequence > this.#lastStarted.sequence) this.#lastStarted = entry
    return entry
  }

  retry(entry: Entry<Work>): void {
    this.#ready.pushBack(entry)
  }

  /** Returns true if `finished` has changed. */
  finish(entry: Entry<Work>): boolean {
    entry.isFinished = true
    if (entry.successor !== undefined) this.#ready.pushBack(entry.successor)
    else if (entry.key !== undefined) this.#lastOfKey.delete(entry.key)
    if (entry !== this.#entries.front()) return false
    while (this.#entries.front()?.isFinished === true) this.#pass(this.#entries.popFront()!)
    return true
  }

  /** Admits nothing more. Entries before the last started one may still start, because they hold back its commit. */
  close(): void {
    this.#endSequence = Math.min(this.#endSequence, (this.#lastStarted?.sequence ?? -1) + 1)
  }

  /** This entry will never finish, so starting a later one would be wasted. */
  abandon(entry: Entry<Work>): void {
    this.#endSequence = Math.min(this.#endSequence, entry.sequence)
  }

  /** Nothing starts any more. */
  halt(): void {
    this.#endSequence = 0
  }

  #pass(entry: Entry<Work>): void {
    this.#offset = entry.offset
    this.#leaderEpoch = entry.leaderEpoch
    this.#sizeBytes -= entry.sizeBytes
    if (entry === this.#last) this.#last = undefined
    if (entry === this.#lastStarted) this.#lastStarted = undefined
    this.#options.onPassed(entry.work, entry)
  }
}
