import { VarintReader } from '../encoding/varint.ts'
import { beginRecord } from './records.ts'

/**
 * True if every record is a tombstone whose key passes `test`. It reads only lengths and keys, so check the batch's CRC
 * first. Throws `CorruptBatchError`.
 */
export function hasOnlyTombstones(
  recordBytes: Buffer,
  test: (bytes: Buffer, keyStart: number, keyBytes: number) => boolean,
): boolean {
  for (const reader = new VarintReader(recordBytes); reader.position < reader.end;) {
    const end = beginRecord(reader)
    // The deltas of the timestamp and of the offset.
    reader.position = afterVarint(recordBytes, afterVarint(recordBytes, reader.position))
    const keyBytes = reader.varint()
    const keyStart = reader.position
    if (keyBytes < 0) return false
    reader.position += keyBytes
    if (reader.varint() >= 0 || !test(recordBytes, keyStart, keyBytes)) return false
    reader.position = end
  }
  return true
}

function afterVarint(bytes: Buffer, start: number): number {
  let at = start
  while (bytes[at]! >= 0x80) at++
  return at + 1
}
