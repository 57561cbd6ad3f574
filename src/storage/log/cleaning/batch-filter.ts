import type { Offset } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import type { Offload } from '../../../foundation/platform/index.ts'
import {
  BatchTooLargeError,
  BatchView,
  batchHeaderBytes,
  CorruptBatchError,
  codecById,
  codecId,
  hasLinkedLz4Blocks,
  maxRebaseGrowthBytes,
  maxUnpackedBytes,
  openRecordBytesOff,
  parseControlRecord,
  RecordCursor,
  readRecords,
} from '../../../foundation/protocol/index.ts'
import { packRecords } from '../appends/repack.ts'
import type { CommittedBatches } from '../producers/producer-state.ts'
import type { AbortedIndex } from '../segments/aborted-index.ts'
import type { AbortedWindow } from './aborted-window.ts'
import type { CleanerPace } from './cleaner-pace.ts'
import type { OffsetMap } from './offset-map.ts'

/** Looking up a key costs about as much as copying so many bytes. */
export const recordUnits = 128
/** Timestamps and deltas up to here are exact when they are added. */
const maxExactTimestamp = 2 ** 50

/** The last offset of each key in the dirty part of the log, up to `latestOffset` inclusive. */
export interface DirtyKeys {
  readonly map: OffsetMap
  readonly latestOffset: Offset
}

/** Shared by the filters of one cleaning, because a transaction may span groups of segments. */
export interface CleanedTransactions {
  readonly aborted: AbortedWindow
  /** Producers with a transactional batch that was seen, and no marker yet. */
  readonly open: Set<number>
}

/** The batches that one cleaning has kept so far because it could not open them. */
export interface UnreadableBatches {
  count: number
  first?: { readonly offset: Offset; readonly reason: string }
}

/**
 * True if no later cleaning can open the batch either. A missing codec ends the cleaning instead: once it was installed, the
 * batch would count as cleaned although its keys were never compared.
 */
export function staysUnreadable(error: unknown): error is Error {
  return error instanceof CorruptBatchError || error instanceof BatchTooLargeError
}

export interface FilterOptions {
  readonly unreadable: UnreadableBatches
  readonly logStartOffset: Offset
  readonly keys: DirtyKeys
  readonly config: TopicConfig
  /** Undefined unless the producer may still write. */
  readonly committedBatchesOf: (producerId: number) => CommittedBatches | undefined
  /** End offset of the cleaning; exclusive. */
  readonly upTo: Offset
  /** Tombstones and markers from here on stay, because a follower has yet to copy them. */
  readonly deletionsKeptFrom: Offset
  /** New delete horizons count from `nowMs`. Old ones have passed by `expiryMs`, which is from `trustedNow`. */
  readonly nowMs: number
  readonly expiryMs: number
  readonly offload: Offload
  readonly pace: CleanerPace
  readonly signal: AbortSignal
}

/**
 * Decides which records survive the compaction of a log, from its first batch on:
 *
 * - A record goes when a later one has its key, or when it has none.
 * - A record without value (a tombstone) goes, too, once its batch's delete horizon has passed. The first cleaning that
 *   meets it writes the horizon into the batch: `delete.retention.ms` from then on, in which a reader that has seen an
 *   older record of the key can learn that it was deleted (KIP-534).
 * - Aborted records go at once and replace no others. Committed records are treated like any other.
 * - A marker and its entry in the aborted index stay as long as a cleaning meets a batch of the transaction. Then the entry
 *   goes, and the marker is treated like a tombstone. It is never emptied, because a follower needs its result.
 * - A batch that cannot be opened stays as it is. It may hold any key, so all later tombstones stay too.
 * - A batch keeps its offsets, and an empty one stays if it alone marks the end of the cleaned range, or if it is one of
 *   its producer's last five: a follower that copies the log may lead next, and get retries of the batches in flight. (Kafka
 *   keeps the last one, and refuses the others then.)
 */
export class BatchFilter {
  /** End of the last batch that lost a tombstone or marker to its delete horizon; exclusive. 0 if none did. */
  deletionsEnd: Offset = 0
  readonly #options: FilterOptions
  readonly #transactions: CleanedTransactions
  readonly #keptAborted: AbortedIndex

  /** `keptAborted` receives the index entries that stay. */
  constructor(options: FilterOptions, transactions: CleanedTransactions, keptAborted: AbortedIndex) {
    this.#options = options
    this.#transactions = transactions
    this.#keptAborted = keptAborted
  }

