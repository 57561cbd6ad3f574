import type { IncomingHttpHeaders } from 'node:http'

/** Following a link is allowed. Browsers send Sec-Fetch-Site only to HTTPS and loopback, so Origin is the fallback. */
export function isFromOtherSite({
  'sec-fetch-site': site,
  'sec-fetch-dest': destination,
  origin,
  host,
}: IncomingHttpHeaders): boolean {
  if (site === 'same-origin') return false
  if (origin !== undefined) return URL.parse(origin)?.host !== host
  return site !== undefined && site !== 'none' && destination !== 'document'
}
