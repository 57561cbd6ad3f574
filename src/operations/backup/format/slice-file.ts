/** Slice format 1: whole batches, and then the footer. A batch's own CRC does not cover its offset, so the footer has one. */
import { crc32c } from '../../../foundation/protocol/index.ts'
import { decodeFooter, encodeFooter, type Footer, footerBytes } from '../../../storage/tiered/slices/index.ts'
import { ArchiveError, DamagedObjectError } from './errors.ts'

const version = 1

export function footerOf(batches: readonly Buffer[], lastBatchPosition: number): Buffer {
  return encodeFooter({
    version,
    position: lastBatchPosition,
    crc: batches.reduce((crc, part) => crc32c(part, crc), 0),
  })
}

/** Throws `ArchiveError` unless the whole slice is intact. */
export function batchesOfSlice(key: string, content: Buffer): Buffer {
  const { crc } = checkedFooter(key, content)
  const batches = content.subarray(0, -footerBytes)
  if (crc32c(batches) !== crc) throw new DamagedObjectError(`${key} is damaged: its checksum is wrong`)
  return batches
}

/** `footer` holds the last `footerBytes` of a slice of `sizeBytes`. Throws `ArchiveError`. */
export function lastBatchRangeOf(key: string, footer: Buffer, sizeBytes: number): { start: number; end: number } {
  const range = { start: checkedFooter(key, footer).position, end: sizeBytes - footerBytes }
  if (range.start > range.end) throw new DamagedObjectError(`${key} is damaged: its footer points beyond its end`)
  return range
}

function checkedFooter(key: string, tail: Buffer): Footer {
  const footer = decodeFooter(tail)
  if (footer === undefined) {
    throw new DamagedObjectError(`${key} is damaged: it has no footer, so it may have been cut short`)
  }
  if (footer.version !== version) {
    const versions = `slice format ${footer.version}, and this release restores from ${version}`
    throw new ArchiveError(`${key} has ${versions}. Use a newer release`)
  }
  return footer
}
