import { isUtf8 } from 'node:buffer'
import { crc32 } from 'node:zlib'
import { type RecordJson, recordJson } from '../../../client/engine/index.ts'
import { EncodedHeaders, leadingHeaders, type RecordHeaders } from '../../../foundation/protocol/index.ts'
import type { Decoded, DecodedParts } from '../../../foundation/schemas/index.ts'
import type { DecodedRecord } from './decoding.ts'
import { recordBytes } from './gentle-reader.ts'
import { searchedForms } from './text-pattern.ts'

interface Limits {
  readonly valueBytes: number
  /** For the key, and for the name and the value of each header. */
  readonly fieldBytes: number
  readonly headers: number
}

/** The view of one record shows this many headers, and the number of the others. */
export const maxShownHeaders = 10_000
const listLimits: Limits = { valueBytes: 2048, fieldBytes: 256, headers: 16 }
/** Characters around a match. Few come before it, so that it shows on a phone. */
const excerpt = { before: 12, after: 80 }

/** A record of bounded size. The sizes are those of the whole record. */
export interface Message extends RecordJson {
  /** Key, value and headers together, uncompressed. */
  readonly bytes: number
  readonly keyBytes: number
  readonly valueBytes: number
  readonly headerCount: number
  /** Some part is shortened. */
  readonly isCut: boolean
  /** The parts that name a schema. Their JSON text has the limits of the part, and ends in `…` if it is shortened. */
  readonly decoded?: DecodedParts
}

/** A record for a list. */
export interface Preview extends Message {
  /** CRC-32 of the whole key, in hex. */
  readonly keyChecksum: string
  readonly match?: Match | undefined
  /** `open`: it is part of an open transaction, or lies behind one. */
  readonly uncommitted?: 'open' | 'aborted' | undefined
  /** The fields that were asked for as columns. See `RecordFields.cellsOf`. */
  readonly cells?: readonly (string | null)[] | undefined
}

/** The first occurrence of a searched text. It may lie beyond the part of the record that a preview has. */
export interface Match {
  readonly field: 'key' | 'value' | 'header'
  readonly before: string
  readonly text: string
  readonly after: string
}

export function previewOf(record: DecodedRecord, searched?: RegExp, cells?: Preview['cells']): Preview {
  // Spreading, and then adding fields, takes several times as long.
  return Object.assign(shortened(record, listLimits), {
    keyChecksum: checksumOf(record.key),
    match: searched && matchIn(record, searched),
    cells,
  })
}

export function checksumOf(key: Buffer | null): string {
  return crc32(key ?? '')
    .toString(16)
    .padStart(8, '0')
}

export function shortened(record: DecodedRecord, limits: Limits): Message {
  let isCut = record.headers.length > limits.headers
  const cut = (bytes: Buffer, maxBytes = limits.fieldBytes): Buffer => {
    if (bytes.length <= maxBytes) return bytes
    isCut = true
    // Text that is cut inside a character would be shown as binary.
    const starts = [0, 1, 2, 3].map((less) => bytes.subarray(0, maxBytes - less))
    return starts.find((start) => isUtf8(start)) ?? starts[0]!
  }
  const json = recordJson({
    ...record,
    key: record.key && cut(record.key),
    value: record.value && cut(record.value, limits.valueBytes),
    headers: leadingHeaders(record.headers, limits.headers).map(({ key, value }) => ({
      key: cut(Buffer.from(key)).toString(),
      value: value && cut(value),
    })),
  })
  const { key, value } = record.decoded ?? {}
  return Object.assign(json, {
    ...((key ?? value) && {
      decoded: { key: cutDecoded(key, limits.fieldBytes), value: cutDecoded(value, limits.valueBytes) },
    }),
    bytes: recordBytes(record),
    keyBytes: record.key?.length ?? 0,
    valueBytes: record.value?.length ?? 0,
    headerCount: record.headers.length,
    isCut,
  })
}

function cutDecoded(decoded: Decoded | undefined, maxLength: number): Decoded | undefined {
  if (decoded?.json === undefined || decoded.json.length <= maxLength) return decoded
  // A slice would keep the whole text in memory.
  return structuredClone({ ...decoded, json: `${decoded.json.slice(0, maxLength)}…` })
}

function matchIn({ key, value, headers, decoded }: DecodedRecord, pattern: RegExp): Match | undefined {
  const find = (field: Match['field'], stored = ''): Match | undefined => {
    const whole = searchedForms(stored).find((form) => pattern.test(form)) ?? ''
    const found = pattern.exec(whole)
    if (found === null) return undefined
    const start = Math.max(0, found.index - excerpt.before)
    const end = found.index + found[0].length
    const before = (start > 0 ? '…' : '') + whole.slice(start, found.index)
    const after = whole.slice(end, end + excerpt.after) + (end + excerpt.after < whole.length ? '…' : '')
    // A slice would keep the whole text in memory while the match waits for its turn.
    return structuredClone({ field, before, text: found[0], after })
  }
  let match =
    find('value', decoded?.value?.json ?? value?.toString()) ?? find('key', decoded?.key?.json ?? key?.toString())
  if (isSearchedAsBytes(headers)) return match ?? find('header', headers.bytes.toString())
  for (const header of headers) match ??= find('header', `${header.key}=${header.value ?? ''}`)
  return match
}

/** Making two strings for each of millions of headers would take seconds. Their bytes are searched as one text instead. */
export function isSearchedAsBytes(headers: RecordHeaders): headers is EncodedHeaders {
  return headers instanceof EncodedHeaders && headers.length > maxShownHeaders
}
