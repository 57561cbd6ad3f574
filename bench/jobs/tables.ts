import { count, distinct } from '../report/numbers.ts'
import { markdownTable, type Table } from '../report/print.ts'
import { mediansOf, originText, type Row } from '../report/rows.ts'
import { publishable, runsText } from '../report/table.ts'
import { kindOf } from './cases.ts'

/** One table for streams and one for queues. There are more systems than cases, so each system has a line. */
export function jobTables(rows: readonly Row[]): Table[] {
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

export function publishedJobTables(rows: readonly Row[]): string {
  if (rows.length === 0) return 'No run is stored.'
  const origin = `Medians of ${distinct(rows, runsText)} runs. ${originText(rows)}`
  return [...jobTables(publishable(rows)).map(markdownTable), origin].join('\n\n')
}

function cellOf(row: Row | undefined): string {
  if (row === undefined) return ''
  const { 'messages/s': rate, 'ms p50': delayMs } = mediansOf(row)
  return rate === undefined ? `${count(delayMs!)} ms` : `${count(rate)}/s`
}
