import type { BrokerId } from '../base/index.ts'
import type { TlsConfig } from '../platform/index.ts'
import { normalizeGroupSettings } from './compat/group-settings.ts'
import { applyTlsImageVariables } from './compat/tls-image-variables.ts'
import { reviewUndeclaredKeys, withoutListener } from './compat/undeclared-keys.ts'
import type { ConfigEntry } from './config-entry.ts'
import { ConfigError, type ConfigProblem, shortened } from './config-error.ts'
import { allowedText } from './keys/allowed-text.ts'
import { type BrokerValues, brokerKeyByName, brokerKeys } from './keys/broker-keys.ts'
import type { AnyKey } from './keys/keys.ts'
import { brokerSynonymsOf, topicKeys } from './keys/topic-keys.ts'
import { readListenerLimits } from './listener-limits.ts'
import { type ListenerConfig, type Roles, resolveListeners } from './listeners.ts'
import { ConfigProviders } from './providers.ts'
import {
  checkQuorum,
  isAlone,
  namesOnlyItself,
  parseBootstrapServers,
  parseQuorumVoters,
  type QuorumVoter,
  type ServerAddress,
} from './quorum.ts'
import {
  checkSchemaRegistryAccess,
  resolveSchemaRegistryListeners,
  type SchemaRegistryListener,
} from './schema-registry.ts'
import { idleAccessKeys } from './security/access.ts'
import { type ControllerLogin, resolveControllerLogin } from './security/controller-login.ts'
import {
  type ControllerPeers,
  closesControllerListener,
  resolveControllerPeers,
} from './security/controller-security.ts'
import { resolveSasl, type SaslConfig } from './security/sasl.ts'
import { namesTls } from './security/tls.ts'
import { type ListenerTls, type NodeTls, resolveNodeTls } from './security/tls-listeners.ts'
import { checkUnenforced } from './security/unenforced.ts'
import type { Setting } from './setting.ts'
import { type ConfigInput, readSources } from './sources.ts'
import { checkTiering } from './tiering.ts'
import { type TopicDefaults, topicConfigOf } from './topic-config.ts'
import { checkContradictions, checkLikelyMistakes } from './value-checks.ts'
import {
  advertisedListenersOf,
  blankIdleZooKeeperSettings,
  refuseScram,
  resolveZooKeeper,
  usesZooKeeper,
  type ZooKeeperConfig,
} from './zookeeper.ts'

/** All settings of one node: typed, checked against each other, frozen. */
export interface ParsedConfig extends TopicDefaults, SaslConfig {
  /** The effective value of each declared key. The fields below are derived from several keys. */
  readonly values: BrokerValues
  /** `node.id`, or the older `broker.id`. */
  readonly nodeId: BrokerId
  readonly roles: Roles
  /** The node is permanently a quorum of one, and has no connections to other nodes. */
  readonly isAlone: boolean
  /** Data directories as written, possibly relative; at least one. A controller-only node has just its metadata directory. */
  readonly logDirs: readonly string[]
  /** The directory of the metadata log; mostly the first of `logDirs`. */
  readonly metadataLogDir: string
  /** Client listeners: at least one on a broker, none on a controller-only node. */
  readonly listeners: readonly ListenerConfig[]
  /** Listeners of the metadata quorum. Empty on a broker-only node, and on a single node that was given none. */
  readonly controllerListeners: readonly ListenerConfig[]
  /** Set if the controller listener stays closed for its lack of a login. It stops the start if the cluster has other nodes. */
  readonly closedListenerProblem: ConfigProblem | undefined
  /** Empty if this node serves no schema registry. */
  readonly schemaRegistryListeners: readonly SchemaRegistryListener[]
  /** The listeners that have TLS, by name. */
  readonly listenerTls: ReadonlyMap<string, ListenerTls>
  /** How this node and controllers talk to each other; undefined: without TLS, or there is no other node. */
  readonly controllerTls: TlsConfig | undefined
  /** Undefined if certificates on the controller listener need not be super users. */
  readonly controllerPeers: ControllerPeers | undefined
  /** Undefined if the controller listener has no SASL or no configured login. */
  readonly controllerLogin: ControllerLogin | undefined
  /** The name of the one of `listeners` that brokers use among themselves; '' without any. */
  readonly interBrokerListenerName: string
  /** The static voters. If empty, voters are found through `quorumBootstrapServers`. */
  readonly quorumVoters: readonly QuorumVoter[]
  /** Controller addresses of a dynamic quorum. If these and the voters are empty, this node is a quorum of one. */
  readonly quorumBootstrapServers: readonly ServerAddress[]
  /** Undefined in Raft mode. */
  readonly zookeeper: ZooKeeperConfig | undefined
  /** Bytes of requests, and as many of responses, that the node holds at one time over all connections. */
  readonly requestMemoryBytes: number
  /** Text and source of each declared broker key, by name. */
  readonly entries: ReadonlyMap<string, ConfigEntry>
  /** Keys of Kafka that were set and that Rookery does not act on, sorted: to be named in one line at start. */
  readonly unused: readonly string[]
  /** Sentences for the log about settings that are accepted, but may not do what was meant. */
  readonly warnings: readonly string[]
}

