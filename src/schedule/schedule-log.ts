import type { LeaderEpoch, Offset } from '../base/index.ts'
import type { ProducerRef } from '../coordinator-runtime/index.ts'
import { AbortedRanges } from '../log/index.ts'
import type { Offload } from '../platform/index.ts'
import {
  BatchView,
  buildBatch,
  CorruptBatchError,
  type KafkaRecord,
  maxUnpackedBytes,
  openRecordBytes,
  openRecordBytesOff,
  type RecordContent,
  RecordCursor,
  type RecordInput,
  readRecords,
} from '../protocol/index.ts'
import type { Partition } from '../replication/index.ts'
import { DeliveryError } from './delivery-error.ts'
import type { Pace } from './pace.ts'
import { idOf, type RecordId } from './pending-records.ts'

const readBytes = 256 * 1024
/** For a wanted record that has no other within `nearOffsets`. */
const singleReadBytes = 4096
const nearOffsets = 64
/** Producers may append faster than a paced scan reads. So the scan after these does not yield. */
const pacedScans = 2

/**
 * A partition of a schedule topic, for one leader epoch. Two cursors follow it. The records below `settledOffset` are
 * committed or aborted, and the scheduler has seen them. Of the records from there to the end, it knows only the ids.
 */
export class ScheduleLog {
  readonly #replica: Partition
  readonly #leaderEpoch: LeaderEpoch
  readonly #offload: Offload
  readonly #pace: Pace
  #settledOffset: Offset = 0
  #scannedOffset: Offset = 0
  /** The last offset of each id between the cursors, ascending. */
  readonly #unsettled = new Map<RecordId, Offset>()

  constructor(replica: Partition, offload: Offload, pace: Pace) {
    this.#replica = replica
    this.#leaderEpoch = replica.leaderEpoch
    this.#offload = offload
    this.#pace = pace
  }

  get isLed(): boolean {
    return this.#replica.isLeader && this.#replica.leaderEpoch === this.#leaderEpoch
  }

  /** Exclusive. */
  get settledOffset(): Offset {
    return this.#settledOffset
  }

