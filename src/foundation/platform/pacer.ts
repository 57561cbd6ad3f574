import type { Time } from './ports.ts'

/**
 * Divides long work into turns of the event loop: `if (pacer.isSpent) await pacer.nextTurn()`. Of the tasks that share a
 * pacer, only the one that has waited longest works in a turn. The first stretch begins at once.
 */
export class Pacer {
  readonly #time: Time
  readonly #stretchMs: number
  readonly #waiting: (() => void)[] = []
  #untilMs = 0

  /** `stretchMs` is the time for which a task may keep the event loop. */
  constructor(time: Time, stretchMs = 4) {
    this.#time = time
    this.#stretchMs = stretchMs
    this.beginStretch()
  }

  get isSpent(): boolean {
    return this.#time.clock.monotonic() >= this.#untilMs
  }

  beginStretch(): void {
    this.#untilMs = this.#time.clock.monotonic() + this.#stretchMs
  }

  nextTurn(): Promise<void> {
    return new Promise((resolve) => this.inNextTurn(resolve))
  }

  inNextTurn(task: () => void): void {
    if (this.#waiting.push(task) === 1) this.#wakeNext()
  }

  #wakeNext(): void {
    this.#time.timers.defer(() => {
      const task = this.#waiting.shift()!
      if (this.#waiting.length > 0) this.#wakeNext()
      this.beginStretch()
      task()
    })
  }
}
