/**
 * Kafka's security settings on the controller listener. It has no ACLs: a peer that it admits can
 * change all metadata.
 */
import { isLoopback } from '../../base/index.ts'
import type { TlsConfig } from '../../platform/index.ts'
import { accessKeys } from '../keys/access-keys.ts'
import type { BrokerValues } from '../keys/broker-keys.ts'
import type { Listeners } from '../listeners.ts'
import type { Findings } from '../setting.ts'
import { superUsersOf } from './access.ts'
import type { ListenerTls } from './tls-listeners.ts'
import type { PrincipalRule } from './tls-principal-rules.ts'

/** The certificates that the controller listener admits. */
export interface ControllerPeers {
  /** Each as `User:name`. */
  readonly superUsers: readonly string[]
  readonly principalRules: readonly PrincipalRule[]
  /** The protocol is SASL_SSL, so a certificate stands in for a login. */
  readonly replacesLogin: boolean
}

/**
 * Handles a SASL listener without a login. SASL_SSL requires certificates instead. SASL_PLAINTEXT has no such remedy:
 * a node that needs no peers keeps the listener closed, and any other node does not start. Certificates never replace
 * a login that is configured but unusable.
 */
export function closesControllerListener(
  { controllerSecurity }: Listeners,
  { needsPeers, isAlone, isUnusable }: Readonly<Record<'needsPeers' | 'isAlone' | 'isUnusable', boolean>>,
  { problems, warnings }: Findings,
): boolean {
  if (!controllerSecurity?.protocol.startsWith('SASL_')) return false
  const { name, protocol } = controllerSecurity
  const key = 'listener.security.protocol.map'
  const problem = `${key}=${name}:${protocol}: no ${isUnusable ? 'usable ' : ''}login is configured for controllers`
  const remedy = `set sasl.mechanism.controller.protocol=PLAIN, and username and password in ${keyOf(name, 'plain.sasl.jaas.config')}`
  if (protocol === 'SASL_SSL' && !isUnusable) {
    if (!isAlone) warnings.push(`${problem}, so they require client certificates instead; ${remedy}`)
    return false
  }
  if (needsPeers) problems.push({ key, message: `${problem}; ${remedy}` })
  else warnings.push(`${problem}, so ${name} stays closed and this node runs alone; for a cluster, ${remedy}`)
  return !needsPeers
}

interface ControllerAccess {
  readonly values: BrokerValues
  readonly hasLogin: boolean
  /** The hosts of the controllers that the settings name. */
  readonly peerHosts: readonly string[]
}

/** Undefined if certificates need not be super users. Refuses a listener that lets clients bypass their restrictions. */
export function resolveControllerPeers(
  { client, controller: [listener, ...others], controllerSecurity }: Listeners,
  tls: ReadonlyMap<string, ListenerTls>,
  { values, hasLogin, peerHosts }: ControllerAccess,
  { problems, warnings }: Findings,
): ControllerPeers | undefined {
  const hasAcls = values.authorizerClassName !== ''
  const hasUsers = client.some(
    ({ name, securityProtocol }) =>
      securityProtocol.startsWith('SASL_') || tls.get(name)?.config.clientAuth === 'required',
  )
  const refuse = (problem: string, remedy: string) => {
    if (values.allowOpenControllerListener) return
    const acceptance = `If only trusted machines reach it, set ${accessKeys.allowOpenControllerListener.name}=true, or the variable ROOKERY_ALLOW_OPEN_CONTROLLER_LISTENER`
    const message = `${problem} can read and change users and ACLs. ${remedy}. ${acceptance}`
    problems.push({ key: 'listener.security.protocol.map', message })
  }
  const allowsAnonymous = client.length > 0 && values.allowEveryoneIfNoAclFound
  // On one machine, only ACLs give a user something to gain there.
  const refuseOpen = (name: string, hosts: readonly string[]) => {
    if (hosts.every(isLoopback) ? !(hasAcls && hasUsers) : !(hasUsers || (hasAcls && !allowsAnonymous))) return
    const remedy = `Give it a login, or map it to SSL and set ${keyOf(name, 'ssl.client.auth')}=required`
    refuse(`Clients are restricted, but the listener ${name} is open: anyone who reaches its port`, remedy)
  }
  if (listener === undefined) {
    // The file of a controller without the broker role may not show that clients are restricted.
    if (controllerSecurity?.protocol === 'PLAINTEXT' && peerHosts.length > 0)
      refuseOpen(controllerSecurity.name, peerHosts)
    return undefined
  }
  const { name, host, securityProtocol } = listener
  for (const other of others) {
    warnings.push(`The listener ${other.name} stays closed: controllers use only ${name}, with ${securityProtocol}`)
  }
  const { config, principalRules } = tls.get(name) ?? {}
  // Under these settings Kafka's controllers must be super users too.
  const needsSuperUsers = !values.allowEveryoneIfNoAclFound && config?.clientAuth !== 'none'
  const replacesLogin = securityProtocol === 'SASL_SSL'
  const checksNames = hasAcls && (replacesLogin || needsSuperUsers)
  const peers =
    checksNames && principalRules ? { superUsers: superUsersOf(values), principalRules, replacesLogin } : undefined
  if (hasLogin) return peers
  const isOpen = config?.clientAuth !== 'required' && (peers?.superUsers.includes('User:ANONYMOUS') ?? true)
  if (isOpen) refuseOpen(name, [host])
  else if (hasAcls && peers === undefined) {
    const other = client.find((each) => trustedBy(tls.get(each.name)?.config) === trustedBy(config))
    const remedy = `Set ${keyOf(name, 'ssl.truststore.location')} to a CA that issues certificates only to nodes`
    if (other !== undefined)
      refuse(`The listeners ${other.name} and ${name} share a trust store: a client with a certificate`, remedy)
  }
  return peers
}

/** The path or text of the CAs of client certificates. */
function trustedBy(config: TlsConfig | undefined): string | undefined {
  const store = config?.clientAuth === 'none' ? undefined : config?.trustStore
  return store && (store.location === undefined ? store.certificates : store.location).text
}

function keyOf(listenerName: string, key: string): string {
  return `listener.name.${listenerName.toLowerCase()}.${key}`
}
