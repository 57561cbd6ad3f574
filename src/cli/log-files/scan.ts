import { type FileHandle, open } from 'node:fs/promises'
import { BatchView, batchHeaderBytes } from '../../foundation/protocol/index.ts'
import { ReadBuffers, type Scan, scanBatches } from '../../storage/log/index.ts'

/** A batch where it lies in a segment. */
export interface ScannedBatch {
  /** File position of the batch's first byte. */
  readonly position: number
  /** The whole batch where `isWhole`, else its header; valid until the scan goes on. */
  readonly view: BatchView
  /** False for one that is too large to be held in memory: its CRC was taken by parts. */
  readonly isWhole: boolean
  readonly crc: 'ok' | 'wrong'
}

export interface ScanEnd {
  /** End position of the last batch. Any later bytes are unreadable. */
  readonly endPosition: number
  readonly fileBytes: number
  readonly fault: ScanFault | undefined
}

/**
 * - `truncated`: the file ends within a batch
 * - `zeros`: nothing but zero bytes follow: room that was taken in advance, or a torn write
 * - `format`: what follows is in a format before Kafka 0.11, or no batch at all
 * - `length`: a batch that claims to be shorter than its header, or to end before it begins
 */
export type ScanFault = 'truncated' | 'zeros' | 'format' | 'length'

const chunkBytes = 1024 * 1024
/** A larger batch isn't held in memory as a whole; brokers take up to 1 MiB by default. */
const maxHeldBytes = 64 * 1024 * 1024
/** Batches are handed out in runs of about this size. */
const runBytes = 4 * chunkBytes

type Source = Pick<Scan, 'file' | 'buffers'>

/**
 * Reads a segment from front to back with the broker's scanner. Unlike the broker it goes on behind a batch with a wrong CRC,
 * because the length still leads to the next batch.
 */
export async function* scanSegment(
  path: string,
  onRead: (bytes: number) => void = () => undefined,
): AsyncGenerator<readonly ScannedBatch[], ScanEnd, undefined> {
  const handle = await open(path, 'r')
  try {
    const fileBytes = (await handle.stat()).size
    const source: Source = {
      file: { read: async (target, position) => (await handle.read(target, 0, target.length, position)).bytesRead },
      buffers: new ReadBuffers({ maxIdleBytes: runBytes }),
    }
    for (let position = 0; position < fileBytes;) {
      const { batches, endPosition, fault } = await readRun(source, position, fileBytes)
      onRead(endPosition - position)
      if (batches.length > 0) yield batches
      if (fault !== undefined) {
        return { endPosition, fileBytes, fault: (await isZero(handle, endPosition, fileBytes)) ? 'zeros' : fault }
      }
      position = endPosition
    }
    return { endPosition: fileBytes, fileBytes, fault: undefined }
  } finally {
    await handle.close()
  }
}

interface Run extends Omit<ScanEnd, 'fileBytes'> {
  readonly batches: readonly ScannedBatch[]
}

async function readRun(source: Source, from: number, to: number): Promise<Run> {
  const positions: number[] = []
  let heldEnd = from
  const end = await scanBatches({
    ...source,
    from,
    to,
    verifyCrc: false,
    visit({ sizeBytes }, position) {
      positions.push(position)
      heldEnd = position + (sizeBytes <= maxHeldBytes ? sizeBytes : batchHeaderBytes)
      return position + sizeBytes - from < runBytes
    },
  })
  const bytes = Buffer.allocUnsafeSlow(heldEnd - from)
  const batches: ScannedBatch[] = []
  // A running broker may truncate the file between the two reads.
  if ((await source.file.read(bytes, from)) < bytes.length) return { batches, endPosition: from, fault: 'truncated' }
  for (const position of positions) {
    const view = new BatchView(bytes, position - from)
    if (view.baseOffset < 0) return { batches, endPosition: position, fault: 'length' }
    const isWhole = view.sizeBytes <= maxHeldBytes
    const isIntact = isWhole
      ? view.computeCrc() === view.crc
      : (await scanBatches({ ...source, from: position, to, verifyCrc: true, visit: () => false })).fault === undefined
    batches.push({ position, view, isWhole, crc: isIntact ? 'ok' : 'wrong' })
  }
  return { batches, endPosition: end.endPosition, fault: faultOf(end.fault) }
}

function faultOf(fault: string | undefined): ScanFault | undefined {
  if (fault === undefined || fault === 'truncated') return fault
  return fault === 'magic' ? 'format' : 'length'
}

async function isZero(file: FileHandle, from: number, to: number): Promise<boolean> {
  const buffer = Buffer.allocUnsafeSlow(chunkBytes)
  for (let at = from; at < to;) {
    const { bytesRead } = await file.read(buffer, 0, Math.min(chunkBytes, to - at), at)
    if (bytesRead === 0) break
    if (buffer.subarray(0, bytesRead).some((byte) => byte !== 0)) return false
    at += bytesRead
  }
  return true
}
