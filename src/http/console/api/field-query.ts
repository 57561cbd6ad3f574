// The page imports this file too, so it must need nothing of Node.
//
// The filter is a list of comparisons, not a language: it has no calls, loops or patterns, so its cost is bounded.
//
//   filter     = condition, joined by `and` or `or`; `and` binds tighter
//   condition  = path (= != < <= > >= contains) value | path exists | path missing
//   value      = "text" | 'text' | a number | true | false | null | a word
import { ungrouped } from '../../../foundation/base/typed-input/index.ts'
import {
  everyItem,
  type FieldPath,
  maxColumns,
  maxSteps,
  plainName,
  type Step,
  stringOf,
  valuesAt,
} from './json-fields.ts'

const maxConditions = 8
const maxQueryLength = 2000
const numberPattern = /^-?\d{1,100}(?:\.\d{1,100})?(?:e[+-]?\d{1,3})?$/i
/** A word that was probably meant as a number, such as `1,5`, `$20` or `10k`. A date is none. */
const nearNumberPattern = /^\p{Sc}?[+-]?[\d.,_]*\d[\p{L}\p{Sc}%]*$/u
const quotedPattern = /"(?:[^"\\]|\\.)*"/

export class FieldSyntaxError extends Error {}

/** Returns a test of JSON text. Throws `FieldSyntaxError`. */
export function parseFilter(text: string): (json: string) => boolean {
  const reader = new Reader('Fields', text)
  const alternatives = [[conditionOf(reader)]]
  for (let count = 1; !reader.isAtEnd; count++) {
    if (count === maxConditions) reader.fail(`at most ${maxConditions} conditions`)
    const joint = reader.take(/(?:and|or)\b/i) ?? reader.fail('"and" or "or". Put text with spaces in quotes')
    if (joint.toLowerCase() === 'or') alternatives.push([])
    alternatives.at(-1)!.push(conditionOf(reader))
  }
  return (json) => alternatives.some((conditions) => conditions.every((holds) => holds(json)))
}

/** Paths between commas. Throws `FieldSyntaxError`. */
export function parseColumns(text: string): FieldPath[] {
  const reader = new Reader('Columns', text)
  const paths: FieldPath[] = []
  while (!reader.isAtEnd) {
    if (paths.length === maxColumns) reader.fail(`at most ${maxColumns} columns`)
    paths.push(pathOf(reader))
    if (!reader.isAtEnd && reader.take(/,/) === undefined) reader.fail('a comma')
  }
  return paths
}

const orderTests: Readonly<Record<string, (order: number) => boolean>> = {
  '=': (order) => order === 0,
  '==': (order) => order === 0,
  '!=': (order) => order !== 0,
  '<': (order) => order < 0,
  '<=': (order) => order <= 0,
  '>': (order) => order > 0,
  '>=': (order) => order >= 0,
}

