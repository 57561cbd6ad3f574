import { count } from '../report/numbers.ts'
import { markdownTable, type Table } from '../report/print.ts'
import { mediansOf, originText, type Row, releaseText } from '../report/rows.ts'
import { publishable } from '../report/table.ts'
import { caseName, kindOf, loads } from './cases.ts'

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

/** Rows of different machines cannot be compared, so each machine has its own tables. The newest come first. */
export function publishedJobTables(stored: readonly Row[]): string {
  const newestFirst = stored.toSorted((left, right) => right.date.localeCompare(left.date))
  const machines = new Set(newestFirst.map(({ machine }) => machine))
  return [...machines].map((each) => tablesWithOrigin(stored.filter(({ machine }) => machine === each))).join('\n\n')
}

function tablesWithOrigin(rows: readonly Row[]): string {
  const isLevel = rows.some(({ isSteady }) => isSteady !== undefined)
  const warmUp = isLevel ? '' : ", after a fixed warm-up of a few seconds, which is less than Rookery's nodes need"
  const runCount = Math.min(...rows.map(({ samples }) => samples.length))
  const origin = `Medians of at least ${runCount} runs${warmUp}. ${originText(rows)}`
  return [...jobTables(publishable(rows)).map(markdownTable), origin].join('\n\n')
}

/** README's sentence: the stream of a busy service on three nodes. */
export function serviceHeadline(stored: readonly Row[]): string {
  const load = loads[0]!
  const rows = publishable(stored.filter((row) => row.case === caseName(false, 3, load)))
  const rateOf = (name: RegExp) => {
    const row = rows.find(({ system }) => name.test(system))!
    if (row.isSteady === false) throw new Error(`'${row.case}' of ${row.system} was still warming up`)
    return count(mediansOf(row)['messages/s']!)
  }
  return (
    `On three nodes of ${releaseText(rows)}, a Node service with ${load.name} sends and reads ${rateOf(/^Rookery, 1 /)} messages a second with one partition, and ${rateOf(/^Rookery, 12 /)} with twelve. ` +
    `RabbitMQ reaches ${rateOf(/^RabbitMQ/)}, and NATS ${rateOf(/^NATS.*JetStream, no sync/)}, or ${rateOf(/^NATS.*JetStream, syncs/)} if it waits for the disk.`
  )
}

function cellOf(row: Row | undefined): string {
  if (row === undefined) return ''
  if (row.isSteady === false) return 'not steady'
  const { 'messages/s': rate, 'ms p50': delayMs } = mediansOf(row)
  return rate === undefined ? `${count(delayMs!)} ms` : `${count(rate)}/s`
}
