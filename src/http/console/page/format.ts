import { parseWholeNumber } from '../../../foundation/base/typed-input/index.ts'

const numbers = new Intl.NumberFormat('en-US')

export function numberText(value: number | null | undefined): string {
  return typeof value === 'number' ? numbers.format(value) : '–'
}

export function counted(count: number, noun: string): string {
  return `${numberText(count)} ${noun}${count === 1 ? '' : 's'}`
}

/** Reads a field as the command line reads an option. Undefined if it is empty. Throws an error whose message can be shown. */
export function wholeNumberIn(label: string, text: string): number | undefined {
  const number = parseWholeNumber(text)
  if (number === undefined && text.trim() !== '') throw new Error(`${label} ${visible(text)}: expected a whole number`)
  return number
}

/** Joins messages, which may end in a question mark or in nothing. */
export function sentences(...messages: readonly string[]): string {
  return messages
    .reduce((all, next) => (all === '' ? next : `${all}${/[.?!]$/.test(all) ? '' : '.'} ${next}`), '')
    .trimEnd()
}

/** Local time: `2026-01-31 12:00:00.000`. A producer can send any number as a timestamp. */
export function timeText(timestamp: number): string {
  const local = new Date(timestamp - new Date(timestamp).getTimezoneOffset() * 60_000)
  if (timestamp < 0 || Number.isNaN(local.getTime())) return String(timestamp)
  return local.toISOString().replace('T', ' ').slice(0, -1)
}

/** The node writes times in UTC, as in `until 2026-01-31T11:00:00.000Z`. This gives them the browser's zone. */
export function withLocalTimes(text: string): string {
  const utcTime = /(?<=\b(?:since|until|at|on|before|after) )\d{4}-\d\d-\d\dT[\d:.]+Z/g
  return text.replace(utcTime, (time) => timeText(Date.parse(time)).slice(0, 19))
}

const timeUnits = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000 }
const sizeUnits = { TiB: 2 ** 40, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 }

export function sizeText(bytes: number | null | undefined): string {
  if (typeof bytes !== 'number') return '–'
  const [unit, size] = Object.entries(sizeUnits).find(([, each]) => bytes >= each) ?? ['B', 1]
  return `${numberText(Number((bytes / size).toFixed(size > 1 && bytes < 100 * size ? 1 : 0)))} ${unit}`
}

/** A rate, with a decimal only if it is small. */
export function rateText(rate: number | null | undefined): string {
  return numberText(typeof rate === 'number' ? Number(rate.toFixed(rate < 10 ? 1 : 0)) : rate)
}

export function durationText(ms: number): string {
  const [unit, size] = Object.entries(timeUnits).find(([, each]) => ms >= each) ?? ['s', 1000]
  return `${Math.floor(ms / size)} ${unit}`
}

/** `a, b, c and 4 more` */
export function briefList(items: readonly (string | number)[], max = 3): string {
  return items.slice(0, max).join(', ') + (items.length > max ? ` and ${numberText(items.length - max)} more` : '')
}

/** A setting's value in a larger unit: `7 d` for retention.ms=604800000. */
export function inUnits(key: string, text: string | null): string | undefined {
  const value = Number(text)
  const units: Record<string, number> = key.endsWith('.ms') ? timeUnits : key.endsWith('.bytes') ? sizeUnits : {}
  const unit = Object.entries(units).find(([, size]) => value >= size)
  return unit && Number.isSafeInteger(value) ? `${Number((value / unit[1]).toFixed(1))} ${unit[0]}` : undefined
}

/** Escapes control characters, and those that change the direction of text. */
export function visible(text: string): string {
  return text.replace(
    /(?![\t\r\n])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu,
    (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
