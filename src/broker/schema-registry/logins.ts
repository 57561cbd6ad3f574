import { createHmac } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import {
  anonymous,
  CredentialCheck,
  type Credentials,
  certificatePrincipal,
  type Principal,
} from '../../control-plane/security/index.ts'
import { RepeatedLines } from '../../foundation/base/index.ts'
import { schemaRegistryListenerName, shortened } from '../../foundation/config/index.ts'
import { pause, type Socket } from '../../foundation/platform/index.ts'
import type { SchemaRegistryHost } from '../node/index.ts'
import { RegistryError } from './errors.ts'
import type { RegistryMetrics } from './metrics.ts'

/** An accepted login is not checked again for this long, unless the SCRAM users change. */
const maxCachedMs = 60_000
const maxCachedLogins = 10_000
const maxWaitingChecks = 1000

/** Finds the user of a request. Passwords and tokens are checked by the SASL mechanisms of the Kafka listeners. */
export class Logins {
  readonly #host: SchemaRegistryHost
  readonly #metrics: RegistryMetrics
  readonly #credentials: CredentialCheck
  readonly #lines: RepeatedLines
  /** By a keyed hash of the Authorization header, so that no password stays in memory. */
  readonly #accepted = new LRUCache<string, { readonly user: string; readonly endMs: number; readonly users: object }>({
    max: maxCachedLogins,
  })
  readonly #hashKey: Buffer
  #lastCheck: Promise<unknown> = Promise.resolve()
  #waitingCount = 0

  constructor(host: SchemaRegistryHost, metrics: RegistryMetrics) {
    this.#host = host
    this.#metrics = metrics
    this.#credentials = new CredentialCheck(host.authenticators)
    this.#lines = new RepeatedLines(host.platform.clock)
    this.#hashKey = host.platform.random.bytes(32)
  }

  get needsLogin(): boolean {
    return this.#credentials.needsLogin
  }

  /** Throws `RegistryError`. */
  async principalOf(authorization: string | undefined, socket: Socket): Promise<Principal> {
    const { needsLogin } = this.#credentials
    if (needsLogin && authorization !== undefined) {
      return { type: 'User', name: await this.#userOf(authorization, socket.remoteAddress) }
    }
    const rules = this.#host.config.listenerTls.get(schemaRegistryListenerName)?.principalRules
    const principal = certificatePrincipal(socket.peerCertificate, rules)
    if ('close' in principal) throw new RegistryError('unauthorized', principal.close)
    if (!needsLogin || principal !== anonymous) return principal
    throw new RegistryError('unauthorized', 'Log in as a Kafka user, with Basic or Bearer in the Authorization header')
  }

  async #userOf(authorization: string, address: string): Promise<string> {
    const key = createHmac('sha256', this.#hashKey).update(authorization).digest('base64')
    const credentials = credentialsOf(authorization)
    const user =
      this.#cachedUser(key) ?? (await this.#inTurn(() => this.#cachedUser(key) ?? this.#check(key, credentials)))
    if (user !== undefined) return user
    const reason = 'token' in credentials ? 'The token is invalid' : 'The user is unknown or the password is wrong'
    const fields = { address, ...('username' in credentials && { user: shortened(credentials.username) }), reason }
    this.#metrics.failedLogins.value++
    if (this.#lines.admits(JSON.stringify(fields))) this.#host.logger.warn(fields, 'login failed')
    await pause(this.#host.platform.timers, this.#credentials.failureDelayMs)
    throw new RegistryError('unauthorized', reason)
  }

  #cachedUser(key: string): string | undefined {
    const { platform, coordination } = this.#host
    const login = this.#accepted.get(key)
    const isValid = login?.users === coordination.image.security.credentials && platform.clock.monotonic() < login.endMs
    return isValid ? login.user : undefined
  }

  /** One check at a time: hashing a password takes a thread of the pool that also syncs the logs. */
  #inTurn<T>(check: () => T | Promise<T>): Promise<T> {
    if (this.#waitingCount >= maxWaitingChecks)
      throw new RegistryError('busy', 'Too many logins: try again in a moment')
    this.#waitingCount++
    const result = this.#lastCheck.then(check).finally(() => this.#waitingCount--)
    this.#lastCheck = result.catch(() => undefined)
    return result
  }

  async #check(key: string, credentials: Credentials): Promise<string | undefined> {
    const { platform, coordination } = this.#host
    const users = coordination.image.security.credentials
    const accepted = await this.#credentials.accept(credentials, platform.random.bytes(16).toString('hex'))
    if (accepted === undefined) return undefined
    const { user, lifetimeMs = maxCachedMs } = accepted
    this.#accepted.set(key, { user, users, endMs: platform.clock.monotonic() + Math.min(lifetimeMs, maxCachedMs) })
    return user
  }
}

function credentialsOf(authorization: string): Credentials {
  const [, scheme, text = ''] = /^(basic|bearer) +(\S+)$/i.exec(authorization) ?? []
  if (scheme?.toLowerCase() === 'bearer') return { token: text }
  const [, username, password] = /^([^:]+):(.+)$/s.exec(Buffer.from(text, 'base64').toString()) ?? []
  if (username !== undefined && password !== undefined) return { username, password }
  throw new RegistryError(
    'unauthorized',
    'The Authorization header must be Basic with a user and a password, or Bearer',
  )
}
