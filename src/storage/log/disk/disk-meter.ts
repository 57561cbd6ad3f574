import { assert } from '../../../foundation/base/index.ts'
import type { Time } from '../../../foundation/platform/index.ts'
import type { DiskTally, DiskTotals } from './disk-tally.ts'

/**
 * Within these limits, a window lasts twice as long as its longest commit. A commit's time counts when it ends, so shorter
 * windows would show an idle disk, and then a busy one.
 */
const minWindowMs = 400
const maxWindowMs = 4000
/** The disk is the limit if a commit runs for this part of the time, and spends most of its time in the disk's queue. */
const minBusyPart = 0.8
const minQueuedMs = 2
/** A commit ends up to this many turns of the event loop after the disk has finished it. */
const turnsPerCommit = 3
/** The event loop's turn and the commits' delay are sampled at most this often. */
const sampleMs = 20
/** The fastest commit is forgotten by this factor in each window with small commits, because the disk may be exchanged. */
const fastestDrift = 1.01
const smallCommitBytes = 64 * 1024
/** A busy processor hides the disk's queue now and then. So a disk counts as the limit for this long after it last was. */
const limitMemoryMs = 10_000
/** After a pause this long, the commits meanwhile are a mix of loads that says nothing about the present one. */
const staleMs = 500
/** This many commits that ran alone replace the usual time completely. */
const samplesToReplace = 16
/** Without commits that run alone, the usual time halves in this time, down to the fastest. The depth then falls until some do. */
const usualHalfLifeMs = 1000
/** Producers have stopped when no commit came for some times their longest recent gap, but within these limits. */
const gapsUntilIdle = 4
const minIdleMs = 100
const maxIdleMs = 10_000
const gapHalfLifeMs = 5000

/** The commits since the last sample. Their mean time was `delayMs` above the disk's usual time. */
export type DelaySample = Readonly<Record<'usualMs' | 'delayMs' | 'commitBytes' | 'pieceBytes', number>> | 'stale'

/**
 * Measures a disk by the times of its commits, and decides nothing. The fastest commit met no queue, and the usual one
 * met only other commits. So time above the first shows a disk at its limit, and time above the second is the cost of
 * background work.
 */
export class DiskMeter {
  readonly #time: Time
  readonly #tally: DiskTally
  readonly #takeGrowth: () => DiskTotals
  readonly #takeSample: () => DiskTotals
  /** The end of the last window, and whether the disk was the limit in it. */
  #windowEndMs: number
  #wasLimit = false
  /** The end of the last window at the limit. */
  #lastLimitMs = Number.NEGATIVE_INFINITY
  /** True if the last two windows at the limit were close together. One alone may have the first appends to a new topic. */
  #isLimitConfirmed = false
  #windowMs = minWindowMs
  #meanCommitMs = 0
  #fastestMs = Number.POSITIVE_INFINITY
  #usualMs = 0
  #sampledMs = Number.NEGATIVE_INFINITY
  #sampledCommits: number
  #seenCommits = 0
  #lastCommitMs = Number.NEGATIVE_INFINITY
  #gapMs = 0
  /** The mean length of a turn of the event loop, which tells a busy processor from a busy disk. */
  #turnMs = 0
  #turnSampledMs = Number.NEGATIVE_INFINITY

  constructor(tally: DiskTally, time: Time) {
    this.#time = time
    this.#tally = tally
    this.#takeGrowth = tally.follow()
    this.#takeSample = tally.follow()
    this.#sampledCommits = tally.total('endedCommits')
    this.#windowEndMs = time.clock.monotonic()
  }

  /** True if commits have queued at the disk for the whole of the last moments. */
  get isLimit(): boolean {
    return (
      this.#wasLimit && this.#time.clock.monotonic() - this.#windowEndMs < 2 * (this.#windowMs + this.#meanCommitMs)
    )
  }

