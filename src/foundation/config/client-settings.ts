/** The settings of a Kafka client that say where and how it connects. Other keys are ignored, as Kafka's tools do. */
import { messageOf, nearestOf } from '../base/index.ts'
import type { TlsConfig } from '../platform/index.ts'
import { ConfigError, type ConfigProblem, shortened } from './config-error.ts'
import { ConfigProviders } from './providers.ts'
import { type Login, loginOf } from './security/sasl.ts'
import { SaslSettings, type SaslSources } from './security/sasl-settings.ts'
import { resolveTls } from './security/tls.ts'
import type { Setting } from './setting.ts'
import type { ConfigInput } from './sources.ts'

interface ClientSettings {
  readonly bootstrapServers: string | undefined
  readonly clientId: string | undefined
  readonly tls: TlsConfig | undefined
  readonly login: Login | undefined
}

const protocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const
const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const

/** Java's names for keys of librdkafka, so that a file for kcat works too. */
const synonyms = {
  'metadata.broker.list': 'bootstrap.servers',
  'sasl.mechanisms': 'sasl.mechanism',
  'ssl.ca.location': 'ssl.truststore.location',
  'ssl.ca.pem': 'ssl.truststore.certificates',
  'ssl.certificate.pem': 'ssl.keystore.certificate.chain',
  'ssl.key.pem': 'ssl.keystore.key',
}
/** Here librdkafka names a file, and Java takes its content. */
const fileSynonyms = {
  'ssl.certificate.location': 'ssl.keystore.certificate.chain',
  'ssl.key.location': 'ssl.keystore.key',
}

/** `input` gives the variables and files that the settings may refer to. Throws `ConfigError`. */
export function parseClientSettings(properties: ReadonlyMap<string, string>, input: ConfigInput): ClientSettings {
  const problems: ConfigProblem[] = []
  const given = readSettings(properties, input, problems)
  const protocol = oneOf(given.get('security.protocol'), protocols, problems) ?? 'PLAINTEXT'
  const misspelt = nearestOf(
    'security.protocol',
    [...properties.keys()].filter((key) => !/^(ssl|group)\.|providers$/.test(key)),
  )
  if (misspelt !== undefined && !properties.has('security.protocol')) {
    problems.push({ key: misspelt, message: `Unknown setting ${misspelt}: did you mean security.protocol?` })
  }
  const sources = sourcesOf(given, input, problems)
  const settings = {
    bootstrapServers: given.get('bootstrap.servers')?.text || undefined,
    clientId: given.get('client.id')?.text || undefined,
    tls: protocol.endsWith('SSL') ? clientTls(sources) : undefined,
    login: protocol.startsWith('SASL') ? clientLogin(sources) : undefined,
  }
  if (problems.length > 0) throw new ConfigError(problems)
  return settings
}

export function sourcesOf(given: Map<string, Setting>, input: ConfigInput, problems: ConfigProblem[]): SaslSources {
  return {
    given,
    input,
    problems,
    warnings: [],
    entries: new Map(),
    providers: new ConfigProviders(new Map(), input),
  }
}

/** The settings under Java's keys, with their placeholders filled. */
export function readSettings(properties: ReadonlyMap<string, string>, input: ConfigInput, problems: ConfigProblem[]) {
  const location = input.fileName ?? 'client settings'
  const given = new Map<string, Setting>()
  for (const [key, text] of properties) given.set(key, { key, text: text.trim(), source: 'file', location })
  const providers = new ConfigProviders(given, input)
  for (const [key, setting] of given) given.set(key, providers.resolve(setting, true, problems))
  for (const [other, key] of Object.entries(synonyms)) {
    const setting = given.get(other)
    if (setting !== undefined && !given.has(key)) given.set(key, setting)
  }
  return given
}

export function clientTls({ given: all, input, problems }: SaslSources): TlsConfig {
  const given = new Map(all)
  for (const [other, key] of Object.entries(fileSynonyms)) {
    const setting = given.get(other)
    try {
      if (setting?.text && input.readFile) given.set(key, { ...setting, text: input.readFile(setting.text) })
    } catch (error) {
      problems.push({ key: other, message: `${other}: ${messageOf(error)}` })
    }
  }
  const nameCheck = given.get('ssl.endpoint.identification.algorithm')
  if (nameCheck?.text === 'none') given.set(nameCheck.key, { ...nameCheck, text: '' })
  return resolveTls({ listenerName: '', listens: false, given }, problems).config
}

export function clientLogin(sources: SaslSources): Login | undefined {
  const { given, problems } = sources
  const key = 'sasl.mechanism'
  if (!given.has(key)) problems.push({ key, message: `${key} is not set: expected ${mechanisms.join(', ')}` })
  const mechanism = oneOf(given.get(key), mechanisms, problems)
  if (mechanism === undefined) return undefined
  const [username, password] = [given.get('sasl.username')?.text, given.get('sasl.password')?.text]
  if (username && password && mechanism !== 'OAUTHBEARER') return { mechanism, username, password }
  return loginOf(new SaslSettings(sources, ''), mechanism)
}

export function oneOf<Value extends string>(
  setting: Setting | undefined,
  allowed: readonly Value[],
  problems: ConfigProblem[],
): Value | undefined {
  if (setting === undefined) return undefined
  const { key, text, location } = setting
  const found = allowed.find((each) => each === text.toUpperCase())
  if (found === undefined)
    problems.push({ key, message: `${key}=${shortened(text)} (${location}): expected ${allowed.join(', ')}` })
  return found
}
