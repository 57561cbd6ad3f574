import { isUtf8 } from 'node:buffer'
import { UsageError } from './errors.ts'

/** Comment lines of settings files and lists of users. A line that continues a value is not one. */
export const commentLines = /(?<!\\\r?\n)^[ \t\f]*[#!].*/gm

/** Comments of schemas and JAAS files. One begins with a slash that is outside the strings of its line. */
export const slashComments = /\/(?=[/*])(?<=^(?:[^"\n]|"(?:[^"\\\n]|\\.)*")*\/)(?:\/.*|\*[\s\S]*?\*\/)/gm

/** The decoder turns a byte that is not UTF-8 into the replacement character, and UTF-16 has zeros. */
const strayCharacters = /[\0\ufffd]/g

/**
 * Decodes a UTF-8 file, without its byte order mark. Throws `UsageError` for any other, because a password from a Latin-1 file
 * would be misread. Stray bytes are harmless in the parts that `comments` matches.
 */
export function decodeTextFile(bytes: Uint8Array, comments?: RegExp): string {
  const text = new TextDecoder().decode(bytes)
  // The search for comments is slow on a long line, such as a minified schema.
  if (isUtf8(bytes) && !bytes.includes(0)) return text
  const checked = comments ? text.replace(comments, (comment) => comment.replace(strayCharacters, '?')) : text
  const position = checked.search(strayCharacters)
  if (position < 0) return checked
  const line = checked.slice(0, position).split(/\r\n?|\n/).length
  throw new UsageError(`line ${line} is not UTF-8: save the file as UTF-8 (in PowerShell: Out-File -Encoding utf8)`)
}
