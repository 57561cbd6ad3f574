/** Security settings of Kafka that Rookery cannot apply. */
import { shortened } from '../config-error.ts'
import type { BrokerValues } from '../keys/broker-keys.ts'
import { type Listeners, securityProtocolsByName } from '../listeners.ts'
import { schemaRegistryListenerName } from '../schema-registry.ts'
import type { Findings, Setting } from '../setting.ts'

const none = /^$/
const kafkasOwn = /^(org\.apache\.kafka\..*)?$/
const javasOwn = /^(PKIX|(New)?SunX509|SunPKIX|X\.?509)?$/i

/** Keys that name Java code, each with the values that change nothing. */
const plugIns: Readonly<Record<string, RegExp>> = {
  'principal.builder.class': /^(org\.apache\.kafka\.common\.security\.authenticator\.DefaultKafkaPrincipalBuilder)?$/,
  'create.topic.policy.class.name': none,
  'alter.config.policy.class.name': none,
  'security.providers': none,
  'ssl.trustmanager.algorithm': javasOwn,
  'ssl.keymanager.algorithm': javasOwn,
  'sasl.login.class': kafkasOwn,
  'sasl.client.callback.handler.class': kafkasOwn,
  'sasl.oauthbearer.jwt.retriever.class': kafkasOwn,
}

/**
 * Refuses a plug-in on a secured node, since ignoring it could admit the wrong clients or requests. A node without
 * any security reports it as unused. Also refuses a listener's restriction that would keep nobody out.
 */
export function checkUnenforced(
  values: BrokerValues,
  { client, controllerSecurity }: Listeners,
  given: ReadonlyMap<string, Setting>,
  { problems }: Findings,
): void {
  const used = [...client.map(({ securityProtocol }) => securityProtocol), controllerSecurity?.protocol ?? 'PLAINTEXT']
  const isSecured = values.authorizerClassName !== '' || used.some((protocol) => protocol !== 'PLAINTEXT')
  const protocols = securityProtocolsByName(values)
  // A controller without the broker role may share the file of the brokers.
  const isOwn = (name: string) =>
    client.length === 0 || name === controllerSecurity?.name || client.some((each) => each.name === name)
  for (const { key, text } of given.values()) {
    // A variable turns each _ of an unknown listener's name into a dot.
    const [, listener, name = key] =
      /^listener\.name\.(.+)\.(ssl\.client\.auth)$/.exec(key) ??
      /^listener\.name\.([^.]+)\.(?:[\w-]+\.(?=sasl\.))?(.*)$/.exec(key) ??
      []
    if (isSecured && Object.hasOwn(plugIns, name) && !plugIns[name]!.test(text.trim())) {
      const more = name.startsWith('principal')
        ? ', and map certificates to users with ssl.principal.mapping.rules'
        : ''
      problems.push({
        key,
        message: `${key}=${shortened(text)}: Rookery cannot load Java classes; remove it${more}`,
      })
    }
    const listenerName = listener?.toUpperCase()
    if (listenerName === undefined || listenerName === schemaRegistryListenerName || !isRestriction(name, text))
      continue
    const protocol = isOwn(listenerName) ? protocols.get(listenerName) : undefined
    if (protocol?.includes(layerOf(name) ?? '')) continue
    const reason =
      protocol === undefined
        ? `there is no listener ${listenerName}. Correct the name`
        : `the listener ${listenerName} has the protocol ${protocol}. Change that in listener.security.protocol.map`
    problems.push({
      key,
      message: `${shortened(key)} protects nothing: ${reason}, or remove the setting`,
    })
  }
}

/** True for a setting of a listener that decides who gets in. */
function isRestriction(name: string, text: string): boolean {
  if (name === 'ssl.client.auth') return text.trim().toLowerCase() === 'required'
  return /^(ssl\.(truststore|principal|enabled|cipher)\.|sasl\.(?!.*class$)|connections\.max\.reauth|max\.connection)/.test(
    name,
  )
}

/** The part of a security protocol without which a listener's setting keeps nobody out. */
function layerOf(name: string): 'SSL' | 'SASL' | undefined {
  if (name === 'ssl.client.auth') return 'SSL'
  return name === 'sasl.jaas.config' ? 'SASL' : undefined
}
