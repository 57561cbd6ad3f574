import { isBitnami } from './compat/bitnami-security.ts'
import { isForeignKey } from './compat/foreign-keys.ts'
import { imageVariable } from './compat/image-defaults.ts'
import { isKafkaBrokerKey } from './compat/kafka-keys.ts'
import { reviewUnknownVariables } from './compat/undeclared-keys.ts'
import { shortened } from './config-error.ts'
import { brokerKeyByName, clusterIdPattern } from './keys/broker-keys.ts'
import { equivalentBrokerKeys } from './keys/topic-keys.ts'
import { unescapeValue } from './properties.ts'
import type { Environment, Findings, Setting } from './setting.ts'

/** From the weakest to the strongest: the images of Apache and Confluent, Bitnami's image, Rookery. */
const prefixes = ['KAFKA_', 'KAFKA_CFG_', 'ROOKERY_']

/** No settings: topics, users, the image's own variables, switches of Rookery's tests, an application's Kafka port. */
const otherVariables =
  /^(ROOKERY_(TOPICS|COMMAND_CONFIG|PROFILE|USERS|IMAGE_.*|REQUIRE_PEERS|TEST_.*|.*_SEEDS?)|KAFKA_PORT)$/

/** Applications use these names for their Kafka clients, with other meanings and values. */
const ambiguousVariables =
  /^KAFKA_(SSL_.+|COMPRESSION_.+|(FETCH|MESSAGE)_MAX_BYTES|REQUEST_TIMEOUT_MS|CONNECTIONS_MAX_IDLE_MS|MAX_CONNECTIONS|LOG_DIR|CLUSTER_ID)$/

/** The start scripts of Kafka's images read these, after `KAFKA_`. Rookery applies some of them, and has no use for the others. */
const imageVariables =
  /^(\w*OPTS|JMX_\w+|(TOOLS_)?LOG4J_\w+|HOME|VERSION|(KRAFT_)?CLUSTER_ID|ENABLE_KRAFT|SSL_\w+_(FILENAME|CREDENTIALS)|CLIENT_LISTENER_NAME|(CLIENT|CONTROLLER|INTER_BROKER|CERTIFICATE)_(USER|PASSWORD)S?(_FILE)?)$/

/** Any of these shows that the environment was written for a broker. */
const brokerVariables = [
  imageVariable,
  'KAFKA_LISTENERS',
  'KAFKA_ADVERTISED_LISTENERS',
  'KAFKA_NODE_ID',
  'KAFKA_BROKER_ID',
]

export function isBrokerEnvironment(env: Environment): boolean {
  return brokerVariables.some((name) => env[name])
}

/** The settings in `KAFKA_`, `KAFKA_CFG_` and `ROOKERY_` variables, one for each key. */
export function readEnvironment(all: Environment, findings: Findings): Setting[] {
  const isOfBroker = isBrokerEnvironment(all)
  const env = isOfBroker ? all : withoutAmbiguous(all, findings.warnings)
  let settings = readImageClusterId(env, findings.warnings)
  const unknown: Setting[] = []
  for (const prefix of prefixes) {
    const variables = readVariables(env, prefix)
    const stronger = variables.filter(({ key }) => prefix === 'ROOKERY_' || isBrokerKey(key))
    const replaced = new Set(stronger.flatMap(({ key }) => synonymsOf(key)))
    settings = [...settings.filter(({ key }) => !replaced.has(key)), ...stronger]
    // In a developer's shell, an unknown `KAFKA_` variable is an application's.
    if (isOfBroker || prefix === 'KAFKA_CFG_')
      unknown.push(...variables.filter((each) => !stronger.includes(each) && !isOfImage(each, env)))
  }
  reviewUnknownVariables(unknown, findings)
  return settings
}

/** Only Bitnami's image applies the `KAFKA_TLS_` variables. */
function isOfImage({ location }: Setting, env: Environment): boolean {
  if (location.startsWith('KAFKA_TLS_')) return isBitnami(env)
  return imageVariables.test(location.replace(/^KAFKA_(CFG_)?/, ''))
}

