import { messageOf, slashComments } from '../../base/index.ts'
import type { ConfigEntry } from '../config-entry.ts'
import { shortened } from '../config-error.ts'
import { allowedText } from '../keys/allowed-text.ts'
import type { AnyKey, Key } from '../keys/keys.ts'
import { type SaslMechanism, saslKeys } from '../keys/sasl-keys.ts'
import type { ConfigProviders } from '../providers.ts'
import type { Findings, Setting } from '../setting.ts'
import type { ConfigInput } from '../sources.ts'
import { type JaasEntry, parseJaasConfig, parseJaasFile } from './jaas.ts'

export interface SaslSources extends Findings {
  readonly given: ReadonlyMap<string, Setting>
  readonly providers: ConfigProviders
  readonly input: ConfigInput
  /** Receives the settings that were read, for DescribeConfigs. */
  readonly entries: Map<string, ConfigEntry>
}

/** The SASL settings of one listener, or of one of its mechanisms. The most specific prefix wins. */
export class SaslSettings {
  readonly listenerName: string
  readonly allowsUnsignedTokens: boolean
  readonly #sources: SaslSources
  readonly #prefixes: readonly string[]

  /** `listenerName` is empty for a client, whose keys have no prefix. */
  constructor(sources: SaslSources, listenerName: string, mechanism?: SaslMechanism) {
    this.listenerName = listenerName
    this.allowsUnsignedTokens = sources.input.allowsUnsignedTokens === true
    this.#sources = sources
    const prefix = `listener.name.${listenerName.toLowerCase()}.`
    this.#prefixes = this.isClient ? [''] : [...(mechanism ? [`${prefix}${mechanism.toLowerCase()}.`] : []), prefix, '']
  }

  get isClient(): boolean {
    return this.listenerName === ''
  }

  /** The key's most specific name. */
  nameOf(key: AnyKey): string {
    return this.#prefixes[0] + key.name
  }

