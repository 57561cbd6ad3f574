import { useEffect, useState } from 'preact/hooks'
import type { ChangeName, Responses } from '../api/calls.ts'
import { sentences } from './format.ts'
import { access, sessionToken, setSessionToken } from './session.ts'
import { Signal, useSignal } from './signal.ts'

export type { Responses }

const minPauseMs = 3000
const maxPauseMs = 30_000
/** Half a percent of the node's time. Cold caches and garbage collection about double that. */
const pausePerBusyMs = 200
/** A screen is out of date once its next response has taken this long. */
const patienceMs = 10_000

type Question = Exclude<keyof Responses, ChangeName>

export const noResponse = 'This node does not respond'
const slowResponse = 'The answer is overdue'

/** Its message can be shown. */
export class CallError extends Error {
  /** Undefined if no response has come. */
  readonly status: number | undefined
  /** The node may have done the work all the same. */
  readonly isUncertain: boolean

  constructor(message: string, response?: Response) {
    super(message)
    this.status = response?.status
    this.isUncertain = response === undefined || (response.status >= 500 && !response.headers.has('retry-after'))
  }
}

/** Rises with each change that this page has made, or may have made. Every screen then asks again. */
export const changeCount = new Signal(0)

/** The node has not answered the last question about its status. No other response is then current, or asked for. */
const isNodeSilent = new Signal(false)

/** Asks a question. Throws `CallError`. */
export async function call<Name extends Question>(
  name: Name,
  input: object,
  signal: AbortSignal | null = null,
): Promise<Responses[Name]> {
  return await bodyOf((await post(name, input, signal)).json())
}

/** The response of a call that sends bytes. */
export async function callForBytes(name: Question, input: object): Promise<Blob> {
  return await bodyOf((await post(name, input, null)).blob())
}

/** Only `Confirm` imports this, and passes it on to its dialog. So every change gets the same care. */
export async function change<Name extends ChangeName>(name: Name, input: object): Promise<Responses[Name]> {
  // `randomUUID` needs HTTPS.
  const id = crypto.getRandomValues(new Uint32Array(4)).join('-')
  try {
    const response = await bodyOf((await post(name, input, null, { 'x-rookery-change': id })).json())
    changeCount.value++
    return response
  } catch (error) {
    if (!(error instanceof CallError && error.isUncertain)) throw error
    changeCount.value++
    const advice =
      name === 'clearQueue' ? 'You can safely repeat it, which finishes the work.' : 'Check that before you repeat it.'
    throw new Error(sentences(error.message, 'The change may have been made all the same', advice))
  }
}

export async function signIn(password: string): Promise<void> {
  const { token } = await bodyOf((await post('signIn', { password }, null)).json())
  setSessionToken(token)
}

/** The token is forgotten even if the node does not respond. The cookie is of no use without it. */
export async function signOut(): Promise<void> {
  const ending = post('signOut', {}, null)
  setSessionToken('')
  await ending
}