  /** A single window at the limit is forgotten with the next one. */
  get wasLimitLately(): boolean {
    return this.isLimit || (this.#isLimitConfirmed && this.#time.clock.monotonic() - this.#lastLimitMs < limitMemoryMs)
  }

  /** False if no producer uses the disk. Background work may then take all of it. */
  hasCommits(nowMs: number): boolean {
    const begun = this.#tally.total('begunCommits')
    const sinceMs = nowMs - this.#lastCommitMs
    if (begun > this.#seenCommits) {
      const gapMs = sinceMs > maxIdleMs ? 0 : sinceMs / (begun - this.#seenCommits)
      this.#gapMs = Math.max(gapMs, this.#gapMs * 0.5 ** (sinceMs / gapHalfLifeMs))
      this.#seenCommits = begun
      this.#lastCommitMs = nowMs
      return true
    }
    if (begun > this.#tally.total('endedCommits')) return true
    return sinceMs < Math.min(maxIdleMs, Math.max(minIdleMs, gapsUntilIdle * this.#gapMs))
  }

  /** Covers the commits of all threads. Undefined if no sample is due. */
  sampleDelay(nowMs: number): DelaySample | undefined {
    const elapsedMs = nowMs - this.#sampledMs
    if (elapsedMs < sampleMs || this.#tally.total('endedCommits') === this.#sampledCommits) return undefined
    const { endedCommits, commitMs, commitBytes, pieceBytes, aloneCommits, aloneMs } = this.#takeSample()
    this.#sampledMs = nowMs
    this.#sampledCommits += endedCommits
    if (elapsedMs > staleMs && aloneCommits >= samplesToReplace) {
      this.#usualMs = 0
      return 'stale'
    }
    const weight = this.#usualMs === 0 ? 1 : aloneCommits / samplesToReplace + elapsedMs / (4 * usualHalfLifeMs)
    if (aloneCommits === 0) this.#usualMs *= 0.5 ** (elapsedMs / usualHalfLifeMs)
    else this.#usualMs += Math.min(1, weight) * (aloneMs / aloneCommits - this.#usualMs)
    const usualMs = Math.max(this.#usualMs, this.#tally.fastestCommitMs)
    return { usualMs, delayMs: Math.max(0, commitMs / endedCommits - usualMs), commitBytes, pieceBytes }
  }

  /** Call after the tally has the commit. `wasAlone`: no background work was ahead of it. */
  onCommit(nowMs: number, durationMs: number, wasAlone: boolean): void {
    if (durationMs < this.#fastestMs) this.#fastestMs = durationMs
    // If all commits so far have waited behind background work, that wait must not pass for the disk's latency.
    if (wasAlone) this.#tally.fastestCommitMs = this.#fastestMs
    if (nowMs - this.#turnSampledMs >= sampleMs && durationMs >= minQueuedMs) this.#sampleTurn(nowMs)
    this.#windowMs = Math.max(this.#windowMs, Math.min(maxWindowMs, 2 * durationMs))
    if (nowMs - this.#windowEndMs >= this.#windowMs) this.#endWindow(nowMs)
  }

  #endWindow(nowMs: number): void {
    const elapsedMs = nowMs - this.#windowEndMs
    const { endedCommits, commitMs, commitBytes } = this.#takeGrowth()
    assert(endedCommits > 0, 'a window ends with a commit')
    this.#windowEndMs = nowMs
    this.#windowMs = minWindowMs
    this.#meanCommitMs = commitMs / endedCommits
    const queuedMs = this.#meanCommitMs - 2 * this.#fastestMs - turnsPerCommit * this.#turnMs
    if (commitBytes < smallCommitBytes * endedCommits) this.#fastestMs *= fastestDrift
    this.#wasLimit = commitMs >= minBusyPart * elapsedMs && queuedMs >= minQueuedMs
    if (!this.#wasLimit) return
    this.#tally.add('limitMs', elapsedMs)
    this.#isLimitConfirmed = nowMs - this.#lastLimitMs < limitMemoryMs
    this.#lastLimitMs = nowMs
  }

  #sampleTurn(nowMs: number): void {
    const { clock, timers } = this.#time
    this.#turnSampledMs = nowMs
    // The first callback runs in this turn, and the second one in the next.
    timers.defer(() => timers.defer(() => (this.#turnMs += (clock.monotonic() - nowMs - this.#turnMs) / 8)))
  }
}
