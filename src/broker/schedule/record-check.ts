import { ambiguityOf, type Repeats } from '../../foundation/cron/index.ts'
import { jobHeaders, ownKeyByte, scheduleHeaders } from '../../foundation/jobs/index.ts'
import type { HeapBudget, HeapClient, Pacer } from '../../foundation/platform/index.ts'
import type { KafkaRecord } from '../../foundation/protocol/index.ts'
import type { Refused } from '../../storage/log/index.ts'
import { bareRecordOf, targetProblemOf } from './delivery.ts'
import { dueTimeOf, expiryOf, headerText, jobOptionsOf } from './due-time.ts'
import { idOf } from './id-table.ts'
import { roleOfStateRecord } from './job-room.ts'
import { pendingRecordBytes } from './pending-records.ts'
import type { Target } from './target.ts'

/** The pending ids and the state records of a partition, for its `schedule.max.pending` and `schedule.max.kept`. */
export interface Capacity {
  readonly maxPending: number
  /** The number of ids that may be added. */
  readonly room: number
  readonly maxStateRecords: number
  readonly stateRecordCount: number
  /** See `stateRoomOf`. */
  readonly stateRoom: number
  has(key: Buffer): boolean
  keeps(key: Buffer): boolean
}

interface CheckOptions {
  readonly repeats: Repeats
  readonly pace: Pacer
  readonly capacity: Capacity
  readonly heap: HeapBudget
  /** The records that the accepted jobs of this thread are going to add: see `job-room.ts`. */
  readonly owedCount: number
  /** Without one, the memory budget is not asked. */
  readonly client: HeapClient | undefined
  /** The reason why the topic can have no state records, and no unique or tracked jobs, if there is one. */
  readonly stateRecordProblem: () => string | undefined
  readonly target: () => Pick<Target, 'topic' | 'config'>
}

/** What a batch adds to its partition. */
interface Additions {
  /** Those of the first records that are not kept. */
  readonly keys: Buffer[]
  /** The records beyond `keys` whose ids are not pending. An id that repeats among them counts each time. */
  furtherCount: number
  hasStateRecords: boolean
  /** State records whose keys the partition does not have. */
  newStateRecordCount: number
  /** Those of them that are states of jobs. */
  newStateCount: number
  /** One of those is not the queue's own. */
  hasNewForeign: boolean
  /** A job is unique or tracked. */
  hasJobOptions: boolean
}

const maxRecordErrors = 100
/** The keys of a batch that are compared to recognize a repeated id. A compressed batch can have millions. */
const maxComparedKeys = 50_000

/** Checks a client's batch for a schedule topic. A cancellation or a replacement needs no room. */
export async function refusalOfRecords(
  records: Iterable<KafkaRecord>,
  options: CheckOptions,
): Promise<Refused | undefined> {
  const { repeats, pace, capacity } = options
  const recordErrors: { batchIndex: number; message: string }[] = []
  const added: Additions = {
    keys: [],
    furtherCount: 0,
    hasStateRecords: false,
    newStateRecordCount: 0,
    newStateCount: 0,
    hasNewForeign: false,
    hasJobOptions: false,
  }
  let batchIndex = -1
  for (const record of records) {
    batchIndex++
    if (pace.isSpent) await pace.nextTurn()
    if (record.value === null) continue
    // A compacted topic has refused records without a key.
    const key = record.key!
    const due = dueTimeOf(record, repeats)
    const expiry = due.ok ? undefined : expiryOf(record)
    const time = expiry ?? due
    const hasJobOptions = due.ok && headerText(record.headers, jobHeaders.jobOptions) !== undefined
    const message = time.ok
      ? hasJobOptions
        ? jobOptionsProblemOf(record, options)
        : repeatProblemOf(record)
      : time.error
    if (message !== undefined && recordErrors.push({ batchIndex, message }) === maxRecordErrors) break
    added.hasJobOptions ||= hasJobOptions
    added.hasStateRecords ||= expiry !== undefined
    if (expiry !== undefined) {
      if (capacity.keeps(key)) continue
      added.newStateRecordCount++
      if (roleOfStateRecord(key) === 'state') added.newStateCount++
      added.hasNewForeign ||= key[0] !== ownKeyByte
    } else if (added.keys.length < maxComparedKeys) added.keys.push(key)
    else if (!capacity.has(key)) added.furtherCount++
  }
  const [first] = recordErrors
  if (first !== undefined) return { ok: false, reason: 'invalid-record', message: first.message, recordErrors }
  const stateRecordProblem = added.hasStateRecords || added.hasJobOptions ? options.stateRecordProblem() : undefined
  const message = stateRecordProblem ?? lackOfStateRoom(added, capacity) ?? lackOfRoom(added, options)
  return message === undefined ? undefined : { ok: false, reason: 'policy-violation', message }
}

