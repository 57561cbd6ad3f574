import type { Time } from '../../platform/index.ts'
import type { DiskTally, DiskTotals } from './disk-tally.ts'

const windowMs = 400
/** The disk is the limit if a commit runs for this part of the time, and spends most of its time in the disk's queue. */
const minBusyPart = 0.8
const minQueuedMs = 2
/** A commit ends up to this many turns of the event loop after the disk has finished it. */
const turnsPerCommit = 3
const turnSampleMs = 20
/** The fastest commit is forgotten by this factor in each window with small commits, because the disk may be exchanged. */
const fastestDrift = 1.01
const smallCommitBytes = 64 * 1024

/** The range of `ownSyncBytes`. A sync writes a partial page again, and the file system's own log, so a smaller one saves nothing. */
const minOwnSyncBytes = 32 * 1024
const maxOwnSyncBytes = 512 * 1024
/** A disk at its limit that moves this part of its peak is short of bytes. */
const fullPart = 0.8
/** Below this part of the peak, the disk has bytes to spare for the journal. */
const sparePart = 0.25
/** A busy processor hides the disk's queue now and then. So a disk counts as the limit for this long after it last was. */
const limitMemoryMs = 10_000
/** The factor of each step of `ownSyncBytes`, and of the wait below. */
const step = 4
/** A step that makes operations scarce costs a third of the rate for 2 s. So the next one waits, and longer each time. */
const firstHoldMs = 2000
const maxHoldMs = 40_000
/** A disk that has been the limit for so many windows gets a trial of the journal, unless the journal was in use lately. */
const limitWindowsBeforeTrial = 5
const trialWindows = 2
const trialIntervalMs = 60_000
/** The journal is in use if it has this part of the disk's bytes. */
const journalPart = 0.25

/** The bytes per millisecond that a disk has moved in one window. */
interface Rates {
  readonly all: number
  readonly withoutJournal: number
}

/**
 * Tells whether a disk limits its producers, and whether it is short of bytes or of operations.
 *
 * A journal entry writes its bytes twice, and a log's own sync costs operations. While a disk at its limit moves as many
 * bytes as it ever has, bytes are scarce, so smaller appends get a sync of their own. Once it stores less than the
 * journal would, operations have become scarce, and the size goes back up.
 *
 * Logs that sync themselves may run out of operations far below the cap on bytes. Only the journal's large writes show
 * that cap, so the journal gets a short trial now and then.
 *
 * Many small syncs also cost more processor time than the journal. So the size goes back up once the disk has stopped
 * being the limit, and stays there unless the journal makes the disk the limit again.
 */
export class DiskLimit {
  readonly #time: Time
  readonly #tally: DiskTally
  readonly #takeGrowth: () => DiskTotals
  #windowStartMs: number
  #isLimit = false
  #lastLimitMs = Number.NEGATIVE_INFINITY
  /** True if the last two windows at the limit were close together. One alone may have the first appends to a new topic. */
  #isLimitConfirmed = false
  /** The size goes back up after this long without a window at the limit. */
  #calmMs = limitMemoryMs
  #raisedInCalmMs = Number.NEGATIVE_INFINITY
  #meanCommitMs = 0
  #fastestMs = Number.POSITIVE_INFINITY
  /** The mean length of a turn of the event loop, which tells a busy processor from a busy disk. */
  #turnMs = 0
  #turnSampledMs = Number.NEGATIVE_INFINITY
  #ownSyncBytes = maxOwnSyncBytes
  #lastRates: Rates = { all: 0, withoutJournal: 0 }
  #peakRate = 0
  #holdMs = firstHoldMs
  #heldUntilMs = 0
  #isShortOfOperations = false
  /** Windows in a row in which the disk was the limit. */
  #limitWindows = 0
  #leftTrialWindows = 0
  #journalUsedMs = Number.NEGATIVE_INFINITY

  constructor(tally: DiskTally, time: Time) {
    this.#time = time
    this.#tally = tally
    this.#takeGrowth = tally.follow()
    this.#windowStartMs = time.clock.monotonic()
  }

  /** True if commits have queued at the disk for the whole of the last moments. */
  get isLimit(): boolean {
    return this.#isLimit && this.#time.clock.monotonic() - this.#windowStartMs < 2 * (windowMs + this.#meanCommitMs)
  }

  get wasLimitLately(): boolean {
    return this.#time.clock.monotonic() - this.#lastLimitMs < limitMemoryMs
  }

  get meanCommitMs(): number {
    return this.#meanCommitMs
  }

  /** A log with this many new bytes should sync its own segment, in place of a journal entry. */
  get ownSyncBytes(): number {
    return this.#leftTrialWindows > 0 ? maxOwnSyncBytes : this.#ownSyncBytes
  }

  /** True if a log with less than `ownSyncBytes` must use the journal, even where its own sync would be as quick. */
  get prefersJournal(): boolean {
    return this.#leftTrialWindows > 0 || this.#isShortOfOperations
  }

