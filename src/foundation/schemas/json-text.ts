import { messageOf, parseExactJson, plainJsonValue } from '../base/index.ts'
import { Budget, checkDepth } from './limits.ts'
import { invalidData, invalidSchema } from './refusal.ts'

export type JsonObject = Readonly<Record<string, unknown>>

/** Parses a schema file, which may have a byte order mark and comments. Numbers keep their digits. */
export function parseSchemaJson(text: string): unknown {
  const json = withoutComments(text.replace(/^\uFEFF/, ''))
  checkStructure(json, 'The schema')
  try {
    return parseExactJson(json)
  } catch (error) {
    throw invalidSchema(`The schema is not JSON: ${messageOf(error)}`)
  }
}

/** Parses a key or value. Numbers keep their digits. */
export function parseDataJson(text: string): unknown {
  checkStructure(text, 'The data')
  try {
    return parseExactJson(text)
  } catch (error) {
    throw invalidData(`The data is not JSON: ${messageOf(error)}`)
  }
}

/** False for arrays, and for the objects that `parseExactJson` makes of numbers. */
export function isJsonObject(value: unknown): value is JsonObject {
  return typeof plainJsonValue(value) === 'object' && value !== null && !Array.isArray(value)
}

/** The value as a double, if it is a number. */
export function numberOf(value: unknown): number | undefined {
  const plain = plainJsonValue(value)
  return typeof plain === 'number' ? plain : undefined
}

/** The value with all its digits, if it is a number without a fraction or an exponent. */
export function integerOf(value: unknown): bigint | undefined {
  if (numberOf(value) === undefined) return undefined
  const digits = JSON.stringify(value)
  return /^-?\d{1,400}$/.test(digits) ? BigInt(digits) : undefined
}

/** Like `integerOf`, but also for `1200.0` and `1.2e3`. pandas writes a column of whole numbers so, once it has a gap. */
export function wholeNumberOf(value: unknown): bigint | undefined {
  const text = numberOf(value) === undefined ? '' : JSON.stringify(value)
  const [, whole, fraction = '', exponent = 0] =
    /^(-?\d{1,400})(?:\.(\d{1,400}))?(?:e([+-]?\d{1,3}))?$/i.exec(text) ?? []
  if (whole === undefined) return undefined
  const digits = BigInt(whole + fraction)
  const shift = Number(exponent) - fraction.length
  const scale = 10n ** BigInt(Math.abs(shift))
  if (shift >= 0) return digits * scale
  return digits % scale === 0n ? digits / scale : undefined
}

/**
 * JSON text in which `1.50`, `1.5` and `15E-1` are spelled alike. A client parses its schema and prints it again, so
 * it sends its own spelling of each double. Integers keep all their digits.
 */
export function respelledJson(json: unknown): string {
  return JSON.stringify(json, (_key, value: unknown) => {
    const number = numberOf(value)
    return Number.isFinite(number) && integerOf(value) === undefined ? number : value
  })
}

/** A copy in which the keys of every object are sorted. */
export function withSortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedKeys)
  if (!isJsonObject(value)) return value
  return Object.fromEntries(
    Object.keys(value)
      .sort()
      .map((key) => [key, withSortedKeys(value[key])]),
  )
}

/** Comments become blanks, so that the position in a syntax error stays right. */
export function withoutComments(text: string): string {
  let result = ''
  let copied = 0
  for (let position = 0; position < text.length; position++) {
    if (text[position] === '"') position = closingQuote(text, position)
    if (text[position] !== '/') continue
    const isBlock = text[position + 1] === '*'
    if (!isBlock && text[position + 1] !== '/') continue
    const found = isBlock ? text.indexOf('*/', position + 2) : lineEnd(text, position)
    if (found < 0) throw invalidSchema('The schema has a comment that begins with /* and never ends')
    const end = found + (isBlock ? 2 : 0)
    result += text.slice(copied, position) + text.slice(position, end).replace(/[^\r\n]/g, ' ')
    copied = end
    position = end - 1
  }
  return result + text.slice(copied)
}

/** Applies the limits before the parser builds anything. */
function checkStructure(text: string, subject: string): void {
  const budget = new Budget(`${subject} has too many values`)
  let depth = 0
  for (let position = 0; position < text.length; position++) {
    const character = text[position]
    if (character === '"') position = closingQuote(text, position)
    else if (character === ',') budget.spend()
    else if (character === '}' || character === ']') depth--
    else if (character === '{' || character === '[') {
      budget.spend()
      checkDepth(++depth, subject)
    }
  }
}

function lineEnd(text: string, from: number): number {
  let position = from
  while (position < text.length && text[position] !== '\n' && text[position] !== '\r') position++
  return position
}

function closingQuote(text: string, openingQuote: number): number {
  let position = openingQuote + 1
  while (position < text.length && text[position] !== '"') position += text[position] === '\\' ? 2 : 1
  return position
}
