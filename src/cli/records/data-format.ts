import { isUtf8 } from 'node:buffer'
import { isBase64, messageOf, parseExactJson } from '../../foundation/base/index.ts'
import { UsageError } from '../exit.ts'

/** The text encoding of a key or value. `schema` is JSON that `schema-data.ts` turns into the record's bytes and back. */
export type DataFormat = 'text' | 'json' | 'hex' | 'base64' | 'schema'

export const dataFormats: readonly DataFormat[] = ['text', 'json', 'hex', 'base64', 'schema']

/** Decodes `text` to bytes. `location` names the text in errors. Throws `UsageError`. */
export function parseData(text: Buffer, format: DataFormat, location: string): Buffer {
  switch (format) {
    case 'text':
      return text
    case 'json':
    case 'schema':
      try {
        JSON.parse(text.toString('utf8'))
      } catch (error) {
        throw new UsageError(`${location} is not JSON: ${messageOf(error)}`, { cause: error })
      }
      return text
    case 'hex': {
      const digits = text.toString('latin1')
      if (/^(?:[0-9a-f]{2})*$/i.test(digits)) return Buffer.from(digits, 'hex')
      throw new UsageError(`${location} is not hexadecimal: expected pairs of the digits 0 to 9 and a to f`)
    }
    case 'base64': {
      const base64 = text.toString('latin1')
      if (isBase64(base64)) return Buffer.from(base64, 'base64')
      throw new UsageError(`${location} is not base64`)
    }
  }
}

/**
 * Encodes `bytes` as text. JSON becomes one line, and invalid JSON becomes a JSON string. The `text` format changes
 * nothing.
 */
export function formatData(bytes: Buffer, format: DataFormat): Buffer {
  switch (format) {
    case 'text':
      return bytes
    case 'json': {
      const json = jsonOf(bytes)
      return Buffer.from(JSON.stringify(json === undefined ? bytes.toString() : json.value))
    }
    case 'schema': // for bytes that could not be decoded
      return isUtf8(bytes) && !bytes.includes(0)
        ? formatData(bytes, 'json')
        : Buffer.from(`"0x${bytes.toString('hex')}"`)
    case 'hex':
      return Buffer.from(bytes.toString('hex'))
    case 'base64':
      return Buffer.from(bytes.toString('base64'))
  }
}

/** The parts of a record that have the format `schema`. */
export function schemaParts(formats: Record<'keyFormat' | 'valueFormat', DataFormat>): ('key' | 'value')[] {
  return (['key', 'value'] as const).filter((part) => formats[`${part}Format`] === 'schema')
}

/** Returns undefined for invalid JSON. Numbers keep their source text. */
export function jsonOf(bytes: Buffer): { readonly value: unknown } | undefined {
  try {
    return { value: parseExactJson(bytes.toString('utf8')) }
  } catch {
    return undefined // a syntax error
  }
}

const escapes: Readonly<Record<string, string>> = { t: '\t', n: '\n', '\\': '\\' }

/**
 * A separator as kcat takes it: shells pass few control characters on, so `\t`, `\n`, `\\` and `\x1f` stand for one. Other
 * text is literal.
 */
export function parseSeparator(text: string): string {
  return text.replaceAll(/\\(?:x([0-9a-fA-F]{2})|([tn\\]))/g, (_all, hex: string | undefined, sign: string) => {
    return hex === undefined ? escapes[sign]! : String.fromCharCode(Number.parseInt(hex, 16))
  })
}
