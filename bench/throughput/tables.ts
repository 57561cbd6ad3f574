import { count, figure, percentile } from '../table.ts'
import { type BrokerName, type Cell, columnNames } from './cells.ts'
import { type Row, rows } from './rows.ts'

const footnotes = [
  '† A broker was still warming up at the time limit.',
  '‡ Short runs, in which a broker without syncs only fills the page cache.',
]

/** The Markdown that `npm run docs` puts into the manual. */
export function throughputTables(cells: readonly Cell[]) {
  const [main, others] = [rows.filter(({ isMain }) => isMain), rows.filter(({ isMain }) => !isMain)]
  return {
    rates: table(main, cells, (row) => [[row.name, (cell) => cellText(cell, row.shown[0])]]),
    loads: table(others, cells, (row) =>
      row.shown.map((name) => [`${row.name}: ${name}`, (cell) => cellText(cell, name)]),
    ),
    origin: originText(cellsOf(main, cells)),
    loadsOrigin: originText(cellsOf(others, cells)),
  }
}

function cellsOf(shownRows: readonly Row[], cells: readonly Cell[]): Cell[] {
  return cells.filter((cell) => shownRows.some(({ name }) => name === cell.row))
}

/** The ratio of the medians, then Rookery's median and the other broker's. */
export function cellText(cell: Cell, name: string): string {
  const [own, peer] = [median(cell, 'Rookery', name), median(cell, peerOf(cell), name)]
  return Number.isNaN(peer) ? count(own) : `**${ratioText(cell, name)}** (${count(own)} / ${count(peer)})`
}

function ratioText(cell: Cell, name: string): string {
  const isCold = Object.values(cell.brokers).some(({ isWarm }) => !isWarm)
  const isShort = cell.runSeconds < (rows.find((row) => row.name === cell.row)?.runSeconds ?? 0)
  const marks = `${isCold ? ' †' : ''}${isShort ? ' ‡' : ''}`
  return figure(median(cell, 'Rookery', name) / median(cell, peerOf(cell), name)) + marks
}

function peerOf({ column }: Cell): BrokerName {
  return column === 'floor' ? 'Floor' : 'Kafka'
}

function median(cell: Cell, broker: BrokerName, name: string): number {
  return percentile(cell.brokers[broker]?.figures[name] ?? [], 50)
}

type Line = readonly [label: string, text: (cell: Cell) => string]

/** Leaves out the rows and columns that have no cell. */
function table(shownRows: readonly Row[], all: readonly Cell[], linesOf: (row: Row) => Line[]): string {
  const cells = cellsOf(shownRows, all)
  if (cells.length === 0) return 'No run is stored.'
  const columns = columnNames.filter((name) => cells.some(({ column }) => column === name))
  const body = shownRows.flatMap((row) => {
    const ofRow = columns.map((name) => cells.find((cell) => cell.row === row.name && cell.column === name))
    if (ofRow.every((cell) => cell === undefined)) return []
    return linesOf(row).map(([label, text]) => [label, ...ofRow.map((cell) => (cell === undefined ? '' : text(cell)))])
  })
  const lines = [['Load', ...columns], ['---', ...columns.map(() => '--:')], ...body]
  const text = lines.map((line) => `| ${line.join(' | ')} |`).join('\n')
  return [text, ...footnotes.filter((note) => text.includes(note[0]!))].join('\n\n')
}

function originText(cells: readonly Cell[]): string {
  if (cells.length === 0) return 'No run is stored.'
  const distinct = (read: (cell: Cell) => string | undefined) =>
    [...new Set(cells.flatMap((cell) => read(cell) ?? []))].join(', ')
  const greatest = (read: (cell: Cell) => readonly number[] | number | undefined) =>
    Math.round(Math.max(0, ...cells.flatMap((cell) => read(cell) ?? [])))
  return [
    `Measured on ${distinct(({ date }) => date.slice(0, 10))} at commit ${distinct(({ commit }) => commit)}, beside Apache Kafka ${distinct(({ kafkaVersion }) => kafkaVersion)}.`,
    `The machine: ${distinct(({ machine }) => machine)}.`,
    `The longest warm-up took ${greatest(({ brokers }) => brokers.Kafka?.warmUpSeconds)} s for Kafka and ${greatest(({ brokers }) => brokers.Rookery?.warmUpSeconds)} s for Rookery.`,
    `The peak resident memory of a node under these loads was ${figure(greatest(({ brokers }) => brokers.Rookery?.figures['peak MB']))} MB for Rookery and ${figure(greatest(({ brokers }) => brokers.Kafka?.figures['peak MB']))} MB for Kafka.`,
  ].join('\n')
}
