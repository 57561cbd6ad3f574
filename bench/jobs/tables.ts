import { count } from '../report/numbers.ts'
import { markdownTable, type Table } from '../report/print.ts'
import { mediansOf, originText, type Row } from '../report/rows.ts'
import { publishable } from '../report/table.ts'
import { kindOf } from './cases.ts'
import { outageKind } from './outage.ts'

export function jobTables(rows: readonly Row[]): Table[] {
  return [...rateTables(rows), ...outageTables(rows)]
}

function outageTables(rows: readonly Row[]): Table[] {
  const own = rows.filter((row) => row.case.startsWith(`${outageKind}: `))
  if (own.length === 0) return []
  const body = own.map((row) => [
    row.case.slice(outageKind.length + 2),
    row.system,
    ...Object.values(mediansOf(row)).map((value) => count(value)),
  ])
  return [{ head: [outageKind, 'System', ...Object.keys(mediansOf(own[0]!))], body }]
}

/** One table for streams and one for queues. There are more systems than cases, so each system has a line. */
function rateTables(rows: readonly Row[]): Table[] {
  return [false, true].map(kindOf).flatMap((kind) => {
    const own = rows.filter((row) => row.case.startsWith(`${kind}: `))
    const cases = [...new Set(own.map((row) => row.case))].sort()
    const body = [...Map.groupBy(own, ({ system }) => system)].map(([system, measured]) => [
      system,
      ...cases.map((name) => cellOf(measured.find((row) => row.case === name))),
    ])
    return own.length === 0 ? [] : { head: [kind, ...cases.map((name) => name.slice(kind.length + 2))], body }
  })
}

/** Rows of different machines cannot be compared, so each machine has its own tables. The newest come first. */
export function publishedJobTables(stored: readonly Row[]): string {
  const newestFirst = stored.toSorted((left, right) => right.date.localeCompare(left.date))
  const machines = new Set(newestFirst.map(({ machine }) => machine))
  return [...machines].map((each) => tablesWithOrigin(stored.filter(({ machine }) => machine === each))).join('\n\n')
}

function tablesWithOrigin(rows: readonly Row[]): string {
  const runCount = Math.min(...rows.map(({ samples }) => samples.length))
  const origin = `Medians of at least ${runCount} runs. ${originText(rows)}`
  return [...jobTables(publishable(rows)).map(markdownTable), origin].join('\n\n')
}

function cellOf(row: Row | undefined): string {
  if (row === undefined) return ''
  if (row.isSteady === false) return 'not steady'
  const { 'messages/s': rate, 'ms p50': delayMs } = mediansOf(row)
  return rate === undefined ? `${count(delayMs!)} ms` : `${count(rate)}/s`
}