  /** The batch's replacement, valid until the view's bytes change; undefined if the batch goes. */
  async filter(view: BatchView): Promise<Buffer | undefined> {
    if (view.isTransactional && !view.isControl) this.#transactions.open.add(view.producerId)
    if (view.recordCount === 0) return this.#mustStay(view) ? view.bytes : undefined
    try {
      return await (view.isControl ? this.#filterMarker(view) : this.#filterRecords(view))
    } catch (error) {
      if (!staysUnreadable(error)) throw error
      const { unreadable, logStartOffset } = this.#options
      if (view.lastOffset >= logStartOffset) {
        unreadable.count++
        unreadable.first ??= { offset: view.baseOffset, reason: error.message }
      }
      return view.bytes
    }
  }

  async #filterRecords(view: BatchView): Promise<Buffer | undefined> {
    if (this.#transactions.aborted.find(view) !== undefined) return this.#mustStay(view) ? emptied(view) : undefined
    const recordBytes = await this.#unpack(view)
    const retained = new Uint8Array(view.recordCount)
    const found = await this.#choose(view, recordBytes, retained)
    if (found.count === 0) return this.#mustStay(view) ? emptied(view) : undefined
    const needsHorizon = found.hasTombstone && !view.hasDeleteHorizon
    const horizonMs = needsHorizon ? this.#horizon(view, found) : undefined
    // Releases up to 0.8 stored linked blocks, which would stop Java's consumers for good.
    const isLinked = codecById(view.codecId) === 'lz4' && hasLinkedLz4Blocks(view.recordBytes)
    if (found.count === view.recordCount && horizonMs === undefined && !isLinked) return view.bytes
    return await this.#rewrite(view, recordBytes, retained, found, horizonMs)
  }

  #unpack(view: BatchView): Promise<Buffer> {
    return openRecordBytesOff(view, maxUnpackedBytes, this.#options.offload)
  }

  async #choose(view: BatchView, recordBytes: Buffer, retained: Uint8Array): Promise<Retained> {
    const { keys, pace } = this.#options
    const { map, latestOffset } = keys
    const keepsTombstones = !this.#hasExpired(view) || this.#options.unreadable.count > 0
    const cursor = new RecordCursor(view, recordBytes)
    const found: Retained = { count: 0, sizeBytes: 0, hasTombstone: false, maxDelta: -Infinity, minDelta: Infinity }
    for (let i = 0; cursor.next(); i++) {
      const size = cursor.end - cursor.start
      const turn = pace.spend(recordUnits + size)
      if (turn !== undefined) await this.#resume(turn)
      if (cursor.offset <= latestOffset) {
        if (cursor.keyBytes < 0) continue
        if (map.get(cursor.bytes, cursor.keyStart, cursor.keyBytes) > cursor.offset) continue
        if (!cursor.hasValue && !keepsTombstones) {
          this.deletionsEnd = view.lastOffset + 1
          continue
        }
      }
      retained[i] = 1
      found.count++
      found.sizeBytes += size
      if (!cursor.hasValue) found.hasTombstone = true
      found.maxDelta = Math.max(found.maxDelta, cursor.timestampDelta)
      found.minDelta = Math.min(found.minDelta, cursor.timestampDelta)
    }
    return found
  }

