import { type RateCounters, type RateWindows, SampledRates } from '../../../foundation/base/index.ts'
import type { Time } from '../../../foundation/platform/index.ts'
import type { ApiThreads } from '../../api/index.ts'

/** Usage is sent at most this often. Quotas are measured over seconds. */
const sendDelayMs = 10

/** Amounts by limit, then by key. */
export type SentUsage = ReadonlyMap<string, ReadonlyMap<string, number>>

/** Makes limits on rates hold for the broker as a whole. Each thread keeps its own count, and tells the others what it adds. */
export class SharedUsage implements ApiThreads {
  readonly count: number
  readonly #time: Time
  readonly #send: (usage: SentUsage) => void
  readonly #receivers = new Map<string, (key: string, amount: number) => void>()
  #unsent = new Map<string, Map<string, number>>()

  constructor(count: number, time: Time, send: (usage: SentUsage) => void) {
    this.count = count
    this.#time = time
    this.#send = send
  }

  /** `onUsed` gets the usage of other threads. */
  listen(limit: string, onUsed: (key: string, amount: number) => void): void {
    this.#receivers.set(limit, onUsed)
  }

  add(limit: string, key: string, amount: number): void {
    if (this.#unsent.size === 0) {
      this.#time.timers.set(sendDelayMs, () => {
        this.#send(this.#unsent)
        this.#unsent = new Map()
      })
    }
    const amounts = this.#unsent.get(limit) ?? new Map<string, number>()
    this.#unsent.set(limit, amounts.set(key, (amounts.get(key) ?? 0) + amount))
  }

  receive(usage: SentUsage): void {
    for (const [limit, amounts] of usage) for (const [key, amount] of amounts) this.#receivers.get(limit)?.(key, amount)
  }

  countersFor(name: string, windows: RateWindows, now: () => number): RateCounters {
    const limit = `clients ${name}`
    const rates = new SampledRates(windows)
    this.listen(limit, (key, amount) => rates.add(key, amount, now()))
    return {
      usage: (key, nowMs) => rates.usage(key, nowMs),
      add: (key, amount, nowMs) => {
        rates.add(key, amount, nowMs)
        this.add(limit, key, amount)
      },
    }
  }
}
