import type { FetchedRecord } from '../../client/engine/index.ts'
import { headerOf } from '../../client/jobs/index.ts'
import type { ParsedTime } from '../../foundation/base/index.ts'
import { Repeats } from '../../foundation/cron/index.ts'
import { formatTime, scheduleHeaders, statedDueTime, statedExpiry, stateHeaders } from '../../foundation/jobs/index.ts'
import { withHeaders, withoutHeaders } from '../../foundation/protocol/index.ts'

const { at, after, repeat, zone } = scheduleHeaders
const repeats = new Repeats()

/**
 * A scheduled record with its due time in `deliver-at`. A delay and the first occurrence of a cron expression count from the
 * append, so they would begin again in the other cluster. For the same reason a state record gets `keep-until`.
 */
export function withDueTime(record: FetchedRecord): FetchedRecord {
  const header = (name: string) => headerOf(record, name)
  const expiry = statedExpiry(header, record.timestamp)
  const [absolute, relative] = expiry === undefined ? [at, after] : [stateHeaders.until, stateHeaders.duration]
  const stated = expiry ?? statedDueTime(header, record.timestamp)
  const due = stated?.due ?? firstOccurrenceOf(record)
  if (stated?.name === absolute || due?.ok !== true || !Number.isFinite(due.ms)) return record
  const others = withoutHeaders(record.headers, [relative])
  return { ...record, headers: withHeaders(others, [{ key: absolute, value: Buffer.from(formatTime(due.ms)) }]) }
}

function firstOccurrenceOf(record: FetchedRecord): ParsedTime | undefined {
  const expression = headerOf(record, repeat)
  return expression === undefined ? undefined : repeats.next(expression, headerOf(record, zone), record.timestamp)
}
