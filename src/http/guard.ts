import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { hostNameOf, isForeignName, otherSiteProblem } from '../foundation/network/index.ts'
import type { Clock } from '../foundation/platform/index.ts'
import type { Logger } from '../foundation/telemetry/index.ts'
import { type Reply, textReply } from './route.ts'
import type { Sessions } from './sessions.ts'

/** Wrong passwords that one address may send in a window. */
const maxGuesses = 20
const guessWindowMs = 10_000
const tooManyGuesses = textReply(429, `Too many wrong passwords: wait ${guessWindowMs / 1000} s`)

export interface GuardOptions {
  readonly mode: 'auto' | 'read-write' | 'read-only' | 'off'
  readonly password: string | undefined
  readonly metricsPassword?: string | undefined
  /** A secret first segment of the path, which stands in for the password. */
  readonly secret: string | undefined
  /** `http.host` as written, and the address that it was bound to. */
  readonly host: string
  readonly boundAddress: string
  /** Whether any Kafka client needs TLS, a login or a permission. */
  readonly restrictsClients: () => boolean
  /** `http.hide.names`. */
  readonly hidesNames?: boolean
  readonly sessions: Pick<Sessions, 'has'>
  readonly clock: Pick<Clock, 'monotonic'>
  readonly logger: Logger
}

interface Visitor {
  readonly headers: IncomingHttpHeaders
  readonly address: string
  readonly knowsSecret: boolean
}

/** `files` are those of the page, which hold no data. `entrance` has the calls that sign in and out. */
type Area = 'files' | 'entrance' | 'console' | 'metrics'

/** Decides who may use the console and read the metrics. */
export class Guard {
  readonly #options: GuardOptions
  readonly #isLoopback: boolean
  readonly #isProtected: boolean
  readonly #guesses = new Map<string, number>()
  #windowEndMs = 0

  constructor(options: GuardOptions) {
    this.#options = options
    this.#isLoopback = /^(?:::1$|(?:::ffff:)?127\.)/.test(options.boundAddress)
    this.#isProtected = options.password !== undefined || options.secret !== undefined
  }

