import { LRUCache } from 'lru-cache'
import type { Clock } from '../../../platform/index.ts'

export type Sample = readonly [timestamp: number, value: number]

/** The value of a counter at one time. */
export interface Reading {
  readonly atMs: number
  readonly total: number
  readonly partCount: number
}

const maxSeries = 400
/** In all series together: about 6 MB. */
const maxSamples = 100_000
const maxAgeMs = 30 * 60_000
const minIntervalMs = 2000
/** A mean over a longer time, in which nobody looked, would hide what happened. */
const maxRateIntervalMs = 120_000

/** The recent values of the figures that somebody looks at. */
export class History {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>
  readonly #series = new LRUCache<string, readonly Sample[]>({
    max: maxSeries,
    maxSize: maxSamples,
    sizeCalculation: ({ length }) => length,
  })
  readonly #readings = new LRUCache<string, Reading>({ max: maxSeries })

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock
  }

  /** Returns the samples of a series, ending with this one. An unknown value adds none. */
  add(key: string, value: number | null): readonly Sample[] {
    const now = this.#clock.now()
    // A sample from a clock that was ahead would stay the last one until its time has come.
    const isRecent = ([timestamp]: Sample) => timestamp <= now && now - timestamp <= maxAgeMs
    const earlier = (this.#series.get(key) ?? []).filter(isRecent)
    if (value === null) return earlier
    const samples = [...earlier, [now, value] as const]
    const last = earlier.at(-1)
    if (last === undefined || now - last[0] >= minIntervalMs) this.#series.set(key, samples)
    return samples
  }

  /**
   * Adds a reading of a counter, and returns the samples of its growth per second. `partCount` is the number of partitions in
   * the total. A total of other partitions than the last, or one that fell, gives no sample.
   */
  addTotal(key: string, total: number, partCount = 1): readonly Sample[] {
    const reading = { atMs: this.#clock.monotonic(), total, partCount }
    const last = this.#readings.get(key)
    if (isTooSoon(last, reading)) return this.add(key, null)
    this.#readings.set(key, reading)
    return this.add(key, rateBetween(last, reading))
  }

  /** Like `addTotal`, but returns only the present rate. */
  rateOf(key: string, total: number): number | null {
    const last = this.addTotal(key, total).at(-1)
    return last !== undefined && this.#clock.now() - last[0] <= 2 * minIntervalMs ? last[1] : null
  }

  forget(key: string): void {
    this.#series.delete(key)
    this.#readings.delete(key)
  }
}

/** A rate over a shorter time would mostly be noise. */
export function isTooSoon(last: Reading | undefined, next: Reading): boolean {
  return last !== undefined && next.atMs - last.atMs < minIntervalMs
}

export function rateBetween(last: Reading | undefined, next: Reading): number | null {
  if (last?.partCount !== next.partCount || next.total < last.total) return null
  const intervalMs = next.atMs - last.atMs
  return intervalMs > maxRateIntervalMs ? null : ((next.total - last.total) * 1000) / intervalMs
}
