export type RecordPart = 'key' | 'value'

/** A key or value, split into the name of its schema and the encoded data. */
export type Frame = ({ readonly id: number } | { readonly guid: string }) & { readonly payload: Buffer }

/** A record's headers. Many of them are not a list, and can only be looked up, as the protocol's `EncodedHeaders`. */
export type RecordHeaders =
  readonly RecordHeader[] | { named(name: string): readonly [first: RecordHeader, last: RecordHeader] | undefined }

interface RecordHeader {
  readonly key: string
  readonly value: Buffer | null
}

const idMagic = 0
const idPrefixSize = 5
const guidMagic = 1
const guidPrefixSize = 17

/**
 * Finds the schema of a key or value: in the record's last `__key_schema_id` or `__value_schema_id` header, or else at
 * the start of the bytes. Returns undefined if neither names one.
 */
export function frameOf(bytes: Buffer, part: RecordPart, headers: RecordHeaders): Frame | undefined {
  const headerName = part === 'key' ? '__key_schema_id' : '__value_schema_id'
  const header = (
    'named' in headers ? headers.named(headerName)?.[1] : headers.findLast(({ key }) => key === headerName)
  )?.value
  const frame = header ? splitPrefix(header) : undefined
  if (frame === undefined) return splitPrefix(bytes)
  // Protobuf's message indexes follow the id in the header.
  return { ...frame, payload: frame.payload.length === 0 ? bytes : Buffer.concat([frame.payload, bytes]) }
}

/** The bytes of a key or value: the id of the schema, then the payload. */
export function framed(id: number, payload: Uint8Array): Buffer {
  const prefix = Buffer.alloc(idPrefixSize, idMagic)
  prefix.writeInt32BE(id, 1)
  return Buffer.concat([prefix, payload])
}

function splitPrefix(bytes: Buffer): Frame | undefined {
  if (bytes[0] === idMagic && bytes.length >= idPrefixSize) {
    return { id: bytes.readInt32BE(1), payload: bytes.subarray(idPrefixSize) }
  }
  if (bytes[0] !== guidMagic || bytes.length < guidPrefixSize) return undefined
  const guid = bytes.toString('hex', 1, guidPrefixSize).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  return { guid, payload: bytes.subarray(guidPrefixSize) }
}
