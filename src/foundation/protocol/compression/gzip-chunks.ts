/**
 * gzip (RFC 1952) is a series of members, little-endian:
 *
 *     1f 8b 08 | flags | 6 bytes | [extra] | [name] | [comment] | [uint16 header CRC] | deflate | uint32 CRC | uint32 size
 *
 * The members are read here, because node:zlib fails on bytes after the last one, and Kafka accepts them.
 */
import { zlibChunks } from '../../platform/index.ts'
import { CorruptBatchError } from '../encoding-errors.ts'
import { flaws, type OnFlaw } from './flaws.ts'

const magic = 0x1f8b08
const minHeaderBytes = 10
const trailerBytes = 8
const flag = { headerCrc: 0x02, extra: 0x04, name: 0x08, comment: 0x10, reserved: 0xe0 }

export function* gzipChunks(bytes: Buffer, maxBytes: number, onFlaw?: OnFlaw): Iterable<Buffer> {
  const { crc32 } = process.getBuiltinModule('node:zlib')
  if (!isMember(bytes)) throw new CorruptBatchError('Records are not valid gzip data')
  let rest = bytes
  while (isMember(rest)) {
    const input = { rest: rest.subarray(headerBytesOf(rest, crc32)) }
    let crc = 0
    let sizeBytes = 0
    for (const chunk of zlibChunks('deflate', input, maxBytes)) {
      if (chunk.length > 0) crc = crc32(chunk, crc)
      sizeBytes += chunk.length
      yield chunk
    }
    if (input.rest.length < trailerBytes) throw new CorruptBatchError('gzip member ends early')
    if (input.rest.readUInt32LE(0) !== crc >>> 0 || input.rest.readUInt32LE(4) !== sizeBytes >>> 0) {
      throw new CorruptBatchError('gzip member has a wrong checksum or size')
    }
    rest = input.rest.subarray(trailerBytes)
    if (rest.length > 0) onFlaw?.(flaws.bytesAfterStream)
  }
}

function isMember(bytes: Buffer): boolean {
  return bytes.length >= minHeaderBytes && bytes.readUIntBE(0, 3) === magic
}

function headerBytesOf(member: Buffer, crc32: (bytes: Buffer) => number): number {
  const flags = member[3]!
  if (flags & flag.reserved) throw new CorruptBatchError('gzip header has a reserved flag')
  let end = minHeaderBytes
  if (flags & flag.extra) end += 2 + member.readUInt16LE(end)
  for (const text of [flag.name, flag.comment]) {
    if (flags & text) end = member.indexOf(0, end) + 1 || member.length
  }
  if ((flags & flag.headerCrc) === 0) return end
  if (member.readUInt16LE(end) === (crc32(member.subarray(0, end)) & 0xffff)) return end + 2
  throw new CorruptBatchError('gzip header has a wrong checksum')
}
