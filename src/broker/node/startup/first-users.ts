import {
  type Coordination,
  type CredentialChange,
  untilOutcomeKnown,
} from '../../../control-plane/coordination/index.ts'
import { findCredential, securityLevelProblem } from '../../../control-plane/metadata/index.ts'
import { ConfigError, type ParsedConfig, shortened } from '../../../foundation/config/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import {
  type ScramMechanism,
  saltPassword,
  scramIterations,
  scramKeys,
  scramMechanisms,
} from '../../../foundation/protocol/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'

export interface FirstUser {
  readonly name: string
  readonly password: string
}

interface FirstUsersOptions {
  readonly users?: readonly FirstUser[]
  readonly config: ParsedConfig
  readonly platform: Platform
  readonly logger: Logger
}

const timeoutMs = 60_000

/** Parses one `NAME=PASSWORD`. Throws `ConfigError`, which never quotes the text. */
export function parseUser(text: string, location: string): FirstUser {
  const [, name, password] = /^([^=]*)=(.*)$/s.exec(text) ?? []
  if (name?.trim() && password) return { name: name.trim(), password }
  throw new ConfigError([{ key: undefined, message: `${location}: expected NAME=PASSWORD` }])
}

/** Parses one user a line. Skips empty lines and `#` comments, and trims names and passwords. Throws `ConfigError`. */
export function parseUserLines(text: string, source: string): FirstUser[] {
  return text.split(/\r\n?|\n/).flatMap((line, index) => {
    if (/^\s*(#|$)/.test(line)) return []
    const location = `${source} line ${index + 1}`
    const user = parseUser(line.trim(), location)
    const password = user.password.trim()
    if (!/[,\s][\w.-]+=./.test(password)) return [{ ...user, password }]
    const message = `${location} looks like several users: expected one NAME=PASSWORD per line`
    throw new ConfigError([{ key: undefined, message }])
  })
}

/** Throws `ConfigError` if the operator has given users, and would believe that clients need their passwords. */
export function requireLoginFor(
  users: readonly FirstUser[],
  { listeners, saslListeners, listenerTls }: ParsedConfig,
): void {
  const isOpen = listeners.some(({ name }) => listenerTls.get(name)?.config.clientAuth !== 'required')
  if (users.length === 0 || saslListeners.size > 0 || !isOpen) return
  const message =
    'Users are given, but no listener requires a login, so anybody could read and write. Use SASL_SSL or SASL_PLAINTEXT in listeners, or give no users. `rookery users add` creates them ahead of a change of the listeners'
  throw new ConfigError([{ key: 'listeners', message }])
}

/**
 * Creates the first users for both SCRAM mechanisms, if the cluster has never had a user. So a restart brings back
 * neither a deleted user nor an old password. Throws `ConfigError`, `CoordinationError`.
 */
export async function createFirstUsers(coordination: Coordination, options: FirstUsersOptions): Promise<void> {
  const { users = [], config, logger } = options
  if (users.length === 0) {
    if (offersOnlyScram(config) && !coordination.image.security.hasHadUsers) {
      logger.warn({ advice: 'start with --user NAME=PASSWORD or --users-file FILE' }, 'no user can log in yet')
    }
    return
  }
  requireLoginFor(users, config)
  // A controller-only node may get here before the first entry of the metadata log.
  const levelProblem = coordination.image.features.size === 0 ? undefined : securityLevelProblem(coordination.image)
  if (levelProblem === undefined && !coordination.image.security.hasHadUsers) {
    const changes = users.flatMap((user) => scramMechanisms.map((each) => credentialOf(user, each, options.platform)))
    await store(coordination, await Promise.all(changes), logger)
  }
  const { security } = coordination.image
  const missing = users.filter(({ name }) => !scramMechanisms.some(({ id }) => findCredential(security, name, id)))
  if (missing.length === 0) return
  const reason = levelProblem ?? 'The cluster already has its initial users; add others with rookery users'
  logger.warn({ users: missing.map(({ name }) => name), reason }, 'first users not created')
}

function offersOnlyScram({ saslListeners }: ParsedConfig): boolean {
  const offered = [...saslListeners.values()].flatMap(({ mechanisms }) => [...mechanisms.keys()])
  return offered.length > 0 && offered.every((name) => name.startsWith('SCRAM'))
}

export async function credentialOf(
  user: FirstUser,
  mechanism: ScramMechanism,
  { random }: Platform,
): Promise<CredentialChange> {
  const salt = random.bytes(24)
  const iterations = scramIterations.min
  const keys = scramKeys(mechanism, await saltPassword(mechanism, user.password, salt, iterations))
  return { name: user.name, mechanism: mechanism.id, verifier: { salt: salt.toString('base64'), iterations, ...keys } }
}

async function store(coordination: Coordination, changes: readonly CredentialChange[], logger: Logger): Promise<void> {
  // Asking again is safe, because the request works only once.
  const results = await untilOutcomeKnown(() =>
    coordination.admin.alterCredentials({ changes, onlyAsFirst: true }, { timeoutMs }),
  )
  const problems = results.flatMap((result) =>
    result.ok ? [] : [{ key: undefined, message: `First user ${shortened(result.name)}: ${result.message}` }],
  )
  if (problems.length > 0) throw new ConfigError(problems)
  if (results.length > 0) logger.info({ users: results.map(({ name }) => name) }, 'first users created')
}
