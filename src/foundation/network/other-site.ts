import type { IncomingHttpHeaders } from 'node:http'
import { ipAddressOf } from '../base/index.ts'

/**
 * The reason to refuse a request that another site has made. Following a link is allowed. Browsers send Sec-Fetch-Site only to
 * HTTPS and loopback, so Origin is the fallback. A proxy that replaces Host looks the same, so the text names both headers.
 */
export function otherSiteProblem({
  'sec-fetch-site': site,
  'sec-fetch-dest': destination,
  origin,
  host,
}: IncomingHttpHeaders): string | undefined {
  const rule = 'Cross-site requests are rejected'
  if (site === 'same-origin') return undefined
  if (origin === undefined)
    return site === undefined || site === 'none' || destination === 'document' ? undefined : rule
  if (URL.parse(origin)?.host === host) return undefined
  return `Host is ${host}, but Origin is ${origin}. ${rule}, so a proxy must pass on the browser's Host header, with its port`
}

/** The name in a Host header, in lower case and without the brackets of IPv6. Empty if it is invalid. */
export function hostNameOf({ host = '' }: IncomingHttpHeaders): string {
  return URL.parse(`http://${host}`)?.hostname.replace(/^\[|\]$/g, '') ?? ''
}

/**
 * True if a page could have pointed this name at our port (DNS rebinding). The browser then takes the port for the page's own
 * site, and only the name in the Host header tells.
 */
export function isForeignName(name: string): boolean {
  return ipAddressOf(name) === undefined && !/(?:^|\.)localhost$/.test(name)
}

/**
 * True if a page has reached `localPort` directly, under a foreign name. Programs send no Origin, so they may use any name, such
 * as host.docker.internal. A page chooses its name, but the browser sends the port that it connects to. So another port in the
 * Host header means that the user has put a proxy in between.
 */
export function isFromReboundPage(headers: IncomingHttpHeaders, localPort: number): boolean {
  if (headers.origin === undefined || !isForeignName(hostNameOf(headers))) return false
  const url = URL.parse(`http://${headers.host ?? ''}`)
  return url === null || Number(url.port || 80) === localPort
}
