import type { ParsedTime } from '../../foundation/base/index.ts'
import { shortened } from '../../foundation/config/index.ts'
import type { Repeats } from '../../foundation/cron/index.ts'
import {
  type JobOptions,
  jobHeaders,
  parseJobOptions,
  scheduleHeaders,
  statedDueTime,
  statedExpiry,
  stateHeaders,
} from '../../foundation/jobs/index.ts'
import { clockToleranceMs } from '../../foundation/platform/index.ts'
import { firstHeader, isRepeatedHeader, type KafkaRecord, type RecordHeaders } from '../../foundation/protocol/index.ts'

const { at, after, key, repeat, zone } = scheduleHeaders
export const scheduleHeaderNames: readonly string[] = Object.values(scheduleHeaders)

/** The value of a header as text; undefined if the record lacks it. */
export function headerText(headers: RecordHeaders, name: string): string | undefined {
  const header = firstHeader(headers, name)
  return header === undefined ? undefined : (header.value?.toString() ?? '')
}

/** The time at which a record is due, or the reason why it can never be. Its timestamp is that of its append. */
export function dueTimeOf({ headers, timestamp }: KafkaRecord, repeats: Repeats): ParsedTime {
  const twice = repeatedName(headers)
  if (twice !== undefined) return invalid(`The header ${twice} is given twice; expected it once`)
  const atText = headerText(headers, at)
  const afterText = headerText(headers, after)
  const expression = headerText(headers, repeat)
  const zoneText = headerText(headers, zone)
  if (atText !== undefined && afterText !== undefined) return invalid(`Expected ${at} or ${after}, but not both`)
  if (expression === undefined && zoneText !== undefined) {
    return invalid(`${zone}=${shortened(zoneText)}: expected the header ${repeat} with it`)
  }
  const occurrence = expression === undefined ? undefined : repeats.next(expression, zoneText, timestamp)
  if (occurrence?.ok === false) return occurrence
  const stated = statedDueTime((name) => (name === at ? atText : afterText), timestamp)
  if (stated !== undefined) return named(stated.name, stated.text, stated.due)
  if (occurrence === undefined) {
    return invalid(`A scheduled record needs a header ${at}, ${after} or ${repeat}. To cancel an id, send a null value`)
  }
  if (Number.isFinite(occurrence.ms)) return occurrence
  return invalid(`${repeat}=${shortened(expression!)}: this time never comes; expected one in the future`)
}

/** The time until which a record is kept, or the reason why that is invalid. Undefined unless it is a state record. */
export function expiryOf({ headers, timestamp }: KafkaRecord): ParsedTime | undefined {
  const stated = statedExpiry((name) => headerText(headers, name), timestamp)
  if (stated === undefined) return undefined
  const { duration, until } = stateHeaders
  const hasBoth = stated.name === until && firstHeader(headers, duration) !== undefined
  if (hasBoth || isRepeatedHeader(headers, stated.name)) return invalid(`Expected one header ${duration} or ${until}`)
  return named(stated.name, stated.text, stated.due)
}

/** Undefined unless the record is a unique or tracked job. */
export function jobOptionsOf(headers: RecordHeaders): JobOptions | undefined {
  const text = headerText(headers, jobHeaders.jobOptions)
  return text === undefined ? undefined : parseJobOptions(text)
}

/**
 * The due time of a record that was appended while the clock was ahead, so that `dueMs` is too late by the same amount.
 * A delay counts again from now, and a repeat takes its next occurrence. Undefined if `dueMs` stays, as a stated time does.
 */
export function correctedDueMs(
  record: KafkaRecord,
  dueMs: number,
  nowMs: number,
  repeats: Repeats,
): number | undefined {
  const { headers, timestamp } = record
  if (timestamp <= nowMs + clockToleranceMs) return undefined
  if (headerText(headers, after) !== undefined) return nowMs + dueMs - timestamp
  const expression = headerText(headers, repeat)
  if (expression === undefined) return undefined
  const nextAfter = (ms: number) => {
    const next = repeats.next(expression, headerText(headers, zone), ms)
    return next.ok ? next.ms : Number.NaN
  }
  // The scheduler writes the next occurrence into the same header in which a user states the first delivery.
  const isOccurrence = dueMs <= nextAfter(timestamp) && nextAfter(dueMs - 1) === dueMs
  // An occurrence just before the append is the one that was delivered then, and must not run again.
  const nextMs = nextAfter(nowMs)
  return isOccurrence && nextMs < timestamp - clockToleranceMs ? nextMs : undefined
}

/** True for a job of `rookery/queue` whose first time is left to its cron expression. */
export function isDeclaredJob({ headers }: KafkaRecord): boolean {
  const has = (name: string) => firstHeader(headers, name) !== undefined
  return has(repeat) && has(jobHeaders.id) && !has(at) && !has(after)
}

/** The key of the delivered record. */
export function deliveryKeyOf(headers: RecordHeaders): Buffer | null {
  return firstHeader(headers, key)?.value ?? null
}

function repeatedName(headers: RecordHeaders): string | undefined {
  if (headers.length < 2) return undefined
  return scheduleHeaderNames.find((name) => isRepeatedHeader(headers, name))
}

function named(name: string, text: string, parsed: ParsedTime): ParsedTime {
  return parsed.ok ? parsed : invalid(`${name}=${shortened(text)}: ${parsed.error}`)
}

function invalid(error: string): ParsedTime {
  return { ok: false, error }
}