async function post(
  name: keyof Responses | 'signIn' | 'signOut',
  input: object,
  signal: AbortSignal | null,
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  const token = sessionToken()
  // A relative address would inherit `user:password@` from the page's, and fetch refuses that.
  const response = await fetch(`${location.origin}${location.pathname}api/${name}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...(token && { 'x-rookery-session': token }), ...headers },
    body: JSON.stringify(input),
    signal: AbortSignal.any([
      AbortSignal.timeout(name === 'status' ? patienceMs : 40_000),
      ...(signal ? [signal] : []),
    ]),
  }).catch(() => undefined)
  if (response === undefined) throw new CallError(noResponse)
  if (response.ok) return response
  if (response.status === 401 && token === sessionToken()) access.value = token === '' ? 'left' : 'ended'
  // A proxy sends a page of its own when it cannot reach the node.
  const isOfProxy = response.status >= 502 && !response.headers.get('content-type')?.startsWith('text/plain')
  throw new CallError(isOfProxy ? noResponse : (await bodyOf(response.text())).trim(), response)
}

function bodyOf<T>(reading: Promise<T>): Promise<T> {
  return reading.catch(() => Promise.reject(new CallError(noResponse)))
}

/** Waits for `ms`, and then until the tab is visible. A hidden tab costs the broker nothing. */
export async function pause(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms))
  if (document.hidden)
    await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, { once: true }))
}

export interface Polled<T> {
  /** The last response. It stays when a later call fails. */
  readonly data?: T | undefined
  readonly error?: string
  /** The error says that the topic or the group does not exist. */
  readonly isMissing?: boolean
  /** `data` is from before a time in which the page did not ask. */
  readonly isOld?: boolean
  /** False while `data` and `error` are still those of an earlier input. */
  readonly isCurrent: boolean
  refresh(): void
}

interface PollOptions {
  /** False delays the first call, so that a costly one does not hold up the first paint. */
  readonly isDue?: boolean
  /** For a response that never changes. A failed call is still repeated. */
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
export function usePolled<Name extends Question>(
  name: Name,
  input: object = {},
  { isDue = true, isOnce = false, takesTurns = false }: PollOptions = {},
): Polled<Responses[Name]> {
  const [state, setState] = useState<Omit<Polled<Responses[Name]>, 'isCurrent' | 'refresh'> & { inputText?: string }>(
    {},
  )
  const [round, setRound] = useState(0)
  const inputText = JSON.stringify(input)
  const changes = useSignal(changeCount)
  const isStatus = name === 'status'
  const isCutOff = useSignal(isNodeSilent) && !isStatus
  const isOn = useSignal(access) === 'open' && isDue && !isCutOff
  useEffect(() => {
    const left = new AbortController()
    const update = (next: (last: typeof state) => typeof state) => left.signal.aborted || setState(next)
    const markOld = () => update((last) => ({ ...last, isOld: true }))
    const markLate = () => update((last) => (last.data ? { ...last, error: last.error ?? slowResponse } : last))
    const poll = async () => {
      // The cheapest response shows what the call costs. The others include the node's other work.
      let pauseMs = maxPauseMs
      let isRepeat = false
      for (let responses = 0; !left.signal.aborted;) {
        const overdue = isStatus ? undefined : setTimeout(markLate, patienceMs)
        try {
          const ask = () => post(name, { ...JSON.parse(inputText), isRepeat }, left.signal)
          const response = await (takesTurns ? inTurn(ask) : ask())
          const busyMs = Number(/busy;dur=([\d.]+)/.exec(response.headers.get('server-timing') ?? '')?.[1] ?? 0)
          pauseMs = Math.min(pauseMs, Math.max(minPauseMs, busyMs * pausePerBusyMs))
          responses++
          isRepeat = true
          const data = await bodyOf(response.json())
          update(() => ({ data, inputText }))
          if (isStatus) isNodeSilent.value = false
          if (isOnce) return
        } catch (failure) {
          isRepeat = false
          // The sign-in page is shown instead, and the error would outlast it.
          if (access.value !== 'open' || left.signal.aborted) return
          const { message: error, status } = failure as CallError
          update(({ data }) => ({ data, error, isMissing: status === 404, inputText }))
          if (isStatus) isNodeSilent.value = error === noResponse
        } finally {
          clearTimeout(overdue)
        }
        const waitMs = responses < 2 ? minPauseMs : pauseMs // the first response includes warming up
        const dueMs = Date.now() + waitMs
        await pause(waitMs)
        // The tab was hidden, or the computer slept. The node must not take that time for one in which the page watched.
        if (Date.now() > dueMs + minPauseMs) {
          isRepeat = false
          markOld()
        }
      }
    }
    if (isOn) void poll()
    // An error from the outage must not outlast it either.
    else if (isCutOff) update(({ error: _error, ...last }) => ({ ...last, isOld: true }))
    return () => left.abort()
  }, [name, inputText, round, isOnce || changes, isOn, takesTurns])
  return {
    ...state,
    ...(isCutOff && { error: noResponse }),
    isCurrent: state.inputText === inputText,
    refresh: () => setRound((last) => last + 1),
  }
}

/** Runs one action at a time, and keeps the message of its failure. */
export function useAction(): {
  readonly error: string | undefined
  readonly isRunning: boolean
  run(action: () => Promise<void>): void
  dismiss(): void
} {
  const [error, setError] = useState<string>()
  const [isRunning, setRunning] = useState(false)
  const [lock] = useState({ isBusy: false })
  const run = (action: () => Promise<void>) => {
    if (lock.isBusy) return
    lock.isBusy = true
    setRunning(true)
    setError(undefined)
    void action()
      .catch((failure: Error) => setError(failure.message))
      .finally(() => {
        lock.isBusy = false
        setRunning(false)
      })
  }
  return { error, isRunning, run, dismiss: () => setError(undefined) }
}
