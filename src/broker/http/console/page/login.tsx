import { createContext, type VNode } from 'preact'
import { useContext, useState } from 'preact/hooks'
import { Field } from './parts.tsx'

/** The parts of the node's status that decide how schemas and ACLs are changed. */
export const Abilities = createContext({ needsLogin: false, hasRegistry: false })

/** Kept for the next dialog until the page is reloaded. It is never stored. */
let lastLogin = { user: '', password: '' }

/** The Kafka user who makes a change. Add `login` to the call's input. `fields` is null if the node has no logins. */
export function useLogin(): { readonly login: object; readonly fields: VNode | null } {
  const { needsLogin } = useContext(Abilities)
  const [login, setLogin] = useState(lastLogin)
  if (!needsLogin) return { login: {}, fields: null }
  const change = (changes: Partial<typeof login>) => {
    lastLogin = { ...login, ...changes }
    setLogin(lastLogin)
  }
  const fields = (
    <fieldset class="login">
      <legend>This change needs the rights of a Kafka user</legend>
      <div class="row">
        <Field label="Your user" value={login.user} onChange={(user) => change({ user })} />
        <Field
          label="Your password or token"
          isSecret
          value={login.password}
          onChange={(password) => change({ password })}
        />
      </div>
    </fieldset>
  )
  return { login, fields }
}
