/**
 * The offsets of a share partition from its start offset on, as ranges of equal state.
 *
 * During an outage, 10,000 jobs may wait for a retry, each in a range of its own. A fetch, an acknowledgement and a write
 * each concern only a few of them. So the window keeps counts and indexes, and none of those walks all ranges.
 */

import type { Offset } from '../../../foundation/base/index.ts'
import { isSameRetry, type Retry } from '../../../foundation/jobs/index.ts'

/** Consecutive offsets. Both ends are included. */
export interface Offsets {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
}

/**
 * The cause of a change to 'archiving' or 'finished'. 'skipped' offsets hold no record to deliver. 'deleted' ones did.
 * 'given-up' is an acceptance after the worker has written the dead letter. A finished range loses its cause when it is stored,
 * except for 'cleared': see `StateBatch.clearedUntilMs`.
 */
export type Cause =
  'accepted' | 'given-up' | 'cancelled' | 'rejected' | 'exhausted' | 'dead-lettered' | 'skipped' | 'deleted' | 'cleared'

export interface Range extends Offsets {
  readonly state: 'available' | 'postponed' | 'acquired' | 'archiving' | 'finished'
  /** Includes a running delivery, but none before the last postponement. */
  readonly deliveryCount: number
  readonly retry: Retry | undefined
  /** The member that has acquired it; otherwise empty. */
  readonly holder: string
  /** Start of the holder's lock, which a renewal does not move; otherwise 0. */
  readonly acquiredMs: number
  /** End of the holder's lock, or of the delay by the monotonic clock, or `clearedUntilMs`; otherwise 0. */
  readonly deadlineMs: number
  /** The first write that carries its state; 0 once that is stored. */
  readonly writeId: number
  readonly cause: Cause | undefined
  /** The number of records that were first acquired, or loaded, together with these; 0 before that. Not stored. */
  readonly firstDeliverySize: number
}

/** Ranges in the order of a number, and then of their offsets. */
class RangeIndex {
  readonly ranges: Range[] = []
  readonly #includes: (range: Range) => boolean
  readonly #keyOf: (range: Range) => number

  constructor(includes: (range: Range) => boolean, keyOf: (range: Range) => number) {
    this.#includes = includes
    this.#keyOf = keyOf
  }

