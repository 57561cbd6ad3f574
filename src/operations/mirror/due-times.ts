import { parseDelay, scheduleHeaders } from '../../base/index.ts'
import { type FetchedRecord, headerOf } from '../../client/index.ts'
import { Repeats } from '../../cron/index.ts'

const { at, after, repeat, zone } = scheduleHeaders
const repeats = new Repeats()

/**
 * A scheduled record with its due time in `deliver-at`. A delay and the first occurrence of a cron expression count from the
 * append, so they would begin again in the other cluster.
 */
export function withDueTime(record: FetchedRecord): FetchedRecord {
  const dueMs = headerOf(record, at) === undefined ? dueMsOf(record) : undefined
  if (dueMs === undefined) return record
  const others = record.headers.filter(({ key }) => key !== after)
  return { ...record, headers: [...others, { key: at, value: Buffer.from(String(dueMs)) }] }
}

/** Undefined if the headers give no valid time. */
function dueMsOf(record: FetchedRecord): number | undefined {
  const [delayText, expression] = [headerOf(record, after), headerOf(record, repeat)]
  if (delayText !== undefined) {
    const delay = parseDelay(delayText)
    return delay.ok ? record.timestamp + delay.ms : undefined
  }
  const first =
    expression === undefined ? undefined : repeats.next(expression, headerOf(record, zone), record.timestamp)
  return first?.ok === true && Number.isFinite(first.ms) ? first.ms : undefined
}
