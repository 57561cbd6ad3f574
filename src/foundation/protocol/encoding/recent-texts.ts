const maxKeptBytes = 48
const slotCount = 256
const recent: string[] = /* @__PURE__ */ Array.from({ length: slotCount }, () => '')

/**
 * Decodes `length` bytes of UTF-8, 1 or more. Every request repeats its client id and topic, so short ASCII texts are kept.
 * A comparison costs less than the call into the decoder, and a kept string has its hash for the look-ups that follow.
 */
export function textAt(buffer: Buffer, position: number, length: number): string {
  const end = position + length
  if (length > maxKeptBytes) return buffer.toString('utf8', position, end)
  const slot = (31 * length + 7 * buffer[position]! + buffer[end - 1]!) % slotCount
  const kept = recent[slot]!
  if (kept.length === length) {
    let i = length - 1
    while (i >= 0 && kept.charCodeAt(i) === buffer[position + i]) i--
    if (i < 0) return kept
  }
  const text = buffer.toString('utf8', position, end)
  // With one character for each byte, a text has only ASCII and U+FFFD, which equals no byte.
  if (text.length === length) recent[slot] = text
  return text
}
