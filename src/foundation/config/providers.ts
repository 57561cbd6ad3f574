import { basename, join, normalize, sep } from 'node:path'
import { commentLines, messageOf } from '../base/index.ts'
import type { TextPart } from '../platform/index.ts'
import { type ConfigProblem, shortened } from './config-error.ts'
import { type Property, parseProperties } from './properties.ts'
import { elementsOf, type Setting } from './setting.ts'
import type { ConfigInput } from './sources.ts'

const kafkaPackage = 'org.apache.kafka.common.config.provider.'

type FilePart = Exclude<TextPart, string>

/** A piece of a value, and its file if it came from one. */
interface Piece {
  readonly text: string
  readonly file?: FilePart
}

/** Kafka's config providers (KIP-297, KIP-632, KIP-887). They fill `${provider:key}` and `${provider:path:key}` in values. */
export class ConfigProviders {
  /** Keys under `config.providers` that were needed. */
  readonly usedKeys = new Set<string>()
  readonly #settings: ReadonlyMap<string, Setting>
  readonly #input: ConfigInput

  constructor(settings: ReadonlyMap<string, Setting>, input: ConfigInput) {
    this.#settings = settings
    this.#input = input
  }

  /** The setting with its placeholders filled. A placeholder that cannot be filled stays, and is reported. */
  resolve(setting: Setting, isFreeText: boolean, problems: ConfigProblem[]): Setting {
    const { key, location } = setting
    const pieces = setting.text.split(/(\$\{[^{}]*\})/).map((piece, index): Piece => {
      const reference = piece.slice(2, -1)
      // A password may contain any characters.
      if (index % 2 === 0 || (isFreeText && !this.#isListed(reference.split(':', 1)[0]!))) return { text: piece }
      try {
        return this.#lookUp(reference)
      } catch (error) {
        const reason = shortened(messageOf(error))
        problems.push({ key, message: `${key} (${location}): cannot resolve ${shortened(piece)}: ${reason}` })
        return { text: piece }
      }
    })
    const parts = pieces.some(({ file }) => file !== undefined) && pieces.map(({ text, file }) => file ?? text)
    return { ...setting, text: pieces.map(({ text }) => text).join(''), ...(parts && { parts }) }
  }

  #lookUp(reference: string): Piece {
    const [, provider, path = '', key = ''] = /^([^:]*):(?:([^:]*):)?(.*)$/s.exec(reference) ?? []
    if (provider === undefined) throw new Error(`expected \${provider:key} or \${provider:path:key}`)
    if (!this.#isListed(provider)) throw new Error(`config.providers does not list ${provider}`)
    const className = this.#setting(`.${provider}.class`)?.text.trim()
    switch (className) {
      case `${kafkaPackage}EnvVarConfigProvider`:
        return { text: this.#variable(provider, key) }
      case `${kafkaPackage}FileConfigProvider`: {
        const file = { path, property: key }
        return { text: textInFile(file, this.#read(provider, path, commentLines)), file }
      }
      case `${kafkaPackage}DirectoryConfigProvider`:
        if (basename(key) !== key) throw new Error(`${key} is not a file name`)
        return { text: this.#read(provider, join(path, key)), file: { path: join(path, key) } }
      default: {
        const allowed = "Kafka's EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider"
        throw new Error(`config.providers.${provider}.class is ${className ?? 'not set'}; expected ${allowed}`)
      }
    }
  }

  #variable(provider: string, name: string): string {
    const pattern = this.#setting(`.${provider}.param.allowlist.pattern`)
    if (pattern !== undefined && !new RegExp(`^(?:${pattern.text.trim()})$`).test(name)) {
      throw new Error(`${name} does not match ${pattern.key}`)
    }
    if (this.#input.env === undefined) throw new Error('an embedded broker does not read environment variables')
    const text = this.#input.env[name]
    if (typeof text !== 'string') throw new Error(`the variable ${name} is not set`)
    return text
  }

  #read(provider: string, path: string, comments?: RegExp): string {
    const allowed = elementsOf(this.#setting(`.${provider}.param.allowed.paths`))
    if (allowed.length > 0 && !allowed.some((each) => normalize(path + sep).startsWith(normalize(each + sep)))) {
      throw new Error(`${path} is outside config.providers.${provider}.param.allowed.paths`)
    }
    if (this.#input.readFile === undefined) throw new Error('an embedded broker does not read settings from files')
    return this.#input.readFile(path, comments)
  }

  #isListed(provider: string): boolean {
    return elementsOf(this.#setting('')).includes(provider)
  }

  #setting(suffix: string): Setting | undefined {
    const key = `config.providers${suffix}`
    this.usedKeys.add(key)
    return this.#settings.get(key)
  }
}

/** The text that `part` stands for, given the content of its file. Throws if a property is missing. */
export function textInFile({ path, property }: FilePart, content: string): string {
  if (property === undefined) return content
  const found = parseSecrets(content, path).findLast(({ key }) => key === property)
  if (found === undefined) throw new Error(`${path} has no key ${property}`)
  return found.text
}

/** Replaces the parser's error message, which quotes the text. */
function parseSecrets(text: string, path: string): Property[] {
  try {
    return parseProperties(text)
  } catch {
    throw new Error(`${path} has a \\u without four hexadecimal digits`)
  }
}
