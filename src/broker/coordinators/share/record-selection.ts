import type { Offset } from '../../../foundation/base/index.ts'
import { isSameRetry } from '../../../foundation/jobs/index.ts'
import {
  BatchView,
  batchHeaderBytes,
  CorruptBatchError,
  codecById,
  RecordCursor,
} from '../../../foundation/protocol/index.ts'
import type { ReadResult } from '../../../storage/log/index.ts'
import type { Allowance } from './allowance.ts'
import type { AcquiredRecords, SharePartition } from './share-partition.ts'

/** The records of one partition in a response. */
export interface Delivery {
  readonly chunks: Buffer[]
  readonly acquired: AcquiredRecords[]
}

/** The limits of one response, over all its partitions. */
export interface ResponseBudget extends Pick<Allowance, 'records' | 'isEmpty' | 'isStrict'> {
  bytes: number
  /** Acquired ranges end at the first batch boundary after this many records. */
  readonly batchSize: number
  /** Counts bytes against the client's quota. False: they must not be sent. */
  readonly admit: ((sizeBytes: number) => boolean) | undefined
  isThrottled: boolean
}

/** A smaller batch is sent whole. */
const minCutBytes = 4096

/**
 * Picks the records of one read for a response, from the batch headers alone. Offsets without a record to deliver are
 * finished on the way: markers, aborted transactions and the gaps that compaction left. The caller must acquire the
 * selected records in this turn. `nextOffset` is the first offset that was not looked at.
 */
export function selectRecords(
  state: SharePartition,
  read: Pick<ReadResult, 'chunks' | 'abortedTransactions'>,
  fromOffset: Offset,
  budget: ResponseBudget,
  rules: { readonly maxLocks: number; readonly deliveryCountLimit: number; readonly isLimited?: boolean },
): Delivery & { readonly nextOffset: Offset } {
  const { records, isEmpty } = budget
  // The limits of a group also hold for a client that asks for whole batches.
  const isStrict = budget.isStrict || rules.isLimited === true
  const { maxLocks, deliveryCountLimit } = rules
  const allowance: Allowance = { records, isEmpty, isStrict, locks: state.room(maxLocks), deliveryCountLimit }
  const isAborted = abortedTest(read)
  const slices: Slice[] = []
  const acquired: AcquiredRecords[] = []
  let nextOffset = fromOffset
  for (const batch of batchesOf(read.chunks)) {
    const { lastOffset } = batch
    const holdsRecords = !batch.isControl && batch.recordCount > 0 && !isAborted(batch)
    const firstOffset = holdsRecords ? Math.max(batch.baseOffset, nextOffset) : lastOffset + 1
    if (firstOffset > nextOffset) state.skip({ firstOffset: nextOffset, lastOffset: firstOffset - 1 })
    nextOffset = lastOffset + 1
    if (!holdsRecords) continue
    const planned = state.plan({ firstOffset, lastOffset }, allowance)
    budget.records = allowance.records
    if (planned.length > 0) {
      const part = cut(batch, planned)
      if (!admits(budget, part?.length ?? batch.sizeBytes)) {
        budget.records = 0
        break
      }
      addSlice(slices, part === undefined ? batch : new BatchView(part))
      for (const records of planned) addAcquired(acquired, records, budget)
    }
    // A later skip would take the records that got no lock into the window.
    const isOutOfLocks = lastOffset >= state.endOffset && planned.at(-1)?.lastOffset !== lastOffset
    if (budget.records <= 0 || isOutOfLocks) break
  }
  if (allowance.endOffset !== undefined) budget.records = 0
  return { chunks: slices.map(({ buffer, start, end }) => buffer.subarray(start, end)), acquired, nextOffset }
}

/** Each view is valid until the next. */
export function* batchesOf(chunks: readonly Buffer[]): Generator<BatchView, void, undefined> {
  for (const chunk of chunks) {
    const batch = new BatchView(chunk)
    for (let at = 0; at < chunk.length; at += batch.sizeBytes) yield batch.moveTo(chunk, at)
  }
}

interface Slice {
  readonly buffer: Buffer
  readonly start: number
  end: number
}

/** Neighbouring batches are sent as one slice. */
function addSlice(slices: Slice[], { buffer, position, sizeBytes }: BatchView): void {
  const last = slices.at(-1)
  if (last?.buffer === buffer && last.end === position) last.end += sizeBytes
  else slices.push({ buffer, start: position, end: position + sizeBytes })
}

/** The first batch of a response is sent whatever its size. */
function admits(budget: ResponseBudget, sizeBytes: number): boolean {
  if (sizeBytes > budget.bytes && !budget.isEmpty) return false
  budget.isThrottled = budget.admit?.(sizeBytes) === false
  if (budget.isThrottled) return false
  budget.bytes -= sizeBytes
  budget.isEmpty = false
  return true
}

function addAcquired(acquired: AcquiredRecords[], records: AcquiredRecords, budget: ResponseBudget): void {
  const last = acquired.at(-1)
  const continues =
    last?.lastOffset === records.firstOffset - 1 &&
    last.deliveryCount === records.deliveryCount &&
    isSameRetry(last.retry, records.retry) &&
    (budget.isStrict || records.firstOffset - last.firstOffset < budget.batchSize)
  if (continues) acquired[acquired.length - 1] = { ...last, lastOffset: records.lastOffset }
  else acquired.push(records)
}

export function abortedTest({
  abortedTransactions,
}: Pick<ReadResult, 'abortedTransactions'>): (batch: BatchView) => boolean {
  if (abortedTransactions === undefined) return () => false
  const byProducer = Map.groupBy(abortedTransactions, ({ producerId }): number => producerId)
  return (batch) =>
    batch.isTransactional &&
    (byProducer.get(batch.producerId) ?? []).some(
      ({ firstOffset, lastOffset }) => firstOffset <= batch.lastOffset && batch.baseOffset <= lastOffset,
    )
}

/**
 * A copy of a large uncompressed batch with only the planned records, if they are a small part of it. Otherwise a worker
 * that takes ten records at a time would receive the batch hundreds of times. Undefined: send the batch as it is.
 */
function cut(batch: BatchView, planned: readonly AcquiredRecords[]): Buffer | undefined {
  if (planned.length === 0 || batch.sizeBytes < minCutBytes || codecById(batch.codecId) !== 'none') return undefined
  const { firstOffset } = planned[0]!
  const { lastOffset } = planned.at(-1)!
  // A new CRC must not hide damage from the client.
  if (4 * (lastOffset - firstOffset + 1) > batch.recordCount || batch.computeCrc() !== batch.crc) return undefined
  const { recordBytes, baseTimestamp, maxTimestamp, hasDeleteHorizon, codecId } = batch
  let start = 0
  let end = 0
  let recordCount = 0
  try {
    for (const cursor = new RecordCursor(batch, recordBytes); cursor.next() && cursor.offset <= lastOffset;) {
      if (cursor.offset < firstOffset) continue
      if (recordCount++ === 0) start = cursor.start
      end = cursor.end
    }
  } catch (error) {
    if (error instanceof CorruptBatchError) return undefined
    throw error
  }
  if (recordCount === 0) return undefined
  const part = Buffer.concat([batch.bytes.subarray(0, batchHeaderBytes), recordBytes.subarray(start, end)])
  const sizeBytes = part.length
  new BatchView(part).stampFiltered({ sizeBytes, codecId, recordCount, baseTimestamp, maxTimestamp, hasDeleteHorizon })
  return part
}
