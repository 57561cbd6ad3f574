import type { ThreadReport } from '../../broker/node/index.ts'
import type { HistogramData, MetricValues } from '../../foundation/telemetry/index.ts'

/** Gauges whose value for the broker is the largest of its threads. */
const largest =
  /^(?:OfflineLogDirectoryCount$|max-dirty-percent$|RemoteCopyOverdueMs,|LogJournalState,|ProducerSlowdown$)/

/** Values that stay apart, because their metrics report the worst thread or fetcher. */
const apart = /^(?:loop-|ReplicaFetches,)/

/** The values of the main thread with those of the other data threads. All but a few are sums. */
export function withThreads(own: MetricValues, reports: readonly ThreadReport[]): MetricValues {
  if (reports.length === 0) return own
  const merged = new Map(own)
  for (const { thread, values } of reports) {
    for (const [name, value] of values) {
      const key = apart.test(name) ? `${name},thread=${thread}` : name
      const known = merged.get(key)
      if (known === undefined) merged.set(key, value)
      else if (typeof known === 'object') merged.set(key, sumOf(known, value as HistogramData))
      else merged.set(key, largest.test(key) ? Math.max(known, value as number) : known + (value as number))
    }
  }
  return merged
}

function sumOf(left: HistogramData, right: HistogramData): HistogramData {
  const [longer, shorter] = left.buckets.length >= right.buckets.length ? [left, right] : [right, left]
  return {
    count: left.count + right.count,
    sum: left.sum + right.sum,
    max: Math.max(left.max, right.max),
    buckets: longer.buckets.map((count, bucket) => count + (shorter.buckets[bucket] ?? 0)),
  }
}
