import { figureChart } from '../report/chart.ts'
import { count, distinct } from '../report/numbers.ts'
import { markdownTable, type Report, type Table } from '../report/print.ts'
import { mediansOf, originText, type Row, releaseText, valuesOf } from '../report/rows.ts'
import { publishable, type View } from '../report/table.ts'
import { companyFigure, hadCompany } from '../rig/company.ts'
import { type Case, cases } from './cases.ts'
import { columnNames, systemOf, systemsOf } from './columns.ts'
import { comparisonOf, levels, syncNote } from './comparisons.ts'
import { durabilityChart } from './durability-chart.ts'

export const view: View = {
  heading: 'Load',
  figures(row) {
    const own = cases.find(({ name }) => name === row.case)
    return own === undefined ? Object.keys(row.samples[0]!) : [own.shown, own.cost, ...(own.alsoShown ?? [])]
  },
  ratios: Object.fromEntries(columnNames.map((name) => [`Ratio, ${name}`, systemsOf(name)])),
}

export const diskRow = { case: 'appends to one file, each with a sync', system: 'Disk' }

/** The title of each system, which names its sync mode even if that is its default. */
const titles = new Map(
  (['sync', 'no sync'] as const).flatMap((mode) =>
    (['Rookery', 'Kafka'] as const).map((name) => [systemOf(name, mode), `${name}, ${mode}`] as const),
  ),
)

/** The rows of both brokers for the chosen cases, in the order of the tables. */
export function brokerRows(rows: readonly Row[], isChosen: (row: Case) => boolean = () => true): Row[] {
  return cases
    .filter(isChosen)
    .flatMap(({ name }) =>
      [...titles.keys()].flatMap((system) => rows.filter((row) => row.case === name && row.system === system)),
    )
}

export function isHeadline({ isMain, isCompared }: Case): boolean {
  return isMain || isCompared === true
}

/** Markdown for the manual: the ratios, the rates, and their origin. */
export function publishedRates(stored: readonly Row[], isChosen: (row: Case) => boolean): string {
  const rows = publishable(brokerRows(stored, isChosen))
  if (rows.length === 0) return 'No run is stored.'
  const notes = [runsNote(rows), ...gapNotes(rows), ...diskNote(stored), originText(rows)]
  const ratios = ratioTable(rows)
  // The notes say why a load has no ratio at all.
  const body = ratios.body.filter(([, ...cells]) => cells.some((cell) => cell !== 'not measured'))
  return [markdownTable({ ...ratios, body }), markdownTable(rateTable(rows)), notes.join('\n')].join('\n\n')
}

/** The loads in README, each with its title there. */
const headlines = new Map([
  ['keyed, 100 partitions', 'Writing single records to 100 partitions'],
  ['one 100 B record at a time', 'One producer that awaits each record'],
  ['1 KiB in 128 KiB batches', 'Writing large batches'],
  ['fetch from files', 'Reading a backlog of large batches'],
  ['3 replicas over TLS, 96 producers, a group reading', 'Three nodes over TLS, 96 producers'],
])

/** Markdown for README. It has rates, because a tie among ratios can look worse than a loss. */
export function headlineTable(stored: readonly Row[]): string {
  const systems = [systemOf('Rookery', 'sync'), systemOf('Kafka', 'no sync'), systemOf('Kafka', 'sync')]
  const body = [...headlines].flatMap(([name, title]) => {
    const rows = publishable(brokerRows(stored, (row) => row.name === name))
    const { shown } = cases.find((each) => each.name === name)!
    const rateOf = (system: string) => {
      const row = rows.find((each) => each.system === system)
      return row === undefined || row.isSteady === false ? '' : count(mediansOf(row)[shown]!)
    }
    return rows.length === 0 ? [] : [[shown === 'records/s' ? title : `${title}, in ${shown}`, ...systems.map(rateOf)]]
  })
  const table = markdownTable({
    head: ['Records a second', 'Rookery', 'Kafka', 'Kafka, if it waits for the disk'],
    body,
  })
  return `${table}\n\n${runsNote(brokerRows(stored, ({ name }) => headlines.has(name)))}`
}

