import type { Offset } from '../../../foundation/base/index.ts'
import {
  BatchView,
  batchChecker,
  batchCrcFrom,
  batchHeaderBytes,
  checkBatchShape,
  crc32c,
} from '../../../foundation/protocol/index.ts'
import type { PooledFile } from './handle-pool.ts'
import type { ReadBuffers } from './read-buffers.ts'

const defaultChunkBytes = 1024 * 1024

export interface Scan {
  readonly file: Pick<PooledFile, 'read'>
  readonly buffers: ReadBuffers
  /** Position of the first batch. */
  readonly from: number
  /** End position of the scan; exclusive. */
  readonly to: number
  readonly verifyCrc: boolean
  /** Size of a read; 1 MiB by default. */
  readonly chunkBytes?: number | undefined
  /** The view is valid during the call. A batch larger than a read has only its header. False ends the scan after this batch. */
  visit(view: BatchView, position: number): boolean
}

export interface ScanEnd {
  /** End position of the last good batch. With a fault, the first bad batch begins here. */
  readonly endPosition: number
  /** The damage at `endPosition`. */
  readonly fault?: string
}

/**
 * Walks the batches of a file by their headers, in chunks through the thread pool: at most about a millisecond of the
 * event loop at a time. A damaged length causes no allocation; the CRC of a large batch is taken by chunks.
 */
export async function scanBatches(scan: Scan): Promise<ScanEnd> {
  const { file, to, chunkBytes = defaultChunkBytes } = scan
  const buffer = scan.buffers.borrow(Math.min(chunkBytes, Math.max(batchHeaderBytes, to - scan.from)))
  const { bytes } = buffer
  const view = new BatchView(bytes)
  try {
    let position = scan.from
    while (position < to) {
      const count = await file.read(bytes.subarray(0, Math.min(bytes.length, to - position)), position)
      const check = batchChecker(bytes, count)
      let at = 0
      while (position + at < to) {
        const rest = to - position - at
        if (rest < batchHeaderBytes) return { endPosition: position + at, fault: 'truncated' }
        if (count - at < batchHeaderBytes) break
        const shape = checkBatchShape(bytes, at, at + rest)
        if (shape !== 'ok') return { endPosition: position + at, fault: shape }
        view.moveTo(bytes, at)
        const { sizeBytes } = view
        if (view.lastOffsetDelta < 0) return { endPosition: position + at, fault: 'offset delta' }
        if (at + sizeBytes <= count) {
          if (scan.verifyCrc && check(at) !== 'ok') return { endPosition: position + at, fault: 'crc' }
          if (!scan.visit(view, position + at)) return { endPosition: position + at + sizeBytes }
          at += sizeBytes
          continue
        }
        if (sizeBytes <= bytes.length) break
        if (scan.verifyCrc && (await crcOfLarge(scan, position + at, sizeBytes)) !== view.crc) {
          return { endPosition: position + at, fault: 'crc' }
        }
        if (!scan.visit(view, position + at)) return { endPosition: position + at + sizeBytes }
        at += sizeBytes
        break
      }
      if (at === 0) return { endPosition: position, fault: 'truncated' }
      position += at
    }
    return { endPosition: position }
  } finally {
    buffer.release()
  }
}

/**
 * The fault of a batch whose offsets don't lie from `nextOffset` up to `endOffset`, exclusive. No CRC covers a base offset,
 * and indexes and producer state rely on rising offsets, so every reader of a segment makes this check.
 */
export function offsetFaultOf(
  baseOffset: Offset,
  lastOffset: Offset,
  nextOffset: Offset,
  endOffset: Offset,
): 'offset goes back' | 'offset jumps' | undefined {
  if (baseOffset < nextOffset) return 'offset goes back'
  return lastOffset >= endOffset ? 'offset jumps' : undefined
}

async function crcOfLarge(scan: Scan, position: number, sizeBytes: number): Promise<number> {
  const { chunkBytes = defaultChunkBytes } = scan
  const buffer = scan.buffers.borrow(chunkBytes)
  try {
    let crc = 0
    let at = position + batchCrcFrom
    const end = position + sizeBytes
    while (at < end) {
      const count = await scan.file.read(buffer.bytes.subarray(0, Math.min(chunkBytes, end - at)), at)
      if (count === 0) return -1
      crc = crc32c(buffer.bytes.subarray(0, count), crc)
      at += count
    }
    return crc
  } finally {
    buffer.release()
  }
}
