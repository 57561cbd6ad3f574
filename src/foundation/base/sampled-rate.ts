/** `quota.window.num` and `quota.window.size.seconds`. */
export interface RateWindows {
  readonly count: number
  readonly sizeMs: number
}

/** An amount, and the time in which it was used. */
export interface RateUsage {
  readonly amount: number
  readonly spanMs: number
}

/** Recent usage by key. */
export interface RateCounters {
  add(key: string, amount: number, nowMs: number): void
  usage(key: string, nowMs: number): RateUsage
}

/** The pause that brings the usage, with `extra` added, back to `perSecond`. 0 if it is within that rate. */
export function excessMs({ amount, spanMs }: RateUsage, extra: number, perSecond: number): number {
  return Math.max(0, Math.round(((amount + extra) * 1000) / perSecond - spanMs))
}

interface Sample {
  readonly startMs: number
  lastMs: number
  amount: number
}

/**
 * Measures rates as Kafka does, so that throttle times agree. The span is at least all windows but one, which allows a
 * burst after a quiet time. Clients choose the keys, so the least recently used key is forgotten beyond `maxKeys`.
 */
export class SampledRates implements RateCounters {
  readonly #windows: RateWindows
  readonly #maxKeys: number
  /** Ordered by the start of their newest sample. */
  readonly #samples = new Map<string, Sample[]>()

  constructor(windows: RateWindows, maxKeys = 20_000) {
    this.#windows = windows
    this.#maxKeys = maxKeys
  }

  add(key: string, amount: number, nowMs: number): void {
    const samples = this.#recent(key, nowMs)
    const last = samples.at(-1)
    if (last !== undefined && nowMs - last.startMs < this.#windows.sizeMs) {
      last.amount += amount
      last.lastMs = nowMs
      return
    }
    this.#samples.delete(key)
    this.#samples.set(key, samples.concat({ startMs: nowMs, lastMs: nowMs, amount }))
    if (this.#samples.size > this.#maxKeys) this.#samples.delete(this.#samples.keys().next().value!)
  }

  usage(key: string, nowMs: number): RateUsage {
    const { count, sizeMs } = this.#windows
    const samples = this.#recent(key, nowMs)
    const elapsedMs = nowMs - (samples[0]?.startMs ?? nowMs)
    const missingWindows = Math.max(0, count - 1 - Math.floor(elapsedMs / sizeMs))
    const amount = samples.reduce((sum, sample) => sum + sample.amount, 0)
    return { amount, spanMs: Math.max(1, elapsedMs + missingWindows * sizeMs) }
  }

  #recent(key: string, nowMs: number): Sample[] {
    const { count, sizeMs } = this.#windows
    const samples = this.#samples.get(key) ?? []
    while (samples.length > 0 && nowMs - samples[0]!.lastMs >= count * sizeMs) samples.shift()
    return samples
  }
}
