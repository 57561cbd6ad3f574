import { isUtf8 } from 'node:buffer'

export interface ByteOrderMark {
  readonly encoding: 'UTF-8' | 'UTF-16LE' | 'UTF-16BE'
  /** Size of the mark in bytes. */
  readonly size: number
}

/**
 * The byte order mark at the start of a file, if any. `head` holds at least the first three bytes, or the whole file.
 */
export function byteOrderMarkOf(head: Uint8Array): ByteOrderMark | undefined {
  if (head[0] === 0xef && head[1] === 0xbb && head[2] === 0xbf) return { encoding: 'UTF-8', size: 3 }
  if (head[0] === 0xff && head[1] === 0xfe) return { encoding: 'UTF-16LE', size: 2 }
  if (head[0] === 0xfe && head[1] === 0xff) return { encoding: 'UTF-16BE', size: 2 }
  return undefined
}

/**
 * Decodes a text file saved as UTF-8, UTF-16 (PowerShell's `>`) or Latin-1 (Java's encoding of properties files).
 * Removes the byte order mark and keeps the line ends. Never throws.
 */
export function decodeTextFile(bytes: Buffer): string {
  const mark = byteOrderMarkOf(bytes)
  const content = bytes.subarray(mark?.size ?? 0)
  const encoding = mark?.encoding ?? guessEncoding(content)
  if (encoding !== 'UTF-8') return new TextDecoder(encoding).decode(content)
  if (isUtf8(content)) return content.toString()
  // Line by line, so that one Latin-1 comment does not change the UTF-8 values around it.
  return content.toString('latin1').replace(/[^\r\n]+/g, (line) => {
    const lineBytes = Buffer.from(line, 'latin1')
    return isUtf8(lineBytes) ? lineBytes.toString() : line
  })
}

/** Settings and JSON begin with ASCII, where every second byte of UTF-16 is zero. */
function guessEncoding([first, second, third, fourth]: Uint8Array): ByteOrderMark['encoding'] {
  if (first && third && second === 0 && fourth === 0) return 'UTF-16LE'
  if (second && fourth && first === 0 && third === 0) return 'UTF-16BE'
  return 'UTF-8'
}
