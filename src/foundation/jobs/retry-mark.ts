/**
 * A failed job is retried by adding it to its topic again, where every group would get it. So the new record has a mark that names
 * the group in which it failed, and Rookery's workers and consumers of other groups pass over it.
 */
import { parseStateValue } from './job-options.ts'
import { jobHeaders } from './schedule-format.ts'

/** The JSON in the header `jobHeaders.retry`. */
export interface RetryMark {
  /** The mark counts only here. A handler may have passed its headers on to another topic. */
  readonly topic: string
  readonly group: string
  /** The position of the job's first record, such as `emails-0@17`. */
  readonly origin: string
}

/** The mark is a record's last header. So a consumer need not parse the headers of a record that ends with another byte. */
export const retryMarkLastByte = '}'.charCodeAt(0)

/** Undefined unless `text` is the mark of a record in `topic`. */
export function parseRetryMark(text: string | undefined, topic: string): RetryMark | undefined {
  if (text === undefined) return undefined
  const { topic: named, group, origin } = parseStateValue(text)
  return named === topic && typeof group === 'string' && typeof origin === 'string'
    ? { topic, group, origin }
    : undefined
}

/** True if the record was retried for another group. */
export function isForOtherGroup(
  record: { topic: string; header(name: string): string | undefined },
  group: string,
): boolean {
  return (parseRetryMark(record.header(jobHeaders.retry), record.topic)?.group ?? group) !== group
}
