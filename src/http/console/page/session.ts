import { storage } from './preferences.ts'
import { Signal } from './signal.ts'

/** `ended`: the node no longer knows the session. `left`: the visitor has signed out, or has never signed in. */
export const access = new Signal<'open' | 'ended' | 'left'>('open')

/** A proxy may serve several consoles under one origin. */
const key = `rookery-session ${location.pathname}`
/** For a browser that blocks site data. */
let unstored = ''

/** The page's half of a session, which all its tabs share. The other half is in a cookie. Empty without a session. */
export function sessionToken(): string {
  return storage()?.getItem(key) ?? unstored
}

export function setSessionToken(token: string): void {
  if (storage() === undefined) unstored = token
  else if (token === '') storage()?.removeItem(key)
  else storage()?.setItem(key, token)
  access.value = token === '' ? 'left' : 'open'
}

// Another tab has signed in or out.
addEventListener('storage', (event) => {
  if (event.key === key) access.value = event.newValue === null ? 'left' : 'open'
})
