/** The settings of a schema registry's client, under the keys of Confluent's clients. */
import type { TlsConfig } from '../platform/index.ts'
import { clientLogin, clientTls, oneOf, readSettings, sourcesOf } from './client-settings.ts'
import { ConfigError, type ConfigProblem } from './config-error.ts'
import type { SaslSources } from './security/sasl-settings.ts'
import type { ConfigInput } from './sources.ts'

type RegistryLogin =
  | { readonly kind: 'basic'; readonly userInfo: string }
  | { readonly kind: 'token'; readonly token: string }
  | {
      readonly kind: 'oauth'
      readonly url: string
      readonly clientId: string
      readonly clientSecret: string
      readonly scope: string | undefined
    }

export interface RegistryClientSettings {
  /** Comma-separated. */
  readonly urls: string | undefined
  readonly tls: TlsConfig
  /** Undefined: the login in the URL, if it has one. */
  readonly login: RegistryLogin | undefined
  /** Confluent Cloud needs these beside a token. */
  readonly headers: Readonly<Record<string, string>>
}

const prefix = 'schema.registry.'
const headerKeys = {
  'target-sr-cluster': 'bearer.auth.logical.cluster',
  'confluent-identity-pool-id': 'bearer.auth.identity.pool.id',
}

/** Every key may have the prefix `schema.registry.`, which wins. Throws `ConfigError`. */
export function parseRegistryClientSettings(
  properties: ReadonlyMap<string, string>,
  input: ConfigInput,
): RegistryClientSettings {
  const problems: ConfigProblem[] = []
  // The brokers' stores are not mixed with those of the registry.
  const hasOwnTls = [...properties.keys()].some((key) => key.startsWith(`${prefix}ssl.`))
  const merged = new Map([...properties].filter(([key]) => !hasOwnTls || !key.startsWith('ssl.')))
  for (const [key, text] of properties) if (key.startsWith(prefix)) merged.set(key.slice(prefix.length), text)
  const given = readSettings(merged, input, problems)
  const sources = sourcesOf(given, input, problems)
  const settings = {
    urls: given.get(`${prefix}url`)?.text || undefined,
    tls: clientTls(sources),
    login: loginOf(sources),
    headers: Object.fromEntries(
      Object.entries(headerKeys).flatMap(([name, key]) => (given.has(key) ? [[name, given.get(key)!.text]] : [])),
    ),
  }
  if (problems.length > 0) throw new ConfigError(problems)
  return settings
}

function loginOf(sources: SaslSources): RegistryLogin | undefined {
  const { given, problems } = sources
  const optional = (key: string) => given.get(key)?.text || undefined
  const required = (key: string) => {
    if (optional(key) === undefined) problems.push({ key, message: `${key} is not set, and the login needs it` })
    return optional(key) ?? ''
  }
  const basic =
    oneOf(given.get('basic.auth.credentials.source'), ['URL', 'USER_INFO', 'SASL_INHERIT'], problems) ??
    (optional('basic.auth.user.info') && 'USER_INFO')
  const bearer =
    oneOf(given.get('bearer.auth.credentials.source'), ['STATIC_TOKEN', 'OAUTHBEARER'], problems) ??
    (optional('bearer.auth.token') && 'STATIC_TOKEN')
  if (basic && basic !== 'URL' && bearer) {
    problems.push({ key: undefined, message: 'Both basic.auth and bearer.auth settings name a login: remove one' })
  }
  if (bearer === 'STATIC_TOKEN') return { kind: 'token', token: required('bearer.auth.token') }
  if (bearer === 'OAUTHBEARER') {
    return {
      kind: 'oauth',
      url: required('bearer.auth.issuer.endpoint.url'),
      clientId: required('bearer.auth.client.id'),
      clientSecret: required('bearer.auth.client.secret'),
      scope: optional('bearer.auth.scope'),
    }
  }
  if (basic === 'USER_INFO') {
    const key = 'basic.auth.user.info'
    const userInfo = required(key)
    if (userInfo && !userInfo.includes(':')) problems.push({ key, message: `${key}: expected USER:PASSWORD` })
    return { kind: 'basic', userInfo }
  }
  if (basic !== 'SASL_INHERIT') return undefined
  const login = clientLogin(sources)
  if (login !== undefined && 'password' in login) {
    return { kind: 'basic', userInfo: `${login.username}:${login.password}` }
  }
  const key = 'basic.auth.credentials.source'
  problems.push({ key, message: `${key}=SASL_INHERIT needs a PLAIN or SCRAM login` })
  return undefined
}
