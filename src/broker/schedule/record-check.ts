import { jobHeaders, scheduleHeaders } from '../../foundation/base/index.ts'
import { ambiguityOf, type Repeats } from '../../foundation/cron/index.ts'
import type { HeapBudget, HeapClient, Pacer } from '../../foundation/platform/index.ts'
import type { KafkaRecord } from '../../foundation/protocol/index.ts'
import type { Refused } from '../../storage/log/index.ts'
import { dueTimeOf, expiryOf, headerText, termsOf } from './due-time.ts'
import { idOf } from './id-table.ts'
import { pendingRecordBytes } from './pending-records.ts'

/** The pending ids and the kept records of a partition, for its `schedule.max.pending` and `schedule.max.kept`. */
export interface Capacity {
  readonly maxPending: number
  /** The number of ids that may be added. */
  readonly room: number
  readonly maxKept: number
  readonly keptCount: number
  has(key: Buffer): boolean
  keeps(key: Buffer): boolean
}

interface CheckOptions {
  readonly repeats: Repeats
  readonly pace: Pacer
  readonly capacity: Capacity
  readonly heap: HeapBudget
  /** Without one, the memory budget is not asked. */
  readonly client: HeapClient | undefined
  /** Resolves with the reason why the topic can have no kept records, and no unique or tracked jobs, if there is one. */
  readonly keptFault: () => Promise<string | undefined>
}

/** What a batch adds to its partition. */
interface Additions {
  /** Those of the first records that are not kept. */
  readonly keys: Buffer[]
  /** The records beyond `keys` whose ids are not pending. An id that repeats among them counts each time. */
  furtherCount: number
  hasKept: boolean
  /** Kept records whose keys the partition does not have. */
  newKeptCount: number
  /** A job is unique or tracked. */
  hasTerms: boolean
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
  const added: Additions = { keys: [], furtherCount: 0, hasKept: false, newKeptCount: 0, hasTerms: false }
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
    const hasTerms = due.ok && headerText(record.headers, jobHeaders.terms) !== undefined
    const message = time.ok ? (hasTerms ? termsFaultOf(record) : repeatFaultOf(record)) : time.error
    if (message !== undefined && recordErrors.push({ batchIndex, message }) === maxRecordErrors) break
    added.hasTerms ||= hasTerms
    added.hasKept ||= expiry !== undefined
    if (expiry !== undefined) added.newKeptCount += Number(!capacity.keeps(key))
    else if (added.keys.length < maxComparedKeys) added.keys.push(key)
    else if (!capacity.has(key)) added.furtherCount++
  }
  const [first] = recordErrors
  if (first !== undefined) return { ok: false, reason: 'invalid-record', message: first.message, recordErrors }
  const keptFault = added.hasKept || added.hasTerms ? await options.keptFault() : undefined
  const message = keptFault ?? lackOfKeptRoom(added, capacity) ?? lackOfRoom(added, options)
  return message === undefined ? undefined : { ok: false, reason: 'policy-violation', message }
}

function repeatFaultOf({ headers }: KafkaRecord): string | undefined {
  const expression = headerText(headers, scheduleHeaders.repeat)
  return expression === undefined ? undefined : ambiguityOf(expression)
}

function termsFaultOf({ headers }: KafkaRecord): string | undefined {
  const name = jobHeaders.terms
  if (termsOf(headers) === undefined)
    return `The header ${name} is invalid; expected one that rookery/queue has written`
  const isRepeated = headerText(headers, scheduleHeaders.repeat) !== undefined
  return isRepeated ? `A repeated job cannot be unique or tracked; expected no header ${name}` : undefined
}

/** The jobs that were accepted must be able to finish, so their workers' records have a higher limit than new jobs. */
function lackOfKeptRoom({ hasTerms, newKeptCount }: Additions, { keptCount, maxKept }: Capacity): string | undefined {
  const remedy = `Raise it, or keep ids and states for a shorter time with the option for`
  if (hasTerms && keptCount >= maxKept) {
    return `The topic has no room for unique or tracked jobs: it has ${keptCount} kept records, and schedule.max.kept=${maxKept}. ${remedy}`
  }
  if (newKeptCount === 0 || keptCount + newKeptCount <= 2 * maxKept) return undefined
  return `The topic has no room for kept records: it may have twice schedule.max.kept=${maxKept}. ${remedy}`
}

function lackOfRoom(
  { keys, furtherCount, newKeptCount }: Additions,
  { capacity, heap, client }: CheckOptions,
): string | undefined {
  // Telling new ids from pending ones costs a look-up for each, so that waits until memory gets short.
  const count = keys.length + furtherCount
  const spareBytes = heap.freeOutsideBytes - heap.limitBytes / 4
  if (count <= capacity.room && (count + newKeptCount) * pendingRecordBytes <= spareBytes) return undefined
  const newCount = new Set(keys.filter((key) => !capacity.has(key)).map(idOf)).size + furtherCount
  if (newCount > capacity.room)
    return `The partition has no room for new ids: schedule.max.pending=${capacity.maxPending}. Pending ids can be replaced or cancelled`
  const newBytes = (newCount + newKeptCount) * pendingRecordBytes
  return newBytes === 0 || client === undefined ? undefined : heap.refusalOf('schedules', newBytes, client)
}
