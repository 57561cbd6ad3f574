import { XxHash32 } from '../checksums/xxhash32.ts'
import { BatchTooLargeError, CorruptBatchError } from '../encoding-errors.ts'
import { flaws, type OnFlaw } from './flaws.ts'
import { Lz4BlockDecoder } from './lz4-block.ts'

/**
 * LZ4 frame format 1.6, little-endian:
 *
 *     uint32 magic | flags | block size code | [uint64 content size] | [uint32 dictionary] | header checksum
 *     | { uint32 size, high bit: stored as it is | data | [uint32 checksum] }... | uint32 0 | [uint32 checksum]
 */
const magic = 0x184d2204
const independentBlocks = 0x20
const blockChecksums = 0x10
const contentSize = 0x08
const contentChecksum = 0x04
const dictionary = 0x01
const storedBit = 0x8000_0000

/** Decompresses the first frame in `bytes` a block at a time. Bytes after it are ignored, as Kafka does. */
export function* lz4Chunks(bytes: Buffer, maxBytes: number, onFlaw?: OnFlaw): Iterable<Buffer> {
  let position = headerBytesOf(bytes)
  const maxBlockBytes = checkHeader(bytes, position)
  const flags = bytes[4]!
  const content = flags & contentChecksum ? new XxHash32() : undefined
  const decoder = new Lz4BlockDecoder()
  const isLinked = hasLinkedLz4Blocks(bytes)
  if (isLinked) onFlaw?.(flaws.lz4LinkedBlocks)
  let unpackedBytes = 0
  for (let block = blockAt(bytes, position); block !== undefined; block = blockAt(bytes, position)) {
    const { start, end } = block
    let chunk = bytes.subarray(start, end)
    if (chunk.length > maxBlockBytes) throw oversizedBlock()
    if (flags & blockChecksums) checkChecksum(new XxHash32().update(chunk), bytes, end)
    if (!block.isStored) {
      const decoded = decoder.decode(chunk, isLinked ? unpackedBytes : 0, Math.min(maxBytes, maxBlockBytes), onFlaw)
      if (decoded === undefined) throw maxBytes < maxBlockBytes ? new BatchTooLargeError(maxBytes) : oversizedBlock()
      chunk = decoded
    }
    if (chunk.length === 0) {
      const isLast = blockAt(bytes, block.next) === undefined && !(flags & (contentChecksum | blockChecksums))
      onFlaw?.(isLast ? flaws.bytesAfterStream : flaws.lz4EmptyBlock)
    }
    if (isLinked) decoder.link(chunk)
    content?.update(chunk)
    unpackedBytes += chunk.length
    position = block.next
    yield chunk
  }
  if (content !== undefined) checkChecksum(content, bytes, position + 4)
  if (position + (content === undefined ? 4 : 8) < bytes.length) onFlaw?.(flaws.bytesAfterStream)
  const claimedBytes = flags & contentSize ? Number(bytes.readBigUInt64LE(6)) : 0
  if (claimedBytes > 0 && claimedBytes !== unpackedBytes) {
    throw new CorruptBatchError(`LZ4 frame claims ${claimedBytes} bytes but has ${unpackedBytes}`)
  }
}

export function hasLinkedLz4Blocks(frame: Buffer): boolean {
  return (frame[4]! & independentBlocks) === 0
}

function headerBytesOf(bytes: Buffer): number {
  if (bytes.length < 7 || bytes.readUInt32LE(0) !== magic) throw new CorruptBatchError('Records are not an LZ4 frame')
  return 7 + (bytes[4]! & contentSize ? 8 : 0) + (bytes[4]! & dictionary ? 4 : 0)
}

/** The positions of a block's data, and of the next block. Undefined at the frame's end mark. */
function blockAt(
  bytes: Buffer,
  position: number,
): { start: number; end: number; next: number; isStored: boolean } | undefined {
  const start = position + 4
  if (start > bytes.length) throw new CorruptBatchError('LZ4 frame ends early')
  const size = bytes.readUInt32LE(position)
  if (size === 0) return undefined
  const end = start + (size & ~storedBit)
  if (end > bytes.length) throw new CorruptBatchError('LZ4 frame ends early')
  return { start, end, next: end + (bytes[4]! & blockChecksums ? 4 : 0), isStored: size >= storedBit }
}

function oversizedBlock(): CorruptBatchError {
  return new CorruptBatchError('LZ4 block is larger than its frame allows')
}

/** Returns the most bytes that a block may have. */
function checkHeader(bytes: Buffer, headerBytes: number): number {
  const checksum = (new XxHash32().update(bytes.subarray(4, headerBytes - 1)).digest() >>> 8) & 0xff
  // Version 1, no dictionary, a size code from 4 to 7, and no reserved bit.
  const isValid = (bytes[4]! & 0xc3) === 0x40 && (bytes[5]! & 0xcf) === 0x40 && bytes[headerBytes - 1] === checksum
  if (!isValid) throw new CorruptBatchError('LZ4 frame has an invalid header')
  return 1 << (8 + 2 * (bytes[5]! >> 4))
}

function checkChecksum(hash: XxHash32, bytes: Buffer, position: number): void {
  if (position + 4 > bytes.length) throw new CorruptBatchError('LZ4 frame ends early')
  if (hash.digest() !== bytes.readUInt32LE(position)) throw new CorruptBatchError('LZ4 frame has a wrong checksum')
}
