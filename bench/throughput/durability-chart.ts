import { box, colors, margin, svgOf, text } from '../report/chart.ts'
import { distinct } from '../report/numbers.ts'
import { originText, type Row } from '../report/rows.ts'
import { runsText } from '../report/table.ts'
import { type Comparison, comparedCases, comparisonOf, levels, syncNote } from './comparisons.ts'

const [panelsLeft, panelWidth, maxBarWidth, top, rowHeight] = [270, 200, 85, 92, 24]
const [fasterColor, slowerColor] = [colors[0]!, colors[1]!]

/** An SVG with a panel for each level of durability. A bar goes right or left from 1, on a logarithmic scale. */
export function durabilityChart(rows: readonly Row[]): string {
  const compared = comparedCases(rows)
  const panels = [...levels].map(([level, title]) => ({
    title,
    cells: compared.map(([, own]) => comparisonOf(own, level)),
  }))
  const longest = Math.max(1, ...panels.flatMap(({ cells }) => cells.map(({ ratio = 1 }) => Math.abs(Math.log(ratio)))))
  const yOf = (line: number) => top + line * rowHeight + 16
  const shapes = [
    box(margin, 52, 13, fasterColor, 'Above 1'),
    text(margin + 18, 52, 'Rookery is faster'),
    box(margin + 140, 52, 13, slowerColor, 'Below 1'),
    text(margin + 158, 52, 'Kafka is faster'),
    ...compared.map(([name], line) => text(panelsLeft - 6, yOf(line), name, 'text-anchor="end"')),
    ...panels.flatMap(({ title, cells }, i) => {
      const x = panelsLeft + (i + 0.5) * panelWidth
      return [
        `<rect x="${x - panelWidth / 2 + 5}" y="${top}" width="${panelWidth - 10}" height="${cells.length * rowHeight}" fill="#f4f4f4"/>`,
        text(x, top - 8, title, 'text-anchor="middle" font-weight="bold"'),
        ...cells.flatMap((cell, line) => shapesOf(cell, x, yOf(line), maxBarWidth / longest)),
      ]
    }),
  ]
  const footer = [
    syncNote,
    `Medians of ${distinct(rows, runsText)}, on a logarithmic scale. In a tie, the ranges of the runs overlap.`,
    originText(rows),
  ].join('\n')
  const title = `Rookery's rate divided by that of Kafka ${distinct(rows, ({ version }) => version)}`
  return svgOf(title, shapes, top + compared.length * rowHeight, footer)
}

function shapesOf({ text: label, ratio, isTie }: Comparison, x: number, y: number, scale: number): string[] {
  if (ratio === undefined || isTie) return [text(x, y, label, `text-anchor="middle"${isTie ? '' : ' fill="#666"'}`)]
  const length = Math.abs(Math.log(ratio)) * scale
  return ratio > 1
    ? [box(x, y, length, fasterColor, label), text(x - 5, y, label, 'text-anchor="end"')]
    : [box(x - length, y, length, slowerColor, label), text(x + 5, y, label)]
}
