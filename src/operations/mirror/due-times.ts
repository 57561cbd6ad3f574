import { type FetchedRecord, headerOf } from '../../client/engine/index.ts'
import { type ParsedTime, scheduleHeaders, statedDueTime } from '../../foundation/base/index.ts'
import { Repeats } from '../../foundation/cron/index.ts'
import { withHeaders, withoutHeaders } from '../../foundation/protocol/index.ts'

const { at, after, repeat, zone } = scheduleHeaders
const repeats = new Repeats()

/**
 * A scheduled record with its due time in `deliver-at`. A delay and the first occurrence of a cron expression count from the
 * append, so they would begin again in the other cluster.
 */
export function withDueTime(record: FetchedRecord): FetchedRecord {
  const stated = statedDueTime((name) => headerOf(record, name), record.timestamp)
  const due = stated?.due ?? firstOccurrenceOf(record)
  if (stated?.name === at || due?.ok !== true || !Number.isFinite(due.ms)) return record
  const others = withoutHeaders(record.headers, [after])
  return { ...record, headers: withHeaders(others, [{ key: at, value: Buffer.from(String(due.ms)) }]) }
}

function firstOccurrenceOf(record: FetchedRecord): ParsedTime | undefined {
  const expression = headerOf(record, repeat)
  return expression === undefined ? undefined : repeats.next(expression, headerOf(record, zone), record.timestamp)
}
