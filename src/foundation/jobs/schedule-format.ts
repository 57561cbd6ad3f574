/** The names and time formats of scheduled records, shared by the broker, the queue and the command. */

import { type ParsedTime, parseDelay } from '../base/index.ts'

/** The headers of a record in a schedule topic. The delivered record has none of them. */
export const scheduleHeaders = {
  /** The due time: see `parseTime`. */
  at: 'deliver-at',
  /** The delay from the append: see `parseDelay`. */
  after: 'deliver-after',
  /** The key of the delivered record. Without it that record has no key. */
  key: 'deliver-key',
  /** A cron expression. */
  repeat: 'repeat',
  /** The IANA time zone of `repeat`; UTC by default. */
  zone: 'repeat-zone',
} as const

/** With one of these and without a due time, a record is kept: it is never delivered, and is deleted when its time has passed. */
export const stateHeaders = {
  /** The time from the append: see `parseDelay`. */
  duration: 'keep-for',
  /** See `parseTime`. */
  until: 'keep-until',
} as const

/** The headers of a job of `rookery/queue`. */
export const jobHeaders = {
  id: 'job-id',
  attempts: 'job-attempts',
  backoff: 'job-backoff',
  /** The option `missed` of a repeated job. */
  missed: 'job-missed',
  /** The scheduler adds these two to a record that has `id`: its due time and the next one, in milliseconds since 1970. */
  dueAt: 'job-due-at',
  nextAt: 'job-next-at',
  /** `JobOptions` of a unique or tracked job. The name is one that no earlier program has used for a header of its own. */
  jobOptions: '__rookery.job',
  /** The scheduler adds it to a record that has `jobOptions`: the time of its delivery, in milliseconds since 1970. */
  queuedAt: '__rookery.job.queued',
  /** `RetryMark` of a record that was added again after it had failed. */
  retry: '__rookery.retry',
} as const

/** The settings of a share group that pause or limit all its workers together. Kafka lacks them. */
export const groupLimitKeys = {
  paused: 'share.paused',
  rate: 'share.partition.max.rate',
  running: 'share.partition.max.running',
  partitions: 'share.limited.partitions',
} as const
/** Jobs a second: about one in twelve days. */
export const minGroupRate = 0.000_001

/** The most jobs of one state that a broker lists, and the bytes of each id and value that it includes. */
export const jobListLimits = { jobs: 1000, idBytes: 2000, valueBytes: 256 } as const

/** By convention, `TOPIC.scheduled` is the schedule topic of `TOPIC`. Only `schedule.target` makes it one. */
export const scheduleSuffix = '.scheduled'

/** The end of the year 9999. */
const maxTimeMs = 253_402_300_799_999
const exampleTime = '2026-01-31T12:00:00Z'

const datePart = String.raw`(\d{4})-?(\d{2})-?(\d{2})`
const timePart = String.raw`(\d{2}):?(\d{2})(?::?(\d{2})(?:[.,](\d{1,9}))?)?`
/** Java and Temporal write the zone's name after the offset. The offset decides. */
const zonePart = String.raw`(?:(Z|UTC)|([+-])(\d{2})(?::?(\d{2}))?)(?:\[[\w/+-]{1,64}\])?`
const isoTime = new RegExp(`^${datePart}(?:[T ]${timePart} ?(?:${zonePart})?)?$`, 'i')

/** The due time that the header `at` or `after` of a record gives, with that header. Undefined if it has neither. */
export function statedDueTime(headerText: (name: string) => string | undefined, appendTimeMs: number) {
  return statedTime(headerText, scheduleHeaders.at, scheduleHeaders.after, appendTimeMs)
}

/** The time until which a record is kept, with the header that gives it. Undefined unless it is a state record. */
export function statedExpiry(headerText: (name: string) => string | undefined, appendTimeMs: number) {
  const { at, after, repeat } = scheduleHeaders
  if ([at, after, repeat].some((name) => headerText(name) !== undefined)) return undefined
  return statedTime(headerText, stateHeaders.until, stateHeaders.duration, appendTimeMs)
}

function statedTime(
  headerText: (name: string) => string | undefined,
  absolute: string,
  relative: string,
  appendTimeMs: number,
) {
  const name = headerText(absolute) === undefined ? relative : absolute
  const text = headerText(name)
  if (text === undefined) return undefined
  if (name === absolute) return { name, text, due: parseTime(text) }
  const delay = parseDelay(text)
  return { name, text, due: delay.ok ? { ...delay, ms: appendTimeMs + delay.ms } : delay }
}

/** Reads milliseconds since 1970, or an ISO 8601 time with `Z` or an offset. Rounds up, so that nothing is early. */
export function parseTime(text: string): ParsedTime {
  const trimmed = text.trim()
  if (/^\d+$/.test(trimmed)) return parseEpochMs(trimmed)
  const match = isoTime.exec(trimmed)
  if (match === null) {
    return invalid(`expected an ISO 8601 time such as ${exampleTime}, or milliseconds since 1970`)
  }
  const [, year, month, day, hour = '00', minute = '00', second = '00', fraction = '', utc, sign] = match
  const local = `${year}-${month}-${day}T${hour}:${minute}:${second}`
  const localMs = Date.parse(`${local}Z`)
  // Date.parse accepts the 30th of February, and moves it into March.
  if (Number.isNaN(localMs) || !new Date(localMs).toISOString().startsWith(local)) {
    return invalid('the calendar has no such date or time')
  }
  if (utc === undefined && sign === undefined) {
    return invalid(`a time without a zone is ambiguous; add Z or an offset, as in ${local}Z or ${local}+01:00`)
  }
  const [offsetHours, offsetMinutes] = [Number(match[10] ?? 0), Number(match[11] ?? 0)]
  if (offsetHours > 18 || offsetMinutes > 59) return invalid('expected an offset from -18:00 to +18:00')
  const offsetMs = (sign === '-' ? -1 : 1) * (offsetHours * 60 + offsetMinutes) * 60_000
  return { ok: true, ms: localMs - offsetMs + Math.ceil(Number(fraction.padEnd(9, '0')) / 1e6) }
}

/** A smaller number is not taken for milliseconds. */
const minEpochMs = 1e11

/** A time for `parseTime`, as a number where that is allowed, since ISO 8601 takes several times as long to write and to read. */
export function formatTime(ms: number): string {
  return ms < minEpochMs ? new Date(ms).toISOString() : `${Math.floor(ms)}`
}

/** Seconds or a date without dashes would be read as a time in 1970, and so be due at once. */
function parseEpochMs(digits: string): ParsedTime {
  const ms = Number(digits)
  if (ms > maxTimeMs) return invalid('expected milliseconds since 1970; this number is after the year 9999')
  if (ms === 0 || ms >= minEpochMs) return { ok: true, ms }
  const hint = digits.length === 10 ? `; if these are seconds, write ${digits}000` : ` or a time such as ${exampleTime}`
  return invalid(`expected milliseconds since 1970${hint}`)
}

function invalid(error: string): ParsedTime {
  return { ok: false, error }
}
