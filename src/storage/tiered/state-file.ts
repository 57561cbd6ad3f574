/**
 * A `.state` object. Numbers are big-endian.
 *
 *     4 bytes "RKST"
 *     uint16  version: 1
 *     uint32  CRC-32C of the rest
 *     int64   offset
 *     int64   log start offset
 *     uint32  number of leader epochs; for each an int32 epoch and its int64 start offset
 *     the producers, as in a `.snapshot`
 */
import type { LeaderEpoch } from '../../foundation/base/index.ts'
import { crc32c, int64At, setInt64 } from '../../foundation/protocol/index.ts'
import type { LogStartState } from '../log/index.ts'
import { damageError, formatError } from './errors.ts'

const magic = 'RKST'
const version = 1
const checkedFrom = 10
const headerBytes = 30
const epochBytes = 12

export function encodeState({ offset, logStartOffset, epochs, producerSnapshot }: LogStartState): Buffer[] {
  const head = Buffer.alloc(headerBytes + epochs.length * epochBytes)
  head.write(magic, 'latin1')
  head.writeUInt16BE(version, 4)
  setInt64(head, 10, offset)
  setInt64(head, 18, logStartOffset)
  head.writeUInt32BE(epochs.length, 26)
  for (const [index, { epoch, startOffset }] of epochs.entries()) {
    head.writeInt32BE(epoch, headerBytes + index * epochBytes)
    setInt64(head, headerBytes + index * epochBytes + 4, startOffset)
  }
  head.writeUInt32BE(crc32c(producerSnapshot, crc32c(head.subarray(checkedFrom))), 6)
  return [head, producerSnapshot]
}

/** Throws `RemoteStorageError`. */
export function decodeState(key: string, bytes: Buffer): LogStartState {
  if (bytes.length < checkedFrom || bytes.toString('latin1', 0, 4) !== magic) throw damageError(key, 'it has no header')
  if (bytes.readUInt16BE(4) !== version) throw formatError(key, 'state', bytes.readUInt16BE(4), version)
  if (bytes.length < headerBytes || crc32c(bytes.subarray(checkedFrom)) !== bytes.readUInt32BE(6)) {
    throw damageError(key, 'its checksum is wrong')
  }
  const epochs = Array.from({ length: bytes.readUInt32BE(26) }, (_, index) => {
    const at = headerBytes + index * epochBytes
    return { epoch: bytes.readInt32BE(at) as LeaderEpoch, startOffset: int64At(bytes, at + 4) }
  })
  const producerSnapshot = bytes.subarray(headerBytes + epochs.length * epochBytes)
  return { offset: int64At(bytes, 10), logStartOffset: int64At(bytes, 18), epochs, producerSnapshot }
}