/**
 * The settings of a node from all their sources: built-in defaults, `defaults`, the file, variables, overrides;
 * a later one wins. Throws one ConfigError that names every unknown key, bad value and contradiction.
 */
export function parseConfig(input: ConfigInput = {}): ParsedConfig {
  const problems: ConfigProblem[] = []
  const warnings: string[] = []
  const given = readSources(input, { problems, warnings })
  blankIdleZooKeeperSettings(given)
  const providers = new ConfigProviders(given, input)
  const tlsProblems = [...fillPlaceholders(given, providers, problems), ...applyTlsImageVariables(given, input)]
  const undeclared = reviewUndeclaredKeys(given, { problems, warnings })
  normalizeGroupSettings(given, warnings)
  const { values, entries } = readValues(given, problems)
  const unreadable = new Set(problems.map(({ key }) => key))
  const isReadable = (...keys: readonly AnyKey[]) => keys.every(({ name }) => !unreadable.has(name))

  // Check every combination of readable keys, so that one start reports all problems.
  const contradictions: ConfigProblem[] = []
  const roles = {
    broker: values.processRoles?.includes('broker') === true,
    controller: values.processRoles?.includes('controller') === true,
  }
  if (isReadable(brokerKeys.processRoles) && !roles.broker && !roles.controller) {
    const message = 'process.roles is empty: expected broker, controller, or both'
    throw new ConfigError([...problems, { key: 'process.roles', message }])
  }
  // Only a single node can answer each client with the address that it dialled.
  const hostName = isSingleNode(given) ? undefined : input.hostName
  const listeners = isReadable(brokerKeys.processRoles, ...listenerKeys)
    ? resolveListeners(
        { ...values, hostName, advertisedListeners: advertisedListenersOf(values) },
        roles,
        contradictions,
      )
    : { client: [], controller: [], interBrokerName: '', controllerSecurity: undefined }
  const voters = parseQuorumVoters(values.controllerQuorumVoters ?? [], contradictions)
  const quorumBootstrapServers = parseBootstrapServers(values.controllerQuorumBootstrapServers ?? [], contradictions)
  const zookeeper = resolveZooKeeper(values, given, contradictions)
  const nodeId = nodeIdOf(values, entries, contradictions)
  const quorum = { values, nodeId, roles, voters, controllerListenerCount: listeners.controller.length }
  const peers = {
    nodeId,
    roles,
    quorumVoters: voters,
    quorumBootstrapServers,
    controllerListeners: listeners.controller,
  }
  const needsPeers = zookeeper !== undefined || !namesOnlyItself(peers)
  const saslSources = { given, providers, input, entries, problems, warnings }
  const { login: controllerLogin, isUnusable } = resolveControllerLogin(listeners, needsPeers, saslSources)
  // A login with mistakes is reported as such, not as a missing one.
  const hasLogin = controllerLogin !== undefined || (isUnusable && needsPeers)
  const hasNoPeers = unreadable.size === 0 && isAlone(quorum)
  const isClosed =
    !hasLogin &&
    closesControllerListener(
      listeners,
      { needsPeers, isAlone: hasNoPeers, isUnusable },
      { problems: contradictions, warnings },
    )
  const runsAlone = hasNoPeers || (unreadable.size === 0 && isClosed)
  let tls: NodeTls | undefined
  let schemaRegistryListeners: readonly SchemaRegistryListener[] = []
  if (unreadable.size === 0) {
    const findings = { problems: contradictions, warnings }
    checkQuorum(quorum, contradictions)
    checkContradictions(values, contradictions)
    checkTiering(values, findings)
    checkUnenforced(values, listeners, given, findings)
    schemaRegistryListeners = resolveSchemaRegistryListeners(values.schemaRegistryListeners, listeners.client, findings)
    const hasHttps = schemaRegistryListeners.some(({ scheme }) => scheme === 'https')
    tls = resolveNodeTls(listeners, { isAlone: runsAlone, hasControllerLogin: hasLogin, hasHttps }, given, findings)
    const clientAuthOf = (name: string) => tls?.listeners.get(name)?.config.clientAuth
    checkSchemaRegistryAccess(schemaRegistryListeners, listeners.client, clientAuthOf, findings)
    if (tls !== undefined) problems.push(...tlsProblems)
  }
  problems.push(...contradictions.map((problem) => withLocation(problem, given)))
  const size = { isAlone: runsAlone, isSingleNode: isSingleNode(given) }
  const sasl = resolveSasl(listeners, size, saslSources)
  if (zookeeper !== undefined) refuseScram(sasl, problems)
  const listenerTls = tls?.listeners ?? new Map()
  const peerHosts = [...voters, ...quorumBootstrapServers].map(({ host }) => host)
  const ofOpenListener: ConfigProblem[] = []
  // Another mistake may only make a listener look open.
  const controllerPeers =
    runsAlone || problems.length > 0
      ? undefined
      : resolveControllerPeers(
          listeners,
          listenerTls,
          { values, hasLogin, peerHosts },
          { problems: ofOpenListener, warnings },
        )
  // Kafka's examples for one broker name no other controller, so nobody needs that port. Only the metadata can tell otherwise.
  const mayClose = !needsPeers && listeners.controllerSecurity?.protocol === 'PLAINTEXT'
  const closedListenerProblem = mayClose ? ofOpenListener[0] : undefined
  const closesOpenListener = closedListenerProblem !== undefined
  if (closesOpenListener) {
    const effect = 'stays closed, so this node starts only if its cluster has no other node'
    warnings.push(`${listeners.controllerSecurity!.name} ${effect}. ${closedListenerProblem.message}`)
  } else problems.push(...ofOpenListener)
  if (unreadable.size === 0) checkLikelyMistakes(values, given, { isAlone: runsAlone, nodeId }, { problems, warnings })
  if (problems.length > 0) throw new ConfigError(problems)

  const unused = undeclared.filter((key) => !providers.usedKeys.has(key) && !entries.has(key)).sort()
  const configuredDirs = values.logDirs ?? values.logDir
  const metadataLogDir = values.metadataLogDir ?? configuredDirs[0]!
  const topicDefaultTexts = inheritedTopicTexts(entries)
  return withAccessSettings(given, {
    values,
    nodeId,
    roles: Object.freeze(roles),
    isAlone: runsAlone || closesOpenListener,
    logDirs: roles.broker ? configuredDirs : [metadataLogDir],
    metadataLogDir,
    listeners: Object.freeze(listeners.client),
    controllerListeners: Object.freeze(isClosed || closesOpenListener ? [] : listeners.controller),
    closedListenerProblem,
    schemaRegistryListeners,
    listenerTls,
    controllerPeers,
    controllerLogin: runsAlone ? undefined : controllerLogin,
    controllerTls: tls?.controller,
    interBrokerListenerName: listeners.interBrokerName,
    ...sasl,
    quorumVoters: voters,
    quorumBootstrapServers,
    zookeeper,
    requestMemoryBytes: requestMemoryBytesOf(values),
    entries,
    unused: tls === undefined ? withIdleTls(unused, given) : Object.freeze(unused.filter((key) => !tls.used.has(key))),
    warnings: Object.freeze(warnings),
    topicDefaultTexts,
    topicDefaults: topicConfigOf(new Map(), topicDefaultTexts),
  })
}

