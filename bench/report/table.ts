import { count, distinct, figure } from './numbers.ts'
import { markdownTable, type Table } from './print.ts'
import { mediansOf, originText, type Row, valuesOf } from './rows.ts'

/** The look of a table that has a line for each case, and a column for each system. */
export interface View {
  readonly heading: string
  /** The names of the figures in a cell; all by default. Ratios compare the first. */
  readonly figures?: (row: Row) => readonly string[]
  /** A text in place of those figures. */
  readonly cell?: (row: Row) => string
  /** Further columns, by heading. Each divides the median of one system by that of another. */
  readonly ratios?: Readonly<Record<string, readonly [system: string, base: string]>>
}

/** Runs differ by a fifth or more, so fewer would rank the systems by chance. */
const minPublishedRuns = 3

/** Cases and systems keep the order of `rows`. A ratio needs two steady rows of one commit. */
export function tableOf(rows: readonly Row[], view: View): Table {
  const { figures = (row) => Object.keys(mediansOf(row)) } = view
  const {
    cell = (row) =>
      figures(row)
        .map((name) => spreadText(row, name))
        .join('\n'),
  } = view
  const cases = [...Map.groupBy(rows, (row) => row.case).values()]
  const column = (heading: string, textOf: (own: readonly Row[]) => string) => ({ heading, texts: cases.map(textOf) })
  const systemColumns = [...Map.groupBy(rows, ({ system }) => system)].map(([system, all]) =>
    column(systemText(all), (own) => {
      const row = own.find((each) => each.system === system)
      if (row === undefined) return 'not measured'
      return row.isSteady === false ? 'not steady' : cell(row)
    }),
  )
  const ratioColumns = Object.entries(view.ratios ?? {}).map(([heading, systems]) =>
    column(heading, (own) => {
      const sound = own.filter(({ isSteady }) => isSteady !== false)
      const [row, base] = systems.map((system) => sound.find((each) => each.system === system))
      if (row === undefined || base === undefined || row.commit !== base.commit) return ''
      const name = figures(row)[0]!
      return `**${figure(mediansOf(row)[name]! / mediansOf(base)[name]!)}**`
    }),
  )
  const columns = [
    column(view.heading, (own) => own[0]!.case),
    column('Runs', (own) => distinct(own, runsText)),
    ...systemColumns,
    ...ratioColumns.filter(({ texts }) => texts.some((text) => text !== '')),
  ]
  return {
    head: columns.map(({ heading }) => heading),
    body: cases.map((_, i) => columns.map(({ texts }) => texts[i]!)),
  }
}

/** The view of a benchmark that has none of its own: all figures, and each system's ratio to the last. */
export function plainView(rows: readonly Row[]): View {
  const systems = [...new Set(rows.map(({ system }) => system))]
  const base = systems.pop()!
  return {
    heading: 'Case',
    ratios: Object.fromEntries(systems.map((system) => [`${system} / ${base}`, [system, base]])),
  }
}

/** Markdown for the manual, with the origin of the figures. See `publishable`. */
export function publishedTable(rows: readonly Row[], view: View): string {
  if (rows.length === 0) return 'No run is stored.'
  return `${markdownTable(tableOf(publishable(rows), view))}\n\n${originText(rows)}`
}

/** Returns the rows. Throws if a figure has too few runs, or if they are from several machines. */
export function publishable(rows: readonly Row[]): readonly Row[] {
  const short = rows.find(({ isSteady, samples }) => isSteady !== false && samples.length < minPublishedRuns)
  if (short !== undefined) {
    const found = `'${short.case}' of ${short.system} has ${short.samples.length}`
    throw new Error(`A published figure needs ${minPublishedRuns} runs, but ${found}`)
  }
  return ofOneMachine(rows)
}

/** Returns the rows. Throws if they are from several machines, because a reader would compare them. */
export function ofOneMachine<Stored extends Row<unknown>>(rows: readonly Stored[]): readonly Stored[] {
  const other = rows.find(({ machine }) => machine !== rows[0]!.machine)
  if (other === undefined) return rows
  const places = [rows[0]!, other].map((row) => `'${row.case}' of ${row.system} on ${row.machine}`)
  throw new Error(`A published table must be from one machine, but has ${places.join(', and ')}`)
}

/** `Kafka 4.4.0, sync`, for rows of one system. */
export function systemText(rows: readonly Row[]): string {
  const versions = distinct(rows, ({ version }) => version)
  return rows[0]!.system.replace(/^[^,]*/, (name) => `${name} ${versions}`.trim())
}

/** `3 × 5 s`, or `3` if the runs have no fixed length. */
export function runsText({ samples, runSeconds }: Row): string {
  return `${samples.length}${runSeconds === undefined ? '' : ` × ${runSeconds} s`}`
}

/** `30.0 k records/s (10.0 k to 90.0 k)`: the median, then the range of the runs. */
export function spreadText(row: Row, name: string): string {
  const values = valuesOf(row, name)
  const range = values.length > 1 ? ` (${count(Math.min(...values))} to ${count(Math.max(...values))})` : ''
  return `${count(mediansOf(row)[name] ?? Number.NaN)} ${name}${range}`
}
