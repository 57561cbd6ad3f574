import { styleText } from 'node:util'

export interface Column<Row> {
  readonly title: string
  readonly value: (row: Row) => string | number | null
  /** Long cells of this column are not cut. */
  readonly isWhole?: boolean
  /** Aligns texts to the right too, for numbers with a unit. */
  readonly isRight?: boolean
}

export interface TableOptions {
  /** Column titles in bold. */
  readonly colors: boolean
}

/** Longer cells are cut. The longest topic name with a partition number still fits. */
const maxCellWidth = 260
/** A cell up to this width always widens its column. */
const alignedWidth = 48

/**
 * Rows under their column titles: text to the left, columns of nothing but numbers to the right, two spaces between; null shows
 * as a dash. Each line ends with a line feed.
 */
export function formatTable<Row>(columns: readonly Column<Row>[], rows: readonly Row[], options: TableOptions): string {
  const cells = columns.map(({ value }) => rows.map((row) => value(row)))
  const isRight = cells.map(
    (column, i) => columns[i]!.isRight ?? (column.length > 0 && column.every((cell) => typeof cell !== 'string')),
  )
  const texts = cells.map((column, i) => column.map((cell) => cellText(cell, columns[i]!.isWhole === true)))
  const widths = columns.map(({ title }, i) => Math.max(width(title), columnWidth(texts[i]!)))
  const line = (values: readonly string[]) =>
    values
      .map((text, i) => {
        const padding = ' '.repeat(Math.max(0, widths[i]! - width(text)))
        return isRight[i]! ? padding + text : text + padding
      })
      .join('  ')
      .trimEnd()
  const title = line(columns.map((column) => column.title))
  const head = options.colors ? styleText('bold', title, { validateStream: false }) : title
  return [head, ...rows.map((_, i) => line(texts.map((column) => column[i]!)))].map((each) => `${each}\n`).join('')
}

function cellText(cell: string | number | null, isWhole: boolean): string {
  const text = printable(String(cell ?? '-'))
  if (isWhole || text.length <= maxCellWidth) return text
  // Generated names often differ only at the end.
  return `${text.slice(0, alignedWidth / 2)}…${text.slice(1 - alignedWidth / 2)}`.toWellFormed()
}

/** A cell that is much longer than most sticks out of its column, so that it does not widen every row. */
function columnWidth(texts: readonly string[]): number {
  const widths = texts.map(width).sort((left, right) => left - right)
  const limit = Math.max(alignedWidth, 2 * (widths[(widths.length - 1) >> 1] ?? 0))
  return widths.findLast((each) => each <= limit) ?? 0
}

/** Control characters steer a terminal, and direction marks reorder the text around them. */
const controls = /[\p{Cc}\p{Bidi_Control}]/gu
const controlsButLayout = new RegExp(`(?![\\t\\n])${controls.source}`, 'gu')

/** Makes one line of foreign text safe for a terminal. */
export function printable(text: string): string {
  return text.replaceAll(controls, '\ufffd')
}

/** Like `printable`, but keeps tabs and line feeds. */
export function printableLines(text: string): string {
  return text.replaceAll(controlsButLayout, '\ufffd')
}

/** Like `printableLines`, but keeps the bold titles of `formatTable`. */
export function printableTables(text: string): string {
  const isBold = (at: number) => text.startsWith('\u001b[1m', at) || text.startsWith('\u001b[22m', at)
  return text.replaceAll(controlsButLayout, (character, at: number) => (isBold(at) ? character : '\ufffd'))
}

/** Like `JSON.stringify`, but also escapes DEL, C1 controls and direction marks. */
export function printableJson(value: unknown, indent?: number): string {
  const escaped = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(value, undefined, indent).replaceAll(controlsButLayout, escaped)
}

/** Characters that a terminal shows, as far as a count of code points tells. */
function width(text: string): number {
  let count = 0
  for (const _ of text) count++
  return count
}
