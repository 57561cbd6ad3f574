/**
 * Slice format 2: whole batches of one leader epoch, a table, and the footer. A block is a run of whole batches, and the unit
 * of a download. The table, in big-endian numbers:
 *
 *     int32   leader epoch of the record before the slice; -1 if unknown
 *     uint32  number of blocks
 *     for each block:
 *       int64   end offset, exclusive
 *       uint32  size
 *       int64   largest timestamp; -1 without one
 *       uint32  CRC-32C. A batch's own CRC does not cover its offset
 *     the aborted transactions that overlap the slice, as in a `.txnindex`
 *     uint8   1: the timestamps are those of the records, not only of the headers. Releases up to 0.7 omit and ignore it
 *
 * The blocks depend only on the batches, so two leaders that write the same key write the same blocks.
 */
import { type Offset, ownCopy } from '../../foundation/base/index.ts'
import type { Platform } from '../../foundation/platform/index.ts'
import { type BatchView, crc32c, int64At, setInt64 } from '../../foundation/protocol/index.ts'
import { AbortedIndex, type AbortedTransaction, checkedTimestampOf, largestTimestampOf } from '../log/index.ts'
import { damageError, formatError } from './errors.ts'
import type { SliceObject } from './keys.ts'
import { decodeFooter, encodeFooter, footerBytes } from './slices/index.ts'

const version = 2
const headerBytes = 8
const blockEntryBytes = 24

export interface Block {
  /** Exclusive. */
  readonly endOffset: Offset
  readonly position: number
  readonly sizeBytes: number
  readonly maxTimestamp: number
  readonly crc: number
}

export interface SliceTable {
  readonly previousEpoch: number
  readonly blocks: readonly Block[]
  readonly aborted: AbortedIndex
  readonly hasCheckedTimestamps: boolean
}

/** Gathers the batches of one slice. */
export class SliceWriter {
  /** The size of the batches. */
  sizeBytes = 0
  readonly #blockBytes: number
  readonly #chunks: Buffer[] = []
  readonly #blocks: { -readonly [Field in keyof Block]: Block[Field] }[] = []
  /** By the offset of the marker. */
  readonly #aborted = new Map<Offset, AbortedTransaction>()

  constructor(blockBytes: number) {
    this.#blockBytes = blockBytes
  }

  /** The end of the last batch. */
  get endOffset(): Offset {
    return this.#blocks.at(-1)?.endOffset ?? -1
  }

  get maxTimestamp(): number {
    return this.#blocks.reduce((largest, { maxTimestamp }) => Math.max(largest, maxTimestamp), -1)
  }

  /** Copies the batches from the position of `view` on, as long as `accepts` them. False if it has refused one. */
  add(view: BatchView, accepts: (batch: BatchView) => boolean): boolean {
    const { buffer } = view
    let block = this.#blocks.at(-1)
    let [start, end] = [view.position, view.position]
    const copy = () => {
      if (block === undefined || end === start) return
      const chunk = ownCopy(buffer.subarray(start, end))
      this.#chunks.push(chunk)
      block.crc = crc32c(chunk, block.crc)
      start = end
    }
    for (; end < buffer.length && accepts(view.moveTo(buffer, end)); end += view.sizeBytes) {
      if (block === undefined || block.sizeBytes + view.sizeBytes > this.#blockBytes) {
        copy()
        block = { endOffset: 0, position: this.sizeBytes, sizeBytes: 0, maxTimestamp: -1, crc: 0 }
        this.#blocks.push(block)
      }
      block.endOffset = view.lastOffset + 1
      block.sizeBytes += view.sizeBytes
      block.maxTimestamp = Math.max(block.maxTimestamp, largestTimestampOf(view))
      this.sizeBytes += view.sizeBytes
    }
    copy()
    return end === buffer.length
  }

