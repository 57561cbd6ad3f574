import { messageOf, RepeatedLines } from '../../foundation/base/index.ts'
import { ConfigError, type MechanismConfig, type SaslListenerConfig, shortened } from '../../foundation/config/index.ts'
import type { Platform, Time } from '../../foundation/platform/index.ts'
import { scramMechanisms } from '../../foundation/protocol/index.ts'
import type { Counter, Logger, Metrics } from '../../foundation/telemetry/index.ts'
import type { MetadataImage } from '../metadata/index.ts'
import { type LoginStep, plainLogin, scramLogin, tokenLogin } from './authentication-steps.ts'
import { readUnsignedToken, type TokenSurroundings, TokenVerifier } from './oauth-tokens.ts'
import type { ScramSessions } from './scram-sessions.ts'

interface AuthenticatorOptions extends Pick<TokenSurroundings, 'readUrl' | 'signal'> {
  readonly platform: Pick<Platform, 'clock' | 'timers' | 'random'>
  readonly logger: Logger
  readonly metrics: Metrics
  readonly image: () => MetadataImage
  readonly sessions?: ScramSessions | undefined
}

/** A mechanism that a listener offers. */
export interface OfferedMechanism {
  readonly name: string
  readonly maxSessionMs: number
  readonly firstStep: LoginStep
}

interface FailedLogin {
  readonly address: string
  readonly mechanism: string | undefined
  readonly user: string | undefined
  readonly reason: string
}

/** An authenticator for each SASL listener, by listener name. Throws `ConfigError` for an unusable file of keys. */
export async function openAuthenticators(
  listeners: ReadonlyMap<string, SaslListenerConfig>,
  options: AuthenticatorOptions,
): Promise<ReadonlyMap<string, Authenticator>> {
  const authenticators = new Map<string, Authenticator>()
  for (const [listenerName, config] of listeners) {
    const mechanisms: OfferedMechanism[] = []
    for (const mechanism of config.mechanisms.values()) {
      const { name, maxSessionMs } = mechanism
      mechanisms.push({ name, maxSessionMs, firstStep: await firstStepOf(mechanism, options) })
    }
    authenticators.set(listenerName, new Authenticator(listenerName, config, mechanisms, options))
  }
  return authenticators
}

/** The logins of one listener: its mechanisms, limits, metrics and log lines. */
export class Authenticator {
  readonly config: SaslListenerConfig
  readonly mechanisms: readonly OfferedMechanism[]
  /** Real time even under a manual clock, because clients and identity providers use their own clocks. */
  readonly time: Time
  readonly sessions: ScramSessions | undefined
  readonly #logger: Logger
  readonly #successes: Counter
  readonly #failures: Counter
  readonly #lines: RepeatedLines

  constructor(
    listener: string,
    config: SaslListenerConfig,
    mechanisms: readonly OfferedMechanism[],
    { platform, logger, metrics, sessions }: Pick<AuthenticatorOptions, 'sessions' | 'platform' | 'logger' | 'metrics'>,
  ) {
    this.config = config
    this.mechanisms = mechanisms
    this.sessions = sessions
    this.time = platform
    this.#lines = new RepeatedLines(platform.clock)
    this.#logger = logger.child({ listener })
    this.#successes = metrics.counter(`SuccessfulAuthentications,listener=${listener}`)
    this.#failures = metrics.counter(`FailedAuthentications,listener=${listener}`)
  }

  noteSuccess(login: Readonly<Record<'peer' | 'mechanism' | 'user', string>>): void {
    this.#successes.value++
    this.#logger.debug(login, 'login accepted')
  }

  noteFailure({ address, mechanism, user, reason }: FailedLogin): void {
    this.#failures.value++
    const claimed = { ...(mechanism && { mechanism }), ...(user && { user: shortened(user) }) }
    const fields = { address, ...claimed, reason: shortened(reason) }
    if (this.#lines.admits(JSON.stringify(fields))) this.#logger.warn(fields, 'login failed')
  }
}

async function firstStepOf(mechanism: MechanismConfig, options: AuthenticatorOptions): Promise<LoginStep> {
  const { platform, image, logger, readUrl, signal } = options
  if (mechanism.name === 'PLAIN') return plainLogin(mechanism.passwords)
  if (mechanism.name !== 'OAUTHBEARER') {
    return scramLogin(scramMechanisms.find(({ name }) => name === mechanism.name)!, image, platform.random)
  }
  if (mechanism.tokens === 'unsigned')
    return tokenLogin({ verify: (token) => readUnsignedToken(token, platform.clock) })
  const verifier = new TokenVerifier(mechanism.tokens, {
    clock: platform.clock,
    timers: platform.timers,
    logger,
    readUrl,
    signal,
  })
  // A bad file is a mistake in the settings. A provider that is down must not keep a broker from starting.
  if (verifier.isFile) {
    await verifier.readKeys().catch((error: unknown) => {
      const key = 'sasl.oauthbearer.jwks.endpoint.url'
      throw new ConfigError([{ key, message: `${key}: ${messageOf(error)}` }])
    })
  } else void verifier.refreshKeys()
  return tokenLogin(verifier)
}
