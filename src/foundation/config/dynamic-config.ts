import { inheritedTopicTexts, type ParsedConfig } from './broker-config.ts'
import { isKafkaBrokerKey } from './compat/kafka-keys.ts'
import { intendedKeyOf, isKnownKey, withoutListener } from './compat/undeclared-keys.ts'
import type { ConfigEntry } from './config-entry.ts'
import { shortened } from './config-error.ts'
import { allowedText } from './keys/allowed-text.ts'
import { type BrokerValues, brokerKeyByName, brokerKeys } from './keys/broker-keys.ts'
import { type AnyKey, type Key, password, string } from './keys/keys.ts'
import { namesSasl } from './keys/sasl-keys.ts'
import { topicKeys } from './keys/topic-keys.ts'
import { listenerLimitKey, listenerLimitKeys, unsetEntry } from './listener-limits.ts'
import { namesTls } from './security/tls.ts'
import { listenerOfStoreKey } from './security/tls-listeners.ts'
import { topicConfigOf } from './topic-config.ts'
import { lockOutsOf, zeroRetention } from './value-checks.ts'

/** Dynamic broker settings by broker id; '' is the cluster default. The maps are immutable. */
export interface BrokerConfigTexts {
  of(resourceType: 'broker', resourceName: string): ReadonlyMap<string, string>
}

/** A running node's settings: the static ones, overridden by the dynamic ones of the cluster and of this broker. */
export class DynamicConfig {
  readonly #initial: ParsedConfig
  readonly #onWarning: ((warning: string) => void) | undefined
  #current: ParsedConfig
  #own: ReadonlyMap<string, string> | undefined
  #clusterDefault: ReadonlyMap<string, string> | undefined

  /** `onWarning` is called once for each warning that a dynamic setting adds. */
  constructor(initial: ParsedConfig, onWarning?: (warning: string) => void) {
    this.#onWarning = onWarning
    this.#initial = initial
    this.#current = initial
  }

