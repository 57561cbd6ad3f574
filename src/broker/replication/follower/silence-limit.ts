import type { Timer, Timers } from '../../../foundation/platform/index.ts'

const tickMs = 500
const firstLimitMs = 2000

/**
 * Gives up a connection on which a response is overdue and no byte arrives. After a network fault, TCP's own backoff would
 * outlast the repair by many seconds.
 *
 * Time is counted in timer ticks, so a pause of this event loop counts as one tick. The limit doubles each time until a
 * response arrives, so that a leader that is only slow gets to respond.
 */
export class SilenceLimit {
  readonly #timers: Timers
  readonly #onSilence: (silentMs: number) => void
  #limitMs = firstLimitMs
  /** Undefined unless a request is in flight. */
  #connection: { readonly receivedBytes: number } | undefined
  #waitMs = 0
  #receivedBytes = -1
  #silentMs = 0
  /** Outlives a request, because a busy fetcher makes thousands in a second. */
  #timer: Timer | undefined

  constructor(timers: Timers, onSilence: (silentMs: number) => void) {
    this.#timers = timers
    this.#onSilence = onSilence
  }

  /** A request was sent that the leader may hold for `waitMs`. */
  begin(connection: { readonly receivedBytes: number }, waitMs: number): void {
    this.#connection = connection
    this.#waitMs = waitMs
    this.#receivedBytes = connection.receivedBytes
    this.#silentMs = 0
    if (this.#timer === undefined) this.#scheduleTick()
  }

  end(hasResponse: boolean): void {
    this.#connection = undefined
    if (hasResponse) this.#limitMs = firstLimitMs
  }

  stop(): void {
    this.#connection = undefined
    this.#timer?.cancel()
  }

  #scheduleTick(): void {
    this.#timer = this.#timers.set(tickMs, () => {
      this.#timer = undefined
      if (this.#connection === undefined) return
      const { receivedBytes } = this.#connection
      this.#silentMs = receivedBytes === this.#receivedBytes ? this.#silentMs + tickMs : 0
      this.#receivedBytes = receivedBytes
      if (this.#silentMs <= this.#waitMs + this.#limitMs) return this.#scheduleTick()
      this.#limitMs *= 2
      this.#onSilence(this.#silentMs)
    })
  }
}
