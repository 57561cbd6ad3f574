/** Strings near the limit of Kafka's protocol. */
import { AssertionError } from '../../base/index.ts'
import { maxStringBytes } from './reader.ts'

/** Stands for each byte of a request that was not valid UTF-8. It takes three bytes, so a string can grow when it is read. */
const replacementCharacter = '\ufffd'
const maxNoteBytes = 40

/** True if every response and record can hold the string. */
export function isStorable(text: string): boolean {
  return 3 * text.length <= maxStringBytes || Buffer.byteLength(text) <= maxStringBytes
}

/** The reason to refuse a string, or undefined if it is storable. `name` is what the message calls the string. */
export function stringSizeProblem(name: string, text: string | null): string | undefined {
  if (text === null || isStorable(text)) return undefined
  return `${name} would have ${Buffer.byteLength(text)} bytes of UTF-8: expected at most ${maxStringBytes}`
}

/** Shortens a text that no response can hold, and says so at its end. */
export function cutToFit(text: string | null): string | null {
  if (text === null || isStorable(text)) return text
  const bytes = Buffer.from(text)
  return `${bytes.toString('utf8', 0, maxStringBytes - maxNoteBytes)}... (cut from ${bytes.length} bytes)`
}

/**
 * Encodes a string that outgrew the limit when it was read, with one invalid byte for each replacement character. A reader
 * gets the same string back, so a name that an earlier release stored can be listed and deleted.
 */
export function bytesOfOvergrown(text: string): Buffer {
  const bytes = Buffer.allocUnsafe(Buffer.byteLength(text) + 1)
  let end = 0
  for (const part of text.split(replacementCharacter)) {
    if (part !== '') end += bytes.write(part, end)
    bytes[end++] = 0xff
  }
  if (end - 1 <= maxStringBytes) return bytes.subarray(0, end - 1)
  throw new AssertionError(`A string has ${end - 1} bytes; expected at most ${maxStringBytes}`)
}
