import type { LeaderEpoch, Offset } from '../../foundation/base/index.ts'
import type { Offload, Pacer } from '../../foundation/platform/index.ts'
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
} from '../../foundation/protocol/index.ts'
import { AbortedRanges, type ReadOptions } from '../../storage/log/index.ts'
import type { ProducerRef } from '../coordinators/runtime/index.ts'
import type { Partition } from '../replication/index.ts'
import { DeliveryError } from './delivery-error.ts'
import { idOf, type RecordId } from './id-table.ts'
import { LaterTombstones } from './later-tombstones.ts'
import { SeenKeys } from './seen-keys.ts'

/** Records by offset. One in a damaged batch has the error instead. */
export type Contents = Map<Offset, (RecordContent & { readonly appendedAtMs: number }) | CorruptBatchError>

const readBytes = 256 * 1024
/** A round's tombstones are one large batch, of which a read of `readBytes` would get only one. */
const loadBytes = 1024 * 1024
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
  readonly #pace: Pacer
  #settledOffset: Offset = 0
  #scannedOffset: Offset = 0
  /** The last offset of each id between the cursors, ascending. */
  readonly #unsettled = new Map<RecordId, Offset>()
  /** Undefined once the log has been read to its end. */
  #seenKeys: SeenKeys | undefined = new SeenKeys()

  constructor(replica: Partition, offload: Offload, pace: Pacer) {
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

  /**
   * Passes the committed records up to the last stable offset to `apply`, each once. It may leave out a record that a tombstone
   * below that offset deletes, and a tombstone that deletes nothing.
   */
  async readSettled(apply: (key: Buffer, record: KafkaRecord) => void): Promise<void> {
    const { lastStableOffset: endOffset, isEndKnown } = this.#replica
    const isLoading = this.#seenKeys !== undefined
    const maxBytes = isLoading ? loadBytes : readBytes
    const tombstones = isLoading ? await this.#readUncleanedTombstones(endOffset) : undefined
    while (this.#settledOffset < endOffset) {
      const range = { fetchOffset: this.#settledOffset, endOffset, maxBytes, withAborted: true }
      this.#settledOffset = await this.#read(range, async (batch) => {
        if (this.#pace.isSpent) await this.#pace.nextTurn()
        const recordBytes = await this.#open(batch)
        if (this.#seenKeys?.passesOver(recordBytes)) return
        for (const cursor = new RecordCursor(batch, recordBytes); nextToApply(cursor, tombstones, this.#seenKeys);) {
          const { key, value, headers } = cursor.content()
          apply(key!, { offset: cursor.offset, timestamp: cursor.timestamp, key, value, headers })
          if (this.#pace.isSpent) await this.#pace.nextTurn()
        }
      })
    }
    if (isEndKnown) this.#seenKeys = undefined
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

  get hasUnsettled(): boolean {
    return this.#unsettled.size > 0
  }

  /** The records at these ascending offsets. Compaction may have removed some. With `isKeyEnough` they lack value and headers. */
  async recordsAt(offsets: Float64Array, { isKeyEnough = false } = {}): Promise<Contents> {
    const found: Contents = new Map()
    for (let next = 0; next < offsets.length;) {
      const isAlone = (offsets[next + 1] ?? Number.POSITIVE_INFINITY) - offsets[next]! > nearOffsets
      const maxBytes = isAlone ? singleReadBytes : readBytes
      const range = { fetchOffset: offsets[next]!, endOffset: this.#settledOffset, maxBytes }
      const nextOffset = await this.#read(range, async (batch) => {
        const first = next
        while (offsets[next]! <= batch.lastOffset) next++
        if (next > first) await this.#copy(batch, offsets.subarray(first, next), found, isKeyEnough)
      })
      while (offsets[next]! < nextOffset) next++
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

  /** Appends batches outside of a transaction, in this turn. */
  appendPlain(batches: readonly (readonly RecordInput[])[]): void {
    this.#requireLed()
    for (const records of batches) {
      const result = this.#replica.appendNow(buildBatch({ records }))
      if (!result.ok) throw new DeliveryError("The schedule topic refuses the scheduler's records", result)
    }
  }

  async #readUncleanedTombstones(endOffset: Offset): Promise<LaterTombstones> {
    const tombstones = new LaterTombstones()
    let fetchOffset = Math.max(this.#settledOffset, this.#replica.log.cleanedOffset)
    while (fetchOffset < endOffset && !tombstones.isFull) {
      fetchOffset = await this.#read(
        { fetchOffset, endOffset, maxBytes: loadBytes, withAborted: true },
        async (batch) => {
          if (this.#pace.isSpent) await this.#pace.nextTurn()
          // Every delivery is a transaction. The other batches are mostly new records, which would be unpacked twice.
          if (batch.isTransactional) tombstones.addAll(new RecordCursor(batch, await this.#open(batch)))
        },
      )
    }
    return tombstones
  }

  async #scan(endOffset: Offset, isPaced: boolean): Promise<void> {
    while (this.#scannedOffset < endOffset) {
      const range = { fetchOffset: this.#scannedOffset, endOffset, maxBytes: readBytes }
      this.#scannedOffset = await this.#read(range, async (batch) => {
        const recordBytes = isPaced ? await this.#open(batch) : openRecordBytes(batch, maxUnpackedBytes)
        for (const cursor = new RecordCursor(batch, recordBytes); cursor.next(false);) {
          const { keyStart, keyBytes, offset } = cursor
          if (keyBytes < 0) continue
          const id = idOf(recordBytes.subarray(keyStart, keyStart + keyBytes))
          this.#unsettled.delete(id)
          this.#unsettled.set(id, offset)
          if (isPaced && this.#pace.isSpent) await this.#pace.nextTurn()
        }
      })
    }
  }

  async #copy(batch: BatchView, offsets: Float64Array, found: Contents, isKeyEnough: boolean) {
    try {
      const cursor = new RecordCursor(batch, await this.#open(batch))
      for (let next = 0; next < offsets.length && cursor.next(false);) {
        while (offsets[next]! < cursor.offset) next++
        if (offsets[next] !== cursor.offset) continue
        const content = isKeyEnough ? keyOnly(cursor) : cursor.copyContent()
        found.set(offsets[next++]!, { ...content, appendedAtMs: cursor.timestamp })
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

  /** Reads once, and passes on the batches of records, without those known as aborted. Resolves with the next offset. */
  async #read(range: Omit<ReadOptions, 'minOneBatch'>, use: (batch: BatchView) => Promise<void>): Promise<Offset> {
    this.#requireLed()
    const { log } = this.#replica
    const fetchOffset = Math.max(range.fetchOffset, log.logStartOffset)
    const read = await log.read({ ...range, fetchOffset, minOneBatch: true })
    if ('outOfRange' in read) throw new DeliveryError('The schedule topic was truncated')
    const aborted = new AbortedRanges(read.abortedTransactions)
    // Nothing is read if compaction has removed all batches up to the end.
    let nextOffset = range.endOffset
    try {
      for (const chunk of read.chunks) {
        const batch = new BatchView(chunk)
        for (let at = 0; at < chunk.length; at += batch.sizeBytes) {
          nextOffset = batch.moveTo(chunk, at).lastOffset + 1
          if (!batch.isControl && aborted.find(batch) === undefined) await use(batch)
        }
      }
    } finally {
      read.release()
    }
    return nextOffset
  }

  #requireLed(): void {
    if (!this.isLed) throw new DeliveryError('This broker no longer leads the partition')
  }
}

function keyOnly(cursor: RecordCursor): RecordContent {
  const { key } = cursor.content()
  return { key: key && Buffer.from(key), value: null, headers: [] }
}

/** A function of its own, because V8 optimizes this loop sooner than one in an async function. */
function nextToApply(
  cursor: RecordCursor,
  tombstones: LaterTombstones | undefined,
  seenKeys: SeenKeys | undefined,
): boolean {
  // `content` checks the headers of a record that is applied.
  while (cursor.next(false)) {
    // A topic may have had records without a key before it became a schedule topic.
    if (cursor.keyBytes < 0 || tombstones?.deletes(cursor)) continue
    if (seenKeys?.matters(cursor) !== false) return true
  }
  return false
}
