/**
 * Decides where a copy of a compacted partition may end.
 *
 * Say that a copy is to reach offset 100, and key "a" has its only value at offset 60. While the copy is at 30, a producer writes
 * "a" again at offset 120, and the cleaner removes offset 60. A copy that stops at 100 then has no value for "a" at all.
 *
 * The copy sees a hole at 60, but not which key was there. It only knows that the cleaner reads no further than the high
 * watermark. So after a hole, the copy is *whole* only at the high watermark of the response that showed the hole. On its way
 * there it may meet more holes, which move that end again.
 */
import type { Offset } from '../../foundation/base/index.ts'

/** A copy that ends after `holeOffset` and before `wholeOffset` may lack keys. */
interface Span {
  readonly holeOffset: Offset
  readonly wholeOffset: Offset
}

export class Holes {
  /** The spans that the copy has not left yet. They are sorted, and don't overlap. */
  #spans: Span[] = []
  /** The end of the last span that the copy has left. */
  #passedOffset: Offset = 0

  /** True while the copy, with the batches that are on their way to it, may lack keys. */
  get areOpen(): boolean {
    return this.#spans.length > 0
  }

  /** The source has no record at `holeOffset`, and ended at `highWatermark` when it said so. */
  add(holeOffset: Offset, highWatermark: Offset): void {
    if (holeOffset >= highWatermark) return
    const before = this.#spans.filter(({ wholeOffset }) => wholeOffset <= holeOffset)
    const joined = [...this.#spans.slice(before.length), { holeOffset, wholeOffset: highWatermark }]
    const span = {
      holeOffset: Math.min(...joined.map((each) => each.holeOffset)),
      wholeOffset: Math.max(...joined.map((each) => each.wholeOffset)),
    }
    this.#spans = [...before, span]
  }

  noteCopied(endOffset: Offset): void {
    while (this.#spans.length > 0 && this.#spans[0]!.wholeOffset <= endOffset)
      this.#passedOffset = this.#spans.shift()!.wholeOffset
  }

  /** An end from `offset` on at which the copy is whole, as far as the holes are known. */
  wholeEndFrom(offset: Offset): Offset {
    const span = this.#spans.find(({ holeOffset, wholeOffset }) => holeOffset < offset && offset < wholeOffset)
    return Math.max(span?.wholeOffset ?? offset, this.#passedOffset)
  }
}

/** After so many laps that gained nothing, the source is faster than the copy. */
const maxFutileLaps = 3

/** Bounds the pursuit of an end that moves. A lap ends when the copy reaches the end that was known at the lap's start. */
export class Chase {
  #lapEndOffset: Offset
  #shortestLap = Number.POSITIVE_INFINITY
  #futileLaps = 0

  constructor(endOffset: Offset) {
    this.#lapEndOffset = endOffset
  }

  /** False if the copy, which is still short of `wholeOffset`, should give up. */
  goesOn(copiedOffset: Offset, wholeOffset: Offset): boolean {
    if (copiedOffset >= this.#lapEndOffset) {
      const lap = wholeOffset - copiedOffset
      if (lap >= this.#shortestLap) this.#futileLaps++
      this.#shortestLap = Math.min(lap, this.#shortestLap)
      this.#lapEndOffset = wholeOffset
    }
    return this.#futileLaps < maxFutileLaps
  }
}
