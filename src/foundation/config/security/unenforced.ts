/** Security settings of Kafka that Rookery cannot apply. */
import { shortened } from '../config-error.ts'
import type { BrokerValues } from '../keys/broker-keys.ts'
import { type Listeners, securityProtocolsByName } from '../listeners.ts'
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
 * any security reports it as unused. Warns of certificates and logins that no listener asks for.
 */
export function checkUnenforced(
  values: BrokerValues,
  { client, controllerSecurity }: Listeners,
  given: ReadonlyMap<string, Setting>,
  { problems, warnings }: Findings,
): void {
  const used = [...client.map(({ securityProtocol }) => securityProtocol), controllerSecurity?.protocol ?? 'PLAINTEXT']
  const isSecured = values.authorizerClassName !== '' || used.some((protocol) => protocol !== 'PLAINTEXT')
  const protocols = securityProtocolsByName(values)
  for (const { key, text, location } of given.values()) {
    const [, listener, name = key] = /^listener\.name\.([^.]+)\.(?:[\w-]+\.(?=sasl\.))?(.*)$/.exec(key) ?? []
    if (isSecured && Object.hasOwn(plugIns, name) && !plugIns[name]!.test(text.trim())) {
      const more = name.startsWith('principal')
        ? ', and map certificates to users with ssl.principal.mapping.rules'
        : ''
      problems.push({
        key,
        message: `${key}=${shortened(text)}: Rookery cannot load Java classes; remove it${more}`,
      })
    }
    const needed = layerOf(name, text)
    if (listener === undefined || needed === undefined) continue
    const listenerName = listener.toUpperCase()
    const protocol = protocols.get(listenerName)
    if (protocol?.includes(needed)) continue
    const reason =
      protocol === undefined
        ? `there is no listener ${listenerName}`
        : `the listener ${listenerName} has the protocol ${protocol}`
    warnings.push(`${shortened(key)} (${location}) protects nothing: ${reason}`)
  }
}

/** The part of a security protocol without which a listener's setting keeps nobody out. */
function layerOf(name: string, text: string): 'SSL' | 'SASL' | undefined {
  if (name === 'ssl.client.auth') return text.trim() === 'required' ? 'SSL' : undefined
  return name === 'sasl.jaas.config' ? 'SASL' : undefined
}