/** Throws `ConfigError` if other nodes need the controller listener that this node keeps closed. `nodeIds` are from the metadata. */
export function requireNoOtherNode(
  { nodeId, closedListenerProblem: problem }: Pick<ParsedConfig, 'nodeId' | 'closedListenerProblem'>,
  nodeIds: readonly number[],
): void {
  const otherId = nodeIds.find((id) => id !== nodeId)
  if (problem === undefined || otherId === undefined) return
  throw new ConfigError([
    { ...problem, message: `Node ${otherId} needs this node's controller listener. ${problem.message}` },
  ])
}

/** Whether any Kafka client needs TLS, a login or a permission. The clients of a controller-only node are other nodes. */
export function restrictsClients({ roles, listeners, controllerListeners, values }: ParsedConfig): boolean {
  const served = roles.broker ? listeners : controllerListeners
  return served.some(({ securityProtocol }) => securityProtocol !== 'PLAINTEXT') || values.authorizerClassName !== ''
}

/** Adds the limits of single listeners, and names the authorizer's keys as unused if there is none. Hides names by default where they are secret. */
function withAccessSettings(given: ReadonlyMap<string, Setting>, config: ParsedConfig): ParsedConfig {
  const limits = readListenerLimits(config.listeners, given)
  const idle = idleAccessKeys(config.values).filter((key) => given.has(key))
  const entries = new Map([...config.entries, ...limits])
  const { values } = config
  const hideNames = entries.get(brokerKeys.httpHideNames.name)!
  const isExposed = restrictsClients(config) && !values.httpPassword && !values.httpMetricsPassword
  const hidesNames = isExposed && !given.has(hideNames.key.name)
  if (hidesNames) entries.set(hideNames.key.name, { ...hideNames, text: 'true', defaultText: 'true' })
  return Object.freeze({
    ...config,
    values: hidesNames ? Object.freeze({ ...values, httpHideNames: true }) : values,
    entries,
    unused: Object.freeze([...config.unused.filter((key) => !limits.has(key)), ...idle].sort()),
  })
}

