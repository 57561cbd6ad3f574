import type { Row } from '../report/rows.ts'
import type { View } from '../report/table.ts'
import { cases } from './cases.ts'

export const view: View = { heading: 'Load', figures: shownFigures }

function shownFigures(row: Row): string[] {
  const { rate } = cases.find(({ name }) => name === row.case)!
  return rate === 0 ? ['records/s', 'CPU µs/record'] : ['ms p50', 'ms p99', 'cores']
}
