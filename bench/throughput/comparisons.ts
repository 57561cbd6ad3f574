import { figure } from '../report/numbers.ts'
import { mediansOf, type Row, valuesOf } from '../report/rows.ts'
import { cases } from './cases.ts'
import { type ColumnName, systemsOf } from './columns.ts'

/** The levels of durability at which the brokers are compared, with their titles. */
export const levels = new Map<ColumnName, string>([
  ['both sync', 'Both sync'],
  ['neither syncs', 'Neither syncs'],
  ['defaults', 'Defaults: only Rookery syncs'],
])

export const syncNote =
  'Most people run Kafka without syncs, and rely on replicas. With flush.messages=1 it syncs each partition by itself.'

export interface Comparison {
  readonly text: string
  /** Rookery's median divided by Kafka's. Undefined if one is missing, and `text` says why. */
  readonly ratio?: number
  /** The ranges of their runs overlap. */
  readonly isTie?: boolean
}

/** Compares the rows of one case. A ratio needs two steady rows of one commit. */
export function comparisonOf(rows: readonly Row[], level: ColumnName): Comparison {
  const { shown, isRead } = cases.find(({ name }) => name === rows[0]!.case)!
  if (isRead && level !== 'defaults') return { text: 'as with defaults' }
  const [own, peer] = systemsOf(level).map((system) => rows.find((row) => row.system === system))
  if (own === undefined || peer === undefined || own.commit !== peer.commit) return { text: 'not measured' }
  if (own.isSteady === false || peer.isSteady === false) return { text: 'not steady' }
  const ratio = mediansOf(own)[shown]! / mediansOf(peer)[shown]!
  const reaches = (row: Row, other: Row) => Math.max(...valuesOf(row, shown)) >= Math.min(...valuesOf(other, shown))
  const isTie = reaches(own, peer) && reaches(peer, own)
  return { text: isTie ? `tie (${figure(ratio)})` : figure(ratio), ratio, isTie }
}

/** The rows of each case that has a ratio. */
export function comparedCases(rows: readonly Row[]): [name: string, rows: Row[]][] {
  return [...Map.groupBy(rows, (row) => row.case)].filter(([, own]) =>
    [...levels.keys()].some((level) => comparisonOf(own, level).ratio !== undefined),
  )
}