  /** True if the key is set under its most specific name. */
  has(key: AnyKey): boolean {
    return Boolean(this.#sources.given.get(this.nameOf(key))?.text)
  }

  /** True if the listener has a JAAS entry for any mechanism, or its own section in the JAAS file. */
  hasOwnJaasEntry(): boolean {
    const prefix = `listener.name.${this.listenerName.toLowerCase()}.`
    const isEntry = ({ key, text }: Setting) =>
      key.startsWith(prefix) && key.endsWith(saslKeys.jaas.name) && text !== ''
    return [...this.#sources.given.values()].some(isEntry) || this.#readJaasFile({ isOwnOnly: true }).length > 0
  }

  /** An invalid value is reported and read as the default. */
  get<T>(key: Key<T>): T {
    const { providers, entries } = this.#sources
    const { defaultText } = key
    const fallback = defaultText === null ? undefined : key.parse(defaultText)
    const setting = this.#find(key)
    const text = setting && providers.resolve(setting, key.sensitive, this.#sources.problems).text
    const parsed = text === undefined ? fallback : key.parse(text)
    if (text !== undefined && parsed === undefined) this.refuse(key, allowedText(key, text))
    const name = setting?.key ?? key.name
    entries.set(name, {
      key: { ...key, name },
      text: parsed?.text ?? null,
      staticText: (setting && parsed?.text) ?? null,
      dynamicText: null,
      clusterDefaultText: null,
      defaultText,
      source: setting?.source ?? 'default',
    })
    return ((parsed ?? fallback)?.value ?? null) as T
  }

  /** The options of a login module: from `sasl.jaas.config`, or else from the JAAS file that KAFKA_OPTS names. */
  jaasOptions(loginModule: string): ReadonlyMap<string, string> {
    const text = this.get(saslKeys.jaas)
    const isWanted = (entry: JaasEntry) => entry.loginModule.split('.').at(-1) === loginModule
    if (!text) {
      // Kafka also takes the broker's own user from another module's entry.
      const entries = this.#readJaasFile()
      return (entries.find(isWanted) ?? this.#ownLoginOf(entries)).options
    }
    try {
      const entries = parseJaasConfig(text)
      if (entries.length === 1 && isWanted(entries[0]!)) return entries[0]!.options
      this.refuse(saslKeys.jaas, `expected one entry for Kafka's ${loginModule}`)
    } catch (error) {
      this.refuse(saslKeys.jaas, messageOf(error))
    }
    return new Map()
  }

  /** The value of a `-D` option in KAFKA_OPTS. */
  javaProperty(name: string): string | undefined {
    return javaProperties(this.#sources.input.env?.KAFKA_OPTS ?? '').get(name)
  }

  refuse(key: AnyKey, reason: string): void {
    this.#report(this.#find(key)?.key ?? this.nameOf(key), `${this.#subjectOf(key)}: ${reason}`)
  }

  warn(key: AnyKey, reason: string): void {
    const warning = `${this.#subjectOf(key)}: ${reason}`
    if (!this.#sources.warnings.includes(warning)) this.#sources.warnings.push(warning)
  }

  #subjectOf(key: AnyKey): string {
    const setting = this.#find(key)
    if (setting === undefined) return `${this.nameOf(key)} is not set`
    const isSecret = key.sensitive || setting.text.includes('@') // an address may hold a password
    return `${setting.key}=${isSecret ? '(hidden)' : shortened(setting.text)} (${setting.location})`
  }

  /** One problem for each key: a second one only follows from the first. */
  #report(key: string, message: string): void {
    const { problems } = this.#sources
    if (!problems.some((problem) => problem.key === key)) problems.push({ key, message })
  }

  #find(key: AnyKey): Setting | undefined {
    // As in Kafka, a JAAS entry without the whole prefix belongs to a client.
    const prefixes = key === saslKeys.jaas ? this.#prefixes.slice(0, 1) : this.#prefixes
    return prefixes.map((prefix) => this.#sources.given.get(prefix + key.name)).find(Boolean)
  }

  #ownLoginOf(entries: readonly JaasEntry[]): Pick<JaasEntry, 'options'> {
    const options = entries.find((entry) => entry.options.has('username'))?.options ?? []
    return { options: new Map([...options].filter(([name]) => name === 'username' || name === 'password')) }
  }

  #readJaasFile({ isOwnOnly = false } = {}): JaasEntry[] {
    const { env, readFile } = this.#sources.input
    const properties = javaProperties(env?.KAFKA_OPTS ?? '')
    const path = properties.get('java.security.auth.login.config')?.replace(/^=?(file:(\/\/)?)?/, '')
    if (path === undefined || readFile === undefined) return []
    const expand = (value: string) =>
      value.replace(/\$\{([^{}]+)\}/g, (_, name: string) => {
        if (!properties.has(name)) throw new Error('a value has a placeholder that no -D option fills')
        return properties.get(name)!
      })
    try {
      const sections = parseJaasFile(readFile(path, slashComments))
      const entries =
        sections.get(`${this.listenerName.toLowerCase()}.KafkaServer`) ??
        (isOwnOnly ? [] : sections.get(this.isClient ? 'KafkaClient' : 'KafkaServer'))
      return (entries ?? []).map(({ loginModule, options }) => ({
        loginModule,
        options: new Map([...options].map(([name, value]) => [name, expand(value)])),
      }))
    } catch (error) {
      this.#report('KAFKA_OPTS', `The JAAS file ${path} (KAFKA_OPTS): ${messageOf(error)}`)
      return []
    }
  }
}

/** The `-Dname=value` options of a Java command line. */
function javaProperties(options: string): Map<string, string> {
  const matches = options.matchAll(/(?:^|[\s"'])-D([^\s=]+)=(?:"([^"]*)"|'([^']*)'|([^\s"']*))/g)
  return new Map(Array.from(matches, (match) => [match[1]!, match[2] ?? match[3] ?? match[4]!]))
}