  /** Says why the console is off and how to turn it on. Undefined if it is on. */
  get offReason(): string | undefined {
    const { mode, restrictsClients } = this.#options
    if (mode === 'off') return 'http.console is off'
    if (this.#isProtected) return undefined
    const advice = 'Set http.password (ROOKERY_HTTP_PASSWORD)'
    if (restrictsClients())
      return `this node requires TLS, a login or ACLs from Kafka clients, and the console would bypass them. ${advice}`
    if (this.#isLoopback || mode !== 'auto') return undefined
    return `other machines can reach this port. ${advice}, or open it to all with http.console=read-only or read-write`
  }

  logExposure(): void {
    const { logger, host, mode, restrictsClients, hidesNames } = this.#options
    if (this.#isProtected || (this.#isLoopback && !restrictsClients())) return
    const reason = this.offReason
    if (this.#options.metricsPassword !== undefined) {
      if (reason === undefined) logger.warn({ host, mode, advice: 'set http.password' }, 'console has no password')
      return
    }
    const advice = 'set http.hide.names=true to keep the names of topics and groups out of the metrics'
    const more = restrictsClients() && !hidesNames ? { advice } : {}
    if (reason !== undefined) logger.warn({ host, reason, ...more }, 'metrics have no password, and the console is off')
    else logger.warn({ host, mode, advice: 'set http.password' }, 'console and metrics have no password')
  }

  /** Removes the secret from the start of a path. */
  unwrap(path: string): { readonly path: string; readonly knowsSecret: boolean } {
    const { secret } = this.#options
    const [, first = '', rest = ''] = /^\/([^/]+)(\/.*)$/.exec(path) ?? []
    const knowsSecret = secret !== undefined && isSame(first, secret)
    return { path: knowsSecret ? rest : path, knowsSecret }
  }

  /** Undefined admits the visitor. */
  refusal(area: Area, visitor: Visitor): Reply | undefined {
    const reason = area === 'metrics' ? undefined : this.offReason
    if (reason !== undefined) return textReply(403, `The console is off: ${reason}`)
    // Behind a proxy that replaces Host, the page must load to show why its calls are refused.
    const problem = area === 'files' ? undefined : otherSiteProblem(visitor.headers)
    if (problem !== undefined) return textReply(403, problem)
    if (visitor.knowsSecret) return undefined
    const { password, metricsPassword, sessions } = this.#options
    const needsPassword = area === 'metrics' || (area === 'console' && !sessions.has(visitor.headers))
    if (password !== undefined && !needsPassword) return undefined
    const passwords = [password, area === 'metrics' ? metricsPassword : undefined].filter((each) => each !== undefined)
    if (this.#isProtected || passwords.length > 0) return this.#checkPassword(area, visitor, passwords)
    // Prometheus reaches other machines under names that the node cannot know.
    return area === 'metrics' && !this.#isLoopback ? undefined : this.#checkHost(visitor.headers)
  }

  /** Undefined if `given` is the console's password. */
  signInRefusal(given: string, address: string): Reply | undefined {
    const { password } = this.#options
    if (password === undefined) return textReply(400, 'This node has no http.password')
    const verdict = this.#guess(address, given, [password])
    if (verdict === 'too many') return tooManyGuesses
    return verdict === 'right' ? undefined : textReply(403, 'The password is wrong')
  }

  /** Stops DNS rebinding: a page can point its own name at this port, but the browser then sends that name. */
  #checkHost(headers: IncomingHttpHeaders): Reply | undefined {
    const name = hostNameOf(headers)
    if (!isForeignName(name)) return undefined
    if (name !== '' && name === this.#options.host.toLowerCase()) return undefined
    return textReply(403, `Host ${name}: without http.password, expected localhost, an IP address or http.host`)
  }

  #checkPassword(area: Area, { headers, address }: Visitor, passwords: readonly string[]): Reply | undefined {
    if (passwords.length === 0) return textReply(403, 'Open the full URL that console() returned')
    // A browser repeats a Basic login until it exits, also one that was typed for /metrics. Signing out could not end it.
    const isPage = area === 'console' && (headers.origin ?? headers['sec-fetch-site']) !== undefined
    const isIgnored = isPage && !/^bearer /i.test(headers.authorization ?? '')
    const given = isIgnored ? undefined : passwordOf(headers)
    const verdict = isIgnored ? 'wrong' : this.#guess(address, given, passwords)
    if (verdict !== 'wrong') return verdict === 'right' ? undefined : tooManyGuesses
    if (isPage) return textReply(401, 'You are not signed in')
    const key = passwords.at(-1) === this.#options.password ? 'http.password' : 'http.metrics.password'
    return {
      ...textReply(401, `Log in with any user name and the value of ${key}`),
      headers: { 'www-authenticate': 'Basic realm="Rookery", charset="UTF-8"' },
    }
  }

  #guess(address: string, given: string | undefined, passwords: readonly string[]): 'right' | 'wrong' | 'too many' {
    const { clock, logger } = this.#options
    if (clock.monotonic() >= this.#windowEndMs) {
      this.#guesses.clear()
      this.#windowEndMs = clock.monotonic() + guessWindowMs
    }
    const guesses = this.#guesses.get(address) ?? 0
    if (guesses >= maxGuesses) return 'too many'
    if (given === undefined) return 'wrong'
    if (passwords.some((each) => isSame(given, each))) return 'right'
    if (this.#guesses.size === 0) logger.warn({ address }, 'wrong http password')
    this.#guesses.set(address, guesses + 1)
    return 'wrong'
  }
}

function passwordOf({ authorization = '' }: IncomingHttpHeaders): string | undefined {
  const [, scheme, text = ''] = /^(basic|bearer) +(.+)$/i.exec(authorization) ?? []
  if (scheme === undefined) return undefined
  // Node decodes headers as Latin-1.
  if (scheme.toLowerCase() === 'bearer') return Buffer.from(text, 'latin1').toString()
  const pair = Buffer.from(text, 'base64').toString()
  return pair.slice(pair.indexOf(':') + 1)
}

/** Compares digests, so that the time reveals neither content nor length. */
function isSame(given: string, expected: string): boolean {
  const digest = (text: string) => createHash('sha256').update(text).digest()
  return timingSafeEqual(digest(given), digest(expected))
}
