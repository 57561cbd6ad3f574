/** Dead letters in the broker's format (KIP-1191), with the error's text, for the queue's worker and the consumer. */

import { hash } from 'node:crypto'
import { inspect } from 'node:util'
import { isLegalTopicName } from '../../foundation/base/index.ts'
import { exposedHeadersOf, filterHeaders, withHeaders } from '../../foundation/protocol/index.ts'
import type { FetchedRecord } from './consumer/batches.ts'
import { LazyRecord } from './consumer/lazy-record.ts'
import { deadLetterPrefix } from './queue-topics.ts'

/** The reason of a failure, for its dead letter. */
export interface Failure {
  readonly message: string
  readonly stack: string | undefined
}

export type Letter = Pick<FetchedRecord, 'key' | 'value' | 'headers'>

const maxDerivedLength = 200
const maxCauses = 3
const maxMessageLength = 2000
const maxStackLength = 8000

export function deadLetterOf(
  record: FetchedRecord,
  group: string,
  deliveryCount: number,
  { message, stack }: Failure,
  attempt?: number,
): Letter {
  const { topic, partition, offset, timestamp, key, value } = record
  const ownHeaders = record instanceof LazyRecord ? LazyRecord.headersOf(record) : exposedHeadersOf(record)
  const fields = {
    topic,
    partition,
    offset,
    group,
    'delivery.count': deliveryCount,
    ...(attempt !== undefined && { attempt }),
    message: message.slice(0, maxMessageLength),
    ...(stack !== undefined && { stack: stack.slice(0, maxStackLength) }),
    // Kafka's letters lack this one. It tells `queues retry` that the letter has the job's headers.
    timestamp,
  }
  const headers = withHeaders(
    filterHeaders(ownHeaders, (name) => !name.startsWith(deadLetterPrefix)),
    Object.entries(fields).map(([name, text]) => ({ key: deadLetterPrefix + name, value: Buffer.from(`${text}`) })),
  )
  return { key, value, headers }
}

/** A group's id can be any text. If it makes no legal name, a hash keeps the names of similar ids apart. */
export function deadLetterTopicOf(group: string, prefix = 'dlq.'): string {
  if (isLegalTopicName(prefix + group)) return prefix + group
  const legalPart = (prefix + group.replaceAll(/[^\w.-]/g, '-')).slice(0, maxDerivedLength)
  return `${legalPart}-${hash('sha256', group).slice(0, 8)}`
}

/** A letter that only points to its record, and says so if a copy was wanted. A retry reads the record itself. */
export function withoutCopy({ headers }: Letter, reason?: 'too-large'): Letter {
  const isKept = (name: string) => name.startsWith(deadLetterPrefix) && name !== `${deadLetterPrefix}timestamp`
  const omitted = reason === undefined ? [] : [{ key: `${deadLetterPrefix}omitted`, value: Buffer.from(reason) }]
  return { key: null, value: null, headers: withHeaders(filterHeaders(headers, isKept), omitted) }
}

export function failureOf(reason: unknown, fallback: string): Failure {
  const hasStack = typeof (reason as Error | null | undefined)?.stack === 'string'
  return { message: textOf(reason, fallback), stack: hasStack ? stackOf(reason as Error) : undefined }
}

/** Leaves out an error's own fields, which may hold the secrets of a request. */
function stackOf(error: Error, depth = 0): string {
  const cause = error.cause as Error | null | undefined
  const hasCause = depth < maxCauses && typeof cause?.stack === 'string'
  return hasCause ? `${error.stack}\nCaused by: ${stackOf(cause, depth + 1)}` : `${error.stack}`
}

/** A handler can throw anything, even an object that has no text. */
function textOf(reason: unknown, fallback: string): string {
  if (reason === undefined) return fallback
  const hasMessage = typeof (reason as Error | null)?.message === 'string'
  return (hasMessage ? (reason as Error).message : typeof reason === 'string' ? reason : inspect(reason)) || fallback
}
