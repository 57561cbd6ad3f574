import { Deque } from '../base/index.ts'
import { pause, type Time } from '../platform/index.ts'

/** Runs at most `count` tasks at a time, in the order of the calls. */
export class Slots {
  readonly #waiting = new Deque<() => void>()
  #free: number

  constructor(count: number) {
    this.#free = count
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--
    else await new Promise<void>((resolve) => this.#waiting.pushBack(resolve))
    try {
      return await task()
    } finally {
      const next = this.#waiting.popFront()
      if (next === undefined) this.#free++
      else next()
    }
  }
}

/** A changed rate takes effect within this time. */
const maxPauseMs = 1000

/** Limits bytes per second. A transfer starts when the earlier ones are paid for. */
export class Throttle {
  readonly #time: Time
  readonly #bytesPerSecond: () => number
  readonly #turn = new Slots(1)
  #owedBytes = 0
  #paidAtMs = 0

  constructor(time: Time, bytesPerSecond: () => number) {
    this.#time = time
    this.#bytesPerSecond = bytesPerSecond
  }

  take(sizeBytes: number): Promise<void> {
    return this.#turn.run(async () => {
      for (let delayMs = this.#pay(); delayMs > 0; delayMs = this.#pay()) {
        await pause(this.#time.timers, Math.min(Math.ceil(delayMs), maxPauseMs))
      }
      this.#owedBytes = sizeBytes
    })
  }

  /** Returns the time until nothing is owed. */
  #pay(): number {
    const bytesPerMs = this.#bytesPerSecond() / 1000
    const nowMs = this.#time.clock.monotonic()
    const isUnlimited = bytesPerMs === Number.POSITIVE_INFINITY
    this.#owedBytes = isUnlimited ? 0 : Math.max(0, this.#owedBytes - (nowMs - this.#paidAtMs) * bytesPerMs)
    this.#paidAtMs = nowMs
    return this.#owedBytes / bytesPerMs
  }
}
