/** The SASL settings of the controller listener. */
import { type ConfigProblem, shortened } from '../config-error.ts'
import { type SaslMechanism, saslKeys } from '../keys/sasl-keys.ts'
import type { Listeners } from '../listeners.ts'
import { checkServerHandler, jaasUsersOf, loginModuleOf, maxSessionMsOf } from './sasl.ts'
import { SaslSettings, type SaslSources } from './sasl-settings.ts'

type PasswordMechanism = Exclude<SaslMechanism, 'OAUTHBEARER'>

/** Plain data, because it is sent to the control thread. */
export interface ControllerLogin {
  readonly listenerName: string
  /** This node's login at controllers. */
  readonly own: { readonly mechanism: PasswordMechanism; readonly username: string; readonly password: string }
  /** The mechanisms that the listener offers, by name. Includes the mechanism of `own`. */
  readonly mechanisms: ReadonlyMap<string, ControllerMechanism>
  readonly failureDelayMs: number
  readonly maxMessageBytes: number
}

interface ControllerMechanism {
  /** The users of the JAAS entry. SCRAM needs them too, because the metadata cannot be read before a quorum exists. */
  readonly passwords: ReadonlyMap<string, string>
  /** Infinity if sessions do not expire. */
  readonly maxSessionMs: number
}

const passwordMechanisms: readonly PasswordMechanism[] = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']

/**
 * `login` is undefined if the listener has no SASL, no login is configured, or the login is unusable. An unusable login
 * is a problem in a cluster, and a warning on a node that needs no peers.
 */
export function resolveControllerLogin(
  { controllerSecurity, controller }: Listeners,
  needsPeers: boolean,
  sources: SaslSources,
): { readonly login: ControllerLogin | undefined; readonly isUnusable: boolean } {
  if (!controllerSecurity?.protocol.startsWith('SASL_')) return { login: undefined, isUnusable: false }
  const problems: ConfigProblem[] = []
  const login = readLogin(controllerSecurity.name, controller.length > 0, { ...sources, problems })
  if (needsPeers) sources.problems.push(...problems)
  else sources.warnings.push(...problems.map(({ message }) => message))
  const isUnusable = problems.length > 0
  return { login: isUnusable ? undefined : login, isUnusable }
}

function readLogin(listenerName: string, listens: boolean, sources: SaslSources): ControllerLogin | undefined {
  const ofListener = new SaslSettings(sources, listenerName)
  const settingsOf = (name: PasswordMechanism) => new SaslSettings(sources, listenerName, name)
  const withEntry = passwordMechanisms.filter((name) => settingsOf(name).has(saslKeys.jaas))
  const enabled = ofListener.get(saslKeys.mechanisms)
  const mechanism =
    ofListener.get(saslKeys.controllerMechanism) || (withEntry.find((name) => enabled.includes(name)) ?? withEntry[0])
  if (mechanism === undefined) {
    if (ofListener.hasOwnJaasEntry()) {
      const reason = `the listener ${listenerName} has a JAAS entry, so name its mechanism`
      const supported = `controllers support only ${passwordMechanisms.join(', ')}`
      new SaslSettings(sources, '').refuse(saslKeys.controllerMechanism, `${reason}; ${supported}`)
    }
    return undefined
  }
  if (mechanism === 'GSSAPI' || mechanism === 'OAUTHBEARER') {
    ofListener.refuse(saslKeys.controllerMechanism, `controllers support only ${passwordMechanisms.join(', ')}`)
    return undefined
  }
  const options = settingsOf(mechanism).jaasOptions(loginModuleOf(mechanism))
  if (options.size === 0 && !ofListener.hasOwnJaasEntry()) return undefined
  const [username, password] = [options.get('username'), options.get('password')]
  if (!username || !password) {
    const entry = `username="NAME" password="PASSWORD" to a ${loginModuleOf(mechanism)} entry`
    settingsOf(mechanism).refuse(saslKeys.jaas, `nodes log in to controllers with ${mechanism}; add ${entry}`)
    return undefined
  }
  if (listens && (jaasUsersOf(options).get(username) ?? password) !== password) {
    const names = `password and user_${shortened(username)}`
    settingsOf(mechanism).refuse(saslKeys.jaas, `the options ${names} differ, so nodes would reject each other`)
  }
  if (listens && !enabled.includes(mechanism) && ofListener.has(saslKeys.mechanisms)) {
    ofListener.refuse(saslKeys.mechanisms, `nodes log in to controllers with ${mechanism}, so the list must have it`)
  }
  // The list without a prefix is mostly meant for clients. As in Kafka, a mechanism also needs a JAAS entry.
  const offered = new Set([mechanism, ...withEntry.filter((name) => listens && enabled.includes(name))])
  return {
    listenerName,
    own: { mechanism, username, password },
    mechanisms: new Map([...offered].map((name) => [name, mechanismOf(name, settingsOf(name))])),
    failureDelayMs: ofListener.get(saslKeys.failureDelayMs),
    maxMessageBytes: ofListener.get(saslKeys.maxMessageBytes),
  }
}

function mechanismOf(name: PasswordMechanism, settings: SaslSettings): ControllerMechanism {
  checkServerHandler(settings)
  const options = settings.jaasOptions(loginModuleOf(name))
  const [username, password] = [options.get('username'), options.get('password')]
  const own = username && password ? [[username, password] as const] : []
  return { passwords: new Map([...own, ...jaasUsersOf(options)]), maxSessionMs: maxSessionMsOf(settings) }
}
