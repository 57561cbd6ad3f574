/**
 * The checksum of a frame between two brokers. One flipped bit in an offset, an epoch or the outcome of a transaction could
 * delete or commit records.
 *
 * It is the only tagged field of the header, and holds the CRC-32C of all other bytes behind the frame's length. A response
 * has one if its request had.
 */
import { apis, ownApis } from '../apis.ts'
import type { Message } from '../encoding/message.ts'
import type { Writer } from '../encoding/writer.ts'
import { MalformedRequestError } from '../encoding-errors.ts'
import { crc32c } from './crc32c.ts'

/** The varints before the value: one field, tag 10,000, four bytes. */
const fieldStart = 0x01_904e_04
const valueBytes = 4
const lengthBytes = 4

/** A login precedes the first checked frame. Replicate has a cheaper checksum, which leaves the records to their own CRCs. */
export function takesChecksum(message: Message & { readonly apiKey: number }, version: number): boolean {
  const { apiKey } = message
  return message.isFlexible(version) && apiKey !== ownApis.Replicate.key && apiKey !== apis.SaslAuthenticate.key
}

/** Writes the header's tagged fields, and returns the position of the body for `setChecksum`. */
export function reserveChecksum(writer: Writer): number {
  writer.int32(fieldStart)
  writer.int32(0)
  return writer.size
}

/** `chunks` is a whole frame with its length. The header lies in the first chunk. */
export function setChecksum(chunks: Buffer[], bodyPosition: number): Buffer[] {
  const first = chunks[0]!
  let crc = checksumOf(first.subarray(lengthBytes), bodyPosition - lengthBytes)
  for (let i = 1; i < chunks.length; i++) crc = crc32c(chunks[i]!, crc)
  first.writeUInt32BE(crc, bodyPosition - valueBytes)
  return chunks
}

/** Checks the frames that arrive on one connection. */
export class FrameCheck {
  /** After the first checksum, a frame without one counts as damaged. */
  isInUse = false

  /** `frame` begins behind its length. Throws `MalformedRequestError`. */
  verify(frame: Buffer, bodyPosition: number): void {
    const valueAt = bodyPosition - valueBytes
    const isPresent = valueAt >= 8 && frame.readInt32BE(valueAt - 4) === fieldStart
    this.isInUse ||= isPresent
    if (this.isInUse && !(isPresent && frame.readUInt32BE(valueAt) === checksumOf(frame, bodyPosition)))
      throw new MalformedRequestError('The frame was damaged on its way: its checksum does not match')
  }
}

function checksumOf(bytes: Buffer, bodyPosition: number): number {
  return crc32c(bytes.subarray(bodyPosition), crc32c(bytes.subarray(0, bodyPosition - valueBytes)))
}