  /** The settings under this metadata. Returns the same object while the dynamic settings are unchanged. */
  at(configs: BrokerConfigTexts): ParsedConfig {
    const own = configs.of('broker', String(this.#initial.nodeId))
    const clusterDefault = configs.of('broker', '')
    if (own === this.#own && clusterDefault === this.#clusterDefault) return this.#current
    this.#own = own
    this.#clusterDefault = clusterDefault
    const known = new Set(this.#current.warnings)
    this.#current = withDynamicTexts(this.#initial, own, clusterDefault)
    for (const warning of this.#current.warnings) if (!known.has(warning)) this.#onWarning?.(warning)
    return this.#current
  }
}

const dynamicKeys = Object.entries<AnyKey>(brokerKeys).filter(([, key]) => key.dynamic)

/** Texts that can't be read, which a later version may have stored, are left out. */
function withDynamicTexts(
  config: ParsedConfig,
  own: ReadonlyMap<string, string>,
  clusterDefault: ReadonlyMap<string, string>,
): ParsedConfig {
  const values: Record<string, unknown> = { ...config.values }
  const entries = new Map<string, ConfigEntry>(config.entries)
  // An earlier release may have stored such a limit, and no client could connect to remove it.
  const texts = new Map([...clusterDefault, ...own])
  const lockOuts = lockOutsUnder(texts, config.values)
  const warnings = [
    ...config.warnings,
    ...lockOuts.map(({ key }) => `${key}=0 is ignored, because no client could connect`),
  ]
  const ofListeners = listenerLimitKeys(config.listeners).map((key): [undefined, AnyKey] => [undefined, key])
  for (const [property, key] of [...dynamicKeys, ...ofListeners]) {
    if (lockOuts.some((lockOut) => lockOut.key === key.name)) continue
    const ofBroker = parsedText(key, own)
    const ofCluster = parsedText(key, clusterDefault)
    const winner = ofBroker ?? ofCluster
    if (winner === undefined) continue
    if (property !== undefined) values[property] = winner.value
    entries.set(key.name, {
      ...(entries.get(key.name) ?? unsetEntry(key)),
      text: winner.text,
      dynamicText: ofBroker?.text ?? null,
      clusterDefaultText: ofCluster?.text ?? null,
    })
  }
  // This is the way back from a ban that nobody can connect to remove.
  for (const [address, count] of readmittedAddresses(texts, config.values)) {
    values.maxConnectionsPerIpOverrides = new Map(values.maxConnectionsPerIpOverrides as Map<string, number>).set(
      address,
      count,
    )
    warnings.push(
      `${address} is banned by a dynamic setting, but this node's max.connections.per.ip.overrides admits it`,
    )
  }
  for (const name of texts.keys()) {
    if (entries.has(name)) continue
    entries.set(name, storedEntry(name, own.get(name) ?? null, clusterDefault.get(name) ?? null))
    if (listenerOfStoreKey(name) !== undefined) continue
    const advice = /^num\.(io|network)\.threads$/.test(name) ? '; to use more cores, restart with data.threads' : ''
    warnings.push(`${shortened(name)} is stored, but has no effect in Rookery${advice}`)
  }
  const topicDefaultTexts = inheritedTopicTexts(entries)
  return Object.freeze({
    ...config,
    values: Object.freeze(values) as BrokerValues,
    entries,
    warnings,
    topicDefaultTexts,
    topicDefaults: topicConfigOf(new Map(), topicDefaultTexts),
  })
}

/** The entry of an undeclared or prefixed key. As in Kafka, the value of a foreign key is hidden: it may be a secret. */
function storedEntry(name: string, dynamicText: string | null, clusterDefaultText: string | null): ConfigEntry {
  const isPublic = isKafkaBrokerKey(name) && !namesSecret(name)
  const options = { default: null, dynamic: true, doc: 'Stored, but has no effect in Rookery' }
  const store = listenerOfStoreKey(name) === undefined ? undefined : brokerKeyByName.get(withoutListener(name))
  const key = store ? { ...store, name, dynamic: true } : (isPublic ? string : password)(name, options)
  const text = dynamicText ?? clusterDefaultText
  return { key, text, dynamicText, clusterDefaultText, staticText: null, defaultText: null, source: 'default' }
}

/** Judges a setting by its name alone, for one that is not declared. */
export function namesSecret(name: string): boolean {
  return /password|passphrase|secret|\.config\b|\.param\.|\.key$/.test(name)
}

/** True if the value of a dynamic broker setting must not be shown. */
export function isSecretBrokerKey(name: string): boolean {
  return (brokerKeyByName.get(name) ?? listenerLimitKey(name) ?? storedEntry(name, null, null).key).sensitive
}

/** The number of connections that `address` may have, under these dynamic texts and static values. */
export function connectionLimitOf(address: string, texts: ReadonlyMap<string, string>, values: BrokerValues): number {
  const limits = limitsUnder(texts, values)
  return limits.maxConnectionsPerIpOverrides.get(address) ?? limits.maxConnectionsPerIp
}

/** The loopback addresses that the static settings admit by name and the dynamic ones ban, each with its static limit. */
function readmittedAddresses(texts: ReadonlyMap<string, string>, values: BrokerValues): [string, number][] {
  return [...values.maxConnectionsPerIpOverrides].filter(
    ([address, count]) => /^(127\.|::1$)/.test(address) && count > 0 && connectionLimitOf(address, texts, values) === 0,
  )
}

function lockOutsUnder(texts: ReadonlyMap<string, string>, values: BrokerValues | undefined) {
  return lockOutsOf(limitsUnder(texts, values))
}

function limitsUnder(texts: ReadonlyMap<string, string>, values: BrokerValues | undefined) {
  const limit = <T>(key: Key<T>, atStart: T | undefined): T =>
    parsedText(key, texts)?.value ?? atStart ?? key.parse(key.defaultText!)!.value
  return {
    maxConnections: limit(brokerKeys.maxConnections, values?.maxConnections),
    maxConnectionsPerIp: limit(brokerKeys.maxConnectionsPerIp, values?.maxConnectionsPerIp),
    maxConnectionsPerIpOverrides: limit(brokerKeys.maxConnectionsPerIpOverrides, values?.maxConnectionsPerIpOverrides),
  }
}

function parsedText<T>(key: Key<T>, texts: ReadonlyMap<string, string>) {
  const text = texts.get(key.name)
  return text === undefined ? undefined : key.parse(text)
}

interface ChangeContext {
  /** The texts that are replaced. Unchanged ones are not checked again: another release may have stored them. */
  readonly before?: ReadonlyMap<string, string>
  /** The cluster's defaults, if the texts are those of one broker. */
  readonly inherited?: ReadonlyMap<string, string>
  /** The static settings of the node that decides. */
  readonly values?: BrokerValues
}

/** The reason to refuse `texts` as the dynamic settings of a broker or of the cluster; undefined if they are valid. */
export function validateDynamicConfig(
  texts: ReadonlyMap<string, string>,
  { before = new Map(), inherited = new Map(), values }: ChangeContext = {},
): { readonly message: string } | undefined {
  for (const [name, text] of texts) {
    const message = before.get(name) === text ? undefined : (loginProblem(name, values) ?? problemOf(name, text))
    if (message !== undefined) return { message }
  }
  const earlier = lockOutsUnder(new Map([...inherited, ...before]), values).map(({ key }) => key)
  return lockOutsUnder(new Map([...inherited, ...texts]), values).find(({ key }) => !earlier.includes(key))
}

/** A removed user or a new key address that is only stored would look like a change that worked. */
function loginProblem(name: string, values: BrokerValues | undefined): string | undefined {
  if (values === undefined || !namesSasl(name)) return undefined
  const protocols = `,${values.listenerSecurityProtocolMap.replace(/\s/g, '').toUpperCase()}`
  const hasSasl = values.listeners.some((each) => protocols.includes(`,${each.split(':')[0]!.toUpperCase()}:SASL_`))
  // A controller-only node cannot see the listeners of the brokers.
  if (!hasSasl && values.processRoles?.includes('broker')) return undefined
  return `Cannot update ${shortened(name)} dynamically: it is read when the broker starts`
}

/** Kafka's limit for a stored name or value: older versions of DescribeConfigs cannot carry more. */
const maxStoredBytes = 32_767

function problemOf(name: string, text: string): string | undefined {
  // The broker checks changes to a listener's stores. Other TLS keys would only be stored, and seem to be obeyed.
  const isFixedTls = namesTls(withoutListener(name)) && listenerOfStoreKey(name) === undefined
  const key = listenerLimitKey(name) ?? brokerKeyByName.get(isFixedTls ? withoutListener(name) : name)
  if (key === undefined) {
    if (Math.max(Buffer.byteLength(name), Buffer.byteLength(text)) > maxStoredBytes) {
      return `${shortened(name)}: expected at most ${maxStoredBytes} bytes`
    }
    if (isKnownKey(name)) return undefined
    const intended = intendedKeyOf(name)
    return `Unknown broker config ${shortened(name)}${intended === undefined ? '' : `; did you mean ${intended}?`}`
  }
  const prefixed = `listener.name.<listener>.${name}`
  if (listenerOfStoreKey(prefixed) !== undefined) return `Cannot update ${name} dynamically: expected ${prefixed}`
  if (!key.dynamic) return `Cannot update ${shortened(name)} dynamically: it is read when the broker starts`
  const parsed = key.parse(text)
  if (key === brokerKeys.logRetentionMs && parsed?.value === 0) return zeroRetention(name).message
  if (parsed !== undefined) return undefined
  return `${name}=${key.sensitive ? '(hidden)' : shortened(text)}: ${allowedText(key, text)}`
}

/** The elements that a LIST key has where it isn't set; undefined for a key that is no list, or unknown. */
export function listDefaultOf(resourceType: 'topic' | 'broker' | 'group', name: string): readonly string[] | undefined {
  if (resourceType === 'group') return undefined
  const key = resourceType === 'broker' ? brokerKeyByName.get(name) : topicKeyByName.get(name)
  if (key?.type !== 'LIST') return undefined
  return (key.defaultText ?? '').split(',').filter((element) => element !== '')
}

const topicKeyByName: ReadonlyMap<string, AnyKey> = new Map(
  Object.values<AnyKey>(topicKeys).map((key) => [key.name, key]),
)
