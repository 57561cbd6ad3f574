/** Reads all records of some ids from the settled part of the log, for `id-changes.ts`. */
import type { Offset } from '../../foundation/base/index.ts'
import { immediateKey, parseQueuedJob, parseStateValue } from '../../foundation/jobs/index.ts'
import { CorruptBatchError, type RecordContent } from '../../foundation/protocol/index.ts'
import { jobOptionsOf } from './due-time.ts'
import { holdIn, keyOf } from './holds.ts'
import type { IdRecords } from './id-changes.ts'
import { findStateRecord, type LookupParts, pendingStateOf } from './lookups.ts'
import type { IndexedRecord } from './pending-records.ts'
import type { Contents } from './schedule-log.ts'

/** The places of an id's records. */
export interface LocatedId {
  /** The records that must be read. Of the others it is enough to know that they exist. */
  readonly wanted: readonly IndexedRecord[]
  /** The result counts only while none of `keys` has a later record. Undefined if a record cannot be read. */
  read(contents: Contents): { readonly records: IdRecords; readonly keys: readonly Buffer[] } | undefined
}

const stateKinds = ['run', 'done', 'failed', 'cancel'] as const

export function locateId(id: Buffer, tokens: readonly string[], parts: LookupParts): LocatedId {
  const keys = [id, immediateKey(id), keyOf('job', id), keyOf('hold', id)]
  const pending = keys.slice(0, 2).flatMap((key) => parts.pending.find(key) ?? [])
  const [queued, hold] = [findStateRecord(keys[2]!, parts), parts.stateRecords.find(keys[3]!)]
  const states = tokens.map((token) => {
    const own = stateKinds.map((kind) => keyOf(kind, token))
    keys.push(...own)
    const [run, done, failed, cancel] = own.map((key) => findStateRecord(key, parts))
    return { token, run, isDone: done !== undefined, isCancelled: cancel !== undefined, failedOffset: failed?.offset }
  })
  const wanted = [...pending, queued, hold, ...states.map(({ run }) => run)].filter((each) => each !== undefined)

  const read: LocatedId['read'] = (contents) => {
    if (wanted.some(({ offset }) => contents.get(offset) instanceof CorruptBatchError)) return undefined
    // A record that compaction has removed is deleted, or has a later one, which `keys` then show.
    const contentOf = (record?: { offset: Offset }) => contents.get(record?.offset ?? -1) as RecordContent | undefined
    const { holder, freeKey } = holdIn(hold, contentOf(hold), parts)
    const job = queued && parseQueuedJob(`${contentOf(queued)?.value}`)
    const records: IdRecords = {
      id,
      pending: pending
        .sort((left, right) => left.offset - right.offset)
        .flatMap((record) => {
          const content = contentOf(record)
          if (!content?.key) return []
          const own = { jobOptions: jobOptionsOf(content.headers), content: { ...content, key: content.key } }
          return { ...pendingStateOf(record, content, parts), ...own }
        }),
      queued: job && { ...job, offset: queued.offset, untilMs: queued.dueMs },
      hold: holder && { ...holder, offset: hold!.offset, untilMs: hold!.dueMs },
      states: new Map(
        states.map(({ token, run, ...ends }) => {
          const isRunning = run !== undefined && parseStateValue(`${contentOf(run)?.value}`).state === 'running'
          return [token, { ...ends, isRunning }]
        }),
      ),
    }
    return { records, keys: freeKey === undefined ? keys : [...keys, freeKey] }
  }
  return { wanted, read }
}
