/**
 * A slice is whole batches, and then a footer. Numbers are big-endian.
 *
 *     uint32  position of the last batch; the size of the batches if there is none
 *     uint32  CRC-32C of the batches. A batch's own CRC does not cover its offset
 *     uint16  version: 1
 *     4 bytes "RKSL"
 */
import { crc32c } from '../../../protocol/index.ts'
import { ArchiveError, DamagedObjectError } from './errors.ts'

export const footerBytes = 14
/** Unless one fetched chunk is larger. */
export const maxSliceBytes = 16 * 1024 * 1024
const version = 1
const magic = 'RKSL'

export function footerOf(batches: readonly Buffer[], lastBatchPosition: number): Buffer {
  const footer = Buffer.alloc(footerBytes)
  footer.writeUInt32BE(lastBatchPosition, 0)
  footer.writeUInt32BE(
    batches.reduce((crc, part) => crc32c(part, crc), 0),
    4,
  )
  footer.writeUInt16BE(version, 8)
  footer.write(magic, 10, 'latin1')
  return footer
}

/** Throws `ArchiveError` unless the whole slice is intact. */
export function batchesOfSlice(key: string, content: Buffer): Buffer {
  const end = Math.max(0, content.length - footerBytes)
  const footer = checkedFooter(key, content.subarray(end))
  const batches = content.subarray(0, end)
  if (crc32c(batches) !== footer.readUInt32BE(4))
    throw new DamagedObjectError(`${key} is damaged: its checksum is wrong`)
  return batches
}

/** `footer` holds the last `footerBytes` of a slice of `sizeBytes`. Throws `ArchiveError`. */
export function lastBatchRangeOf(key: string, footer: Buffer, sizeBytes: number): { start: number; end: number } {
  const range = { start: checkedFooter(key, footer).readUInt32BE(0), end: sizeBytes - footerBytes }
  if (range.start > range.end) throw new DamagedObjectError(`${key} is damaged: its footer points beyond its end`)
  return range
}

function checkedFooter(key: string, footer: Buffer): Buffer {
  if (footer.length !== footerBytes || footer.toString('latin1', 10) !== magic) {
    throw new DamagedObjectError(`${key} is damaged: it has no footer, so it may have been cut short`)
  }
  const found = footer.readUInt16BE(8)
  if (found !== version) {
    throw new ArchiveError(`${key} has slice format ${found}, and this release reads ${version}. Use a newer release`)
  }
  return footer
}
