import { useLayoutEffect, useState } from 'preact/hooks'

export type Params = Readonly<Record<string, string>>

/** The screen and its filters are in the address, so that a reload or a link keeps them. */
export function link(screen: string, params: Params = {}): string {
  const query = new URLSearchParams(Object.entries(params).filter(([, value]) => value !== '')).toString()
  return `#/${screen}${query && `?${query}`}`
}

export function useAddress(): { readonly screen: string; readonly params: Params } {
  const [hash, setHash] = useState(location.hash)
  useLayoutEffect(() => addEventListener('hashchange', () => setHash(location.hash)), [])
  const [, screen, query] = /^#\/(\w+)\??(.*)$/.exec(hash) ?? []
  return { screen: screen ?? 'home', params: Object.fromEntries(new URLSearchParams(query)) }
}

/** Changes the address without an entry in the history. */
export function replaceAddress(screen: string, params: Params): void {
  history.replaceState(null, '', link(screen, params))
  dispatchEvent(new Event('hashchange'))
}
