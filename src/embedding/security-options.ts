/** The option `security` of `startBroker` and `startCluster`, and its validation. */
import { helpFor, isObject } from '../foundation/base/index.ts'
import { aclOperations } from '../foundation/protocol/index.ts'

export interface SecurityOptions {
  /** 'self-signed' makes a certificate for localhost. Clients trust it through `certificateAuthority`. */
  readonly tls?: 'self-signed' | TlsOptions | undefined
  /** Passwords by user name. Clients must log in with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. */
  readonly users?: Readonly<Record<string, string | UserOptions>> | undefined
  /** Clients can log in as any user with OAUTHBEARER and an unsigned token, as Kafka allows by default. */
  readonly unsignedTokens?: boolean | undefined
  /** With this list, even an empty one, everything else is denied to all but super users. */
  readonly allow?: readonly AllowRule[] | undefined
}

/** Certificates and keys are PEM, or paths of PEM files. */
export interface TlsOptions {
  readonly certificate: string | Uint8Array
  readonly key: string | Uint8Array
  /** The CA that issues the certificates of clients. */
  readonly certificateAuthority?: string | Uint8Array
  /** 'none' by default. Without `users`, a client's user name is the subject of its certificate: `CN=app`. */
  readonly clientCertificates?: 'required' | 'requested' | 'none'
}

export interface UserOptions {
  readonly password: string
  /** A super user may do everything. */
  readonly superUser?: boolean
}

/** Allows operations on each resource that it names. A name may be `*`, or a prefix such as `orders-*`. */
export interface AllowRule {
  /** `*` is everyone. */
  readonly user: string
  readonly topic?: string
  readonly group?: string
  readonly transactionalId?: string
  readonly cluster?: true
  readonly operations: readonly AllowedOperation[]
}

export type AllowedOperation =
  | 'all'
  | 'read'
  | 'write'
  | 'create'
  | 'delete'
  | 'alter'
  | 'describe'
  | 'describeConfigs'
  | 'alterConfigs'
  | 'clusterAction'
  | 'idempotentWrite'

export const ruleResources = ['topic', 'group', 'transactionalId', 'cluster'] as const

/** Messages never quote a password or a key. */
export function* securityProblems(security: SecurityOptions): Generator<string> {
  if (!(yield* checkNames('security', security, ['tls', 'users', 'unsignedTokens', 'allow']))) return
  const { tls, users, unsignedTokens = false, allow = [] } = security
  if (typeof unsignedTokens !== 'boolean') yield 'security.unsignedTokens: expected true or false'
  if (tls !== undefined && tls !== 'self-signed') yield* tlsProblems(tls)
  if (users !== undefined) yield* userProblems(users)
  if (!Array.isArray(allow)) return yield 'security.allow: expected a list of { user, topic, operations }'
  const hasCertificateUsers =
    users === undefined && typeof tls === 'object' && (tls?.clientCertificates ?? 'none') !== 'none'
  const known = isObject(users) ? Object.keys(users) : ['ANONYMOUS']
  for (const [index, rule] of allow.entries()) {
    yield* ruleProblems(
      `security.allow[${index}]`,
      rule,
      hasCertificateUsers || unsignedTokens ? undefined : [...known, '*'],
    )
  }
}

function* tlsProblems(tls: TlsOptions): Generator<string> {
  if (!isObject(tls)) return yield "security.tls: expected 'self-signed' or { certificate, key }"
  if (!(yield* checkNames('security.tls', tls, ['certificate', 'key', 'certificateAuthority', 'clientCertificates'])))
    return
  const { clientCertificates = 'none' } = tls
  if (!['required', 'requested', 'none'].includes(clientCertificates)) {
    return yield `security.tls.clientCertificates: ${clientCertificates}: expected required, requested or none`
  }
  for (const name of ['certificate', 'key', 'certificateAuthority'] as const) {
    const value = tls[name]
    const isOptional = name === 'certificateAuthority' && clientCertificates === 'none'
    if (isText(value) || ArrayBuffer.isView(value) || (value === undefined && isOptional)) continue
    yield `security.tls.${name}${value === undefined ? ' is missing' : ''}: expected PEM or the path of a PEM file`
  }
}

function* userProblems(users: NonNullable<SecurityOptions['users']>): Generator<string> {
  if (!isObject(users) || Object.keys(users).length === 0 || '' in users) {
    return yield "security.users: expected passwords by name, such as { app: 'secret' }"
  }
  for (const [name, given] of Object.entries(users)) {
    const location = `security.users.${name}`
    const user = (isObject(given) ? given : { password: given }) as UserOptions
    if (!(yield* checkNames(location, user, ['password', 'superUser']))) continue
    if (!isText(user.password)) yield `${location}: expected a password that is not empty, or { password, superUser }`
    if (typeof (user.superUser ?? false) !== 'boolean') yield `${location}.superUser: expected true or false`
    if (user.superUser && name.includes(';')) yield `${location}: the name of a super user cannot have a semicolon`
  }
}

/** `users` is undefined if any name is possible. */
function* ruleProblems(location: string, rule: AllowRule, users: readonly string[] | undefined): Generator<string> {
  if (!(yield* checkNames(location, rule, ['user', ...ruleResources, 'operations']))) return
  const { user, operations } = rule
  if (!isText(user)) yield `${location}.user: expected a name or *`
  else if (users?.includes(user.replace(/^User:/, '')) === false) {
    yield `${location}.user: ${user} is not in security.users: ${helpFor(user, users)}`
  }
  if (!Array.isArray(operations) || operations.length === 0) {
    return yield `${location}.operations: expected a list such as ['read', 'write']`
  }
  const types = ruleResources.filter((type) => rule[type] !== undefined)
  if (types.length === 0) yield `${location} names no resource: expected ${ruleResources.join(', ')}`
  for (const type of types) {
    if (type === 'cluster' && rule.cluster !== true) yield `${location}.cluster: expected true`
    if (type !== 'cluster' && !isText(rule[type]))
      yield `${location}.${type}: expected a name, a prefix such as orders-*, or *`
    const allowed = [...aclOperations[type], 'all']
    for (const operation of operations.filter((each) => !allowed.includes(each))) {
      yield `${location}.operations: a ${type} has no operation ${operation}: ${helpFor(String(operation), allowed)}`
    }
  }
}

/** Returns whether `value` is an object with only these names. */
function* checkNames(location: string, value: object, names: readonly string[]): Generator<string, boolean> {
  if (!isObject(value)) {
    yield `${location}: expected an object with ${names.join(', ')}`
    return false
  }
  const unknown = Object.keys(value).filter((name) => !names.includes(name))
  for (const name of unknown) yield `${name} is not an option of ${location}: ${helpFor(name, names)}`
  return unknown.length === 0
}

function isText(value: unknown): boolean {
  return typeof value === 'string' && value !== ''
}