  /** Call after the tally has the commit. `wasAlone`: no background work was ahead of it. */
  onCommit(nowMs: number, durationMs: number, wasAlone: boolean): void {
    if (durationMs < this.#fastestMs) this.#fastestMs = durationMs
    // If all commits so far have waited behind background work, that wait must not pass for the disk's latency.
    if (wasAlone) this.#tally.fastestCommitMs = this.#fastestMs
    if (nowMs - this.#turnSampledMs >= turnSampleMs && durationMs >= minQueuedMs) this.#sampleTurn(nowMs)
    const elapsedMs = nowMs - this.#windowStartMs
    if (elapsedMs < windowMs) return
    this.#windowStartMs = nowMs
    const { endedCommits, commitMs, commitBytes, diskBytes, journalBytes } = this.#takeGrowth()
    this.#meanCommitMs = commitMs / endedCommits
    const queuedMs = this.#meanCommitMs - 2 * this.#fastestMs - turnsPerCommit * this.#turnMs
    this.#isLimit = commitMs >= minBusyPart * elapsedMs && queuedMs >= minQueuedMs
    if (this.#isLimit) this.#tally.add('limitMs', elapsedMs)
    if (commitBytes < smallCommitBytes * endedCommits) this.#fastestMs *= fastestDrift
    this.#choose(nowMs, { all: diskBytes / elapsedMs, withoutJournal: (diskBytes - journalBytes) / elapsedMs })
  }

  #sampleTurn(nowMs: number): void {
    const { clock, timers } = this.#time
    this.#turnSampledMs = nowMs
    // The first callback runs in this turn, and the second one in the next.
    timers.defer(() => timers.defer(() => (this.#turnMs += (clock.monotonic() - nowMs - this.#turnMs) / 8)))
  }

  #choose(nowMs: number, rates: Rates): void {
    const last = this.#lastRates
    this.#lastRates = rates
    // One window may have a burst that the disk allows only for a moment, or a pause of the process.
    this.#peakRate = Math.max(this.#peakRate, Math.min(rates.all, last.all))
    const recentRate = Math.max(rates.all, last.all)
    if (this.#isLimit) this.#noteLimit(nowMs)
    else this.#isShortOfOperations = false
    this.#planTrial(nowMs, rates)
    if (this.#leftTrialWindows > 0) return
    if (recentRate >= fullPart * this.#peakRate && this.wasLimitLately) {
      // The last step must have kept the disk full before the next one follows.
      const isFull = this.#isLimitConfirmed && rates.all >= fullPart * this.#peakRate
      if (isFull && nowMs >= this.#heldUntilMs) this.#lower()
    } else if (!this.#isLimit) {
      if (recentRate < sparePart * this.#peakRate && nowMs >= this.#heldUntilMs + maxHoldMs) this.#raise(nowMs)
      else if (nowMs - this.#lastLimitMs >= this.#calmMs) this.#raiseInCalm(nowMs)
    } else if (this.#limitWindows > 1 && this.#wouldJournalGain(rates, last)) {
      // This takes two windows at the limit, because a single slow one may come from a busy processor.
      this.#raise(nowMs)
    } else if (this.#limitWindows > 2 && this.#ownSyncBytes === maxOwnSyncBytes) {
      // Even the journal's large writes don't reach the peak, so the disk's cap on bytes has fallen. The branch above needs
      // one window less, so that it comes first. The windows may also be slow by chance, so the wait for the next step goes on.
      this.#peakRate = recentRate
    }
  }

  /**
   * True if the logs store less than the journal alone would, which is half of the peak, and could use the journal more.
   * Even at the largest size they can, because a few large logs sync themselves unless the journal is preferred.
   */
  #wouldJournalGain(rates: Rates, last: Rates): boolean {
    const isJournalTried = this.#ownSyncBytes === maxOwnSyncBytes && (this.#isShortOfOperations || usesJournal(rates))
    return !isJournalTried && Math.max(rates.withoutJournal, last.withoutJournal) < this.#peakRate / 2
  }

  #noteLimit(nowMs: number): void {
    this.#isLimitConfirmed = this.wasLimitLately
    // A limit right after a raise shows that the disk has no bytes to spare for the journal.
    if (!this.#isLimitConfirmed) this.#calmMs = nowMs - this.#raisedInCalmMs < limitMemoryMs ? maxHoldMs : limitMemoryMs
    this.#lastLimitMs = nowMs
  }

  #planTrial(nowMs: number, rates: Rates): void {
    this.#limitWindows = this.#isLimit ? this.#limitWindows + 1 : 0
    if (this.#leftTrialWindows > 0) {
      this.#leftTrialWindows--
    } else if (this.#limitWindows >= limitWindowsBeforeTrial) {
      const isJournalUsed = usesJournal(rates)
      if (!isJournalUsed && nowMs - this.#journalUsedMs < trialIntervalMs) return
      if (!isJournalUsed) this.#leftTrialWindows = trialWindows
      this.#journalUsedMs = nowMs
    }
  }

  #lower(): void {
    this.#ownSyncBytes = Math.max(minOwnSyncBytes, this.#ownSyncBytes / step)
    this.#isShortOfOperations = false
  }

  #raiseInCalm(nowMs: number): void {
    if (this.#ownSyncBytes === maxOwnSyncBytes) return
    this.#ownSyncBytes = Math.min(maxOwnSyncBytes, step * this.#ownSyncBytes)
    this.#raisedInCalmMs = nowMs
  }

  #raise(nowMs: number): void {
    this.#isShortOfOperations = this.#isLimit
    this.#ownSyncBytes = Math.min(maxOwnSyncBytes, step * this.#ownSyncBytes)
    // A shortage long after the last one may be chance.
    if (nowMs >= this.#heldUntilMs + 2 * maxHoldMs) this.#holdMs = firstHoldMs
    // Steps in a row belong to one shortage.
    if (nowMs >= this.#heldUntilMs)
      this.#holdMs = this.#isLimit ? Math.min(maxHoldMs, step * this.#holdMs) : firstHoldMs
    this.#heldUntilMs = nowMs + (this.#isLimit ? this.#holdMs : 0)
  }
}

function usesJournal({ all, withoutJournal }: Rates): boolean {
  return all - withoutJournal >= journalPart * all
}
