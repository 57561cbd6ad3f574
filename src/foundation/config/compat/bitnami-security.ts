/** Users and certificates as Bitnami's image takes them. Its well-known default passwords are never applied. */
import { messageOf } from '../../base/index.ts'
import { ConfigError, type ConfigProblem } from '../config-error.ts'
import { type JaasUser, passwordSettings } from '../security/jaas.ts'
import { type Environment, elementsOf, protocolsOf, type Setting } from '../setting.ts'

interface Surroundings {
  readonly env?: Environment | undefined
  readonly readFile?: ((path: string, comments?: RegExp) => string) | undefined
}

/** The text of a setting, or the file that it was read from. */
type Value = string | { readonly path: string; readonly text: string } | undefined

const certificateDirectories = ['/opt/bitnami/kafka/config/certs', '/bitnami/kafka/config/certs']

/** A JKS store is no text, and a PEM file may have any bytes around its blocks. The loader of stores judges both. */
const anyBytes = /.+/gs

/** Adds the settings that the image's start script would write. Given settings stay. */
export function applyBitnamiSecurity(
  settings: Map<string, Setting>,
  input: Surroundings,
  problems: ConfigProblem[],
): void {
  const { env = {} } = input
  if (!isBitnami(env)) return
  const add = (prefix: string, values: Readonly<Record<string, Value>>) => {
    for (const [name, value] of Object.entries(values)) {
      const { text, ...origin } =
        typeof value === 'object' ? { text: value.text, parts: [{ path: value.path }] } : { text: value }
      const key = prefix + name
      if (text && !settings.has(key))
        settings.set(key, { key, text, ...origin, source: 'environment', location: "Bitnami's variables" })
    }
  }
  const controllers = elementsOf(settings.get('controller.listener.names')).map((name) => name.toUpperCase())
  try {
    for (const [listener, protocol] of protocolsOf(settings)) {
      const prefix = `listener.name.${listener.toLowerCase()}.`
      if (protocol.endsWith('SSL')) {
        add('', storeSettings(settings, input))
        add(prefix, { 'ssl.client.auth': env[`KAFKA_TLS_${listener}_CLIENT_AUTH`] })
      }
      if (protocol.startsWith('SASL') && controllers.includes(listener))
        add(prefix, controllerSettings(settings, input))
      const users = protocol.startsWith('SASL') && !controllers.includes(listener) ? bitnamiUsers(input) : []
      if (users.length === 0) continue
      add('', { 'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512' })
      add(prefix, passwordSettings(users, brokerUser(input)))
    }
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    problems.push(...error.problems)
  }
}

/** The users of clients and brokers. Throws `ConfigError`. */
export function bitnamiUsers(input: Surroundings): readonly JaasUser[] {
  const { env = {} } = input
  if (!isBitnami(env)) return []
  const listOf = (text = '') => text.match(/[^,;\s]+/g) ?? []
  const passwords = listOf(secretOf('KAFKA_CLIENT_PASSWORDS', input))
  const names = listOf(env.KAFKA_CLIENT_USERS || (passwords.length > 0 ? 'user' : ''))
  if (names.length !== passwords.length) {
    const message = `KAFKA_CLIENT_PASSWORDS: expected one password for each of KAFKA_CLIENT_USERS=${names.join()}`
    throw new ConfigError([{ key: undefined, message }])
  }
  const broker = brokerUser(input)
  return [...names.map((name, index) => ({ name, password: passwords[index]! })), ...(broker ? [broker] : [])]
}

function brokerUser(input: Surroundings): JaasUser | undefined {
  const password = secretOf('KAFKA_INTER_BROKER_PASSWORD', input)
  return password ? { name: input.env?.KAFKA_INTER_BROKER_USER || 'user', password } : undefined
}

/** As in the image, the controller listener offers one mechanism, to one user. */
function controllerSettings(settings: ReadonlyMap<string, Setting>, input: Surroundings): Record<string, string> {
  const password = secretOf('KAFKA_CONTROLLER_PASSWORD', input)
  if (!password) return {}
  const user = { name: input.env?.KAFKA_CONTROLLER_USER || 'controller_user', password }
  const mechanism = settings.get('sasl.mechanism.controller.protocol')?.text.trim() || 'PLAIN'
  const key = `${mechanism.toLowerCase()}.sasl.jaas.config`
  return { [key]: passwordSettings([user], user)[key] ?? '' }
}

/** The content of the file that `NAME_FILE` names, or else the variable itself. Throws `ConfigError`. */
function secretOf(name: string, { env = {}, readFile }: Surroundings): string | undefined {
  const path = env[`${name}_FILE`]
  try {
    return path && readFile ? readFile(path).replace(/[\r\n]+$/, '') : env[name]
  } catch (error) {
    throw new ConfigError([{ key: undefined, message: `${name}_FILE: ${messageOf(error)}` }])
  }
}

export function isBitnami(env: Environment): boolean {
  return Object.keys(env).some((name) => name.startsWith('KAFKA_CFG_'))
}

function storeSettings(settings: ReadonlyMap<string, Setting>, { env = {}, readFile }: Surroundings) {
  const find = (name: string) =>
    certificateDirectories.flatMap((directory) => {
      const path = `${directory}/${name}`
      try {
        return readFile === undefined ? [] : { path, text: readFile(path, anyBytes) }
      } catch {
        return [] // A missing store is reported with the TLS settings.
      }
    })[0]
  const lacks = (...keys: string[]) => !keys.some((key) => settings.has(key))
  const isPem = env.KAFKA_TLS_TYPE?.toUpperCase() === 'PEM'
  const text = secretOf('KAFKA_CERTIFICATE_PASSWORD', { env, readFile })
  const path = env.KAFKA_CERTIFICATE_PASSWORD_FILE
  const password = text && path && readFile ? { path, text } : text
  const keyStore = isPem
    ? {
        'ssl.keystore.key': find('kafka.keystore.key'),
        'ssl.keystore.certificate.chain': find('kafka.keystore.pem'),
      }
    : { 'ssl.keystore.location': find('kafka.keystore.jks')?.path }
  const trustStore = env.KAFKA_TLS_TRUSTSTORE_FILE || find(`kafka.truststore.${isPem ? 'pem' : 'jks'}`)?.path
  return {
    ...(lacks('ssl.keystore.location', 'ssl.keystore.key') && keyStore),
    ...(lacks('ssl.truststore.certificates') && { 'ssl.truststore.location': trustStore }),
    ...(isPem
      ? { 'ssl.key.password': password }
      : { 'ssl.keystore.password': password, 'ssl.truststore.password': password }),
    // Unlike Kafka, this image requires client certificates by default.
    'ssl.client.auth': env.KAFKA_TLS_CLIENT_AUTH || 'required',
  }
}
