import { keepHiddenClass } from '../../base/index.ts'

/** Clients work for this long before the loop polls for I/O again. A record needs about five polls to reach a consumer. */
const stretchMs = 2
/** A commit and a push follow each stretch. So it grows until this many costly appends share them. */
const minAppends = 8
/** It grows up to the first limit. If the loop's other work has just taken longer, it may take as long, up to the second. */
const [grownStretchMs, maxStretchMs] = [8, 16]
/** While light requests keep coming, a stretch ends after this many bulk appends. Their responses cost as much time again. */
const maxBulkAppends = 32
/** Writes cost their time later, when the promises of their callback have run. */
const stretchBytes = 4 * 1024 * 1024
/** Ends a stretch even if the clock stands still, as a test's may. */
const stretchTasks = 512

/** The budget for the work of clients between two polls for I/O. */
export class Stretch {
  writtenBytes = 0
  servedTasks = 0
  /** The time of light requests that did not queue. */
  lightMs = 0
  readonly #startMs: number
  readonly #maxLengthMs: number
  #lengthMs = stretchMs
  #bulkAppends = 0

  /** `otherWorkMs` is the time for which a backlog has waited since the last stretch. */
  constructor(startMs: number, otherWorkMs = 0) {
    this.#maxLengthMs = Math.min(maxStretchMs, Math.max(grownStretchMs, otherWorkMs))
    this.#startMs = startMs
  }

  get hasBytes(): boolean {
    return this.writtenBytes < stretchBytes
  }

  /** `lastLightMs` is the time of the latest light request. */
  hasTime(nowMs: number, lastLightMs: number): boolean {
    if (this.#bulkAppends >= maxBulkAppends && nowMs - lastLightMs < maxStretchMs) return false
    return nowMs - this.#startMs < this.#lengthMs && this.hasBytes && this.servedTasks < stretchTasks
  }

  /** Light requests have a budget of their own. `runningMs` has been used and not charged yet. */
  hasLightTime(runningMs: number): boolean {
    return this.lightMs + runningMs < stretchMs
  }

  noteAppend(tookMs: number, isBulk: boolean): void {
    this.#lengthMs = Math.min(this.#maxLengthMs, this.#lengthMs + Math.max(0, tookMs - stretchMs / minAppends))
    if (isBulk) this.#bulkAppends++
  }
}

const withFractions = new Stretch(0.5, grownStretchMs + 0.5)
withFractions.noteAppend(0.5, false)
withFractions.lightMs = 0.5
keepHiddenClass(withFractions)
