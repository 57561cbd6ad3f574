/**
 * The limits of a JSON body over HTTP, beside its size. 4 MiB of `{},` are 1.4 million objects, which take a second to parse and
 * more heap than a small node has. The largest honest body, the offsets of 10,000 partitions, has half as many values as allowed.
 */
export const maxJsonValues = 100_000

/** The number of values in a JSON text, without parsing it. An empty list or object counts twice. The text need not be valid. */
export function jsonValueCountOf(bytes: Uint8Array): number {
  let count = 1
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i]
    if (byte === comma || byte === openBracket || byte === openBrace) count++
    else if (byte === quote) for (i++; i < bytes.length && bytes[i] !== quote; i++) if (bytes[i] === backslash) i++
  }
  return count
}

const [comma, openBracket, openBrace, quote, backslash] = [0x2c, 0x5b, 0x7b, 0x22, 0x5c]
