import { useLayoutEffect, useState } from 'preact/hooks'
import { signIn, signOut, useAction } from './calls.ts'
import { Field, Form, Problem, Prose } from './parts.tsx'
import { access, sessionToken } from './session.ts'
import { Signal, useSignal } from './signal.ts'

const isSignOutUnconfirmed = new Signal(false)

export function SignInScreen() {
  const [password, setPassword] = useState('')
  const { error, isRunning, run, dismiss } = useAction()
  const isUnconfirmed = useSignal(isSignOutUnconfirmed)
  useLayoutEffect(() => {
    document.title = 'Sign in · Rookery'
    document.querySelector<HTMLElement>('.sign-in input')?.focus()
    return () => {
      isSignOutUnconfirmed.value = false
    }
  }, [])
  return (
    <div class="card padded stack sign-in">
      <h1 class="brand">
        <img src="assets/icon.svg" alt="" width={26} height={26} />
        Sign in to Rookery
      </h1>
      {access.value === 'ended' && (
        <p class="notice warn">
          Your session has expired, or this node does not know it, as after a restart. If you have only just signed in,
          allow cookies, and make sure that a load balancer keeps you with one node.
        </p>
      )}
      {isUnconfirmed && (
        <p class="notice warn">This browser has forgotten the session, but the node has not confirmed its end.</p>
      )}
      <Form onSubmit={() => run(() => signIn(password))} onInput={dismiss}>
        <Field label="Password" secret="current-password" value={password} onChange={setPassword} />
        <p class="muted">
          <Prose text="It is this node's `http.password`, or `ROOKERY_HTTP_PASSWORD`." />
        </p>
        <Problem text={error} />
        <button type="submit" class="primary" aria-disabled={isRunning}>
          {isRunning ? 'Signing in…' : 'Sign in'}
        </button>
      </Form>
    </div>
  )
}

/** A console without a password has no session to end. */
export function SignOutButton() {
  const leave = () =>
    signOut().catch(() => {
      isSignOutUnconfirmed.value = true
    })
  return sessionToken() === '' ? null : (
    <button type="button" class="small" onClick={leave}>
      Sign out
    </button>
  )
}
