/**
 * `.snapshot`, in Kafka's format: version int16 = 1, crc uint32 (CRC-32C of the rest), then an array of entries: producer
 * id int64, epoch int16, last sequence int32, last offset int64, offset delta int32, timestamp int64, coordinator epoch
 * int32, first offset of the open transaction int64 (-1: none). A producer has an entry for each batch that is remembered of
 * it, the newest last. Kafka's reader keeps only the last.
 *
 * A file may have millions of entries, so it is written and read in chunks.
 */
import type { Offset, ProducerEpoch, ProducerId } from '../../../foundation/base/index.ts'
import { type Files, openIfExists } from '../../../foundation/platform/index.ts'
import { crc32c, int16At, int32At, int64At, setInt16, setInt32, setInt64 } from '../../../foundation/protocol/index.ts'
import type { FilePiece } from '../segments/handle-pool.ts'

/** An entry for one remembered batch. Field order is the file's. */
export interface ProducerEntry {
  readonly producerId: ProducerId
  readonly producerEpoch: ProducerEpoch
  /** -1 when no batch is remembered. */
  readonly lastSequence: number
  readonly lastOffset: Offset
  readonly offsetDelta: number
  readonly timestamp: number
  readonly coordinatorEpoch: number
  readonly currentTxnFirstOffset: Offset
}

/** The most that is read as a whole. */
export const maxSnapshotBytes = 1024 * 1024 * 1024
/** version int16, crc uint32, count int32. */
const headerBytes = 10
const entryBytes = 46
/** The CRC covers all bytes after it. */
const checkedFrom = 6
/** Entries that are handled in one turn of the event loop. */
export const entriesPerChunk = 5000
const chunkBytes = entriesPerChunk * entryBytes

/** Encodes a file of `entryCount` entries. The header of a large one comes last, so that a partial file is never valid. */
export function* snapshotPieces(entryCount: number, entries: Iterable<ProducerEntry>): Generator<FilePiece> {
  if (entryCount <= entriesPerChunk) return yield { position: 0, bytes: encodeProducerSnapshot([...entries]) }
  const header = headerOf(entryCount)
  const chunk = Buffer.allocUnsafeSlow(chunkBytes)
  let crc = crc32c(header.subarray(checkedFrom))
  let position = headerBytes
  let at = 0
  for (const entry of entries) {
    if (at === chunkBytes) {
      crc = crc32c(chunk, crc)
      yield { position, bytes: chunk }
      position += at
      at = 0
    }
    setEntry(chunk, at, entry)
    at += entryBytes
  }
  header.writeUInt32BE(crc32c(chunk.subarray(0, at), crc), 2)
  yield { position, bytes: chunk.subarray(0, at) }
  yield { position: 0, bytes: header }
}

/** Visits the entries of a file. Returns false if it is missing, damaged or partial; the visited entries are then void. */
export async function readProducerSnapshot(
  files: Files,
  path: string,
  visit: (entry: ProducerEntry) => void,
): Promise<boolean> {
  const file = await openIfExists(files, path)
  if (file === undefined) return false
  try {
    const sizeBytes = file.sizeSync()
    const buffer = Buffer.allocUnsafe(Math.min(sizeBytes, headerBytes + chunkBytes))
    if ((await file.read(buffer, 0)) < buffer.length || !fitsSize(buffer, sizeBytes)) return false
    let crc = crc32c(buffer.subarray(checkedFrom, headerBytes))
    let chunk = buffer.subarray(headerBytes)
    for (let position = buffer.length; ; position += chunk.length) {
      crc = crc32c(chunk, crc)
      if (position === sizeBytes && crc !== buffer.readUInt32BE(2)) return false
      for (let at = 0; at < chunk.length; at += entryBytes) visit(entryAt(chunk, at))
      if (position === sizeBytes) return true
      chunk = chunk.subarray(0, sizeBytes - position)
      if ((await file.read(chunk, position)) < chunk.length) return false
    }
  } finally {
    file.closeSync()
  }
}

export function encodeProducerSnapshot(entries: readonly ProducerEntry[]): Buffer {
  const bytes = Buffer.concat([headerOf(entries.length)], headerBytes + entries.length * entryBytes)
  for (const [index, entry] of entries.entries()) setEntry(bytes, headerBytes + index * entryBytes, entry)
  bytes.writeUInt32BE(crc32c(bytes.subarray(checkedFrom)), 2)
  return bytes
}

/** Returns undefined for a damaged or partial snapshot, which then counts as missing. */
export function decodeProducerSnapshot(bytes: Buffer): ProducerEntry[] | undefined {
  return isSoundSnapshot(bytes) ? [...entriesOf(bytes)] : undefined
}

export function isSoundSnapshot(bytes: Buffer): boolean {
  return fitsSize(bytes, bytes.length) && bytes.readUInt32BE(2) === crc32c(bytes.subarray(checkedFrom))
}

/** The entries of a sound snapshot. */
export function* entriesOf(bytes: Buffer): Generator<ProducerEntry> {
  for (let at = headerBytes; at < bytes.length; at += entryBytes) yield entryAt(bytes, at)
}

function headerOf(entryCount: number): Buffer {
  const header = Buffer.alloc(headerBytes)
  header.writeInt16BE(1, 0)
  header.writeInt32BE(entryCount, checkedFrom)
  return header
}

/** True if `start` begins with the header of a file of `sizeBytes`. */
function fitsSize(start: Buffer, sizeBytes: number): boolean {
  if (sizeBytes < headerBytes || start.readInt16BE(0) !== 1) return false
  return sizeBytes === headerBytes + start.readInt32BE(checkedFrom) * entryBytes
}

function setEntry(bytes: Buffer, at: number, entry: ProducerEntry): void {
  setInt64(bytes, at, entry.producerId)
  setInt16(bytes, at + 8, entry.producerEpoch)
  setInt32(bytes, at + 10, entry.lastSequence)
  setInt64(bytes, at + 14, entry.lastOffset)
  setInt32(bytes, at + 22, entry.offsetDelta)
  setInt64(bytes, at + 26, entry.timestamp)
  setInt32(bytes, at + 34, entry.coordinatorEpoch)
  setInt64(bytes, at + 38, entry.currentTxnFirstOffset)
}

function entryAt(bytes: Buffer, at: number): ProducerEntry {
  return {
    producerId: int64At(bytes, at) as ProducerId,
    producerEpoch: int16At(bytes, at + 8) as ProducerEpoch,
    lastSequence: int32At(bytes, at + 10),
    lastOffset: int64At(bytes, at + 14),
    offsetDelta: int32At(bytes, at + 22),
    timestamp: int64At(bytes, at + 26),
    coordinatorEpoch: int32At(bytes, at + 34),
    currentTxnFirstOffset: int64At(bytes, at + 38),
  }
}
