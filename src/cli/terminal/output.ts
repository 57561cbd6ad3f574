import { listText, sizeText } from '../../foundation/base/index.ts'
import { exitCodes } from '../exit.ts'
import { type Column, formatTable, printableJson, printableLines, printableTables } from './table.ts'

/** Lines for programs instead of tables for people. */
export interface OutputOptions {
  readonly json?: boolean
}

/** A result: one JSON text, or what `asText` lays out. */
export async function show(options: OutputOptions, result: unknown, asText: () => string): Promise<void> {
  await write(options.json === true ? `${printableJson(result, isTerminal() ? 2 : undefined)}\n` : shownText(asText()))
}

/** Replaces control characters at a terminal. Programs get the text as it is. */
function shownText(text: string): string {
  return isTerminal() ? printableTables(text) : text
}

export function table<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): string {
  return formatTable(columns, rows, { colors: hasColors(process.stdout) })
}

/** Writes to the standard output; resolves when more may be written. */
export async function write(text: string | Uint8Array): Promise<void> {
  if (process.stdout.write(text)) return
  await new Promise<void>((resolve) => process.stdout.once('drain', resolve))
}

/** Text is collected, and written when there is enough of it: for output of many lines. */
export class BufferedOutput {
  #parts: string[] = []
  #length = 0

  async add(text: string): Promise<void> {
    this.#parts.push(text)
    this.#length += text.length
    if (this.#length >= 64 * 1024) await this.flush()
  }

  async flush(): Promise<void> {
    const text = this.#parts.join('')
    this.#parts = []
    this.#length = 0
    if (text !== '') await write(text)
  }
}

/** Codes of a pipe without a reader, and of a terminal that was closed. */
const readerGoneCodes: ReadonlySet<string | undefined> = new Set(['EPIPE', 'EIO'])

let beforeEnd: () => Promise<void> = async () => undefined

/** Registers cleanup to run before the command exits because its reader has gone. */
export function whenReaderIsGone(work: () => Promise<void>): void {
  beforeEnd = work
}

/** Exits with 0 when the reader closes the output, as in `rookery consume | head`. */
export function endWithReader(): void {
  if (process.stdout.listenerCount('error') > 0) return
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    const isGone = readerGoneCodes.has(error.code)
    if (!isGone) note(`rookery: Cannot write to standard output: ${error.message}`)
    const end = () => process.exit(isGone ? exitCodes.ok : exitCodes.error)
    beforeEnd().then(end, end)
  })
  // A closed standard error does not affect the result.
  process.stderr.on('error', () => undefined)
}

/** Asks for confirmation at a terminal. Without one, the answer is yes. */
export async function confirmed(question: string): Promise<boolean> {
  if (!canAsk()) return true
  const { createInterface } = await import('node:readline/promises')
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  try {
    // Ctrl-C and Ctrl-D answer no.
    const typed = await terminal.question(`${printableTables(question)} [y/N] `).catch(() => '\n')
    if (/^y(?:es)?$/i.test(typed.trim())) return true
    if (typed === '\n') note('')
    note('Nothing was changed')
    return false
  } finally {
    terminal.close()
  }
}

/** Like `confirmed`, but without a terminal the answer is no, and the command fails. */
export async function agreed(question: string): Promise<boolean> {
  if (canAsk()) return await confirmed(question)
  note('rookery: Nothing was changed, because there is no terminal to ask on. To go on, add --yes')
  process.exitCode = exitCodes.error
  return false
}

export function canAsk(): boolean {
  return process.stdin.isTTY === true && process.stderr.isTTY === true
}

/** A remark beside the result, on the standard error. */
export function note(text: string): void {
  clearProgress()
  process.stderr.write(`${printableLines(text)}\n`)
}

export function isTerminal(): boolean {
  return process.stdout.isTTY === true
}

/** NO_COLOR and its like are honoured by Node. */
export function hasColors(stream: NodeJS.WriteStream): boolean {
  return stream.isTTY === true && stream.hasColors()
}

const redrawMs = 200
const barWidth = 20
/** An earlier estimate of the remaining time is mostly noise. */
const estimateAfterMs = 2000
let isProgressDrawn = false

/** A progress line on the standard error, redrawn in place. Shown only on a terminal, and not for short work. */
export class Progress {
  readonly isShown = process.stderr.isTTY === true && process.env.TERM !== 'dumb'
  #lastMs = performance.now()
  #first: { readonly ms: number; readonly share: number } | undefined

  /** Calls `text` only when an update is due. `share`, from 0 to 1, adds a bar and the remaining time. */
  show(text: () => string, share = Number.NaN): void {
    if (!this.isShown) return
    const nowMs = performance.now()
    if (nowMs - this.#lastMs < redrawMs) return
    this.#lastMs = nowMs
    const line = Number.isFinite(share) ? this.#withBar(text(), Math.min(1, Math.max(0, share)), nowMs) : text()
    // Some pseudo-terminals report 0 columns.
    process.stderr.write(`\r${line.slice(0, (process.stderr.columns || 80) - 1)}\u001b[K`)
    isProgressDrawn = true
  }

  clear(): void {
    clearProgress()
  }

  #withBar(text: string, share: number, nowMs: number): string {
    this.#first ??= { ms: nowMs, share }
    const elapsedMs = nowMs - this.#first.ms
    const gained = share - this.#first.share
    const isKnown = elapsedMs >= estimateAfterMs && gained > 0 && share < 1
    const estimate = isKnown ? `, ${durationText((elapsedMs / gained) * (1 - share))} left` : ''
    const bar = '#'.repeat(Math.floor(share * barWidth)).padEnd(barWidth, '-')
    return `[${bar}] ${String(Math.floor(share * 100)).padStart(3)}% ${text}${estimate}`
  }
}

/** Erases the progress line, so that other output starts on an empty line. */
export function clearProgress(): void {
  if (isProgressDrawn) process.stderr.write('\r\u001b[K')
  isProgressDrawn = false
}

export { sizeText }

/** A column of sizes, with a dash for an unknown one. */
export function sizeColumn<Row>(title: string, bytesOf: (row: Row) => number | null): Column<Row> {
  const value = (row: Row) => {
    const bytes = bytesOf(row)
    return bytes === null ? null : sizeText(bytes)
  }
  return { title, value, isRight: true }
}

/** ISO 8601 in UTC; a dash for an invalid time. */
export function timeText(timestampMs: number): string {
  return timestampMs < 0 || timestampMs > 8.64e15 ? '-' : new Date(timestampMs).toISOString()
}

/** `20 ms`, `1.5 s`, `3 min`, `5 h`, `7 d` */
export function durationText(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.ceil(ms))} ms`
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`
  const hours = ms / 3_600_000
  if (hours < 2) return `${Math.round(hours * 60)} min`
  return hours < 48 ? `${Math.round(hours)} h` : `${Math.round(hours / 24)} d`
}

/** `3 min ago`; null for an unknown time. */
export function agoText(timestampMs: number | null): string | null {
  return timestampMs === null ? null : `${durationText(Date.now() - timestampMs)} ago`
}

/** `broker 1`, `brokers 1 and 2` */
export function brokersText(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'broker' : 'brokers'} ${listText(ids)}`
}
