import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { UsageError } from '../flags.ts'
import { distinct, percentile } from './numbers.ts'

/** The figures of one run. A name includes its unit. A time is infinite if the case gave up waiting. */
export type Figures = Readonly<Record<string, number>>

/** The result of every benchmark: one case on one system. A file of results has one row on each line, as JSON. */
export interface Row<Sample = Figures> {
  readonly case: string
  readonly system: string
  readonly machine: string
  /** The commit of the checkout that ran the benchmark. */
  readonly commit: string
  /** The version of Rookery that this commit is, or is a part of. */
  readonly release?: string
  /** One for each run. */
  readonly samples: readonly Sample[]
  readonly date: string
  readonly command?: string
  /** The version of a system that is not that checkout: Kafka's, or the commit of another build. */
  readonly version?: string | undefined
  readonly runSeconds?: number
  readonly warmUpSeconds?: number
  /** False if the system was still warming up. No table or chart shows such figures. */
  readonly isSteady?: boolean
  readonly notes?: readonly string[]
}

export function resultsPath(name: string): string {
  return join(import.meta.dirname, '../results', name)
}

export function valuesOf({ samples }: Pick<Row, 'samples'>, name: string): number[] {
  return samples.flatMap((sample) => sample[name] ?? []).filter((value) => !Number.isNaN(value))
}

export function mediansOf(row: Pick<Row, 'samples'>): Figures {
  const names = new Set(row.samples.flatMap((sample) => Object.keys(sample)))
  return Object.fromEntries([...names].map((name) => [name, percentile(valuesOf(row, name), 50)]))
}

export function originText(rows: readonly Row<unknown>[]): string {
  const commits = distinct(rows, ({ version, commit }) => (version === undefined ? commit : undefined))
  const dates = distinct(rows, ({ date }) => date.slice(0, 10))
  const releases = releaseText(rows)
  const code = `${commits && ` at commit ${commits}`}${releases && ` (${releases})`}`
  return `Measured on ${dates}${code}, with ${distinct(rows, ({ machine }) => machine)}.`
}

/** `Rookery 0.12.0`. Empty if the rows don't say. */
export function releaseText(rows: readonly Row<unknown>[]): string {
  const releases = distinct(rows, ({ release }) => release)
  return releases && `Rookery ${releases}`
}

/** No rows if the file doesn't exist. Part of a line at the end, which an interrupted write leaves, is no row. */
export function readRows<Stored extends Row<unknown> = Row>(path: string): Stored[] {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []
  return lines
    .filter((line) => line.trim() !== '')
    .map((line) => {
      const row = JSON.parse(line, (_, value) => (value === 'Infinity' ? Infinity : value)) as Stored
      if (Array.isArray(row.samples)) return row
      throw new UsageError(`${path} has results in another format. Remove it, or choose another name`)
    })
}

/** Each row replaces the stored one of the same case and system. An interrupted write leaves the old file. */
export function storeRows(path: string, rows: readonly Row[]): void {
  const byCaseAndSystem = new Map([...readRows(path), ...rows].map((row) => [`${row.case}\n${row.system}`, row]))
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(`${path}.tmp`, [...byCaseAndSystem.values()].map(lineOf).join(''))
  renameSync(`${path}.tmp`, path)
}

/** Replaces nothing. Other processes may append at any time, so only a torn line is cut off. */
export function appendRow(path: string, row: Row<unknown>): void {
  mkdirSync(dirname(path), { recursive: true })
  const bytes = existsSync(path) ? readFileSync(path) : Buffer.alloc(0)
  const wholeBytes = bytes.lastIndexOf('\n') + 1
  if (wholeBytes < bytes.length) truncateSync(path, wholeBytes)
  appendFileSync(path, lineOf(row))
}

function lineOf(row: Row<unknown>): string {
  const shorten = (_: string, value: unknown) => {
    if (typeof value !== 'number' || Number.isInteger(value)) return value
    if (Number.isNaN(value)) return undefined
    return Number.isFinite(value) ? Number(value.toPrecision(4)) : String(value)
  }
  return `${JSON.stringify(row, shorten)}\n`
}
