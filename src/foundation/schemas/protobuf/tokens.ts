import type { Budget } from '../limits.ts'
import { invalidSchema, type RefusalError, shown } from '../refusal.ts'

const blanks = /(?:\s|\/\/[^\r\n]*)*/y
/** Confluent's parser also takes names with a hyphen, or with a digit at the start. */
const word = /\w[\w-]*/y
const token =
  /(?:to|reserved)(?=-\d)|[A-Za-z_][\w-]*|0[xX]\w+|\.?\d(?:[eE][+-]|[\w.])*|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|\S/y

const escapeSequence =
  /\\(?:([0-7]{1,3})|[xX]([0-9a-fA-F]{1,2})|u([dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2}|[0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|(.))|[^\\]+/gs
const escapedCharacters = new Map(Object.entries({ a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }))

/** The tokens of a `.proto` text. Blanks, comments and a byte order mark are skipped. */
export class Tokens {
  /** The next token; empty at the end of the text. */
  next = ''
  /** Problems that the parser has tolerated. */
  readonly flaws: string[] = []
  readonly #text: string
  readonly #budget: Budget
  /** The position of `next`. */
  #position = 0

  constructor(text: string, budget: Budget) {
    this.#text = text
    this.#budget = budget
    this.take()
  }

  take(): string {
    const taken = this.next
    this.#budget.spend()
    this.#position = this.#skipBlanks(this.#position + taken.length)
    this.next = this.#tokenAt(this.#position)
    return taken
  }

  /** The token after `next`. */
  get second(): string {
    return this.#tokenAt(this.#skipBlanks(this.#position + this.next.length))
  }

  /** Takes the next token if it is `text`. */
  accept(text: string): boolean {
    if (this.next !== text) return false
    this.take()
    return true
  }

  expect(text: string): void {
    if (!this.accept(text)) throw this.unexpected(`"${text}"`)
  }

  get isAtName(): boolean {
    return /^[A-Za-z_]/.test(this.next)
  }

  get isAtString(): boolean {
    return /^["']./.test(this.next)
  }

  name(noun: string): string {
    const name = this.#word(noun)
    if (/^\d|-/.test(name))
      this.flaws.push(`${shown(name)} cannot be ${noun}: use letters, digits and _, and do not begin with a digit`)
    return name
  }

  /** A name with dots, perhaps also at its start. Connect's converter makes a package of a topic's name, so any word will do. */
  dottedName(noun: string): string {
    let name = (this.#acceptDot() ? '.' : '') + this.#word(noun)
    while (this.#acceptDot()) name += `.${this.#word(noun)}`
    return name
  }

  #word(noun: string): string {
    word.lastIndex = this.#position
    const found = word.exec(this.#text)?.[0]
    if (found === undefined) throw this.unexpected(noun)
    this.next = found
    return this.take()
  }

  /** A dot before a digit was read as the start of a number. */
  #acceptDot(): boolean {
    if (this.next.startsWith('.')) this.next = '.'
    return this.accept('.')
  }

  integer(noun: string, least: number | bigint, most: number | bigint): bigint {
    const sign = this.accept('-') ? -1n : 1n
    if (!/^(?:0[xX][\da-fA-F]{1,32}|0[0-7]{0,32}|[1-9]\d{0,32})$/.test(this.next)) throw this.unexpected(noun)
    const value = sign * BigInt(this.next.replace(/^0(?=\d)/, '0o'))
    if (value < least || value > most)
      throw this.error(`${value} is out of range for ${noun}: expected ${least} to ${most}`)
    this.take()
    return value
  }

  /** Adjacent string literals as one. */
  bytes(noun: string): Buffer {
    if (!this.isAtString) throw this.unexpected(`${noun} in quotes`)
    const parts: Buffer[] = []
    while (this.isAtString) {
      for (const [text, octal, hex, short, long, other] of this.next.slice(1, -1).matchAll(escapeSequence)) {
        this.#budget.spend()
        const code = Number.parseInt(octal ?? hex ?? short ?? long ?? '0', octal === undefined ? 16 : 8)
        if (code > 0x10ffff) throw this.error(`${text} is not a character`)
        if (octal ?? hex) parts.push(Buffer.of(code))
        // Two escapes may be a surrogate pair.
        else if (short) parts.push(Buffer.from(JSON.parse(`"${text}"`) as string))
        else if (long) parts.push(Buffer.from(String.fromCodePoint(code)))
        else parts.push(Buffer.from(other === undefined ? text : (escapedCharacters.get(other) ?? other)))
      }
      this.take()
    }
    return Buffer.concat(parts)
  }

  unexpected(expected: string): RefusalError {
    return this.error(
      `expected ${expected}, but found ${this.next === '' ? 'the end of the schema' : shown(this.next)}`,
    )
  }

  error(problem: string): RefusalError {
    const lines = this.#text.slice(0, this.#position).split(/\r\n?|\n/)
    return invalidSchema(`Line ${lines.length}, column ${lines.at(-1)!.length + 1}: ${problem}`)
  }

  #skipBlanks(from: number): number {
    for (let position = from; ;) {
      blanks.lastIndex = position
      position += blanks.exec(this.#text)![0].length
      if (!this.#text.startsWith('/*', position)) return position
      const end = this.#text.indexOf('*/', position + 2)
      if (end < 0) throw this.error('a comment begins with /* and never ends')
      position = end + 2
    }
  }

  #tokenAt(position: number): string {
    token.lastIndex = position
    const text = token.exec(this.#text)?.[0] ?? ''
    if (text === '"' || text === "'") throw this.error('a string has no closing quote in its line')
    return text
  }
}
