import { deserialize, serialize } from 'node:v8'
import type { Socket } from '../../foundation/platform/index.ts'
import { BrokerRecord, type DecodedTexts, decodedTextsOf, setDecoded } from '../helpers/broker-record.ts'
import type { ObservationError } from '../helpers/errors.ts'
import type { HelperBackend } from '../helpers/test-helpers.ts'

export interface HelperAddress {
  readonly port: number
  readonly secret: string
}

export const host = '127.0.0.1'

/** The last argument is the options. Their `where` is `true` in place of a function. */
export type ClientMessage =
  | { readonly kind: 'call'; readonly method: keyof HelperBackend; readonly args: readonly unknown[] }
  | { readonly kind: 'verdict'; readonly id: number; readonly matches: boolean }

export type ServerMessage =
  | { readonly kind: 'match'; readonly id: number; readonly record: SentRecord }
  | { readonly kind: 'result'; readonly value: unknown }
  | { readonly kind: 'error'; readonly code: ObservationError['code'] | undefined; readonly message: string }

/** A message is its length in 4 bytes, then its structured clone. */
export function send(socket: Socket, message: ClientMessage | ServerMessage): void {
  const body = serialize(message)
  const length = Buffer.alloc(4)
  length.writeUInt32BE(body.length)
  socket.write([length, body])
}

/** Returns a function that takes the bytes of a connection as they arrive. */
export function messageReader<Message>(onMessage: (message: Message) => void): (chunk: Buffer) => void {
  let chunks: Buffer[] = []
  let sizeBytes = 0
  let neededBytes = 4
  return (chunk) => {
    chunks.push(Buffer.from(chunk)) // the socket reuses its memory
    sizeBytes += chunk.length
    if (sizeBytes < neededBytes) return
    let rest = Buffer.concat(chunks)
    for (;;) {
      neededBytes = 4 + (rest.length < 4 ? 0 : rest.readUInt32BE())
      if (rest.length < neededBytes) break
      onMessage(deserialize(rest.subarray(4, neededBytes)))
      rest = rest.subarray(neededBytes)
    }
    chunks = [rest]
    sizeBytes = rest.length
  }
}

/** A record as plain data. A structured clone would lose its class and its decoded parts. */
export interface SentRecord {
  readonly fields: BrokerRecord
  readonly decoded: DecodedTexts | undefined
}

export function sendable(record: BrokerRecord): SentRecord {
  return { fields: record, decoded: decodedTextsOf(record) }
}

export function receivedRecord({ fields, decoded }: SentRecord): BrokerRecord {
  const record = new BrokerRecord(fields.topic, fields.partition, fields)
  if (decoded !== undefined) setDecoded(record, decoded)
  return record
}