  /** Passes the committed records up to the last stable offset to `apply`, each once. */
  async readSettled(apply: (id: RecordId, record: KafkaRecord) => void): Promise<void> {
    const endOffset = this.#replica.lastStableOffset
    while (this.#settledOffset < endOffset) {
      const { batches, aborted, nextOffset } = await this.#read(this.#settledOffset, endOffset, readBytes, true)
      for (const batch of batches) {
        if (batch.isControl || aborted.find(batch) !== undefined) continue
        for (const record of readRecords(batch, await this.#open(batch))) {
          // A topic may have had records without a key before it became a schedule topic.
          if (record.key !== null) apply(idOf(record.key), record)
          if (this.#pace.isSpent) await this.#pace.nextTurn()
        }
      }
      this.#settledOffset = nextOffset
    }
    for (const [id, offset] of this.#unsettled) {
      if (offset >= this.#settledOffset) break
      this.#unsettled.delete(id)
    }
  }

  /** Runs `act` in a turn in which `isUnsettled` covers the whole log. */
  async atLogEnd<T>(act: () => T): Promise<T> {
    this.#scannedOffset = Math.max(this.#scannedOffset, this.#settledOffset)
    for (let scans = 0; this.#scannedOffset < this.#replica.log.logEndOffset; scans++) {
      await this.#scan(this.#replica.log.logEndOffset, scans < pacedScans)
    }
    this.#requireLed()
    return act()
  }

  /** True if a record of the id lies at or above `settledOffset`. */
  isUnsettled(id: RecordId): boolean {
    return this.#unsettled.has(id)
  }

  /** The records at these ascending offsets. Compaction may have removed some. A damaged batch gives its error. */
  async recordsAt(offsets: readonly Offset[]): Promise<Map<Offset, RecordContent | CorruptBatchError>> {
    const found = new Map<Offset, RecordContent | CorruptBatchError>()
    for (let next = 0; next < offsets.length; ) {
      const isAlone = (offsets[next + 1] ?? Number.POSITIVE_INFINITY) - offsets[next]! > nearOffsets
      const read = await this.#read(offsets[next]!, this.#settledOffset, isAlone ? singleReadBytes : readBytes)
      for (const batch of read.batches) {
        const first = next
        while (offsets[next]! <= batch.lastOffset) next++
        if (next > first && !batch.isControl) await this.#copy(batch, offsets.slice(first, next), found)
      }
      while (offsets[next]! < read.nextOffset) next++
      if (this.#pace.isSpent) await this.#pace.nextTurn()
    }
    return found
  }

  /** Appends batches to the producer's transaction, in this turn. Resolves when they are replicated. */
  async append(batches: readonly (readonly RecordInput[])[], producer: ProducerRef): Promise<void> {
    this.#requireLed()
    for (const records of batches) {
      const batch = buildBatch({ records, ...producer, baseSequence: 0, transactional: true })
      const result = this.#replica.appendNow(batch)
      if (!result.ok) throw new DeliveryError('The schedule topic refuses the tombstones', result)
    }
    const outcome = await this.#replica.waitCommitted(this.#replica.log.logEndOffset)
    if (outcome !== 'reached') throw new DeliveryError('The tombstones were not replicated', { reason: outcome })
  }

  async #scan(endOffset: Offset, isPaced: boolean): Promise<void> {
    while (this.#scannedOffset < endOffset) {
      const { batches, nextOffset } = await this.#read(this.#scannedOffset, endOffset, readBytes)
      for (const batch of batches) {
        if (batch.isControl) continue
        const recordBytes = isPaced ? await this.#open(batch) : openRecordBytes(batch, maxUnpackedBytes)
        for (const { key, offset } of readRecords(batch, recordBytes)) {
          if (key === null) continue
          const id = idOf(key)
          this.#unsettled.delete(id)
          this.#unsettled.set(id, offset)
          if (isPaced && this.#pace.isSpent) await this.#pace.nextTurn()
        }
      }
      this.#scannedOffset = nextOffset
    }
  }

  async #copy(batch: BatchView, offsets: readonly Offset[], found: Map<Offset, RecordContent | CorruptBatchError>) {
    try {
      const cursor = new RecordCursor(batch, await this.#open(batch))
      for (let next = 0; next < offsets.length && cursor.next(); ) {
        while (offsets[next]! < cursor.offset) next++
        if (offsets[next] !== cursor.offset) continue
        found.set(offsets[next++]!, cursor.copyContent())
        if (this.#pace.isSpent) await this.#pace.nextTurn()
      }
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
      for (const offset of offsets) found.set(offset, error)
    }
  }

  /** A delivery gets a new CRC, which would hide damage from the consumer. */
  async #open(batch: BatchView): Promise<Buffer> {
    if (batch.computeCrc() !== batch.crc) {
      throw new CorruptBatchError(`The batch at offset ${batch.baseOffset} has a wrong CRC`)
    }
    return await openRecordBytesOff(batch, maxUnpackedBytes, this.#offload)
  }

  /** The batches are copies, since a paced reader keeps them over several turns. */
  async #read(fromOffset: Offset, endOffset: Offset, maxBytes: number, withAborted = false) {
    this.#requireLed()
    const { log } = this.#replica
    const fetchOffset = Math.max(fromOffset, log.logStartOffset)
    const read = await log.read({ fetchOffset, endOffset, maxBytes, minOneBatch: true, withAborted })
    if ('outOfRange' in read) throw new DeliveryError('The schedule topic was truncated')
    const bytes = Buffer.concat(read.chunks)
    read.release()
    const batches: BatchView[] = []
    for (let at = 0; at < bytes.length; at += batches.at(-1)!.sizeBytes) batches.push(new BatchView(bytes, at))
    // Nothing is read if compaction has removed all batches up to the end.
    const nextOffset = batches.length === 0 ? endOffset : batches.at(-1)!.lastOffset + 1
    return { batches, aborted: new AbortedRanges(read.abortedTransactions), nextOffset }
  }

  #requireLed(): void {
    if (!this.isLed) throw new DeliveryError('This broker no longer leads the partition')
  }
}