function withoutAmbiguous(env: Environment, warnings: string[]): Environment {
  const keyIn = (name: string) => (name.startsWith('KAFKA_') ? keyOf(name.slice('KAFKA_'.length)) : '')
  const names = Object.keys(env).filter((name) => ambiguousVariables.test(name) || isOwnKey(keyIn(name)))
  const lost = names.filter((name) => env[name] && brokerKeyByName.has(keyIn(name)))
  if (lost.length > 0) {
    warnings.push(
      `${lost.join(', ')}: ignored, because applications also use such names; to configure the broker, use the prefix ROOKERY_ instead of KAFKA_`,
    )
  }
  return Object.fromEntries(Object.entries(env).filter(([name]) => !names.includes(name)))
}

function readVariables(env: Environment, prefix: string): Setting[] {
  return Object.entries(env).flatMap(([name, text]): Setting[] => {
    if (prefixes.findLast((each) => name.startsWith(each)) !== prefix || text === undefined) return []
    if (otherVariables.test(name) || isServiceLink(name, text)) return []
    const spelled = keyOf(name.slice(prefix.length))
    // Bitnami's image keeps the underscore in the names of these two listeners.
    const joined = spelled.replace(/(?<=^listener\.name\.sasl)\.(?=ssl\.|plaintext\.)/, '_')
    const key = prefix === 'KAFKA_CFG_' && isKafkaBrokerKey(joined) ? joined : spelled
    const setting: Setting = { key, text, source: 'environment', location: name }
    if (prefix === 'ROOKERY_') return [setting]
    // Compose passes an unset variable on as an empty one. Only this key is emptied on purpose.
    if (text.trim() === '' && !key.endsWith('ssl.endpoint.identification.algorithm')) return []
    return [keysWithEscapes.test(key) ? { ...setting, text: unescapeValue(text) } : setting]
  })
}

/** Kafka's images copy variables into a properties file, so people write its escapes in these values. */
const keysWithEscapes =
  /(jaas\.config|super\.users|mapping\.rules|keystore\.key|certificate\.chain|store\.certificates)$/

/** Kubernetes gives every pod such variables for each Service of its namespace. */
function isServiceLink(name: string, text: string): boolean {
  if (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(text)) return true
  return /_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$/.test(name)
}

/** As in Kafka's images, `_` stands for a dot, `__` for an underscore and `___` for a hyphen. */
function keyOf(name: string): string {
  return name.toLowerCase().replace(/_{1,3}/g, (run) => '._-'.charAt(run.length - 1))
}

function isBrokerKey(key: string): boolean {
  return isKafkaBrokerKey(key) || isForeignKey(key) || isOwnKey(key)
}

/** A key that only Rookery has, such as `http.port`. `readImageClusterId` reads the variables for `cluster.id`. */
function isOwnKey(key: string): boolean {
  return brokerKeyByName.has(key) && !isKafkaBrokerKey(key) && !isForeignKey(key) && key !== 'cluster.id'
}

const otherSynonyms = [
  ['node.id', 'broker.id'],
  ['log.dirs', 'log.dir'],
]

function synonymsOf(key: string): readonly string[] {
  return otherSynonyms.find((names) => names.includes(key)) ?? equivalentBrokerKeys(key)
}

/** Kafka's images format their directory with this id, and accept any text for it. */
function readImageClusterId(env: Environment, warnings: string[]): Setting[] {
  const names = ['KAFKA_CFG_CLUSTER_ID', 'KAFKA_CLUSTER_ID', 'KAFKA_KRAFT_CLUSTER_ID']
  // Outside the image a name without a prefix may belong to any program.
  if (env[imageVariable]) names.push('CLUSTER_ID')
  const location = names.find((name) => env[name])
  if (location === undefined) return []
  const text = env[location]!.trim()
  if (clusterIdPattern.test(text)) return [{ key: 'cluster.id', text, source: 'environment', location }]
  warnings.push(`${location}=${shortened(text)} is ignored: a cluster id has 22 characters of base64url`)
  return []
}