  /** True if the tombstones or the marker of the batch may go. */
  #hasExpired(view: BatchView): boolean {
    const { expiryMs, deletionsKeptFrom } = this.#options
    return view.hasDeleteHorizon && expiryMs >= view.baseTimestamp && view.lastOffset < deletionsKeptFrom
  }

  #horizon(view: BatchView, { minDelta, maxDelta }: Retained): number | undefined {
    const horizonMs = this.#options.nowMs + this.#options.config.deleteRetentionMs
    const largest = Math.max(horizonMs, Math.abs(view.baseTimestamp), Math.abs(minDelta), Math.abs(maxDelta))
    // Without a horizon the tombstones stay, which is better than changing the producer's timestamps.
    return largest <= maxExactTimestamp ? horizonMs : undefined
  }

  /** A new batch of those records that are retained. */
  async #rewrite(
    view: BatchView,
    recordBytes: Buffer,
    retained: Uint8Array,
    found: Retained,
    horizonMs: number | undefined,
  ): Promise<Buffer> {
    const { config, offload, pace } = this.#options
    const baseTimestamp = horizonMs ?? view.baseTimestamp
    // Deltas count from the base timestamp. Readers ignore them with LogAppendTime.
    const shift = view.hasLogAppendTime ? 0 : view.baseTimestamp - baseTimestamp
    const growth = shift === 0 ? 0 : found.count * maxRebaseGrowthBytes
    const kept = Buffer.allocUnsafeSlow(found.sizeBytes + growth)
    const cursor = new RecordCursor(view, recordBytes)
    let end = 0
    for (let i = 0; cursor.next(); i++) {
      if (retained[i] === 0) continue
      const turn = pace.spend(cursor.end - cursor.start)
      if (turn !== undefined) await this.#resume(turn)
      end = cursor.copyTo(kept, end, shift)
    }
    const codec = codecById(view.codecId) ?? 'none'
    // A horizon makes the records longer, and the next cleaning must still be able to open them.
    if (codec !== 'none' && end > maxUnpackedBytes)
      return await this.#rewrite(view, recordBytes, retained, found, undefined)
    const packed = await packRecords(codec, kept.subarray(0, end), config, offload)
    const batch = headed(view, packed)
    new BatchView(batch).stampFiltered({
      sizeBytes: batch.length,
      codecId: codecId(codec),
      recordCount: found.count,
      baseTimestamp,
      maxTimestamp: view.hasLogAppendTime ? view.maxTimestamp : view.baseTimestamp + found.maxDelta,
      hasDeleteHorizon: horizonMs !== undefined || view.hasDeleteHorizon,
    })
    return batch
  }

  async #filterMarker(view: BatchView): Promise<Buffer | undefined> {
    const recordBytes = await this.#unpack(view)
    const [record] = readRecords(view, recordBytes)
    if (record === undefined || parseControlRecord(record) === undefined) return view.bytes
    if (this.#transactions.open.delete(view.producerId)) {
      const aborted = this.#transactions.aborted.find(view)
      if (aborted !== undefined) this.#keptAborted.append(aborted)
      return view.bytes
    }
    if (view.hasDeleteHorizon) {
      if (!this.#hasExpired(view) || this.#mustStay(view)) return view.bytes
      this.deletionsEnd = view.lastOffset + 1
      return undefined
    }
    const delta = record.timestamp - view.baseTimestamp
    const count = view.recordCount
    const all = { count, sizeBytes: recordBytes.length, hasTombstone: false, maxDelta: delta, minDelta: delta }
    const horizonMs = this.#horizon(view, all)
    if (horizonMs === undefined) return view.bytes
    return await this.#rewrite(view, recordBytes, new Uint8Array(count).fill(1), all, horizonMs)
  }

  #mustStay(view: BatchView): boolean {
    if (view.lastOffset + 1 === this.#options.upTo) return true
    if (view.producerId < 0) return false
    const producer = this.#options.committedBatchesOf(view.producerId)
    if (producer === undefined) return false
    const { producerEpoch, lastOffsets } = producer
    if (lastOffsets === undefined) return !view.isControl
    if (lastOffsets.length === 0) return view.isControl && view.producerEpoch === producerEpoch
    // Keeping an earlier transactional batch would keep its marker too.
    return view.isTransactional ? view.lastOffset === lastOffsets.at(-1) : lastOffsets.includes(view.lastOffset)
  }

  async #resume(turn: Promise<void>): Promise<void> {
    await turn
    this.#options.signal.throwIfAborted()
  }
}

/** Records of a batch that survive compaction. */
interface Retained {
  count: number
  sizeBytes: number
  hasTombstone: boolean
  maxDelta: number
  minDelta: number
}

/** A new batch with the header of `view`, to be stamped. */
function headed(view: BatchView, packed: Uint8Array): Buffer {
  const batch = Buffer.allocUnsafeSlow(batchHeaderBytes + packed.length)
  view.buffer.copy(batch, 0, view.position, view.position + batchHeaderBytes)
  batch.set(packed, batchHeaderBytes)
  return batch
}

/** The batch without its records. */
function emptied(view: BatchView): Buffer {
  const batch = headed(view, new Uint8Array())
  new BatchView(batch).stampFiltered({
    sizeBytes: batch.length,
    codecId: codecId('none'),
    recordCount: 0,
    baseTimestamp: -1,
    maxTimestamp: view.maxTimestamp,
    hasDeleteHorizon: false,
  })
  return batch
}