/** The keys that `resolveListeners` reads. */
const listenerKeys: readonly AnyKey[] = [
  brokerKeys.listeners,
  brokerKeys.advertisedListeners,
  brokerKeys.listenerSecurityProtocolMap,
  brokerKeys.controllerListenerNames,
  brokerKeys.interBrokerListenerName,
  brokerKeys.securityInterBrokerProtocol,
]

/** Adds the setting's origin to the message: `listeners=a://b (server.properties line 3): why`. */
function withLocation(problem: ConfigProblem, settings: ReadonlyMap<string, Setting>): ConfigProblem {
  const { key, message } = problem
  const setting = settings.get(key ?? '')
  if (setting === undefined || setting.source === 'default') return problem
  const location = ` (${setting.location})`
  const end = message.search(/: | contradicts | lists /) // of `key=value`
  return { key, message: end < 0 ? message + location : message.slice(0, end) + location + message.slice(end) }
}

/** Fills placeholders in the keys that Rookery reads. Returns the problems of TLS keys, which count only if TLS is on. */
function fillPlaceholders(
  settings: Map<string, Setting>,
  providers: ConfigProviders,
  problems: ConfigProblem[],
): ConfigProblem[] {
  const tlsProblems: ConfigProblem[] = []
  for (const [name, setting] of settings) {
    const isTls = namesTls(withoutListener(name))
    const key = brokerKeyByName.get(isTls ? withoutListener(name) : name)
    if (key === undefined || setting.source === 'default') continue
    // A mapping rule refers to a named group in the syntax of a placeholder.
    const isFreeText = key.sensitive || key === brokerKeys.sslPrincipalMappingRules
    settings.set(name, providers.resolve(setting, isFreeText, isTls ? tlsProblems : problems))
  }
  return tlsProblems
}

/** Adds the TLS keys to `unused`, for a node without TLS. */
function withIdleTls(unused: readonly string[], given: ReadonlyMap<string, Setting>): readonly string[] {
  const idle = [...given.keys()].filter((key) => brokerKeyByName.has(key) && namesTls(key))
  return Object.freeze([...unused, ...idle].sort())
}

