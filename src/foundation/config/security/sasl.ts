import { type TlsConfig, tokenSource } from '../../platform/index.ts'
import type { ConfigProblem } from '../config-error.ts'
import type { Key } from '../keys/keys.ts'
import { type SaslMechanism, saslKeys } from '../keys/sasl-keys.ts'
import type { Listeners } from '../listeners.ts'
import { SaslSettings, type SaslSources } from './sasl-settings.ts'
import { namesTls, resolveTls } from './tls.ts'

/** The logins of one SASL listener. */
export interface SaslListenerConfig {
  /** By name; at least one. */
  readonly mechanisms: ReadonlyMap<string, MechanismConfig>
  readonly failureDelayMs: number
  readonly maxMessageBytes: number
}

export type MechanismConfig = {
  /** Infinity if sessions do not expire. */
  readonly maxSessionMs: number
} & (
  | { readonly name: 'PLAIN'; readonly passwords: ReadonlyMap<string, string> }
  | { readonly name: 'SCRAM-SHA-256' | 'SCRAM-SHA-512' }
  | { readonly name: 'OAUTHBEARER'; readonly tokens: TokenRules | 'unsigned' }
)

export interface TokenRules {
  readonly jwksUrl: string
  readonly jwksRefreshMs: number
  /** For the connection to the provider. Undefined: Node's defaults. */
  readonly providerTls?: TlsConfig | undefined
  /** Empty allows any. */
  readonly audiences: readonly string[]
  /** Null allows any. */
  readonly issuer: string | null
  readonly subjectClaim: string
  readonly clockSkewSeconds: number
}

/** The same shape as `SaslCredentials` of protocol/, which this directory may not import. */
export type Login =
  | { readonly mechanism: Exclude<SaslMechanism, 'OAUTHBEARER'>; readonly username: string; readonly password: string }
  | { readonly mechanism: 'OAUTHBEARER'; readonly token: () => Promise<string> }

export interface SaslConfig {
  /** By listener name. Has every client listener whose protocol is SASL_PLAINTEXT or SASL_SSL. */
  readonly saslListeners: ReadonlyMap<string, SaslListenerConfig>
  /** This broker's login at other brokers. Undefined if their listener has no SASL, or a single node has none. */
  readonly interBrokerLogin: Login | undefined
}

export function resolveSasl(
  { client, interBrokerName }: Pick<Listeners, 'client' | 'interBrokerName'>,
  quorum: { readonly isAlone: boolean; readonly isSingleNode: boolean },
  sources: SaslSources,
): SaslConfig {
  const names = client.filter(({ securityProtocol }) => securityProtocol.startsWith('SASL_')).map(({ name }) => name)
  const saslListeners = new Map(names.map((name) => [name, listenerConfig(name, sources)]))
  const between = saslListeners.get(interBrokerName)
  // A single node can start without a login of its own. It needs one only when a broker joins it.
  const problems = quorum.isSingleNode ? [] : sources.problems
  const interBrokerLogin = between && brokerLogin(interBrokerName, between, { ...sources, problems })
  if (quorum.isSingleNode && !quorum.isAlone) sources.warnings.push(...problems.map(({ message }) => message))
  return { saslListeners, interBrokerLogin }
}

function listenerConfig(listenerName: string, sources: SaslSources): SaslListenerConfig {
  const settings = new SaslSettings(sources, listenerName)
  const listed = settings.get(saslKeys.mechanisms)
  const names = listed.filter((name): name is SaslMechanism => name !== 'GSSAPI')
  if (names.length === 0) {
    const allowed = 'PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER'
    settings.refuse(saslKeys.mechanisms, `listener ${listenerName} needs ${allowed}; Rookery has no GSSAPI`)
  } else if (names.length < listed.length) settings.warn(saslKeys.mechanisms, 'GSSAPI is not offered')
  const settingsOf = (name: SaslMechanism) => new SaslSettings(sources, listenerName, name)
  const hasOthers = names.some((name) => name !== 'OAUTHBEARER')
  const offered = names.filter((name) => name !== 'OAUTHBEARER' || !hasOthers || canCheckTokens(settingsOf(name)))
  const configOf = (name: SaslMechanism) => mechanismConfig(name, settingsOf(name), offered.length === 1)
  return {
    mechanisms: new Map(offered.map((name) => [name, configOf(name)])),
    failureDelayMs: settings.get(saslKeys.failureDelayMs),
    maxMessageBytes: settings.get(saslKeys.maxMessageBytes),
  }
}

