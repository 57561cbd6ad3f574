/**
 * zstd (RFC 8878) is a series of frames, little-endian:
 *
 *     uint32 magic | flags | [window] | [dictionary] | [content size] | { uint24 size, type, last | data }... | [uint32 checksum]
 *
 * The frames are found here, because a frame that stops after a whole block is a flaw, and not an error: see `flaws.ts`.
 */
import { zlibChunks } from '../../platform/index.ts'
import { CorruptBatchError } from '../encoding-errors.ts'
import { flaws, type OnFlaw } from './flaws.ts'

const magic = 0xfd2fb528
/** With any value in the lowest four bits. A uint32 size follows, and that many bytes to ignore. */
const skippableMagic = 0x184d2a50
const singleSegment = 0x20
const contentChecksum = 0x04
const blockHeaderBytes = 3
/** A block of this type holds one byte, which is repeated. */
const repeatBlock = 1

export function* zstdChunks(bytes: Buffer, maxBytes: number, onFlaw?: OnFlaw): Iterable<Buffer> {
  let rest = bytes
  do {
    const isSkippable = (rest.readUInt32LE(0) & ~0xf) === skippableMagic
    const frameBytes = isSkippable ? 8 + rest.readUInt32LE(4) : frameBytesOf(rest)
    if (frameBytes > rest.length) onFlaw?.(flaws.zstdUnfinished)
    if (isSkippable) yield rest.subarray(0, 0)
    else yield* zlibChunks('zstd', { rest: rest.subarray(0, frameBytes) }, maxBytes)
    rest = rest.subarray(frameBytes)
  } while (rest.length > 0)
}

/** The size of the first frame. It exceeds that of `bytes` if the frame stops after a whole block. */
function frameBytesOf(bytes: Buffer): number {
  if (bytes.readUInt32LE(0) !== magic) throw new CorruptBatchError('Records are not valid zstd data')
  const flags = bytes.readUInt8(4)
  const dictionaryBytes = [0, 1, 2, 4][flags & 3]!
  const windowAndSizeBytes = (flags & singleSegment ? [1, 2, 4, 8] : [1, 3, 5, 9])[flags >> 6]!
  let end = 5 + dictionaryBytes + windowAndSizeBytes
  do {
    const header = bytes.readUIntLE(end, blockHeaderBytes)
    end += blockHeaderBytes + (((header >> 1) & 3) === repeatBlock ? 1 : header >> 3)
    if (end > bytes.length) throw new CorruptBatchError('zstd frame ends in the middle of a block')
    if (header & 1) return end + (flags & contentChecksum ? 4 : 0)
  } while (end + blockHeaderBytes <= bytes.length)
  return end + blockHeaderBytes
}
