import type { ComponentChildren } from 'preact'
import { logTextOf } from '../api/json-fields.ts'
import type { Preview } from '../api/preview.ts'
import { textPattern } from '../api/text-pattern.ts'
import { counted, visible } from './format.ts'

/** Longer JSON is shown as plain text, because each token becomes an element. */
const maxJsonLength = 200_000
const maxIndent = 30
const rowLength = 200
const rowBytes = 48
/** A browser needs seconds to lay out more. */
const maxTextLength = 300_000
const maxDumpBytes = 16_384
const maxInlineBytes = 8
/** A UUID is told apart by its start. Longer text keys get a checksum. */
const maxPlainKeyBytes = 36
const maxMarks = 1000

interface BytesProps {
  readonly text: string | null | undefined
  readonly base64: string | undefined
  /** Shows only the start, on one line. */
  readonly isBrief?: boolean
  /** Shows up to a row of bytes as plain hex, which can be copied into a search. */
  readonly isInline?: boolean
  /** Searched text, which is marked wherever it occurs. */
  readonly mark?: string | undefined
}

/** A key or a value: as JSON, as text, or in hex. */
export function Bytes({ text, base64, isBrief = false, isInline = false, mark }: BytesProps) {
  const bytes = binaryOf(text, base64)
  if (bytes !== undefined) {
    if (!isBrief && bytes.length > (isInline ? rowBytes : maxInlineBytes)) return <HexDump bytes={bytes} />
    return (
      <code>
        <i class="muted">hex </i>
        {hexOf(bytes.subarray(0, rowBytes))}
      </code>
    )
  }
  if (!text) return <i class="muted">{text === '' ? 'empty' : 'null'}</i>
  const shown = visible(text.slice(0, isBrief ? rowLength : maxTextLength))
  // A list has only the start of a long value, which cannot be parsed.
  const isJsonStart = isBrief && text.length > rowLength && /^[[\s]*\{\s*"/.test(text)
  const pattern = mark ? textPattern(mark) : undefined
  const logText = isJsonStart ? logTextOf(text) : undefined
  return (
    <code>
      {logText && <b>{visible(logText.slice(0, rowLength))} </b>}
      {isJsonStart || isJson(text) ? highlighted(shown, isBrief, pattern) : marked(shown, pattern)}
      {!isBrief && <Omitted count={text.length - maxTextLength} unit="character" />}
    </code>
  )
}

/** A key in a list. Binary keys often share their start, so the end and a checksum of the whole key are shown too. */
export function briefKey({ key, keyBase64, keyBytes, keyChecksum, decoded }: Preview): ComponentChildren {
  if (decoded?.key?.json !== undefined) return <Bytes isBrief text={decoded.key.json} base64={undefined} />
  const bytes = binaryOf(key, keyBase64)
  const hex = (part: Uint8Array) => hexOf(part).replaceAll(' ', '')
  const end = bytes?.length === keyBytes ? bytes.subarray(-4) : new Uint8Array()
  return (
    <>
      {bytes === undefined ? (
        <Bytes isBrief text={key} base64={undefined} />
      ) : (
        <code>0x{keyBytes <= maxInlineBytes ? hex(bytes) : `${hex(bytes.subarray(0, 3))}…${hex(end)}`}</code>
      )}
      {keyBytes > (bytes === undefined ? maxPlainKeyBytes : 4) && (
        <small title="CRC-32 of the key">#{keyChecksum}</small>
      )}
    </>
  )
}

function marked(text: string, pattern: RegExp | undefined): ComponentChildren {
  if (pattern === undefined) return text
  // The pattern is one group, so the matches are at the odd indexes.
  return text
    .split(pattern)
    .map((part, index) => (index % 2 === 1 && index < 2 * maxMarks ? <mark key={index}>{part}</mark> : part))
}

/** Undefined for text. Small integers and Avro are often valid UTF-8, but their zero bytes give them away. */
export function binaryOf(text: BytesProps['text'], base64: string | undefined): Uint8Array | undefined {
  if (base64 !== undefined) return Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0))
  return text?.includes('\0') ? new TextEncoder().encode(text) : undefined
}

/** The column of text makes the strings in Avro and Protobuf readable. */
function HexDump({ bytes }: { bytes: Uint8Array }) {
  const bytesPerLine = matchMedia('(max-width: 44rem)').matches ? 8 : 16
  const lines: ComponentChildren[] = []
  for (let start = 0; start < Math.min(bytes.length, maxDumpBytes); start += bytesPerLine) {
    const line = bytes.subarray(start, start + bytesPerLine)
    lines.push(
      <span class="muted minor">{`${start.toString(16).padStart(4, '0')}  `}</span>,
      hexOf(line).padEnd(bytesPerLine * 3),
      <span class="json-string">{`${String.fromCharCode(...line).replace(/[^ -~]/g, '.')}\n`}</span>,
    )
  }
  return (
    <code>
      {lines}
      <Omitted count={bytes.length - maxDumpBytes} unit="byte" />
    </code>
  )
}

function Omitted({ count, unit }: { count: number; unit: string }) {
  return count > 0 ? <i class="muted">… and {counted(count, `more ${unit}`)}. The download has them all.</i> : null
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ')
}

function isJson(text: string): boolean {
  try {
    return text.length <= maxJsonLength && typeof JSON.parse(text) === 'object'
  } catch {
    return false
  }
}

function highlighted(json: string, isOneLine: boolean, pattern: RegExp | undefined): ComponentChildren[] {
  return laidOut(json, isOneLine, (token, isName, index) => (
    <span key={index} class={`json-${isName ? 'name' : token.startsWith('"') ? 'string' : 'literal'}`}>
      {marked(token, pattern)}
    </span>
  ))
}

export function indentedJson(json: string): string {
  return laidOut(json, false, (token) => token).join('')
}

/** Works on tokens, because parsing would round long numbers and drop repeated keys. */
function laidOut<Drawn>(
  json: string,
  isOneLine: boolean,
  draw: (token: string, isName: boolean, index: number) => Drawn,
): (Drawn | string)[] {
  const tokens = json.match(/"(?:[^"\\]|\\.)*"?|\{\}|\[\]|[{}[\],:]|[^\s{}[\],:"]+/g) ?? []
  let depth = 0
  const lineBreak = (step: number) => {
    depth += step
    return isOneLine ? ' ' : `\n${'  '.repeat(Math.min(depth, maxIndent))}`
  }
  return tokens.map((token, index) => {
    if (token === '{' || token === '[') return token + lineBreak(1)
    if (token === '}' || token === ']') return lineBreak(-1) + token
    if (token === ',') return token + lineBreak(0)
    if (token === ':') return ': '
    return draw(token, tokens[index + 1] === ':', index)
  })
}