/** Warns if there are no signing keys. Kafka would then accept unsigned tokens, which anyone can make. */
function canCheckTokens(settings: SaslSettings): boolean {
  if (settings.get(saslKeys.jwksUrl) || settings.allowsUnsignedTokens) return true
  const reason = `listener ${settings.listenerName} does not offer OAUTHBEARER, because unsigned tokens are rejected`
  settings.warn(saslKeys.jwksUrl, reason)
  return false
}

function mechanismConfig(name: SaslMechanism, settings: SaslSettings, isOnly: boolean): MechanismConfig {
  const maxSessionMs = maxSessionMsOf(settings)
  checkServerHandler(settings)
  const options = settings.jaasOptions(loginModuleOf(name))
  if (name === 'OAUTHBEARER') return { name, maxSessionMs, tokens: tokenRules(settings, options) }
  if (name !== 'PLAIN') return { name, maxSessionMs }
  const passwords = jaasUsersOf(options)
  if (passwords.size === 0) {
    const reason = `PLAIN has no users; add user_NAME="PASSWORD" to a PlainLoginModule entry ${jaasLocations}`
    if (isOnly) settings.refuse(saslKeys.jaas, reason)
    else settings.warn(saslKeys.jaas, reason)
  }
  return { name, maxSessionMs, passwords }
}

export function maxSessionMsOf(settings: SaslSettings): number {
  return Math.max(0, settings.get(saslKeys.maxSessionMs)) || Number.POSITIVE_INFINITY
}

export function checkServerHandler(settings: SaslSettings): void {
  requireClass(settings, saslKeys.serverHandler, [
    'PlainServerCallbackHandler',
    'ScramServerCallbackHandler',
    'OAuthBearerValidatorCallbackHandler',
  ])
}

/** The passwords of a JAAS entry's `user_NAME` options, by user. */
export function jaasUsersOf(options: ReadonlyMap<string, string>): Map<string, string> {
  const users = [...options].filter(([option]) => option.startsWith('user_'))
  return new Map(users.map(([option, password]) => [option.slice('user_'.length), password]))
}

const jaasLocations = 'here, or in the JAAS file of KAFKA_OPTS'

export function loginModuleOf(mechanism: SaslMechanism): string {
  if (mechanism === 'OAUTHBEARER') return 'OAuthBearerLoginModule'
  return mechanism === 'PLAIN' ? 'PlainLoginModule' : 'ScramLoginModule'
}

function tokenRules(settings: SaslSettings, options: ReadonlyMap<string, string>): TokenRules | 'unsigned' {
  if (settings.allowsUnsignedTokens && !settings.get(saslKeys.jwksUrl)) return 'unsigned'
  requireClass(settings, saslKeys.validator, ['DefaultJwtValidator', 'BrokerJwtValidator'])
  requireClass(settings, saslKeys.loginHandler, ['OAuthBearerLoginCallbackHandler'])
  const jwksUrl = requireUrl(settings, saslKeys.jwksUrl, 'the keys that sign tokens; unsigned tokens are rejected')
  const audiences = settings.get(saslKeys.audiences)
  const issuer = settings.get(saslKeys.issuer) || null
  if (!settings.get(saslKeys.allowsAnyAudience) && audiences.length === 0) {
    settings.refuse(saslKeys.audiences, `name the audience of tokens, or set ${saslKeys.allowsAnyAudience.name}=true`)
  }
  if (!settings.get(saslKeys.allowsAnyIssuer) && issuer === null) {
    settings.refuse(saslKeys.issuer, `name the issuer of tokens, or set ${saslKeys.allowsAnyIssuer.name}=true`)
  }
  return {
    jwksUrl,
    jwksRefreshMs: settings.get(saslKeys.jwksRefreshMs),
    providerTls: providerTlsOf(settings, options),
    audiences,
    issuer,
    subjectClaim: settings.get(saslKeys.subjectClaim),
    clockSkewSeconds: settings.get(saslKeys.clockSkewSeconds),
  }
}

