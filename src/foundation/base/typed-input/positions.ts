import { parseDuration } from './duration.ts'
import { parseWholeNumber } from './numbers.ts'

/** A starting point for reading. */
export type From =
  | { readonly kind: 'latest' }
  | { readonly kind: 'beginning' }
  | { readonly kind: 'offset'; readonly offset: number }
  /** The last `count` offsets of each partition. */
  | { readonly kind: 'last'; readonly count: number }
  /** The first record at or after it; milliseconds since 1970. */
  | { readonly kind: 'time'; readonly timestamp: number }

/** A starting point for all partitions, or one for some of them: `0:100,2:beginning`. */
export type Froms = { readonly all: From } | { readonly byPartition: ReadonlyMap<number, From> }

interface Refusal {
  readonly reason: string
}

const unknownForm: Refusal = {
  reason:
    'expected latest, beginning, an offset, a time such as 2026-01-31T12:00:00Z or 90m (ago), -N for the last N, or one for each partition: 0:100,1:-5',
}

const timePattern =
  /^(\d{4})-(\d\d?)-(\d\d?)(?:(?:t|,? +)(\d\d?)(?::(\d\d)(?::(\d\d)(?:\.(\d+))?)?|(?= *[ap]m)) *([ap]m)?)? *(z|utc|gmt)? *(?:([+-])(\d\d?)(?::?(\d\d))?)?$/
/** Also `14:50`, which is an offset in partition 14 as well. */
const timeOfDay = /^(?:[01]?\d|2[0-3]):[0-5]\d(?::\d\d)? *(?:[ap]m)?$/i

/** Reads one starting point for all partitions, or a list of them by partition. */
export function parsePositions(typed: string, nowMs: number): Froms | Refusal {
  const text = typed.trim()
  if (timeOfDay.test(text) && !/^(?:0|[1-9]\d?):[1-9]\d$/.test(text)) {
    return { reason: `a time needs its date, as in ${localText(nowMs).slice(0, 10)} ${text}` }
  }
  if (!/^\d{1,9} *:/.test(text)) {
    const all = parsePosition(text, nowMs)
    if ('reason' in all) return all
    // From 2001 to 2286. Taken for an offset, such a time would mean the end of the log.
    if (all.kind !== 'offset' || all.offset < 1e12 || all.offset >= 1e13) return { all }
    const time = new Date(all.offset).toISOString()
    return {
      reason: `if you meant a time, write it as ${time}. If it is an offset, name its partition: 0:${all.offset}`,
    }
  }
  const byPartition = new Map<number, From>()
  for (const part of text.split(',')) {
    const [, partition, position = ''] = /^ *(\d{1,9}) *:(.+)$/.exec(part) ?? []
    const from = parsePosition(position, nowMs)
    if ('reason' in from) return from
    if (byPartition.has(Number(partition))) return { reason: `partition ${partition} is named twice` }
    byPartition.set(Number(partition), from)
  }
  return { byPartition }
}

export function parsePosition(typed: string, nowMs: number): From | Refusal {
  const text = typed.trim().toLowerCase()
  if (text === 'latest' || text === 'end') return { kind: 'latest' }
  if (text === 'beginning' || text === 'earliest') return { kind: 'beginning' }
  const number = parseWholeNumber(text.replace(/^-/, ''))
  if (number !== undefined)
    return text[0] === '-' ? { kind: 'last', count: number } : { kind: 'offset', offset: number }
  // The case matters here, since 1M may mean a month.
  const agoMs = parseDuration(typed.trim())
  // Kafka reads a negative time as a request for the end or the beginning.
  if (agoMs !== undefined) return { kind: 'time', timestamp: Math.max(0, nowMs - agoMs) }
  const timestamp = parseTime(text)
  return typeof timestamp === 'number' ? { kind: 'time', timestamp } : timestamp
}

/** `Date.parse` moves the 30th of February into March, and each browser has forms of its own. */
function parseTime(text: string): number | Refusal {
  const match = timePattern.exec(text)
  if (match === null) return unknownForm
  const numbers = match.slice(1, 7).map((digits) => Number(digits ?? 0))
  const [year = 0, month = 0, day = 0, hourOnClock = 0, minute = 0, second = 0] = numbers
  const [fraction = '', half, utc, sign, zoneHours = '0', zoneMinutes = '0'] = match.slice(7)
  const hour = half === undefined ? hourOnClock : (hourOnClock % 12) + (half === 'pm' ? 12 : 0)
  const clockMs = Date.UTC(year, month - 1, day, hour, minute, second, Number(fraction.padEnd(3, '0').slice(0, 3)))
  const isDate = year >= 1970 && new Date(Date.UTC(year, month - 1, day)).getUTCMonth() === month - 1
  if (!isDate || hourOnClock > (half ? 12 : 23) || minute > 59 || second > 59) {
    return { reason: 'the calendar since 1970 has no such date or time' }
  }
  // `date +%F-%H:%M` prints a local time that looks like a zone.
  if (sign !== undefined && match[4] === undefined)
    return { reason: 'a zone needs a time. Put a blank or T between date and time, as in 2026-01-31T09:00' }
  if (utc === undefined && sign === undefined) return fromLocal(clockMs, match[4] !== undefined)
  if (Number(zoneHours) > 18 || Number(zoneMinutes) > 59) return { reason: 'expected a zone from -18:00 to +18:00' }
  return Math.max(0, clockMs - (sign === '-' ? -1 : 1) * (Number(zoneHours) * 60 + Number(zoneMinutes)) * 60_000)
}

const dayMs = 86_400_000

/** The instant at which local clocks show `clockMs`. Around a change of summer time there may be none, or two. */
function fromLocal(clockMs: number, hasTimeOfDay: boolean): number | Refusal {
  const candidates = [...new Set([clockMs - dayMs, clockMs + dayMs].map((near) => clockMs - zoneMs(near)))]
  const instants = candidates.filter((instant) => instant + zoneMs(instant) === clockMs)
  // A day has a beginning even where the clocks change at midnight.
  if (instants.length === 1 || !hasTimeOfDay) return Math.max(0, instants[0] ?? candidates[0]!)
  if (instants.length === 0) return { reason: 'the clocks skip this time in your time zone' }
  return { reason: `the clocks show this time twice in your time zone: write ${instants.map(localText).join(' or ')}` }
}

function zoneMs(timestamp: number): number {
  return -new Date(timestamp).getTimezoneOffset() * 60_000
}

/** `2026-01-31 12:00+01:00` */
function localText(timestamp: number): string {
  const zone = zoneMs(timestamp)
  const clock = new Date(timestamp + zone).toISOString().replace(/(?::00)?\.000Z$|Z$/, '')
  return `${clock.replace('T', ' ')}${zone < 0 ? '-' : '+'}${new Date(Math.abs(zone)).toISOString().slice(11, 16)}`
}

/** Text that `parsePositions` reads as `froms` in any time zone, and at any later time. */
export function fromsText(froms: Froms): string {
  if ('all' in froms) return fromText(froms.all)
  return Array.from(froms.byPartition, ([partition, from]) => `${partition}:${fromText(from)}`).join()
}

function fromText(from: From): string {
  if (from.kind === 'time') return localText(from.timestamp)
  if (from.kind === 'last') return `-${from.count}`
  return from.kind === 'offset' ? String(from.offset) : from.kind
}