function repeatProblemOf({ headers }: KafkaRecord): string | undefined {
  const expression = headerText(headers, scheduleHeaders.repeat)
  return expression === undefined ? undefined : ambiguityOf(expression)
}

/** A plain job that its topic refuses fails at once. So must this one, or its caller would wait for it for ever. */
function jobOptionsProblemOf(record: KafkaRecord, { target }: CheckOptions): string | undefined {
  const name = jobHeaders.jobOptions
  if (jobOptionsOf(record.headers) === undefined)
    return `The header ${name} is invalid; expected one that rookery/queue has written`
  if (headerText(record.headers, scheduleHeaders.repeat) !== undefined) {
    return `A repeated job cannot be unique or tracked; expected no header ${name}`
  }
  return targetProblemOf(bareRecordOf(record, record.timestamp), target())
}

/**
 * A job that was accepted must be able to finish, and adds up to five records after its admission. So the count limits only
 * new jobs, and the records of other producers.
 */
function lackOfStateRoom(added: Additions, { stateRecordCount, maxStateRecords }: Capacity): string | undefined {
  const full = `it has ${stateRecordCount} state records, and schedule.max.kept=${maxStateRecords}`
  if (added.hasJobOptions && stateRecordCount >= maxStateRecords) {
    return `The topic has no room for unique or tracked jobs: ${full}. Raise it, or keep ids and states for a shorter time with the option for`
  }
  if (!added.hasNewForeign || stateRecordCount + added.newStateRecordCount <= 2 * maxStateRecords) return undefined
  return `The topic has no room for state records: ${full}, of which it may have twice as many. Raise it, or keep them for a shorter time`
}

function lackOfRoom(
  { keys, furtherCount, newStateCount, ...added }: Additions,
  { capacity, heap, client, owedCount }: CheckOptions,
): string | undefined {
  const newStateRecordCount = added.newStateRecordCount - Math.min(newStateCount, capacity.stateRoom)
  const owedBytes = owedCount * pendingRecordBytes
  // Telling new ids from pending ones costs a look-up for each, so that waits until memory gets short.
  const count = keys.length + furtherCount
  const spareBytes = heap.freeOutsideBytes - owedBytes - heap.limitBytes / 4
  if (count <= capacity.room && (count + newStateRecordCount) * pendingRecordBytes <= spareBytes) return undefined
  const newCount = new Set(keys.filter((key) => !capacity.has(key)).map(idOf)).size + furtherCount
  if (newCount > capacity.room)
    return `The partition has no room for new ids: schedule.max.pending=${capacity.maxPending}. Pending ids can be replaced or cancelled`
  const newBytes = (newCount + newStateRecordCount) * pendingRecordBytes
  if (newBytes === 0 || client === undefined) return undefined
  // The budget remembers what each client has asked for, so the owed bytes are named only when they decide.
  const isShort = newBytes + owedBytes > heap.freeOutsideBytes
  return heap.refusalOf('schedules', isShort ? newBytes + owedBytes : newBytes, client)
}
