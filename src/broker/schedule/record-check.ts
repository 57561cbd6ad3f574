import { scheduleHeaders } from '../../foundation/base/index.ts'
import { ambiguityOf, type Repeats } from '../../foundation/cron/index.ts'
import type { HeapBudget, HeapClient, Pacer } from '../../foundation/platform/index.ts'
import type { KafkaRecord } from '../../foundation/protocol/index.ts'
import type { Refused } from '../../storage/log/index.ts'
import { dueTimeOf, headerText } from './due-time.ts'
import { idOf } from './id-table.ts'
import { pendingRecordBytes } from './pending-records.ts'

/** The pending ids of a partition, for its `schedule.max.pending`. */
export interface Capacity {
  readonly maxPending: number
  /** The number of ids that may be added. */
  readonly room: number
  has(key: Buffer): boolean
}

interface CheckOptions {
  readonly repeats: Repeats
  readonly pace: Pacer
  readonly capacity: Capacity
  readonly heap: HeapBudget
  /** Without one, the memory budget is not asked. */
  readonly client: HeapClient | undefined
}

const maxRecordErrors = 100
/** The keys of a batch that are kept to recognize a repeated id. A compressed batch can have millions. */
const maxKeptKeys = 50_000

/** Checks a client's batch for a schedule topic. A cancellation or a replacement needs no room. */
export async function refusalOfRecords(
  records: Iterable<KafkaRecord>,
  options: CheckOptions,
): Promise<Refused | undefined> {
  const { repeats, pace } = options
  const recordErrors: { batchIndex: number; message: string }[] = []
  const keys: Buffer[] = []
  /** The records beyond `maxKeptKeys` whose ids are not pending. An id that repeats among them counts each time. */
  let furtherCount = 0
  let batchIndex = -1
  for (const record of records) {
    batchIndex++
    if (pace.isSpent) await pace.nextTurn()
    if (record.value === null) continue
    const message = faultOf(record, repeats)
    if (message !== undefined && recordErrors.push({ batchIndex, message }) === maxRecordErrors) break
    // A compacted topic has refused records without a key.
    if (keys.length < maxKeptKeys) keys.push(record.key!)
    else if (!options.capacity.has(record.key!)) furtherCount++
  }
  const [first] = recordErrors
  if (first !== undefined) return { ok: false, reason: 'invalid-record', message: first.message, recordErrors }
  const message = lackOfRoom(keys, furtherCount, options)
  return message === undefined ? undefined : { ok: false, reason: 'policy-violation', message }
}

function faultOf(record: KafkaRecord, repeats: Repeats): string | undefined {
  const due = dueTimeOf(record, repeats)
  if (!due.ok) return due.error
  const expression = headerText(record.headers, scheduleHeaders.repeat)
  return expression === undefined ? undefined : ambiguityOf(expression)
}

function lackOfRoom(
  keys: readonly Buffer[],
  furtherCount: number,
  { capacity, heap, client }: CheckOptions,
): string | undefined {
  // Telling new ids from pending ones costs a look-up for each, so that waits until memory gets short.
  const count = keys.length + furtherCount
  const isRoomy = count <= capacity.room && count * pendingRecordBytes <= heap.freeOutsideBytes - heap.limitBytes / 4
  const newCount = isRoomy ? 0 : new Set(keys.filter((key) => !capacity.has(key)).map(idOf)).size + furtherCount
  if (newCount > capacity.room)
    return `The partition has no room for new ids: schedule.max.pending=${capacity.maxPending}. Pending ids can be replaced or cancelled`
  return newCount === 0 || client === undefined
    ? undefined
    : heap.refusalOf('schedules', newCount * pendingRecordBytes, client)
}
