/** The broker's end of each SASL mechanism, as a chain of steps. Messages for clients have Kafka's wording. */
import { messageOf } from '../../foundation/base/index.ts'
import type { Random } from '../../foundation/platform/index.ts'
import {
  decodeBearerToken,
  decodePlain,
  decoyVerifier,
  isSameSecret,
  type ScramMechanism,
  ScramServer,
  type ScramVerifier,
  scramIterations,
} from '../../foundation/protocol/index.ts'
import { findCredential, type MetadataImage } from '../metadata/index.ts'
import type { TokenVerifier } from './oauth-tokens.ts'

/** Handles one message of the client. Throws `SaslError` if it is malformed. */
export type LoginStep = (message: Buffer) => LoginOutcome | Promise<LoginOutcome>

export type LoginOutcome =
  | { readonly kind: 'challenge'; readonly reply: Buffer; readonly next: LoginStep }
  | { readonly kind: 'accepted'; readonly reply: Buffer; readonly user: string; readonly lifetimeMs?: number }
  | LoginRefusal

export interface LoginRefusal {
  readonly kind: 'refused'
  /** For the log. */
  readonly reason: string
  /** The name that the client claimed. */
  readonly user?: string
  /** For the client. Without one it gets a general sentence. */
  readonly message?: string
}

const noReply = Buffer.alloc(0)

export function plainLogin(passwords: ReadonlyMap<string, string>): LoginStep {
  return (message) => {
    const { authorizationId, username, password } = decodePlain(message)
    // An empty password is malformed, so it never matches.
    if (isSameSecret(password, passwords.get(username) ?? '')) return accept(username, authorizationId, noReply)
    return { ...wrongPassword(username), message: 'Authentication failed: Invalid username or password' }
  }
}

/** `fixedUsers` take precedence over the users of the metadata. */
export function scramLogin(
  mechanism: ScramMechanism,
  image: () => MetadataImage,
  random: Random,
  fixedUsers: ReadonlyMap<string, ScramVerifier> = new Map(),
): LoginStep {
  const verifierOf = (name: string): ScramVerifier => {
    const { security } = image()
    // The decoy is made for known users too, so that both cases take the same time.
    const model = fixedUsers.values().next().value ?? security.credentials.values().next().value ?? modelWithoutUsers
    const decoy = decoyVerifier(mechanism, name, model)
    return fixedUsers.get(name) ?? findCredential(security, name, mechanism.id) ?? decoy
  }
  return (first) => {
    const server = new ScramServer(mechanism, first, random.bytes(16).toString('hex'))
    const { username, authorizationId } = server
    if (server.isDelegated) return { kind: 'refused', user: username, reason: 'Delegation tokens are disabled' }
    const next: LoginStep = (final) => {
      // Looked up again, because the user may have been deleted since the challenge.
      const reply = server.verify(final, verifierOf(username))
      return reply === undefined ? wrongPassword(username) : accept(username, authorizationId, reply)
    }
    return { kind: 'challenge', reply: server.challenge(verifierOf(username)), next }
  }
}

const modelWithoutUsers = { salt: 'A'.repeat(32), iterations: scramIterations.min, storedKey: '', serverKey: '' }

export function tokenLogin(verifier: Pick<TokenVerifier, 'verify'>): LoginStep {
  return async (message) => {
    const { authorizationId, token } = decodeBearerToken(message)
    try {
      const { user, lifetimeMs } = await verifier.verify(token)
      const outcome = accept(user, authorizationId, noReply)
      return outcome.kind === 'accepted' ? { ...outcome, lifetimeMs } : outcome
    } catch (error) {
      // Kafka sends this as a challenge first. kafkajs and @platformatic/kafka take any challenge for success.
      const reason = `The token is invalid: ${messageOf(error)}`
      return { kind: 'refused', reason, message: '{"status":"invalid_token"}' }
    }
  }
}

/** A user can act only as itself. */
function accept(user: string, authorizationId: string, reply: Buffer): LoginOutcome {
  if (authorizationId === '' || authorizationId === user) return { kind: 'accepted', user, reply }
  const reason = 'Client requested an authorization id that is different from username'
  return { kind: 'refused', user, reason, message: `Authentication failed: ${reason}` }
}

function wrongPassword(user: string): LoginRefusal {
  return { kind: 'refused', user, reason: 'The user is unknown or the password is wrong' }
}
