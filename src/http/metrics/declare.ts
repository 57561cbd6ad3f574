import type { Reading } from './readings.ts'
import type { Scrape } from './scraper.ts'
import { labelText, type Metric, type Row } from './text-format.ts'

/** The series of a metric, and where their values come from. */
export type Source = Pick<Metric<Scrape>, 'labels' | 'rows' | 'value'>

/** Metrics by the heading that they have in the manual. */
export type Sections = Readonly<Record<string, readonly Metric<Scrape>[]>>

/** True is 1. Undefined leaves the series out. */
export type Value = number | boolean | undefined

/** Spelled as dashboards select them. */
const quantiles = ['0.50', '0.75', '0.95', '0.98', '0.99', '0.999']

export function gauge(name: string, meaning: string, source: Source): Metric<Scrape> {
  return { name, type: 'gauge', meaning, ...source }
}

export function counter(name: string, meaning: string, source: Source): Metric<Scrape> {
  return { name, type: 'counter', meaning, ...source }
}

/** Publishes a registry's histogram of microseconds, in seconds if `name` says so and otherwise in milliseconds. */
export function summary(name: string, meaning: string, key: string, labels: readonly string[] = []): Metric<Scrape> {
  const unitUs = name.endsWith('_seconds') ? 1e6 : 1e3
  const rowsOf = ({ labels, value, count, recent }: Reading) => [
    ...quantiles.map((quantile) => ({
      labels: labelText({ ...labels, quantile }),
      value: recent && recent.percentile(Number(quantile)) / unitUs,
    })),
    { labels: `_sum${labelText(labels)}`, value: value / unitUs },
    { labels: `_count${labelText(labels)}`, value: count },
  ]
  const source = listed([...labels, 'quantile'], ({ readings }) => (readings.get(key) ?? []).flatMap(rowsOf))
  return { name, type: 'summary', meaning, ...source }
}

/** Rows that several metrics share. The result makes a source of one value of each row. */
export function table<R extends Row>(
  labels: readonly string[],
  rows: (scrape: Scrape) => readonly R[],
): (read: (row: R) => Value) => Source {
  return (read) => ({
    labels,
    rows,
    value: (row: R) => {
      const value = read(row)
      return typeof value === 'boolean' ? Number(value) : value
    },
  })
}

export function listed(
  labels: readonly string[],
  rows: (scrape: Scrape) => readonly (Row & { readonly value: Value })[],
): Source {
  return table(labels, rows)(({ value }) => value)
}

/** One series. */
export function single(read: (scrape: Scrape) => Value, labels: Readonly<Record<string, string>> = {}): Source {
  return listed(Object.keys(labels), (scrape) => [{ labels: labelText(labels), value: read(scrape) }])
}

/** One series, on nodes with the broker role. */
export function onBroker(read: (scrape: Scrape) => Value, labels?: Readonly<Record<string, string>>): Source {
  return single((scrape) => (scrape.node.config.roles.broker ? read(scrape) : undefined), labels)
}

/** The values of a part's metric that has the name `key`. */
export function fromMetrics(
  key: string,
  labels: readonly string[] = [],
  read = ({ value }: Reading): Value => value,
): Source {
  return listed(labels, ({ readings }) =>
    (readings.get(key) ?? []).map((reading) => ({ labels: labelText(reading.labels), value: read(reading) })),
  )
}

export function rate(key: string, labels: readonly string[] = []): Source {
  return fromMetrics(key, labels, ({ perSecond }) => perSecond)
}

/** The idle share of the window, from a counter of busy milliseconds. */
export function idleShare(key: string): Source {
  return fromMetrics(key, [], ({ perSecond }) => Math.max(0, 1 - perSecond / 1000))
}

/** The largest value that any data thread has under `key`. */
export function worstOf({ readings }: Scrape, key: string, read: (reading: Reading) => number): number {
  return Math.max(0, ...(readings.get(key) ?? []).map(read))
}