/** `changes` are Rookery's settings that differ from its defaults. */
export function reportOf(all: readonly Row[], changes: readonly string[]): Report {
  const rows = brokerRows(all)
  const text = [
    'By default Rookery syncs every record to disk before it responds.',
    syncNote,
    "Brokers and clients share this machine's cores. In a tie, the ranges of the runs overlap.",
    ...changes.map((setting) => `Rookery ran with ${setting}.`),
    ...gapNotes(rows),
  ].join('\n')
  const rateText = [
    `${runsNote(rows)} In runs this short, a broker without syncs writes at the speed of the page cache.`,
    ...diskNote(all),
    'The careless client keeps 2,000 requests with one record each in flight.',
  ].join('\n')
  const titled = rows.map((row) => ({ ...row, system: titles.get(row.system)! }))
  return {
    title: 'Throughput compared',
    origin: originText(all),
    sections: [
      { title: 'Three levels of durability', chart: durabilityChart(rows) },
      { title: "Rookery's rate divided by Kafka's", text, table: ratioTable(rows) },
      { title: 'Rates', text: rateText, table: rateTable(rows) },
      { title: 'Processor time of all nodes', table: medianTable(rows, ({ cost }) => [cost]) },
      { title: 'The range of the runs', chart: figureChart(titled, 'Records per second: more is better', 'records/s') },
    ],
  }
}

function ratioTable(rows: readonly Row[]): Table {
  const isMeasured = (system: string) => rows.some((row) => row.system === system)
  const shown = [...levels].filter(([level]) => level === 'defaults' || systemsOf(level).every(isMeasured))
  return {
    head: ['Load', ...shown.map(([, title]) => title)],
    body: [...Map.groupBy(rows, (row) => row.case)].map(([name, own]) => [
      name,
      ...shown.map(([level]) => comparisonOf(own, level).text),
    ]),
  }
}

function rateTable(rows: readonly Row[]): Table {
  return medianTable(rows, ({ shown, alsoShown = [] }) => [shown, ...alsoShown])
}

/** A line for each figure of a case, and a column for each system. */
function medianTable(rows: readonly Row[], figuresOf: (row: Case) => readonly string[]): Table {
  const systems = [...titles.keys()].filter((system) => rows.some((row) => row.system === system))
  const cell = (name: string, system: string, figure: string): string => {
    const row = rows.find((each) => each.case === name && each.system === system)
    return row?.isSteady === false ? 'not steady' : count((row && mediansOf(row)[figure]) ?? Number.NaN)
  }
  return {
    head: ['Load', 'Unit', ...systems.map((system) => titles.get(system)!)],
    body: cases
      .filter(({ name }) => rows.some((row) => row.case === name))
      .flatMap((own) =>
        figuresOf(own).map((figure, i) => [
          i === 0 ? own.name : '',
          figure,
          ...systems.map((system) => cell(own.name, system, figure)),
        ]),
      ),
  }
}

function runsNote(rows: readonly Row[]): string {
  const version = distinct(rows, (row) => row.version)
  const systems = [releaseText(rows), version && `Kafka ${version}`].filter(Boolean).join(' and ')
  const runCount = Math.min(...rows.map(({ samples }) => samples.length))
  const seconds = [...new Set(rows.flatMap(({ runSeconds }) => runSeconds ?? []))].join(' or ')
  return `Each figure is the median of at least ${runCount} runs${seconds && ` of ${seconds} s`}${systems && `, with ${systems}`}.`
}

function diskNote(rows: readonly Row[]): string[] {
  return rows
    .filter(({ system }) => system === diskRow.system)
    .map(mediansOf)
    .map(
      (disk) =>
        `With one writer, the disk itself does ${count(disk['syncs/s']!)} syncs a second with writes of 4 KiB, and ${count(disk['MB/s']!)} synced MB/s with writes of 4 MiB.`,
    )
}

/** A sentence for each reason why figures are missing or doubtful. */
function gapNotes(rows: readonly Row[]): string[] {
  const note = (text: string, applies: (row: Row) => boolean): string[] => {
    const names = distinct(rows.filter(applies), (row) => `'${row.case}'`)
    return names === '' ? [] : [`${text}: ${names}.`]
  }
  const hasNoPeer = (row: Row) =>
    cases.some(({ name, nodeCount }) => name === row.case && nodeCount > 1) &&
    !rows.some((each) => each.case === row.case && each.system.startsWith('Kafka'))
  return [
    ...note('Rookery ran alone, because three JVMs warm up too slowly on so few cores', hasNoPeer),
    ...note('A broker was still warming up, and needs a longer --warm-up', ({ isSteady }) => isSteady === false),
    ...note("Other programs or this machine's host disturbed a run, so repeat these loads", (row) =>
      valuesOf(row, companyFigure).some((percent) => hadCompany(percent / 100)),
    ),
  ]
}
