/** The TLS settings of all listeners of a node. */
import type { TlsConfig } from '../../platform/index.ts'
import { withoutListener } from '../compat/undeclared-keys.ts'
import { ConfigError, type ConfigProblem } from '../config-error.ts'
import { storeKeys } from '../keys/tls-keys.ts'
import type { Listeners } from '../listeners.ts'
import { schemaRegistryListenerName } from '../schema-registry.ts'
import type { Findings, Setting } from '../setting.ts'
import { namesTls, resolveTls, type TlsSettings } from './tls.ts'
import type { PrincipalRule } from './tls-principal-rules.ts'

export interface ListenerTls {
  readonly config: TlsConfig
  /** Undefined unless the client's certificate names its user. On a SASL_SSL listener for clients the login does. */
  readonly principalRules: readonly PrincipalRule[] | undefined
  /** The static settings behind `config`. */
  readonly settings: TlsSettings
}

export interface NodeTls {
  /** By listener name. Includes the listener of controllers, even if this node only connects to it. */
  readonly listeners: ReadonlyMap<string, ListenerTls>
  readonly controller: TlsConfig | undefined
  /** The keys with a listener's prefix that were read. */
  readonly used: ReadonlySet<string>
}

/** Undefined if no listener has TLS. `hasHttps` is true if the schema registry has a listener with TLS. */
export function resolveNodeTls(
  { client, controller, controllerSecurity }: Listeners,
  { isAlone, hasControllerLogin, hasHttps }: Readonly<Record<'isAlone' | 'hasControllerLogin' | 'hasHttps', boolean>>,
  all: ReadonlyMap<string, Setting>,
  { problems, warnings }: Findings,
): NodeTls | undefined {
  const given = new Map([...all].filter(([key]) => namesTls(withoutListener(key))))
  const listeners = new Map<string, ListenerTls>()
  const used = new Set<string>()
  const add = (settings: TlsSettings): TlsConfig => {
    const found: ConfigProblem[] = []
    const { config, principalRules, ...read } = resolveTls(settings, found)
    // Listeners share most settings, and so their problems.
    problems.push(...found.filter(({ message }) => !problems.some((known) => known.message === message)))
    warnings.push(...read.warnings.filter((warning) => !warnings.includes(warning)))
    for (const key of read.used) used.add(key)
    listeners.set(settings.listenerName, {
      config,
      principalRules: settings.sasl && !settings.isForControllers ? undefined : principalRules,
      settings,
    })
    return config
  }
  for (const { name, securityProtocol } of client) {
    const sasl = securityProtocol === 'SASL_SSL' ? 'login' : undefined
    if (securityProtocol.endsWith('SSL')) add({ listenerName: name, listens: true, given, sasl })
  }
  if (hasHttps) {
    // A certificate names the registry's user only if it does so on a Kafka listener, or if there are no logins.
    const protocols = client.map(({ securityProtocol }) => securityProtocol)
    const hasOnlyLogins = !protocols.includes('SSL') && protocols.some((protocol) => protocol.startsWith('SASL_'))
    add({ listenerName: schemaRegistryListenerName, listens: true, given, sasl: hasOnlyLogins ? 'login' : undefined })
  }
  let controllerTls: TlsConfig | undefined
  if (!isAlone && controllerSecurity?.protocol.endsWith('SSL')) {
    const withSasl = hasControllerLogin ? 'login' : 'replaced'
    const sasl = controllerSecurity.protocol === 'SASL_SSL' ? withSasl : undefined
    const listens = controller.length > 0
    controllerTls = add({ listenerName: controllerSecurity.name, listens, given, sasl, isForControllers: true })
  }
  return listeners.size === 0 ? undefined : { listeners, controller: controllerTls, used }
}

/** The listener of `listener.name.<listener>.ssl.keystore.location` and its like, in capitals; else undefined. */
export function listenerOfStoreKey(name: string): string | undefined {
  const [, listener, key] = /^listener\.name\.([^.]+)\.(.*)$/.exec(name) ?? []
  return Object.values(storeKeys).some((each) => each.name === key) ? listener?.toUpperCase() : undefined
}

/** A listener's TLS under its broker's dynamic settings. Throws `ConfigError`. */
export function withDynamicStores({ settings }: ListenerTls, texts: ReadonlyMap<string, string>): TlsConfig {
  const given = new Map(settings.given)
  for (const [key, text] of texts) {
    if (listenerOfStoreKey(key) !== undefined) given.set(key, { key, text, source: 'override', location: 'dynamic' })
  }
  const problems: ConfigProblem[] = []
  const { config } = resolveTls({ ...settings, given }, problems)
  if (problems.length > 0) throw new ConfigError(problems)
  return config
}
