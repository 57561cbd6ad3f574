/**
 * Decides whether a unique job is a duplicate.
 *
 * Say that a webhook adds the job "a" twice. The transaction that delivers the first also writes the state record `hold:a`. When
 * the second is due, its round finds that hold, and writes only the job's tombstone. A duplicate that is appended after the first
 * round's claim lies behind the hold in the log, so no lock is needed.
 *
 * A worker ends the hold early with the record `free:TOKEN`. Its tombstone for the hold would be wrong: job A frees the id, B takes
 * it, and a retry of A would then free B's hold. Only the leader, which sees whose hold it is, may write one.
 *
 * Dropping a job cannot be undone, so in doubt the job is delivered.
 */
import {
  formatTime,
  type JobOptions,
  parseQueuedJob,
  type QueuedJob,
  type StateKind,
  stateHeaders,
  stateKey,
  stateName,
} from '../../foundation/jobs/index.ts'
import { clockToleranceMs, type Pacer } from '../../foundation/platform/index.ts'
import { CorruptBatchError, type RecordContent, type RecordInput } from '../../foundation/protocol/index.ts'
import { idOf, type RecordId } from './id-table.ts'
import type { IndexedRecord, PendingRecords } from './pending-records.ts'
import type { ScheduleLog } from './schedule-log.ts'

/** What the settled part of the log says about the id of one unique job. */
export interface Hold {
  readonly isHeld: boolean
  /** The state records that decide it. `isHeld` counts only while none of them has a later record. */
  readonly recordIds: readonly [hold: RecordId, ...others: RecordId[]]
}

export interface HoldParts {
  readonly log: ScheduleLog
  readonly stateRecords: PendingRecords
  readonly pace: Pacer
  readonly nowMs: number
}

/** The state records that the delivery of a job writes. */
export function stateRecordsOf(id: Buffer, { token, unique, track }: JobOptions, nowMs: number): RecordInput[] {
  const value = { token, queuedAtMs: nowMs, group: track?.group } satisfies QueuedJob
  const recordOf = (kind: StateKind, forMs: number) => stateRecordOf(keyOf(kind, id), value, nowMs + forMs, nowMs)
  return [...(unique ? [recordOf('hold', unique.forMs)] : []), ...(track ? [recordOf('job', track.forMs)] : [])]
}

export function stateRecordOf(key: Buffer, value: object, untilMs: number, nowMs: number): RecordInput {
  const headers = [{ key: stateHeaders.until, value: Buffer.from(formatTime(untilMs)) }]
  return { timestamp: nowMs, key, value: Buffer.from(JSON.stringify(value)), headers }
}

/** One result for each id. A hold in a damaged batch has the error instead. */
export async function readHolds(ids: readonly Uint8Array[], parts: HoldParts): Promise<(Hold | CorruptBatchError)[]> {
  const { log, stateRecords, pace, nowMs } = parts
  const keys = ids.map((id) => keyOf('hold', id))
  const records = keys.map((key) => stateRecords.find(key))
  const offsets = records.flatMap((record) => (record !== undefined && record.dueMs > nowMs ? record.offset : []))
  const contents = await log.recordsAt(Float64Array.from(offsets).sort())
  const holds: (Hold | CorruptBatchError)[] = []
  for (const [index, key] of keys.entries()) {
    if (pace.isSpent) await pace.nextTurn()
    const content = contents.get(records[index]?.offset ?? -1)
    if (content instanceof CorruptBatchError) {
      holds.push(content)
      continue
    }
    const { holder, freeKey } = holdIn(records[index], content, parts)
    holds.push({ isHeld: holder !== undefined, recordIds: freeKey ? [idOf(key), idOf(freeKey)] : [idOf(key)] })
  }
  return holds
}

/** The job that holds an id by its record `hold:ID`, and the key of the record that may have freed it. */
export function holdIn(
  record: IndexedRecord | undefined,
  content: RecordContent | undefined,
  { stateRecords, nowMs }: Pick<HoldParts, 'stateRecords' | 'nowMs'>,
): { readonly holder?: QueuedJob | undefined; readonly freeKey?: Buffer } {
  const holder = content && record!.dueMs > nowMs ? parseQueuedJob(`${content.value}`) : undefined
  // A clock that was a year ahead would have made a hold that lasts a year too long.
  if (holder === undefined || holder.queuedAtMs > nowMs + clockToleranceMs) return {}
  const freeKey = keyOf('free', holder.token)
  return { holder: stateRecords.has(freeKey) ? undefined : holder, freeKey }
}

/** An id is given as bytes, because another producer's ids need not be UTF-8. */
export function keyOf(kind: StateKind, subject: string | Uint8Array): Buffer {
  if (typeof subject === 'string') return stateKey(stateName(kind, subject))
  return Buffer.concat([stateKey(stateName(kind, '')), subject])
}
