import { LRUCache } from 'lru-cache'
import type { Clock } from '../../../foundation/platform/index.ts'

/** `isAfterGap` says that nothing is known about the time before this sample, so a chart draws no line to it. */
export type Sample = readonly [timestamp: number, value: number, isAfterGap?: true]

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
/** An open page of a large cluster gets a new reading only this often. */
const maxRepeatIntervalMs = 120_000
/** A page that was just opened continues a series that is at most this old, as after a reload. */
const maxResumeIntervalMs = 8000

/**
 * The recent values of the figures that somebody looks at. `isRepeat` is true for the call of a page that has stayed open
 * since its previous call. Without that, a long interval is a time in which nobody looked, and becomes a gap.
 */
export class History {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>
  readonly #series = new LRUCache<string, readonly Sample[]>({
    max: maxSeries,
    maxSize: maxSamples,
    sizeCalculation: ({ length }) => length,
  })
  readonly #readings = new LRUCache<string, Reading & { readonly hasRate: boolean }>({ max: maxSeries })

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock
  }

  /** Returns the samples of a series, ending with this one. An unknown value adds none. */
  add(key: string, value: number | null, isRepeat = false): readonly Sample[] {
    return this.#append(key, value, (intervalMs) => isGap(intervalMs, isRepeat))
  }

  /**
   * Adds a reading of a counter, and returns the samples of its growth per second. `partCount` is the number of partitions in
   * the total. A total of other partitions than the last, or one that fell, gives no sample.
   */
  addTotal(key: string, total: number, partCount = 1, isRepeat = false): readonly Sample[] {
    const reading = { atMs: this.#clock.monotonic(), total, partCount }
    const last = this.#readings.get(key)
    if (isTooSoon(last, reading)) return this.add(key, null)
    const rate = rateBetween(last, reading, isRepeat)
    this.#readings.set(key, { ...reading, hasRate: rate !== null })
    return this.#append(key, rate, () => last?.hasRate !== true)
  }

  /** Like `addTotal`, but returns only the present rate. */
  rateOf(key: string, total: number, isRepeat = false): number | null {
    const last = this.addTotal(key, total, 1, isRepeat).at(-1)
    return last !== undefined && this.#clock.now() - last[0] <= 2 * minIntervalMs ? last[1] : null
  }

  forget(key: string): void {
    this.#series.delete(key)
    this.#readings.delete(key)
  }

  #append(key: string, value: number | null, isAfterGap: (intervalMs: number) => boolean): readonly Sample[] {
    const now = this.#clock.now()
    // A sample from a clock that was ahead would stay the last one until its time has come.
    const isRecent = ([timestamp]: Sample) => timestamp <= now && now - timestamp <= maxAgeMs
    const earlier = (this.#series.get(key) ?? []).filter(isRecent)
    if (value === null) return earlier
    const last = earlier.at(-1)
    const sample: Sample = last !== undefined && isAfterGap(now - last[0]) ? [now, value, true] : [now, value]
    const samples = [...earlier, sample]
    if (last === undefined || now - last[0] >= minIntervalMs) this.#series.set(key, samples)
    return samples
  }
}

/** A rate over a shorter time would mostly be noise. */
export function isTooSoon(last: Reading | undefined, next: Reading): boolean {
  return last !== undefined && next.atMs - last.atMs < minIntervalMs
}

function isGap(intervalMs: number, isRepeat: boolean): boolean {
  return intervalMs > (isRepeat ? maxRepeatIntervalMs : maxResumeIntervalMs)
}

/** Null across a gap: the mean would spread a short burst over all of that time. */
export function rateBetween(last: Reading | undefined, next: Reading, isRepeat: boolean): number | null {
  if (last?.partCount !== next.partCount || next.total < last.total) return null
  const intervalMs = next.atMs - last.atMs
  return isGap(intervalMs, isRepeat) ? null : ((next.total - last.total) * 1000) / intervalMs
}
