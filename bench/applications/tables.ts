import { maxSteadyLatencyMs } from '../../src/operations/bench/index.ts'
import { mediansOf, type Row } from '../report/rows.ts'
import { publishedTable, type View } from '../report/table.ts'
import { type Case, cases } from './cases.ts'

const minRateShare = 0.98
const systems = ['Rookery', 'before', 'Kafka']

export const view: View = { heading: 'Load', figures: shownFigures }

/** The Markdown that `npm run docs` puts into the manual. */
export function applicationTables(stored: readonly Row[]) {
  const rows = stored
    .toSorted(
      (a, b) =>
        cases.indexOf(caseOf(a)) - cases.indexOf(caseOf(b)) || systems.indexOf(a.system) - systems.indexOf(b.system),
    )
    .map((row) => ({ ...row, isSteady: row.isSteady !== false && keptUp(row) }))
  const main = rows.filter((row) => caseOf(row).isMain)
  return { applications: publishedTable(main, view) }
}

function shownFigures(row: Row): string[] {
  return caseOf(row).rate === 0 ? ['records/s', 'CPU µs/record'] : ['ms p50', 'ms p99', 'cores']
}

function caseOf(row: Row): Case {
  return cases.find(({ name }) => name === row.case)!
}

function keptUp(row: Row): boolean {
  const [{ rate }, medians] = [caseOf(row), mediansOf(row)]
  return rate === 0 || (medians['records/s']! >= rate * minRateShare && medians['ms p99']! <= maxSteadyLatencyMs)
}
