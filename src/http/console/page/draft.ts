/** A key, a value or a header while it is edited. Bytes that are not edited stay as they are. */
export interface Draft {
  readonly text: string
  /** `text`, `base64` or `schema`. */
  readonly encoding: string
  /** The text is kept meanwhile, for a change of mind. */
  readonly isNull: boolean
  /** It began as the bytes of a message. Another encoding then shows the same bytes, while typed text is only read anew. */
  readonly isCopy?: boolean
  /** The visitor has chosen the encoding or the schema, so they no longer follow the topic. */
  readonly isChosen?: boolean
  /** A subject, an id or a guid. The default is the topic's subject. */
  readonly schema?: string
  readonly messageName?: string | undefined
  /** The bytes that `text` was decoded from. Any edit drops them. */
  readonly original?: Draft | undefined
}

export function draftOf(text: string | null | undefined, base64?: string): Draft {
  if (base64 !== undefined) return { text: base64, encoding: 'base64', isNull: false, isCopy: true }
  return { text: text ?? '', encoding: 'text', isNull: typeof text !== 'string', isCopy: Boolean(text) }
}

/** Its fields in the input of `produce`. */
export function fieldOf(name: string, { text, encoding, isNull }: Draft): object {
  if (isNull) return { [name]: null }
  return encoding === 'base64' ? { [`${name}Base64`]: text.replace(/\s/g, '') } : { [name]: text }
}

/** A text area has a line feed for each CR or CRLF. */
export function areaText(text: string): string {
  return text.replace(/\r\n?/g, '\n')
}

/** Applies one edit of a text area to the text behind it, which so keeps its other line ends. The edit ends at `caret`. */
export function edited(text: string, next: string, caret: number): string {
  const units = text.match(/\r\n|[\s\S]/g) ?? []
  const last = areaText(text)
  let [headLength, tailLength] = [0, 0]
  const maxTail = Math.min(last.length, next.length - caret)
  while (tailLength < maxTail && last.at(-1 - tailLength) === next.at(-1 - tailLength)) tailLength++
  const maxHead = Math.min(last.length, next.length) - tailLength
  while (headLength < maxHead && last[headLength] === next[headLength]) headLength++
  const typed = next.slice(headLength, next.length - tailLength)
  return units.slice(0, headLength).join('') + typed + units.slice(units.length - tailLength).join('')
}

/** `choice` is an encoding, or `null`. Undefined if the bytes are to become text, and are none. */
export function withEncoding(draft: Draft, choice: string): Draft | undefined {
  const chosen = { ...draft, isNull: choice === 'null', isChosen: true }
  if (choice === 'null' || choice === draft.encoding) return chosen
  const source = (choice === 'base64' && draft.original) || draft
  const next = { ...chosen, text: source.text, encoding: choice, original: undefined }
  if (!source.isCopy || (source.encoding === 'base64') === (choice === 'base64'))
    return { ...next, isCopy: source.isCopy === true }
  if (choice === 'base64') {
    const bytes = new TextEncoder().encode(source.text)
    return { ...next, isCopy: true, text: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')) }
  }
  try {
    const bytes = Uint8Array.from(atob(source.text), (character) => character.charCodeAt(0))
    return { ...next, text: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes) }
  } catch {
    return undefined
  }
}
