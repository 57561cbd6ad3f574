/**
 * Chooses between the journal and a log's own sync. A journal entry writes its bytes twice, and an own sync costs
 * operations. So the choice is a size, `ownSyncBytes`, and it follows which of the two the disk is short of.
 *
 * Each `DiskReading` gives at most one finding. The peak is the highest byte rate that the disk has held.
 *
 *   finding            the disk                                             the size   next state
 *   bytes-scarce       was the limit lately, and is near its peak           falls      short-of-bytes
 *   operations-scarce  is the limit, and the journal would store more       rises      short-of-operations
 *   cap-lowered        is the limit below its peak, even with the journal   stays      the same, with a new peak
 *   calm               has not been the limit for a while                   rises      usual, at the largest size
 *
 * A calm disk returns to the journal because many small syncs cost more processor time. `short-of-operations` also ends
 * as soon as the disk is not the limit.
 *
 * Logs that sync themselves may run out of operations far below the cap on bytes. Only the journal's large writes show
 * that cap, so the state `trial` uses the journal for a moment now and then. A trial has no findings.
 */
import { type DiskReading, limitMemoryMs, noReading } from './disk-meter.ts'

/** The values of `log.journal.mode`. */
type JournalMode = 'auto' | 'always' | 'never'

export const routeStates = [
  'usual',
  'short-of-bytes',
  'short-of-operations',
  'trial',
  'short-of-space',
  'always',
  'never',
] as const

type RouteState = (typeof routeStates)[number]

type Finding = 'bytes-scarce' | 'operations-scarce' | 'cap-lowered' | 'calm'

/** The range of `ownSyncBytes`. A sync writes a partial page again, and the file system's own log, so a smaller one saves nothing. */
const minOwnSyncBytes = 32 * 1024
const maxOwnSyncBytes = 512 * 1024
/** Up to this many logs can sync their own segments side by side about as fast as one commit. */
const fewLogs = 32
/** From this part of the peak on, the disk is near it. */
const fullPart = 0.8
/** The factor of each step of `ownSyncBytes`, and of the wait below. */
const step = 4
/** A step that makes operations scarce costs a third of the rate for 2 s. So the next one waits, and longer each time. */
const firstHoldMs = 2000
const maxHoldMs = 40_000
/** A disk that has been the limit for so many windows gets a trial of the journal, unless the journal was in use lately. */
const limitWindowsBeforeTrial = 5
const trialWindows = 2
const trialIntervalMs = 60_000
/** Commits overlap if this many run at the same time on average. */
const minOverlappingCommits = 1.5
/** The journal is in use if it has this part of the disk's bytes. */
const journalPart = 0.25

export class CommitRoute {
  readonly mode: JournalMode
  /** Set by the journal, which takes no entries while the disk has little free space. */
  isShortOfSpace: boolean = false
  readonly #directSyncBytes: number
  #ownSyncBytes = maxOwnSyncBytes
  #isShortOfOperations = false
  #last = noReading
  #peakRate = 0
  /** The size doesn't fall before `#heldUntilMs`. */
  #holdMs = firstHoldMs
  #heldUntilMs = 0
  /** The disk is calm after this long without a window at the limit. */
  #calmMs = limitMemoryMs
  #raisedInCalmMs = Number.NEGATIVE_INFINITY
  #leftTrialWindows = 0
  #journalUsedMs = Number.NEGATIVE_INFINITY

  /** `directSyncBytes` is that of `JournalLimits`. */
  constructor(mode: JournalMode, directSyncBytes: number) {
    this.mode = mode
    this.#directSyncBytes = directSyncBytes
  }

