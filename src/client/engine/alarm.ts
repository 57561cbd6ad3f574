import type { Timers } from '../../foundation/platform/index.ts'

/** The sleep of one loop, which others can end early. A `wake` between two sleeps ends the next one. */
export class Alarm {
  readonly #timers: Timers
  #isWoken = false
  #endSleep: (() => void) | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Keeps the process alive: while no broker is up, this may be its only pending work. */
  async sleep(maxMs: number): Promise<void> {
    if (!this.#isWoken) {
      await new Promise<void>((resolve) => {
        const timer = this.#timers.set(Math.max(0, maxMs), resolve, { keepsAlive: true })
        this.#endSleep = () => {
          timer.cancel()
          resolve()
        }
      })
    }
    this.#endSleep = undefined
    this.#isWoken = false
  }

  wake(): void {
    this.#isWoken = true
    this.#endSleep?.()
  }
}
