import { partitionOfKey } from '../../client/engine/index.ts'
import type { TopicConfig } from '../../foundation/config/index.ts'
import type { Repeats } from '../../foundation/cron/index.ts'
import { jobHeaders, jobIdOfKey, scheduleHeaders } from '../../foundation/jobs/index.ts'
import {
  batchHeaderBytes,
  buildBatch,
  encodedSizeOf,
  type RecordContent,
  type RecordInput,
  withHeaders,
  withoutHeaders,
} from '../../foundation/protocol/index.ts'
import { sizeOf } from './batches.ts'
import { deliveryKeyOf, headerText, jobOptionsOf, scheduleHeaderNames } from './due-time.ts'
import { stateRecordsOf } from './holds.ts'
import type { DueRecord } from './pending-records.ts'
import type { Target } from './target.ts'

/** The records that a transaction writes for one due record. */
export interface Delivery {
  readonly due: DueRecord
  /** The partition of the target. */
  readonly partition: number
  readonly record: RecordInput
  /** For the schedule topic: a tombstone, or the next occurrence. */
  readonly successor: RecordInput
  /** Set for a unique or tracked job, with the state records that it gets unless it is a duplicate. */
  readonly job:
    | { readonly id: Buffer; readonly isUnique: boolean; readonly stateRecords: readonly RecordInput[] }
    | undefined
}

export interface DeliveryContext {
  readonly target: Target
  /** The settings of the schedule topic. */
  readonly config: TopicConfig
  readonly repeats: Repeats
  readonly nowMs: number
}

/** Returns the reason if the record cannot be delivered with the present settings. */
export function deliveryOf(due: DueRecord, content: RecordContent, context: DeliveryContext): Delivery | string {
  const { target, config, nowMs } = context
  const bare = bareRecordOf(content, nowMs)
  const problem = targetProblemOf(bare, target)
  if (problem !== undefined) return problem
  const { key } = bare
  const nextMs = nextOccurrenceMs(content, context)
  const jobOptions = jobOptionsOf(content.headers)
  const headers = withJobTimes(bare.headers, due.dueMs, nextMs)
  const dated = { ...bare, headers: jobOptions === undefined ? headers : withQueuedAt(headers, nowMs) }
  const record = fits(dated, target.config) ? dated : bare
  const successor = successorOf(content, nextMs, nowMs)
  if (!fits(successor, config)) {
    return `The next occurrence is larger than max.message.bytes=${config.maxMessageBytes} of the schedule topic`
  }
  const { writable, partitionCount } = target
  const partition = key === null ? writable[spread(due.offset) % writable.length]! : partitionOfKey(key, partitionCount)
  const id = jobIdOfKey(content.key!)
  const job = jobOptions && {
    id,
    isUnique: jobOptions.unique !== undefined,
    stateRecords: stateRecordsOf(id, jobOptions, nowMs),
  }
  if (job?.stateRecords.some((stateRecords) => !fits(stateRecords, config))) {
    return `The job's id is too long for max.message.bytes=${config.maxMessageBytes} of the schedule topic`
  }
  return { due, partition, record, successor, job }
}

/** The record for the target, without the times that a job gets. */
export function bareRecordOf({ value, headers }: RecordContent, nowMs: number) {
  return { timestamp: nowMs, key: deliveryKeyOf(headers), value, headers: withoutHeaders(headers, scheduleHeaderNames) }
}

/** The reason why the target's settings refuse a record, if they do. */
export function targetProblemOf(
  bare: RecordInput,
  { topic, config }: Pick<Target, 'topic' | 'config'>,
): string | undefined {
  if (bare.key === null && config.cleanupPolicy.compact) {
    return `The target ${topic} is compacted, so a record needs the header ${scheduleHeaders.key}`
  }
  if (fits(bare, config)) return undefined
  return `The record is larger than max.message.bytes=${config.maxMessageBytes} of the target ${topic}`
}

/** The next occurrence counts from now, so a repeat that was missed several times is delivered once. */
function nextOccurrenceMs({ headers }: RecordContent, { repeats, nowMs }: DeliveryContext): number | undefined {
  const expression = headerText(headers, scheduleHeaders.repeat)
  if (expression === undefined) return undefined
  const next = repeats.next(expression, headerText(headers, scheduleHeaders.zone), nowMs)
  return next.ok && Number.isFinite(next.ms) ? next.ms : undefined
}

/** Only a job of `rookery/queue` gets them. It may have those of an earlier job, whose headers a handler passed on. */
function withJobTimes(headers: RecordContent['headers'], dueMs: number, nextMs: number | undefined) {
  const { id, dueAt, nextAt } = jobHeaders
  if (headerText(headers, id) === undefined) return headers
  const time = (key: string, ms: number | undefined) => (ms === undefined ? [] : [{ key, value: Buffer.from(`${ms}`) }])
  return withHeaders(withoutHeaders(headers, [dueAt, nextAt]), [...time(dueAt, dueMs), ...time(nextAt, nextMs)])
}

/** The worker's state records must expire together with the scheduler's, so it needs the time from which those count. */
function withQueuedAt(headers: RecordContent['headers'], nowMs: number) {
  const key = jobHeaders.queuedAt
  return withHeaders(withoutHeaders(headers, [key]), [{ key, value: Buffer.from(`${Math.floor(nowMs)}`) }])
}

function successorOf({ key, value, headers }: RecordContent, nextMs: number | undefined, nowMs: number): RecordInput {
  const { at, after } = scheduleHeaders
  if (nextMs === undefined) return { timestamp: nowMs, key, value: null }
  const stateRecords = withoutHeaders(headers, [at, after])
  const dueAt = { key: at, value: Buffer.from(new Date(nextMs).toISOString()) }
  return { timestamp: nowMs, key, value, headers: withHeaders(stateRecords, [dueAt]) }
}

/** Several records must fit one batch. */
export function fits(content: RecordInput | readonly RecordInput[], { maxMessageBytes }: TopicConfig): boolean {
  const records = 'timestamp' in content ? [content] : content
  if (records.reduce((sum, record) => sum + sizeOf(record), batchHeaderBytes) <= maxMessageBytes) return true
  const { key, value, headers = [] } = records[0]!
  // A record may have unpacked to 64 MiB, which is not worth a copy.
  if ((key?.length ?? 0) + (value?.length ?? 0) + encodedSizeOf(headers) > maxMessageBytes) return false
  return buildBatch({ records }).length <= maxMessageBytes
}

/** Offsets come in strides, since tombstones and markers lie between the records. A plain modulo would skip partitions. */
function spread(offset: number): number {
  return Math.imul(offset, 0x9e3779b1) >>> 12
}
