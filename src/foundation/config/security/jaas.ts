/** Java's JAAS syntax. Error messages give a line number and never quote the text, because it holds passwords. */

/** `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";` */
export interface JaasEntry {
  /** The class name, with its package. */
  readonly loginModule: string
  readonly options: ReadonlyMap<string, string>
}

/** Parses the value of `sasl.jaas.config`: one entry or more. Throws `SyntaxError`. */
export function parseJaasConfig(text: string): JaasEntry[] {
  const tokens = new Tokens(text)
  const entries = [readEntry(tokens)]
  while (!tokens.isAtEnd) entries.push(readEntry(tokens))
  return entries
}

/** Parses a JAAS file into its sections, such as `KafkaServer { ... };`. Throws `SyntaxError`. */
export function parseJaasFile(text: string): Map<string, JaasEntry[]> {
  const tokens = new Tokens(text)
  const sections = new Map<string, JaasEntry[]>()
  while (!tokens.isAtEnd) {
    const name = tokens.word('a section name')
    if (sections.has(name)) throw tokens.expected('a section name that is not used yet')
    if (!tokens.skip('{')) throw tokens.expected('"{"')
    const entries: JaasEntry[] = []
    while (!tokens.skip('}')) entries.push(readEntry(tokens))
    tokens.skip(';')
    sections.set(name, entries)
  }
  return sections
}

function readEntry(tokens: Tokens): JaasEntry {
  const loginModule = tokens.word('a login module')
  const flag = '"required" after the login module'
  if (!/^(required|requisite|sufficient|optional)$/i.test(tokens.word(flag))) throw tokens.expected(flag)
  const options = new Map<string, string>()
  while (!tokens.skip(';')) {
    const name = tokens.word('an option or ";"')
    if (!tokens.skip('=')) throw tokens.expected('"=" after the name of an option')
    options.set(name, tokens.word('a value in quotes'))
  }
  return { loginModule, options }
}

const blank = /\s+|\/\/.*|\/\*[\s\S]*?\*\//y
const word = /"((?:[^"\\\r\n]|\\.)*)"|'((?:[^'\\\r\n]|\\.)*)'|([^\s"'=;{}/]+)/y
const escapes: Readonly<Record<string, string>> = { a: '\u0007', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }

class Tokens {
  readonly #text: string
  #position = 0

  constructor(text: string) {
    this.#text = text
    this.#moveTo(0)
  }

  get isAtEnd(): boolean {
    return this.#position === this.#text.length
  }

  /** Consumes `sign` if it is next. */
  skip(sign: string): boolean {
    const isNext = this.#text[this.#position] === sign
    if (isNext) this.#moveTo(this.#position + 1)
    return isNext
  }

  /** Consumes a bare or quoted word. */
  word(description: string): string {
    word.lastIndex = this.#position
    const match = word.exec(this.#text)
    if (match === null) throw this.expected(description)
    this.#moveTo(word.lastIndex)
    return match[3] ?? unescaped(match[1] ?? match[2]!)
  }

  expected(description: string): SyntaxError {
    const line = this.#text.slice(0, this.#position).split('\n').length
    return new SyntaxError(`expected ${description}${this.#text.includes('\n') ? ` in line ${line}` : ''}`)
  }

  #moveTo(position: number): void {
    this.#position = position
    blank.lastIndex = position
    while (blank.test(this.#text)) this.#position = blank.lastIndex
  }
}

function unescaped(text: string): string {
  return text.replace(/\\(?:([0-3]?[0-7]{1,2})|(.))/g, (_, octal: string | undefined, sign: string) =>
    octal === undefined ? (escapes[sign] ?? sign) : String.fromCharCode(Number.parseInt(octal, 8)),
  )
}

export interface JaasUser {
  readonly name: string
  readonly password: string
}

/** A listener's JAAS settings, without its prefix, for these PLAIN users and the broker's own login. */
export function passwordSettings(users: readonly JaasUser[], broker: JaasUser | undefined): Record<string, string> {
  const own = broker === undefined ? '' : `username=${quoted(broker.name)} password=${quoted(broker.password)}`
  const passwords = users.map(({ name, password }) => `${quoted(`user_${name}`)}=${quoted(password)}`).join(' ')
  const scram = `org.apache.kafka.common.security.scram.ScramLoginModule required ${own};`
  return {
    'plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${own} ${passwords};`,
    'scram-sha-256.sasl.jaas.config': scram,
    'scram-sha-512.sasl.jaas.config': scram,
  }
}

function quoted(text: string): string {
  return `"${text.replace(/["\\\r\n]/g, (sign) => JSON.stringify(sign).slice(1, -1))}"`
}
