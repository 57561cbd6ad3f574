/** The tables and charts that `npm run docs` makes of the rows in results/. */

import { seconds, summarize } from './failover/analysis.ts'
import { readAttempts } from './failover/attempts.ts'
import { chartOf } from './failover/chart.ts'
import { systems } from './failover/plan.ts'
import { reportOf } from './failover/report.ts'
import { publishedJobTables } from './jobs/tables.ts'
import { markdownTable, reportText } from './report/print.ts'
import { type Row, readRows, releaseText, resultsPath } from './report/rows.ts'
import { ofOneMachine, publishedTable } from './report/table.ts'
import { durabilityChart } from './throughput/durability-chart.ts'
import { brokerRows, headlineTable, isHeadline, publishedRates } from './throughput/tables.ts'

const stored = (name: string): Row[] => readRows(resultsPath(`${name}.jsonl`))
const only = (name: string, cases: readonly string[]): Row[] => stored(name).filter((row) => cases.includes(row.case))
const failovers = (name: string) => summarize(ofOneMachine(readAttempts(resultsPath(name))))
const kills = failovers('failover-kill')
const withApplications = failovers('failover-applications')
const rates = stored('throughput')

/** Markdown, by the name of its marker in a page. */
export const benchParts = {
  failover: failoverTable(),
  headline: headlineTable(rates),
  rates: publishedRates(rates, isHeadline),
  'more-rates': publishedRates(brokerRows(rates), (row) => !isHeadline(row)),
  'long-rates': publishedRates(brokerRows(stored('throughput-long')), () => true),
  jobs: publishedJobTables(stored('jobs').filter(({ system }) => !system.startsWith('Rookery before'))),
  start: publishedTable(
    only('start', ['dist: startBroker() after import', 'dist: resident memory of rookery start, idle']),
    { heading: 'Case' },
  ),
  'all-start': publishedTable(stored('start'), { heading: 'Case' }),
  clients: publishedTable(stored('clients'), { heading: 'Case' }),
}

/** Whole files, by their path from the root. */
export const benchFiles = {
  'bench/results/failover-applications/report.md': reportText(reportOf(withApplications), markdownTable),
  'bench/results/failover-kill/report.md': reportText(reportOf(kills), markdownTable),
  'docs/images/failover.svg': chartOf(kills),
  'docs/images/throughput.svg': durabilityChart(ofOneMachine(brokerRows(rates, isHeadline))),
}

function failoverTable(): string {
  const waitOf = (id: string, name: string) =>
    `${seconds(kills.cells.find(({ system, scenario }) => system === id && scenario === name)!.waitMs.median)} s`
  const ids = ['rookery-raft', 'rookery-zookeeper', 'kafka-kraft', 'kafka-zookeeper']
  const shown = ids.map((id) => systems.find((system) => system.id === id)!)
  const table = markdownTable({
    head: ['', ...shown.map(({ name }) => name)],
    body: [
      ['Default session timeout', ...shown.map(({ sessionMs }) => `${sessionMs / 1000} s`)],
      ['Writes stop after a kill of a broker', ...ids.map((id) => waitOf(id, 'kill-leader'))],
      ['Writes stop after a kill of the controller', ...ids.map((id) => waitOf(id, 'kill-both'))],
    ],
  })
  const release = releaseText(readAttempts(resultsPath('failover-kill')))
  const equal = `${waitOf('rookery-sessions', 'equal-leader')} and ${waitOf('kafka-kraft', 'equal-leader')}`
  return (
    `${table}\n\nThese are medians for ${release}, with the benchmark's own producer, which keeps asking for the new leader. With Raft, Rookery notices a dead process at once. The others wait for their session timeout. ` +
    `If both are set to wait for a session timeout of 3 s, Rookery and Kafka with KRaft are about equally fast. They take ${equal}.`
  )
}