  /** Takes the timestamps from the records, for batches whose headers may be wrong. */
  async checkTimestamps(platform: Pick<Platform, 'offload' | 'timers'>): Promise<void> {
    let position = 0
    for (const chunk of this.#chunks) {
      const block = this.#blocks.findLast((each) => each.position <= position)!
      block.maxTimestamp = Math.max(block.maxTimestamp, await checkedTimestampOf(chunk, platform))
      position += chunk.length
    }
  }

  addAborted(transactions: readonly AbortedTransaction[]): void {
    for (const transaction of transactions) this.#aborted.set(transaction.lastOffset, transaction)
  }

  /** The whole object. */
  finish(previousEpoch: number): Buffer[] {
    const blocks = Buffer.alloc(headerBytes + this.#blocks.length * blockEntryBytes)
    blocks.writeInt32BE(previousEpoch, 0)
    blocks.writeUInt32BE(this.#blocks.length, 4)
    for (const [index, block] of this.#blocks.entries()) {
      const at = headerBytes + index * blockEntryBytes
      setInt64(blocks, at, block.endOffset)
      blocks.writeUInt32BE(block.sizeBytes, at + 8)
      setInt64(blocks, at + 12, block.maxTimestamp)
      blocks.writeUInt32BE(block.crc, at + 20)
    }
    const aborted = new AbortedIndex()
    for (const transaction of [...this.#aborted.values()].sort((a, b) => a.lastOffset - b.lastOffset)) {
      if (transaction.firstOffset < this.endOffset) aborted.append(transaction)
    }
    const table = ownCopy(blocks, aborted.bytes, Buffer.of(1))
    return [...this.#chunks, table, encodeFooter({ version, position: this.sizeBytes, crc: crc32c(table) })]
  }
}

/** The position of the table, from the last bytes of a slice. Throws `RemoteStorageError`. */
export function tablePositionOf(key: string, slice: SliceObject, tail: Buffer): number {
  const footer = decodeFooter(tail)
  if (footer === undefined) throw damageError(key, 'it has no footer, so it may have been cut short')
  if (footer.version !== version) throw formatError(key, 'slice', footer.version, version)
  if (footer.position + headerBytes + footerBytes > slice.sizeBytes)
    throw damageError(key, 'its footer points beyond its end')
  return footer.position
}

/** `bytes` are the table and the footer. Throws `RemoteStorageError`. */
export function decodeTable(key: string, slice: SliceObject, bytes: Buffer): SliceTable {
  const table = bytes.subarray(0, -footerBytes)
  if (crc32c(table) !== decodeFooter(bytes)?.crc) throw damageError(key, 'the checksum of its table is wrong')
  const abortedAt = headerBytes + table.readUInt32BE(4) * blockEntryBytes
  const blocks: Block[] = []
  for (let [at, position] = [headerBytes, 0]; at < abortedAt; at += blockEntryBytes) {
    const [endOffset, maxTimestamp] = [int64At(table, at), int64At(table, at + 12)]
    const sizeBytes = table.readUInt32BE(at + 8)
    blocks.push({ endOffset, position, sizeBytes, maxTimestamp, crc: table.readUInt32BE(at + 20) })
    position += sizeBytes
  }
  if (blocks.at(-1)?.endOffset !== slice.endOffset) throw damageError(key, 'it holds other offsets than its name says')
  const aborted = new AbortedIndex(ownCopy(table.subarray(abortedAt)))
  const hasCheckedTimestamps = table[abortedAt + aborted.bytes.length] === 1
  return { previousEpoch: table.readInt32BE(0), blocks, aborted, hasCheckedTimestamps }
}

/** Returns `bytes`. Throws `RemoteStorageError` unless they are the block. */
export function checkedBlock(key: string, block: Block, bytes: Buffer): Buffer {
  if (bytes.length === block.sizeBytes && crc32c(bytes) === block.crc) return bytes
  throw damageError(key, `the checksum of its block at byte ${block.position} is wrong`)
}