  get state(): RouteState {
    if (this.isShortOfSpace) return 'short-of-space'
    if (this.mode !== 'auto') return this.mode
    if (this.#leftTrialWindows > 0) return 'trial'
    if (this.#isShortOfOperations) return 'short-of-operations'
    return this.#ownSyncBytes < maxOwnSyncBytes ? 'short-of-bytes' : 'usual'
  }

  /** A log with this many new bytes syncs its own segment in every state. */
  get ownSyncBytes(): number {
    return this.#leftTrialWindows > 0 ? maxOwnSyncBytes : this.#ownSyncBytes
  }

  /** True if a log with less than `ownSyncBytes` must use the journal, even where its own sync would be as quick. */
  get prefersJournal(): boolean {
    return this.mode === 'always' || this.#leftTrialWindows > 0 || this.#isShortOfOperations
  }

  /** True if a log with `newBytes` should sync its own segment, while `logCount` logs wait for a commit. */
  choosesOwnSync(newBytes: number, recentSyncBytes: number, hasBytesBehind: boolean, logCount: number): boolean {
    const { ownSyncBytes, prefersJournal } = this
    // The first batch after a large sync is seldom alone. The others gather while it is synced, but not during a quick commit.
    if (Math.max(newBytes, prefersJournal ? 0 : recentSyncBytes) >= ownSyncBytes) return true
    if (logCount > fewLogs || prefersJournal) return newBytes >= 8 * this.#directSyncBytes
    // A sync must first write all that is behind. Appends pile up meanwhile, and would choose the next sync.
    return newBytes >= (hasBytesBehind ? 4 : 1) * this.#directSyncBytes
  }

  follow(reading: DiskReading): void {
    if (this.mode !== 'auto') return
    // One window may have a burst that the disk allows only for a moment, or a pause of the process.
    this.#peakRate = Math.max(this.#peakRate, Math.min(reading.rate, this.#last.rate))
    const recentRate = Math.max(reading.rate, this.#last.rate)
    if (reading.limitWindows === 0) this.#isShortOfOperations = false
    else if (!reading.isLimitConfirmed) {
      // A limit right after a rise shows that the disk has no bytes to spare for the journal.
      this.#calmMs = reading.endMs - this.#raisedInCalmMs < limitMemoryMs ? maxHoldMs : limitMemoryMs
    }
    this.#planTrial(reading)
    const finding = this.#leftTrialWindows > 0 ? undefined : this.#findingOf(reading, recentRate)
    if (finding !== undefined) this.#apply(finding, reading.endMs, recentRate)
    this.#last = reading
  }

  #findingOf(reading: DiskReading, recentRate: number): Finding | undefined {
    const { endMs, limitWindows } = reading
    const sinceLimitMs = endMs - reading.lastLimitMs
    const isLargest = this.#ownSyncBytes === maxOwnSyncBytes
    if (recentRate >= fullPart * this.#peakRate && sinceLimitMs < limitMemoryMs) {
      // The last step must have kept the disk full before the next one follows.
      const isFull = reading.isLimitConfirmed && reading.rate >= fullPart * this.#peakRate
      return isFull && endMs >= this.#heldUntilMs ? 'bytes-scarce' : undefined
    }
    if (limitWindows === 0) return sinceLimitMs >= this.#calmMs && !isLargest ? 'calm' : undefined
    // Even at the largest size, a few large logs sync themselves unless the journal is preferred.
    const isJournalTried = isLargest && (this.#isShortOfOperations || usesJournal(reading))
    // The journal alone would store half of the peak.
    const wouldJournalGain =
      !isJournalTried && Math.max(reading.segmentRate, this.#last.segmentRate) < this.#peakRate / 2
    // A single slow window may come from a busy processor. Giving up the peak needs one more.
    if (wouldJournalGain) return limitWindows > 1 && hasCommitsToJoin(reading) ? 'operations-scarce' : undefined
    return limitWindows > 2 && isLargest ? 'cap-lowered' : undefined
  }

  #apply(finding: Finding, nowMs: number, recentRate: number): void {
    switch (finding) {
      case 'bytes-scarce':
        this.#resize(1 / step)
        this.#isShortOfOperations = false
        break
      case 'operations-scarce':
        this.#resize(step)
        this.#isShortOfOperations = true
        this.#hold(nowMs)
        break
      case 'cap-lowered':
        this.#peakRate = recentRate
        break
      case 'calm':
        this.#resize(step)
        this.#raisedInCalmMs = nowMs
    }
  }

  #resize(factor: number): void {
    this.#ownSyncBytes = Math.max(minOwnSyncBytes, Math.min(maxOwnSyncBytes, factor * this.#ownSyncBytes))
  }

  #hold(nowMs: number): void {
    // A shortage long after the last one may be chance.
    if (nowMs >= this.#heldUntilMs + 2 * maxHoldMs) this.#holdMs = firstHoldMs
    // Steps in a row belong to one shortage.
    if (nowMs >= this.#heldUntilMs) this.#holdMs = Math.min(maxHoldMs, step * this.#holdMs)
    this.#heldUntilMs = nowMs + this.#holdMs
  }

  #planTrial(reading: DiskReading): void {
    if (this.#leftTrialWindows > 0) {
      this.#leftTrialWindows--
    } else if (reading.limitWindows >= limitWindowsBeforeTrial) {
      const isJournalUsed = usesJournal(reading)
      if (!isJournalUsed && reading.endMs - this.#journalUsedMs < trialIntervalMs) return
      if (!isJournalUsed) this.#leftTrialWindows = trialWindows
      this.#journalUsedMs = reading.endMs
    }
  }
}

/**
 * The journal saves operations by joining commits. If logs sync themselves one after the other, it has none to join: the
 * low rate is that of the producers, as while they are slowed for a follower. The journal's own commits never overlap, so
 * the count says nothing while it is in use.
 */
function hasCommitsToJoin(reading: DiskReading): boolean {
  return reading.runningCommits >= minOverlappingCommits || usesJournal(reading)
}

function usesJournal({ rate, segmentRate }: DiskReading): boolean {
  return rate - segmentRate >= journalPart * rate
}
