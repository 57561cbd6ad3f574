import { createContext, type VNode } from 'preact'
import { useContext, useLayoutEffect, useState } from 'preact/hooks'
import type { Responses } from './calls.ts'
import { Check, Field } from './parts.tsx'
import { access } from './session.ts'

/** The parts of the node's status that screens and dialogs need. It is empty until the node has answered. */
export const Abilities = createContext<Partial<Pick<Responses['status'], 'nodeId' | 'needsLogin' | 'hasRegistry'>>>({})

const noLogin = { user: '', password: '', isKept: false }

/** Fills in the next dialog. It has a password only on request, and is never stored. */
let lastLogin = noLogin
access.subscribe(() => {
  lastLogin = noLogin
})

/** The Kafka user who makes a change. Add `login` to the call's input. `fields` is null if the node has no logins. */
export function useLogin(): { readonly login: object; readonly fields: VNode | null } {
  const { needsLogin } = useContext(Abilities)
  const [login, setLogin] = useState(lastLogin)
  useLayoutEffect(() => access.subscribe(() => setLogin(noLogin)), [])
  if (!needsLogin) return { login: {}, fields: null }
  const change = (changes: Partial<typeof login>) => {
    const next = { ...login, ...changes }
    lastLogin = next.isKept ? next : { ...next, password: '' }
    setLogin(next)
  }
  const fields = (
    <fieldset class="login" data-no-draft>
      <legend>This change needs the rights of a Kafka user</legend>
      <div class="row">
        <Field label="Your user" value={login.user} onChange={(user) => change({ user })} />
        <Field
          label="Your password or token"
          // Otherwise a browser would fill in the console's own password.
          secret="new-password"
          value={login.password}
          onChange={(password) => change({ password })}
        />
      </div>
      <Check
        label="Keep it until I sign out or reload"
        value={login.isKept}
        onChange={(isKept) => change({ isKept })}
      />
    </fieldset>
  )
  return { login: { user: login.user.trim(), password: login.password }, fields }
}
