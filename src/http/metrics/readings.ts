import { Histogram, type MetricValues } from '../../foundation/telemetry/index.ts'

const minWindowMs = 30_000

/** One value of a `Metrics` registry, with its recent change. */
export interface Reading {
  readonly labels: Readonly<Record<string, string>>
  /** For a histogram, the sum of all values. */
  readonly value: number
  /** The growth of `value` over the window. */
  readonly perSecond: number
  /** Histograms only: the count of all values, and the values within the window. */
  readonly count?: number
  readonly recent?: Histogram
}

/** By the name without its labels. */
export type Readings = ReadonlyMap<string, readonly Reading[]>

interface Baseline {
  readonly values: MetricValues
  readonly atMs: number
}

/**
 * Derives rates and recent quantiles from totals, so that the code that counts needs no clock. The window begins at an
 * earlier scrape that is at least 30 s old. Scrapers therefore cannot reset each other's figures.
 */
export class RecentWindow {
  #older: Baseline
  #newer: Baseline

  constructor(startMs: number) {
    this.#older = { values: new Map(), atMs: startMs }
    this.#newer = this.#older
  }

  read(values: MetricValues, nowMs: number): Readings {
    if (nowMs - this.#newer.atMs >= minWindowMs) {
      this.#older = this.#newer
      this.#newer = { values, atMs: nowMs }
    }
    const seconds = Math.max(nowMs - this.#older.atMs, 1) / 1000
    const readings = new Map<string, Reading[]>()
    for (const [key, now] of values) {
      const [name = '', ...pairs] = key.split(',')
      const labels = Object.fromEntries(pairs.map((pair) => pair.split('=')))
      const before = this.#older.values.get(key)
      const siblings = readings.getOrInsertComputed(name, () => [])
      if (typeof now === 'number') {
        // A counter that fell was removed and created again.
        const growth = typeof before === 'number' && before <= now ? now - before : now
        siblings.push({ labels, value: now, perSecond: growth / seconds })
      } else {
        const recent = Histogram.between(typeof before === 'object' ? before : undefined, now)
        siblings.push({ labels, value: now.sum, perSecond: recent.sum / seconds, count: now.count, recent })
      }
    }
    return readings
  }
}
