import type { Pacer } from '../coordinator-runtime/index.ts'
import type { Clock } from '../platform/index.ts'

/** Divides one long task into turns of the event loop: `if (pace.isSpent) await pace.nextTurn()`. */
export class Pace {
  readonly #pacer: Pacer
  readonly #clock: Clock
  #untilMs: number

  /** All tasks of a thread share `pacer`, so that only one of them works in a turn. */
  constructor(pacer: Pacer, clock: Clock) {
    this.#pacer = pacer
    this.#clock = clock
    this.#untilMs = clock.monotonic() + 1
  }

  get isSpent(): boolean {
    return this.#clock.monotonic() > this.#untilMs
  }

  async nextTurn(): Promise<void> {
    this.#untilMs = await this.#pacer.turn()
  }
}
