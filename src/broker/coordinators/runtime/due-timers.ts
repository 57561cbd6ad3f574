import { Deque } from '../../../foundation/base/index.ts'
import { Pacer, type Time } from '../../../foundation/platform/index.ts'

/** Timers that fire within this time of each other are taken for one turn of the event loop. */
const sameTurnMs = 1

/**
 * Runs the timers of all partitions in order, a few milliseconds in each turn of the event loop. Each does a bounded piece
 * of work, but the sweeps of 50 partitions or the sessions of a flood are all due at once.
 */
export class DueTimers {
  readonly #time: Time
  readonly #pacer: Pacer
  readonly #due = new Deque<() => void>()
  #endedMs = Number.NEGATIVE_INFINITY
  #isWaiting = false

  constructor(time: Time) {
    this.#time = time
    this.#pacer = new Pacer(time)
  }

  run(task: () => void): void {
    this.#due.pushBack(task)
    if (this.#isWaiting) return
    if (this.#time.clock.monotonic() - this.#endedMs > sameTurnMs) this.#pacer.beginStretch()
    this.#drain()
  }

  #drain(): void {
    do this.#due.popFront()!()
    while (this.#due.length > 0 && !this.#pacer.isSpent)
    this.#endedMs = this.#time.clock.monotonic()
    this.#isWaiting = this.#pacer.isSpent
    if (this.#isWaiting) this.#pacer.inNextTurn(() => this.#resume())
  }

  #resume(): void {
    this.#isWaiting = false
    if (this.#due.length > 0) this.#drain()
  }
}
