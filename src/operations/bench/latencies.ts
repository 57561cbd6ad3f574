import { createHdrHistogram } from '../../foundation/platform/index.ts'
import type { Percentiles } from './result.ts'

/** A distribution of latencies, to the microsecond and to three digits. */
export class Latencies {
  readonly #micros = createHdrHistogram()

  get count(): number {
    return this.#micros.count
  }

  get meanMs(): number {
    return this.count === 0 ? 0 : this.#micros.mean / 1000
  }

  add(latencyMs: number): void {
    this.#micros.record(Math.max(1, Math.round(latencyMs * 1000)))
  }

  /** `percent` is above 0, and at most 100. */
  percentileMs(percent: number): number {
    return this.count === 0 ? 0 : this.#micros.percentile(percent) / 1000
  }

  summary(): Percentiles | null {
    if (this.count === 0) return null
    const at = (percent: number) => this.percentileMs(percent)
    return { p50: at(50), p99: at(99), p999: at(99.9), max: at(100) }
  }

  reset(): void {
    this.#micros.reset()
  }
}
