import { figureChart } from '../report/chart.ts'
import type { Report } from '../report/print.ts'
import { originText, type Row } from '../report/rows.ts'
import { tableOf, type View } from '../report/table.ts'
import { cases } from './cases.ts'
import { columnNames, systemsOf } from './columns.ts'

export const view: View = {
  heading: 'Load',
  figures(row) {
    const own = cases.find(({ name }) => name === row.case)
    return own === undefined ? Object.keys(row.samples[0]!) : [own.shown, own.cost, ...(own.alsoShown ?? [])]
  },
  ratios: Object.fromEntries(columnNames.map((name) => [`Ratio, ${name}`, systemsOf(name)])),
}

/** The published cases in their order, with both brokers at their defaults. */
export function headlineRows(rows: readonly Row[]): Row[] {
  return cases
    .filter(({ isMain, isCompared }) => isMain || isCompared)
    .flatMap(({ name }) =>
      systemsOf('defaults').flatMap((system) => rows.filter((row) => row.case === name && row.system === system)),
    )
}

export function rateChart(rows: readonly Row[]): string {
  return figureChart(rows, 'Records per second: more is better', 'records/s')
}

/** `changes` are Rookery's settings that differ from its defaults. */
export function reportOf(rows: readonly Row[], changes: readonly string[]): Report {
  const text = [
    "Rookery syncs every record to disk before it responds, and Kafka doesn't. In a short run, Kafka writes at the speed of the page cache.",
    "Brokers and clients share this machine's cores. A ratio is Rookery's rate divided by Kafka's.",
    'A broker that was not steady was still warming up, so it has no figure. --warm-up 300 waits longer, but three JVMs may never warm up on two cores.',
    'The careless client keeps 2,000 requests with one record each in flight. The ratio is that of the application beside it.',
    ...changes.map((setting) => `Rookery ran with ${setting}.`),
  ].join('\n')
  const costChart = figureChart(
    rows,
    'Microseconds of processor time for a record, on all nodes: less is better',
    'CPU µs/record',
  )
  return {
    title: 'Throughput compared',
    origin: originText(rows),
    sections: [
      { title: 'Medians, with the range of the runs', text, table: tableOf(rows, view) },
      { title: 'Rate', chart: rateChart(rows) },
      { title: 'Processor time', chart: costChart },
    ],
  }
}
