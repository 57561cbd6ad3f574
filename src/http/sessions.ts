/**
 * The browsers that have signed in to this node. A restart forgets them.
 *
 * A session has two secrets, and a request needs both. One is in a cookie, which scripts cannot read. But a browser also sends
 * a cookie to the other ports of the same host, and with requests that their pages make. So the page keeps the other secret
 * in the storage of its own origin, and sends it in a header.
 */
import { createHash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { LRUCache } from 'lru-cache'
import type { Clock, Platform } from '../foundation/platform/index.ts'

const sessionSeconds = 12 * 3600
const maxSessions = 1000
const tokenHeader = 'x-rookery-session'

export class Sessions {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #random: Pick<Platform['random'], 'bytes'>
  /** By a digest of both secrets, so that the time of a look-up reveals neither. */
  readonly #expiriesMs = new LRUCache<string, number>({ max: maxSessions })

  constructor(clock: Pick<Clock, 'monotonic'>, random: Pick<Platform['random'], 'bytes'>) {
    this.#clock = clock
    this.#random = random
  }

  /** Returns the page's token, and the value of Set-Cookie. */
  open(headers: IncomingHttpHeaders): { readonly token: string; readonly cookie: string } {
    const [token, secret] = [this.#random.bytes(24).toString('hex'), this.#random.bytes(24).toString('hex')]
    this.#expiriesMs.set(digestOf(token + secret), this.#clock.monotonic() + sessionSeconds * 1000)
    return { token, cookie: cookieOf(token, secret, sessionSeconds, headers) }
  }

  has(headers: IncomingHttpHeaders): boolean {
    return this.#clock.monotonic() < (this.#expiriesMs.get(keyOf(headers)) ?? Number.NEGATIVE_INFINITY)
  }

  /** Ends the request's session, if it has one. Returns the value of Set-Cookie. */
  end(headers: IncomingHttpHeaders): string {
    this.#expiriesMs.delete(keyOf(headers))
    return cookieOf(tokenOf(headers), '', 0, headers)
  }
}

function tokenOf(headers: IncomingHttpHeaders): string {
  return String(headers[tokenHeader] ?? '')
}

function keyOf(headers: IncomingHttpHeaders): string {
  const token = tokenOf(headers)
  const start = `${cookieNameOf(token)}=`
  const pair = headers.cookie?.split(/; */).find((each) => each.startsWith(start))
  return pair === undefined ? '' : digestOf(token + pair.slice(start.length))
}

/** Consoles on several ports of one host share their cookies, so each session has a name of its own. */
function cookieNameOf(token: string): string {
  return `rookery-${digestOf(token).slice(0, 8)}`
}

/** Without a Path, the browser takes that of the calls, which includes the prefix of a proxy. */
function cookieOf(token: string, secret: string, seconds: number, { origin }: IncomingHttpHeaders): string {
  const secure = origin?.startsWith('https:') ? '; Secure' : ''
  return `${cookieNameOf(token)}=${secret}; Max-Age=${seconds}; HttpOnly; SameSite=Strict${secure}`
}

function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
