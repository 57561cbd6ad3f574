import { addressText, isEveryAddress } from '../base/index.ts'
import { type ConfigProblem, shortened } from './config-error.ts'
import { schemaRegistryKeys, schemaTopicKeys } from './keys/schema-registry-keys.ts'
import type { ListenerConfig } from './listeners.ts'
import type { Findings } from './setting.ts'

/** Holds the schema registry's data. Unlike the internal topics, it is an ordinary topic to clients that read it. */
export const schemasTopic = '_schemas'
/** The topic setting that marks the registry's topic, so that nodes without a registry protect it too. */
export const schemaStoreKey: string = schemaTopicKeys.schemaRegistryStore.name
/** The settings of that topic that the registry relies on. */
export const schemaStoreSettings: readonly (readonly [key: string, value: string])[] = [
  [schemaStoreKey, 'true'],
  ['cleanup.policy', 'compact'],
  ['unclean.leader.election.enable', 'false'],
]
export const schemaRegistryListenersKey: string = schemaRegistryKeys.schemaRegistryListeners.name
/** The listener name in the registry's own TLS settings: `listener.name.registry.ssl.client.auth`. */
export const schemaRegistryListenerName = 'REGISTRY'

export interface SchemaRegistryListener {
  readonly scheme: 'http' | 'https'
  /** '::' is every address. */
  readonly host: string
  /** 0 picks a free one. */
  readonly port: number
}

/** `configs` are a topic's own settings. */
export function isSchemaStore(configs: ReadonlyMap<string, string | null>): boolean {
  return schemaTopicKeys.schemaRegistryStore.parse(configs.get(schemaStoreKey) ?? '')?.value === true
}

export function schemaRegistryUrlOf({ scheme, host, port }: SchemaRegistryListener): string {
  return `${scheme}://${addressText({ host, port })}`
}

/** The registry's listener when only its port is given. It has the host and the TLS of the first Kafka listener. */
export function schemaRegistryListenerBeside([first]: readonly ListenerConfig[], port: number): string {
  const scheme = first?.securityProtocol.endsWith('SSL') ? 'https' : 'http'
  return schemaRegistryUrlOf({ scheme, host: first?.host ?? 'localhost', port })
}

/** Empty if the registry is off. `kafkaListeners` are those for clients, so a controller-only node has none. */
export function resolveSchemaRegistryListeners(
  texts: readonly string[],
  kafkaListeners: readonly ListenerConfig[],
  { problems, warnings }: Findings,
): readonly SchemaRegistryListener[] {
  const key = schemaRegistryListenersKey
  const listeners = texts.flatMap((text) => {
    const listener = parseListener(text)
    const reason = listener ? conflictOf(listener, kafkaListeners) : 'expected http://host:port or https://host:port'
    if (reason !== undefined) problems.push({ key, message: `${key}=${shortened(text)}: ${reason}` })
    return listener ?? []
  })
  if (listeners.length === 0 || kafkaListeners.length > 0) return listeners
  warnings.push(`${key} has no effect on this node: only brokers serve the schema registry`)
  return []
}

function parseListener(text: string): SchemaRegistryListener | undefined {
  const match = /^(https?):\/\/(?:\[([0-9a-f:.%]{2,60})\]|([\w.-]{0,255})):(\d{1,5})\/?$/i.exec(text)
  if (match === null || Number(match[4]) > 65_535) return undefined
  const scheme = match[1]!.toLowerCase() as SchemaRegistryListener['scheme']
  return { scheme, host: match[2] || match[3] || '::', port: Number(match[4]) }
}

function conflictOf({ scheme, host, port }: SchemaRegistryListener, others: readonly ListenerConfig[]) {
  if (scheme === 'https' && others.some(({ name }) => name === schemaRegistryListenerName)) {
    return `the registry's TLS settings have the listener name ${schemaRegistryListenerName}; rename the Kafka listener`
  }
  const overlaps = (other: string) => other === host || isEveryAddress(other) || isEveryAddress(host)
  const taker = others.find((other) => port !== 0 && other.port === port && overlaps(other.host))
  return taker && `the listener ${taker.name} already uses that port`
}

/** The registry must not be a way around the logins or client certificates of the Kafka listeners. */
export function checkSchemaRegistryAccess(
  listeners: readonly SchemaRegistryListener[],
  kafkaListeners: readonly ListenerConfig[],
  clientAuthOf: (listenerName: string) => string | undefined,
  { problems, warnings }: { readonly problems: ConfigProblem[]; readonly warnings: string[] },
): void {
  const key = schemaRegistryListenersKey
  const hasLogins = kafkaListeners.some(({ securityProtocol }) => securityProtocol.startsWith('SASL_'))
  const secured = kafkaListeners.find(({ securityProtocol }) => securityProtocol.endsWith('SSL'))
  const certified = kafkaListeners.find(({ name }) => clientAuthOf(name) === 'required')
  for (const listener of listeners) {
    const setting = `${key}=${schemaRegistryUrlOf(listener)}`
    const hasTls = listener.scheme === 'https'
    if (certified && !hasLogins && !(hasTls && clientAuthOf(schemaRegistryListenerName) === 'required')) {
      const remedy = 'use https:// with listener.name.registry.ssl.client.auth=required'
      const message = `${setting}: the listener ${certified.name} requires client certificates, and so must the registry; ${remedy}`
      problems.push({ key, message })
    } else if (secured && !hasTls) {
      warnings.push(`${setting} sends schemas and passwords unencrypted, although the listener ${secured.name} has TLS`)
    }
    const weaker = hasLogins
      ? weakerProof(hasTls ? clientAuthOf(schemaRegistryListenerName) : undefined, kafkaListeners, clientAuthOf)
      : undefined
    if (weaker !== undefined) warnings.push(`${setting} asks for less than the Kafka listeners: ${weaker}`)
  }
}

/** A way into the registry that no Kafka listener offers, on a node with logins. */
function weakerProof(
  clientAuth: string | undefined,
  kafkaListeners: readonly ListenerConfig[],
  clientAuthOf: (listenerName: string) => string | undefined,
): string | undefined {
  const withLogin = kafkaListeners.filter(({ securityProtocol }) => securityProtocol.startsWith('SASL_'))
  if (clientAuth !== 'required' && withLogin.every(({ name }) => clientAuthOf(name) === 'required')) {
    return 'the registry takes a password without a client certificate'
  }
  const takesCertificates = clientAuth === 'required' || clientAuth === 'requested'
  const isOffered = kafkaListeners.some(({ securityProtocol }) => securityProtocol === 'SSL')
  return takesCertificates && !isOffered ? 'the registry takes a client certificate without a password' : undefined
}
