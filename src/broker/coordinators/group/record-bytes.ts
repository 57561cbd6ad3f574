import { RookeryError } from '../../../foundation/base/index.ts'
import {
  decodeMessage,
  encodeMessage,
  type Message,
  type MessageInput,
  Reader,
  Writer,
} from '../../../foundation/protocol/index.ts'

/** A record from a newer coordinator. Skipping it would lose data. */
class GroupRecordError extends RookeryError {
  readonly code = 'GROUP_RECORD_UNKNOWN'

  constructor(name: string, version: number, lastKnown: number) {
    super(`${name} has version ${version} in the log; expected at most ${lastKnown}`)
  }
}

/** Encodes a key or a value. `prefix` is the record's kind in a key, and the version in a value. */
export function bytesOf<M extends Message>(
  prefix: number,
  message: M,
  version: number,
  value: MessageInput<M>,
): Buffer {
  const writer = new Writer(128)
  writer.int16(prefix)
  encodeMessage(message, version, value as never, writer)
  return Buffer.concat(writer.finish())
}

/** Decodes a value that begins with its version. Throws on an unknown version. A given `reader` then stands behind it. */
export function readValue<F extends Message['fields']>(message: Message<F>, bytes: Buffer, reader = new Reader(bytes)) {
  const version = reader.int16()
  const { min, max } = message.versions
  if (version < min || version > max) throw new GroupRecordError(message.name, version, max)
  return decodeMessage(message, version, reader)
}