  update(range: Range, sign: 1 | -1): void {
    if (!this.#includes(range)) return
    const key = this.#keyOf(range)
    const at = countWhile(this.ranges, (each) => (this.#keyOf(each) - key || each.firstOffset - range.firstOffset) < 0)
    if (sign > 0) this.ranges.splice(at, 0, range)
    else this.ranges.splice(at, 1)
  }
}

const byOffset = (): number => 0

/** The ranges cover the window without a gap, and neighbours differ. */
export class OffsetWindow {
  /** The records whose end is not stored. */
  lockCount = 0
  /** The records that wait for a retry. */
  retryCount = 0
  /** The finished offsets, stored or not. */
  finishedCount = 0
  readonly #ranges: Range[] = []
  readonly #active = new RangeIndex(isActive, byOffset)
  readonly #acquirable = new RangeIndex(isAcquirable, byOffset)
  readonly #byDueTime = new RangeIndex(isPostponed, ({ retry }) => retry!.dueMs)
  readonly #byDeadline = new RangeIndex(isPostponed, ({ deadlineMs }) => deadlineMs)
  #startOffset: Offset
  #endOffset: Offset

  constructor(startOffset: Offset) {
    this.#startOffset = startOffset
    this.#endOffset = startOffset
  }

  get startOffset(): Offset {
    return this.#startOffset
  }

  /** Exclusive. */
  get endOffset(): Offset {
    return this.#endOffset
  }

  /** This and the next four are valid until the next change. */
  get all(): readonly Range[] {
    return this.#ranges
  }

  /** The ranges that are acquired, wait for a dead letter, or wait for a write. The limit of locks bounds them. */
  get active(): readonly Range[] {
    return this.#active.ranges
  }

  get acquirable(): readonly Range[] {
    return this.#acquirable.ranges
  }

  /** The postponed ranges by the wall clock, earliest first. */
  get byDueTime(): readonly Range[] {
    return this.#byDueTime.ranges
  }

  /** The same by the monotonic clock. */
  get byDeadline(): readonly Range[] {
    return this.#byDeadline.ranges
  }

  overlapping({ firstOffset, lastOffset }: Offsets): Range[] {
    if (lastOffset < this.#startOffset) return []
    return this.#ranges.slice(indexOf(this.#ranges, firstOffset), indexOf(this.#ranges, lastOffset) + 1)
  }

  /** Changes the part of each range within `offsets`. The window grows to include them. */
  change(offsets: Offsets, change: (range: Range) => Range): void {
    const { firstOffset, lastOffset } = offsets
    if (lastOffset < Math.max(firstOffset, this.#startOffset)) return
    // The neighbours are included because they may merge.
    const from = Math.max(0, indexOf(this.#ranges, firstOffset) - 1)
    const before = this.#ranges.slice(from, indexOf(this.#ranges, lastOffset) + 2)
    const after: Range[] = []
    const add = (range: Range): void => {
      if (range.lastOffset < firstOffset || range.firstOffset > lastOffset) {
        append(after, range)
        return
      }
      if (range.firstOffset < firstOffset) append(after, { ...range, lastOffset: firstOffset - 1 })
      append(after, change(clipped(range, offsets)))
      if (range.lastOffset > lastOffset) append(after, { ...range, firstOffset: lastOffset + 1 })
    }
    for (const range of before) add(range)
    if (lastOffset >= this.#endOffset) {
      add(rangeOf({ firstOffset: this.#endOffset, lastOffset }, 'available', 0))
      this.#endOffset = lastOffset + 1
    }
    this.#replace(from, before, after)
  }

  changeEach(ranges: readonly Range[], change: (range: Range) => Range): void {
    for (const range of ranges) this.change(range, change)
  }

  /** Drops the start of the window if it is finished and stored. Such ranges are all alike, so there is at most one. */
  advanceStart(): void {
    const [first] = this.#ranges
    if (first?.state !== 'finished' || first.writeId > 0 || isCleared(first)) return
    this.#startOffset = first.lastOffset + 1
    this.#replace(0, [first], [])
  }

  #replace(from: number, before: readonly Range[], after: readonly Range[]): void {
    const skipsFirst = before[0] === after[0]
    const skipsLast = before.at(-1) === after.at(-1)
    const note = (ranges: readonly Range[], sign: 1 | -1): void => {
      for (let i = Number(skipsFirst); i < ranges.length - Number(skipsLast); i++) this.#note(ranges[i]!, sign)
    }
    note(before, -1)
    note(after, 1)
    this.#ranges.splice(from, before.length, ...after)
  }

  #note(range: Range, sign: 1 | -1): void {
    const size = sign * sizeOf(range)
    if (takesLocks(range)) this.lockCount += size
    if (range.retry !== undefined && isWaiting(range)) this.retryCount += size
    if (range.state === 'finished') this.finishedCount += size
    this.#active.update(range, sign)
    this.#acquirable.update(range, sign)
    this.#byDueTime.update(range, sign)
    this.#byDeadline.update(range, sign)
  }
}

/** The length of the prefix that matches, by binary search. */
export function countWhile(ranges: readonly Range[], matches: (range: Range) => boolean): number {
  let low = 0
  let high = ranges.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (matches(ranges[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}

/** Index of the first range that ends at or above `offset`. */
export function indexOf(ranges: readonly Range[], offset: Offset): number {
  return countWhile(ranges, ({ lastOffset }) => lastOffset < offset)
}

export function rangeOf(
  { firstOffset, lastOffset, retry: history, firstDeliverySize = 0 }: Offsets & Partial<Range>,
  state: Range['state'],
  deliveryCount: number,
  writeId = 0,
  cause?: Cause,
): Range {
  const retry = state === 'finished' ? undefined : history
  return {
    firstOffset,
    lastOffset,
    state,
    deliveryCount,
    holder: '',
    acquiredMs: 0,
    deadlineMs: 0,
    writeId,
    cause,
    retry,
    firstDeliverySize,
  }
}

export function clipped(range: Range, { firstOffset, lastOffset }: Offsets): Range {
  if (firstOffset <= range.firstOffset && range.lastOffset <= lastOffset) return range
  return {
    ...range,
    firstOffset: Math.max(range.firstOffset, firstOffset),
    lastOffset: Math.min(range.lastOffset, lastOffset),
  }
}

/** Appends a range, or extends the last one if the two are alike. */
function append(ranges: Range[], range: Range): void {
  const last = ranges.at(-1)
  const isAlike =
    last?.state === range.state &&
    last.deliveryCount === range.deliveryCount &&
    last.holder === range.holder &&
    last.acquiredMs === range.acquiredMs &&
    last.deadlineMs === range.deadlineMs &&
    last.writeId === range.writeId &&
    last.cause === range.cause &&
    isSameRetry(last.retry, range.retry)
  if (isAlike) ranges[ranges.length - 1] = { ...last, lastOffset: range.lastOffset }
  else ranges.push(range)
}

export function sizeOf({ firstOffset, lastOffset }: Offsets): number {
  return lastOffset - firstOffset + 1
}

export function isAcquirable({ state, writeId }: Range): boolean {
  return state === 'available' && writeId === 0
}

export function isWaiting({ state }: Range): boolean {
  return state === 'available' || state === 'postponed'
}

export function isCleared({ cause }: Range): boolean {
  return cause === 'cleared'
}

function isPostponed({ state }: Range): boolean {
  return state === 'postponed'
}

function isActive({ state, writeId }: Range): boolean {
  return writeId > 0 || state === 'acquired' || state === 'archiving'
}

/** An acknowledged record keeps its lock until that is stored, so consumers cannot run far ahead of a failing coordinator. */
function takesLocks({ state, writeId, cause }: Range): boolean {
  return state !== 'finished' || (writeId > 0 && cause !== 'skipped' && cause !== 'deleted' && cause !== 'cleared')
}
