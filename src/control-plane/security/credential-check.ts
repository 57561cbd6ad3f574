import {
  encodePlain,
  proveScramPassword,
  SaslError,
  type SaslSend,
  scramMechanisms,
  sendBearerToken,
} from '../../foundation/protocol/index.ts'
import type { Authenticator, OfferedMechanism } from './authentication.ts'
import type { LoginOutcome } from './authentication-steps.ts'

export type Credentials = { readonly username: string; readonly password: string } | { readonly token: string }
type Accepted = Extract<LoginOutcome, { kind: 'accepted' }>

/** Checks a password or token that came over HTTP, with the SASL mechanisms of the Kafka listeners. */
export class CredentialCheck {
  /** The time to wait before a rejection is reported. */
  readonly failureDelayMs: number
  readonly #mechanisms: readonly OfferedMechanism[]

  constructor(byListener: ReadonlyMap<string, Authenticator>) {
    const authenticators = [...byListener.values()]
    // Listeners have their own PLAIN users and token rules, but they share the SCRAM users.
    this.#mechanisms = authenticators
      .flatMap(({ mechanisms }) => mechanisms)
      .filter((each, _, all) => !each.name.startsWith('SCRAM') || each === all.find(({ name }) => name === each.name))
    this.failureDelayMs = Math.max(0, ...authenticators.map(({ config }) => config.failureDelayMs))
  }

  get needsLogin(): boolean {
    return this.#mechanisms.length > 0
  }

  /** Undefined if no mechanism accepts them. Run one check at a time: hashing takes a thread that also syncs the logs. */
  async accept(credentials: Credentials, nonce: string): Promise<Accepted | undefined> {
    for (const mechanism of this.#mechanisms) {
      const accepted = await logIn(mechanism, credentials, nonce)
      if (accepted !== undefined) return accepted
    }
    return undefined
  }
}

/** Plays the client's part of a SASL exchange. Undefined if the mechanism rejects the credentials or takes other ones. */
async function logIn(
  { name, firstStep }: OfferedMechanism,
  credentials: Credentials,
  nonce: string,
): Promise<Accepted | undefined> {
  let step = firstStep
  let accepted: Accepted | undefined
  const send: SaslSend = async (message) => {
    const outcome = await step(message)
    if (outcome.kind === 'refused') throw new SaslError(outcome.reason)
    if (outcome.kind === 'challenge') step = outcome.next
    else accepted = outcome
    return outcome.reply
  }
  const scram = scramMechanisms.find((each) => each.name === name)
  try {
    if ('token' in credentials) {
      if (name === 'OAUTHBEARER') await sendBearerToken(credentials.token, send)
    } else if (scram !== undefined) await proveScramPassword(scram, { ...credentials, nonce }, send)
    else if (name === 'PLAIN') await send(encodePlain(credentials.username, credentials.password))
    return accepted
  } catch (error) {
    if (error instanceof SaslError) return undefined
    throw error
  }
}
