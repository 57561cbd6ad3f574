import { useEffect, useState } from 'preact/hooks'
import type { Answers } from '../api/calls.ts'

export type { Answers }

const minPauseMs = 3000
const maxPauseMs = 30_000
/** Half a percent of the node's time. Cold caches and garbage collection about double that. */
const pausePerBusyMs = 200

/** Throws an error whose message can be shown. */
export async function call<Name extends keyof Answers>(
  name: Name,
  input: object,
  signal: AbortSignal | null = null,
): Promise<Answers[Name]> {
  return await (await post(name, input, signal)).json()
}

/** The answer of a call that sends bytes. */
export async function callForBytes(name: keyof Answers, input: object): Promise<Blob> {
  return await (await post(name, input, null)).blob()
}

async function post(name: keyof Answers, input: object, signal: AbortSignal | null): Promise<Response> {
  // A relative address would inherit `user:password@` from the page's, and fetch refuses that.
  const response = await fetch(`${location.origin}${location.pathname}api/${name}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(input),
    signal: AbortSignal.any([AbortSignal.timeout(name === 'status' ? 10_000 : 40_000), ...(signal ? [signal] : [])]),
  }).catch(() => undefined)
  if (response === undefined) throw new Error('This node does not respond')
  if (!response.ok) throw new Error((await response.text()).trim())
  return response
}

/** Waits for `ms`, and then until the tab is visible. A hidden tab costs the broker nothing. */
export async function pause(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms))
  if (document.hidden)
    await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, { once: true }))
}

export interface Polled<T> {
  /** The last answer. It stays when a later call fails. */
  readonly data?: T | undefined
  readonly error?: string
  refresh(): void
}

interface PollOptions {
  /** False delays the first call, so that a costly one does not hold up the first paint. */
  readonly isDue?: boolean
  /** For an answer that never changes. A failed call is still repeated. */
  readonly isOnce?: boolean
  /** Waits for the other calls with this option. A screen with many would take half of the calls that a node allows. */
  readonly takesTurns?: boolean
}

let lastTurn: Promise<unknown> = Promise.resolve()

function inTurn<T>(work: () => Promise<T>): Promise<T> {
  const turn = lastTurn.then(work)
  lastTurn = turn.catch(() => undefined)
  return turn
}

/** Repeats a call every 3 s. A call that keeps the node busy is repeated less often. */
export function usePolled<Name extends keyof Answers>(
  name: Name,
  input: object = {},
  { isDue = true, isOnce = false, takesTurns = false }: PollOptions = {},
): Polled<Answers[Name]> {
  const [state, setState] = useState<Omit<Polled<Answers[Name]>, 'refresh'>>({})
  const [round, setRound] = useState(0)
  const inputText = JSON.stringify({ ...input, round })
  useEffect(() => {
    const left = new AbortController()
    const poll = async () => {
      // The cheapest answer shows what the call costs. The others include the node's other work.
      let pauseMs = maxPauseMs
      let isRepeat = false
      for (let answers = 0; !left.signal.aborted; ) {
        try {
          const ask = () => post(name, { ...JSON.parse(inputText), isRepeat }, left.signal)
          const response = await (takesTurns ? inTurn(ask) : ask())
          const busyMs = Number(/busy;dur=([\d.]+)/.exec(response.headers.get('server-timing') ?? '')?.[1] ?? 0)
          pauseMs = Math.min(pauseMs, Math.max(minPauseMs, busyMs * pausePerBusyMs))
          answers++
          isRepeat = true
          const data = await response.json()
          if (!left.signal.aborted) setState({ data })
          if (isOnce) return
        } catch (error) {
          isRepeat = false
          if (!left.signal.aborted) setState(({ data }) => ({ data, error: (error as Error).message }))
        }
        const waitMs = answers < 2 ? minPauseMs : pauseMs // the first answer includes warming up
        const dueMs = Date.now() + waitMs
        await pause(waitMs)
        // The tab was hidden, or the computer slept. The node must not take that time for one in which the page watched.
        if (Date.now() > dueMs + minPauseMs) isRepeat = false
      }
    }
    if (isDue) void poll()
    return () => left.abort()
  }, [name, inputText, isDue, isOnce, takesTurns])
  return { ...state, refresh: () => setRound((last) => last + 1) }
}

/** Runs one action at a time, and keeps the message of its failure. */
export function useAction(): {
  readonly error: string | undefined
  run(action: () => Promise<void>): void
  dismiss(): void
} {
  const [error, setError] = useState<string>()
  const [lock] = useState({ isBusy: false })
  const run = (action: () => Promise<void>) => {
    if (lock.isBusy) return
    lock.isBusy = true
    setError(undefined)
    void action()
      .catch((failure: Error) => setError(failure.message))
      .finally(() => {
        lock.isBusy = false
      })
  }
  return { error, run, dismiss: () => setError(undefined) }
}
