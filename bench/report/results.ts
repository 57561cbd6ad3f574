import { companyText, hadCompany, meterCompany } from '../rig/company.ts'
import { commitOf, machineText, ownCheckout, ownRelease } from '../rig/machine.ts'
import { count } from './numbers.ts'
import { type Figures, type Row, readRows, storeRows, valuesOf } from './rows.ts'

/** A row as a benchmark reports it, without its origin. */
export type MeasuredRow = Omit<Row, 'machine' | 'commit' | 'release' | 'date' | 'command'>

/** Collects the rows of one command, and stores them for `--save`. */
export class Results {
  /** The rows that the file had at the start. */
  readonly stored: readonly Row[]
  readonly #finished: Row[] = []
  readonly #growing = new Map<string, Row>()
  readonly #notes: string[] = []
  readonly #company = meterCompany()
  readonly #path: string | undefined
  readonly #origin: Pick<Row, 'machine' | 'commit' | 'release' | 'date' | 'command'>

  /** `args` are the arguments of `npm run bench`. Without a path nothing is stored. */
  constructor(path: string | undefined, args: readonly string[]) {
    this.#path = path
    this.stored = path === undefined ? [] : readRows(path)
    this.#origin = {
      machine: machineText(),
      commit: commitOf(ownCheckout),
      release: ownRelease,
      date: new Date().toISOString(),
      command: commandLine(args),
    }
  }

  get rows(): Row[] {
    return [...this.#finished, ...this.#growing.values()]
  }

  /** Adds one run to a row that `finish` stores, and shows it as progress. */
  add(name: string, system: string, sample: Figures, warmUp?: Pick<Row, 'warmUpSeconds' | 'isSteady'>): void {
    const key = `${name}\n${system}`
    const samples = [...(this.#growing.get(key)?.samples ?? []), sample]
    this.#growing.set(key, { case: name, system, ...this.#origin, ...warmUp, samples })
    process.stderr.write(`  ${name}, ${system}: ${figuresText(sample)}\n`)
  }

  /** Adds a whole row and stores it at once, so that an interruption loses little. The caller has checked for other programs. */
  addRow(measured: MeasuredRow): void {
    const row = { ...measured, ...this.#origin }
    this.#finished.push(row)
    if (this.#path !== undefined) storeRows(this.#path, [row])
  }

  values(name: string, system: string, figure: string): number[] {
    return this.rows.flatMap((row) => (row.case === name && row.system === system ? valuesOf(row, figure) : []))
  }

  /** Adds a sentence about the method or a verdict to the rows of `add`. */
  note(text: string): void {
    this.#notes.push(text)
  }

  /** Stores the rows of `add` that have `minRuns`, unless other programs used the processor. Returns what it left out, and why. */
  finish(minRuns: number, companyShare = this.#company()): string[] {
    if (this.#path === undefined || this.#growing.size === 0) return []
    if (hadCompany(companyShare)) return [`Not stored: ${companyText(companyShare)}`]
    const notes = [...this.#notes, `During the run, ${companyText(companyShare)}`]
    const rows = [...this.#growing.values()].map((row) => ({ ...row, notes }))
    const isShort = ({ samples }: Row) =>
      samples.filter((sample) => Object.values(sample).some(Number.isFinite)).length < minRuns
    storeRows(
      this.#path,
      rows.filter((row) => !isShort(row)),
    )
    return rows.filter(isShort).map((row) => `Left out, with too few runs: ${row.case}: ${row.system}`)
  }
}

export function figuresText(figures: Figures): string {
  return Object.entries(figures)
    .map(([name, value]) => `${count(value)} ${name}`)
    .join(', ')
}

/** Folders differ from machine to machine, so they are left out. */
function commandLine(args: readonly string[]): string {
  const words = args
    .join('\n')
    .replace(/^(--(?:against|dir|kafka-jars|profile))[=\n].*/gm, '$1\nDIR')
    .split('\n')
    .map((word) => (/^[\w./:=-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`))
  return `npm run bench -- ${words.join(' ')}`
}