/** A comparison holds if it does for any value at the path. So it never holds for a missing field. */
function conditionOf(reader: Reader): (json: string) => boolean {
  const path = pathOf(reader)
  const operator = (
    reader.take(/[=!<>]=|[=<>]|(?:contains|exists|missing)\b/i) ??
    reader.fail('=, !=, <, <=, >, >=, contains, exists or missing')
  ).toLowerCase()
  if (operator === 'exists' || operator === 'missing') {
    return (json) => valuesAt(json, path).length > 0 === (operator === 'exists')
  }
  const quoted = reader.takeQuoted() ?? reader.take(/'[^']*'/)?.slice(1, -1)
  const wanted = quoted ?? reader.take(/[^\s"'=<>()][^\s()]*/) ?? reader.fail('a number, a word, or text in quotes')
  if (operator === 'contains') {
    const part = wanted.toLowerCase()
    return (json) => valuesAt(json, path).some((value) => (stringOf(value) ?? value).toLowerCase().includes(part))
  }
  const number = quoted === undefined ? plainNumberOf(wanted) : undefined
  // Compared as text, such a word would silently give the wrong messages.
  if (
    quoted === undefined &&
    number === undefined &&
    nearNumberPattern.test(wanted) &&
    /[<>,]/.test(operator + wanted)
  ) {
    throw new FieldSyntaxError(`Fields: ${wanted} is no number. Write one as 1,234.5 or 1234.5, or put text in quotes`)
  }
  const orderOf = comparisonWith(wanted, quoted !== undefined, number)
  const test = orderTests[operator]!
  // In a string, leading zeros mark a code such as "01234". It can be ordered as a number, but equals only itself.
  const isCode = (value: string) => value[0] === '"' && (/^-?0\d/.test(wanted) || /^"-?0\d/.test(value))
  const orderOfCodes = /[<>]/.test(operator) ? orderOf : comparisonWith(wanted, quoted !== undefined, undefined)
  return (json) => valuesAt(json, path).some((value) => test(isCode(value) ? orderOfCodes(value) : orderOf(value)))
}

/** The form in JSON of a number such as `49,990`, `.5` or `+5`. Undefined for another word. */
function plainNumberOf(word: string): string | undefined {
  const plain = ungrouped(word)
    .replace(/^\+/, '')
    .replace(/^(-?)\.(?=\d)/, '$10.')
    .replace(/\.$/, '')
  return numberPattern.test(plain) ? plain : undefined
}

/** The function returns the sign of a JSON value minus `wanted`, or NaN if they are of different kinds. */
function comparisonWith(wanted: string, isQuoted: boolean, plainNumber: string | undefined): (value: string) => number {
  if (!isQuoted && /^(?:true|false|null)$/.test(wanted)) return (value) => (value === wanted ? 0 : Number.NaN)
  if (plainNumber === undefined) {
    return (value) => {
      const text = stringOf(value)
      return text === undefined ? Number.NaN : signOf(text, wanted)
    }
  }
  return (value) => {
    // Protobuf's 64-bit integers, and many prices, are numbers in strings.
    const digits = stringOf(value) ?? value
    if (digits === wanted) return 0
    return numberPattern.test(digits) ? compareNumbers(digits, plainNumber) : Number.NaN
  }
}

/** Exact, also beyond the 15 digits of a double. Both texts match `numberPattern`. */
function compareNumbers(left: string, right: string): number {
  if (Number(left) !== Number(right)) return signOf(Number(left), Number(right))
  const [one, other] = [decimalOf(left), decimalOf(right)]
  const scale = Math.max(one.scale, other.scale)
  return signOf(one.digits * 10n ** BigInt(scale - one.scale), other.digits * 10n ** BigInt(scale - other.scale))
}

/** The number is `digits` divided by 10 to the power of `scale`. */
function decimalOf(text: string): { digits: bigint; scale: number } {
  const [, whole, fraction = '', exponent = '0'] = /^(-?\d+)(?:\.(\d+))?(?:e(.+))?$/i.exec(text)!
  return { digits: BigInt(whole + fraction), scale: fraction.length - Number(exponent) }
}

function signOf<T>(left: T, right: T): number {
  return left < right ? -1 : left > right ? 1 : 0
}

function pathOf(reader: Reader): FieldPath {
  const path: Step[] = []
  for (;;) {
    const index = reader.take(/\[(?:\d{1,9}|\*)\]/)?.slice(1, -1)
    if (index !== undefined) path.push(index === '*' ? everyItem : Number(index))
    else if (path.length > 0 && reader.take(/\./) === undefined) return path
    else path.push(reader.takeQuoted() ?? reader.take(plainName) ?? reader.fail('a field, such as customer.name'))
    if (path.length > maxSteps) reader.fail(`a field at most ${maxSteps} levels deep`)
  }
}

class Reader {
  readonly #title: string
  #rest: string

  constructor(title: string, text: string) {
    this.#title = title
    this.#rest = text.trim()
    if (text.length > maxQueryLength) this.fail(`at most ${maxQueryLength} characters`)
  }

  get isAtEnd(): boolean {
    return this.#rest === ''
  }

  take(pattern: RegExp): string | undefined {
    const found = new RegExp(pattern, `${pattern.flags}y`).exec(this.#rest)?.[0]
    if (found !== undefined) this.#rest = this.#rest.slice(found.length).trimStart()
    return found
  }

  takeQuoted(): string | undefined {
    const quoted = this.take(quotedPattern)
    try {
      return quoted && (JSON.parse(quoted) as string)
    } catch {
      throw new FieldSyntaxError(`${this.#title}: ${quoted} is not a JSON string. Write a backslash as \\\\`)
    }
  }

  fail(expected: string): never {
    const location = this.isAtEnd ? 'at the end' : `at "${this.#rest.slice(0, 30)}"`
    throw new FieldSyntaxError(`${this.#title}, ${location}: expected ${expected}`)
  }
}