function readValues(
  settings: ReadonlyMap<string, Setting>,
  problems: ConfigProblem[],
): { values: BrokerValues; entries: Map<string, ConfigEntry> } {
  const single = isSingleNode(settings)
  const values: Record<string, unknown> = {}
  const entries = new Map<string, ConfigEntry>()
  for (const [property, key] of Object.entries<AnyKey>(brokerKeys)) {
    const setting = settings.get(key.name)
    const defaultText = single ? (key.singleNodeDefaultText ?? key.defaultText) : key.defaultText
    const text = setting?.text ?? defaultText
    let parsed = text === null ? null : key.parse(text)
    // `resolveTls` checks the TLS keys, and only if TLS is on.
    if (parsed === undefined && namesTls(key.name)) parsed = key.parse(defaultText ?? '')
    if (parsed === undefined && !problems.some((problem) => problem.key === key.name)) {
      problems.push({ key: key.name, message: badValue(key, text, setting) })
    }
    values[property] = parsed?.value ?? null
    const source = setting?.source ?? 'default'
    const parsedText = parsed?.text ?? null
    const staticText = setting === undefined ? null : parsedText
    const dynamic = { dynamicText: null, clusterDefaultText: null }
    entries.set(key.name, { key, text: parsedText, ...dynamic, staticText, defaultText, source })
  }
  return { values: Object.freeze(values) as BrokerValues, entries }
}

/** Broker and controller in one, and a quorum of one voter, as far as the settings say; decides some defaults. */
function isSingleNode(settings: ReadonlyMap<string, Setting>): boolean {
  if (usesZooKeeper(settings)) return false
  const roles = settings.get(brokerKeys.processRoles.name)?.text
  if (roles !== undefined && !roles.includes(',')) return false
  const names = [brokerKeys.controllerQuorumVoters.name, brokerKeys.controllerQuorumBootstrapServers.name]
  return names.every((name) => !(settings.get(name)?.text ?? '').includes(','))
}

function badValue(key: AnyKey, text: string | null, setting: Setting | undefined): string {
  const shown = key.sensitive ? '(hidden)' : shortened(text ?? '')
  return `${key.name}=${shown} (${setting?.location ?? 'the default'}): ${allowedText(key, text ?? '')}`
}

function nodeIdOf(
  values: BrokerValues,
  entries: ReadonlyMap<string, ConfigEntry>,
  problems: ConfigProblem[],
): BrokerId {
  const { nodeId, brokerId } = values
  if (brokerId === -1) return nodeId as BrokerId
  const nodeIdIsSet = entries.get(brokerKeys.nodeId.name)?.source !== 'default'
  if (nodeIdIsSet && nodeId !== brokerId) {
    problems.push({
      key: 'broker.id',
      message: `broker.id=${brokerId} contradicts node.id=${nodeId}: set one, or both to the same`,
    })
  }
  return brokerId as BrokerId
}

const requestMemoryDefaultBytes = 134_217_728

function requestMemoryBytesOf(values: BrokerValues): number {
  const { queuedMaxRequestBytes, socketRequestMaxBytes } = values
  return queuedMaxRequestBytes > 0 ? queuedMaxRequestBytes : Math.max(requestMemoryDefaultBytes, socketRequestMaxBytes)
}

/** For each topic key the text of the broker's first synonym that has one, or else the topic key's own default. */
export function inheritedTopicTexts(entries: ReadonlyMap<string, ConfigEntry>): ReadonlyMap<string, string> {
  const texts = new Map<string, string>()
  for (const key of Object.values<AnyKey>(topicKeys)) {
    // Its default depends on the partition. See `derived-minimum.ts`.
    if (key === topicKeys.minInsyncReplicas && !isSet(entries.get(key.name))) continue
    const synonym = brokerSynonymsOf(key).find(({ name }) => (entries.get(name)?.text ?? null) !== null)
    const brokerText = synonym === undefined ? null : entries.get(synonym.name)!.text
    const text = brokerText === null ? key.defaultText : scaled(brokerText, synonym!.factor)
    if (text !== null) texts.set(key.name, text)
  }
  return texts
}

function isSet(entry: ConfigEntry | undefined): boolean {
  return (entry?.dynamicText ?? entry?.clusterDefaultText ?? entry?.staticText ?? null) !== null
}

/** `text` times `factor`; anything below zero, "no limit" in hours and minutes too, is -1. */
function scaled(text: string, factor: number): string {
  if (factor === 1) return text
  const product = BigInt(text) * BigInt(factor)
  return product < 0n ? '-1' : product.toString()
}
