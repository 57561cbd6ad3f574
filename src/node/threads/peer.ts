import { assert, type Deferred, deferred, type Remote } from '../../base/index.ts'
import { receivedError, type SentError, sentError } from '../../control-plane/index.ts'
import type { ThreadPort, Timers } from '../../platform/index.ts'

/** A call has a name, and id 0 if it gets no response. */
type Message =
  | readonly [kind: 'call', id: number, name: string, input: readonly unknown[]]
  | readonly [kind: 'result', id: number, result: unknown]
  | readonly [kind: 'error', id: number, error: SentError]

type Handler = (...input: readonly unknown[]) => unknown

/**
 * Calls in both directions between this thread and one other. All calls and results of a turn leave as one message,
 * because a message costs far more than its content: it may have to wake a thread.
 */
export class Peer {
  readonly #port: ThreadPort
  readonly #timers: Timers
  readonly #handlers = new Map<string, Handler>()
  readonly #waiting = new Map<number, Deferred<unknown>>()
  #outbox: Message[] = []
  #lastId = 0
  #ended: Error | undefined

  /** `admit` runs its callback now or later, in order. */
  constructor(port: ThreadPort, timers: Timers, admit: (receive: () => void) => void) {
    this.#port = port
    this.#timers = timers
    port.onMessage((messages) =>
      admit(() => {
        for (const message of messages as readonly Message[]) this.#receive(message)
      }),
    )
  }

  /** The other thread's functions. The caller knows which it has. */
  as<Calls>(): Remote<Calls> {
    return this as unknown as Remote<Calls>
  }

  /** Adds functions that the other thread may call. They are called without `this`. */
  serve<Calls extends object>(calls: Calls): void {
    for (const [name, handler] of Object.entries(calls)) this.#handlers.set(name, handler as Handler)
  }

  call(name: string, ...input: readonly unknown[]): Promise<unknown> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended)
    const result = deferred<unknown>()
    this.#waiting.set(++this.#lastId, result)
    this.#send(['call', this.#lastId, name, input])
    return result.promise
  }

  tell(name: string, ...input: readonly unknown[]): void {
    this.#send(['call', 0, name, input])
  }

  /** The other thread has ended. Calls reject with `error` from now on. */
  end(error: Error): void {
    this.#ended ??= error
    for (const result of this.#waiting.values()) result.reject(error)
    this.#waiting.clear()
  }

  #send(message: Message): void {
    if (this.#ended === undefined && this.#outbox.push(message) === 1) this.#timers.defer(this.#flush)
  }

  readonly #flush = (): void => {
    const messages = this.#outbox
    this.#outbox = []
    this.#port.post(messages)
  }

  #receive(message: Message): void {
    if (this.#ended !== undefined) return
    if (message[0] === 'call') {
      const [, id, name, input] = message
      const handler = this.#handlers.get(name)
      assert(handler !== undefined, `a thread serves ${name} before it is called`)
      if (id === 0) handler(...input)
      else void this.#answer(id, handler, input)
      return
    }
    const result = this.#waiting.get(message[1])!
    this.#waiting.delete(message[1])
    if (message[0] === 'result') result.resolve(message[2])
    else result.reject(receivedError(message[2]))
  }

  async #answer(id: number, handler: Handler, input: readonly unknown[]): Promise<void> {
    try {
      this.#send(['result', id, await handler(...input)])
    } catch (error) {
      this.#send(['error', id, sentError(error)])
    }
  }
}
