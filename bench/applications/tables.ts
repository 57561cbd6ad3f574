import { count, figure, percentile } from '../table.ts'
import { type Cell, type SideName, sideNames } from './cells.ts'
import { type Row, rows } from './rows.ts'

const nothingStored = 'No run is stored.'

/** The Markdown that `npm run docs` puts into the manual. */
export function applicationTables(cells: readonly Cell[]) {
  return {
    applications: cells.length === 0 ? nothingStored : `${table(cells)}\n\n${originText(cells)}`,
    counts: countsTable(cells),
    speed: table(besideWarmKafka(cells)),
  }
}

/** README has only the rows in which both Rookery and Kafka were warm. */
function besideWarmKafka(cells: readonly Cell[]): Cell[] {
  const warm = cells.filter(({ side, isWarm }) => isWarm && side !== 'before')
  return warm.filter((cell) => warm.some(({ row, side }) => row === cell.row && side !== cell.side))
}

/** A row with a fixed rate shows the latency and the cores, and any other shows its rate. */
function cellText({ rate }: Row, cell: Cell): string {
  const median = (name: string) => percentile(cell.figures[name] ?? [], 50)
  const text =
    rate === 0
      ? `${count(median('records/s'))} records/s`
      : `${figure(median('p50 ms'))} / ${figure(median('p99 ms'))} ms, ${figure(median('cores'))} cores`
  return cell.isWarm ? text : `${text} †`
}

function table(cells: readonly Cell[]): string {
  if (cells.length === 0) return nothingStored
  const sides = sideNames.filter((name) => cells.some(({ side }) => side === name))
  const body = rows.flatMap((row) => {
    const ofRow = sides.map((side) => cells.find((cell) => cell.row === row.name && cell.side === side))
    if (ofRow.every((cell) => cell === undefined)) return []
    return [[row.name, ...ofRow.map((cell) => (cell === undefined ? 'not measured' : cellText(row, cell)))]]
  })
  const text = markdown(['Load', ...sides.map((side) => headingOf(side, cells))], body)
  return text.includes('†') ? `${text}\n\n† Still warming up at the time limit.` : text
}

function countsTable(cells: readonly Cell[]): string {
  const counted = rows.flatMap(({ name }) =>
    sideNames.flatMap((side) => cells.filter((cell) => cell.row === name && cell.side === side && cell.counts)),
  )
  if (counted.length === 0) return nothingStored
  const names = Object.keys(counted[0]!.counts!)
  const body = counted.map(({ row, side, counts }) => [
    side === 'Rookery' ? row : `… ${headingOf(side, cells)}`,
    ...names.map((name) => String(Number(counts![name]!.toPrecision(2)))),
  ])
  return markdown(['For each record', ...names], body)
}

function headingOf(side: SideName, cells: readonly Cell[]): string {
  const versions = distinct(cells, (cell) => (cell.side === side ? cell.version : undefined))
  return { Rookery: 'Rookery', before: `Rookery at ${versions}`, Kafka: `Kafka ${versions}` }[side]
}

function originText(cells: readonly Cell[]): string {
  const own = cells.filter(({ side }) => side === 'Rookery')
  const peakMegabytes = Math.max(...own.flatMap(({ figures }) => figures['peak MB'] ?? []))
  const dates = distinct(cells, ({ date }) => date.slice(0, 10))
  const seconds = distinct(cells, ({ runSeconds }) => String(runSeconds))
  const origin = `Measured on ${dates} with ${distinct(cells, ({ machine }) => machine)}, in runs of ${seconds} s`
  if (own.length === 0) return `${origin}.`
  return `${origin}, at commit ${distinct(own, ({ version }) => version)}.\nA node took at most ${figure(peakMegabytes)} MB.`
}

function distinct(cells: readonly Cell[], read: (cell: Cell) => string | undefined): string {
  return [...new Set(cells.flatMap((cell) => read(cell) ?? []))].join(', ')
}

function markdown(head: readonly string[], body: readonly (readonly string[])[]): string {
  const lines = [head, head.map((_, column) => (column === 0 ? '---' : '--:')), ...body]
  return lines.map((line) => `| ${line.join(' | ')} |`).join('\n')
}