function brokerLogin(
  listenerName: string,
  { mechanisms }: SaslListenerConfig,
  sources: SaslSources,
): Login | undefined {
  const ofListener = new SaslSettings(sources, listenerName)
  const offered = [...mechanisms.keys()]
  if (offered.length === 0) return undefined
  const mechanism = mechanisms.get(ofListener.get(saslKeys.interBrokerMechanism) || offered[0]!)?.name
  if (mechanism === undefined) {
    ofListener.refuse(saslKeys.interBrokerMechanism, `listener ${listenerName} offers ${offered.join(', ')}`)
    return undefined
  }
  return loginOf(new SaslSettings(sources, listenerName, mechanism), mechanism)
}

/** The login of a broker or a client. Undefined after a problem was reported. */
export function loginOf(settings: SaslSettings, mechanism: SaslMechanism): Login | undefined {
  const options = settings.jaasOptions(loginModuleOf(mechanism))
  if (mechanism === 'OAUTHBEARER') return tokenLogin(settings, options)
  const [username, password] = [options.get('username'), options.get('password')]
  if (username && password) return { mechanism, username, password }
  const entry = `username="NAME" password="PASSWORD" to a ${loginModuleOf(mechanism)} entry`
  const who = settings.isClient ? 'the client logs in' : 'brokers log in to each other'
  settings.refuse(saslKeys.jaas, `${who} with ${mechanism}; add ${entry} ${jaasLocations}`)
  return undefined
}

function tokenLogin(settings: SaslSettings, options: ReadonlyMap<string, string>): Login | undefined {
  const url = requireUrl(settings, saslKeys.tokenUrl, 'the token to log in with')
  if (url === '') return undefined
  const clientId = settings.get(saslKeys.clientId) ?? options.get('clientId') ?? ''
  const clientSecret = settings.get(saslKeys.clientSecret) ?? options.get('clientSecret') ?? ''
  const scope = settings.get(saslKeys.scope) ?? options.get('scope')
  if (!url.startsWith('file:') && !(clientId && clientSecret)) {
    settings.refuse(clientId ? saslKeys.clientSecret : saslKeys.clientId, `${url} needs a client id and a secret`)
  }
  const encodesCredentials = settings.get(saslKeys.encodesCredentials)
  return {
    mechanism: 'OAUTHBEARER',
    token: tokenSource({
      url,
      clientId,
      clientSecret,
      encodesCredentials,
      scope,
      tls: providerTlsOf(settings, options),
    }),
  }
}

/** As in Kafka, the `ssl.` options of the JAAS entry apply to connections to the identity provider. */
function providerTlsOf(settings: SaslSettings, options: ReadonlyMap<string, string>): TlsConfig | undefined {
  const named = [...options].filter(([key]) => namesTls(key))
  if (named.length === 0) return undefined
  const given = new Map(
    named.map(([key, text]) => [key, { key, text, source: 'file', location: 'JAAS entry' } as const]),
  )
  const problems: ConfigProblem[] = []
  const { config } = resolveTls({ listenerName: '', listens: false, given }, problems)
  for (const { message } of problems) settings.refuse(saslKeys.jaas, message)
  return config
}

const allowedUrlsProperty = 'org.apache.kafka.sasl.oauthbearer.allowed.urls'

/** Returns '' after reporting an address that is missing or not allowed. */
function requireUrl(settings: SaslSettings, key: Key<string | null>, content: string): string {
  const url = URL.parse(settings.get(key) ?? '')
  const allowedUrls = settings.javaProperty(allowedUrlsProperty)?.split(',') ?? []
  const isAllowed = ({ protocol, href }: URL) =>
    protocol === 'http:' ? allowedUrls.some((each) => URL.parse(each)?.href === href) : /^(https|file):$/.test(protocol)
  if (url !== null && isAllowed(url) && url.username + url.password === '') return url.href
  const hint = url?.protocol === 'http:' ? `. For http:, add -D${allowedUrlsProperty}=ADDRESS to KAFKA_OPTS` : ''
  settings.refuse(key, `expected the https: or file: address, without a password, of ${content}${hint}`)
  return ''
}

/** Another class has its own rules for who may log in. Ignoring it could admit the wrong clients. */
function requireClass(settings: SaslSettings, key: Key<string | null>, known: readonly string[]): void {
  const name = settings.get(key)
  if (!name || (name.startsWith('org.apache.kafka.') && known.includes(name.split('.').at(-1)!))) return
  settings.refuse(key, `Rookery cannot load Java classes; expected Kafka's ${known.join(' or ')}`)
}
