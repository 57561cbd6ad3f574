import { assert, type Remote } from '../base/index.ts'
import type { ThreadPort, Timers } from './ports.ts'

/** A call has a name, and id 0 if it gets no response. */
type Message =
  | readonly [kind: 'call', id: number, name: string, input: readonly unknown[]]
  | readonly [kind: 'result', id: number, result: unknown]
  | readonly [kind: 'error', id: number, error: unknown]

type Handler = (...input: readonly unknown[]) => unknown

/** Turns an exception into plain data and back. Cloning would lose its class. */
export interface ErrorCodec {
  encode(error: unknown): unknown
  decode(sent: unknown): Error
}

interface ThreadChannelOptions {
  readonly errors: ErrorCodec
  /**
   * If set, all calls and results of a turn leave as one message, because a message costs far more than its content: it
   * may have to wake a thread. Otherwise each leaves at once.
   */
  readonly batching?: Pick<Timers, 'defer'>
  /** Runs `receive` now or later, in order. */
  readonly admit?: (receive: () => void) => void
}

/** Calls in both directions between this thread and one other. Calls and results arrive in the order of sending. */
export class ThreadChannel {
  readonly #port: ThreadPort
  readonly #options: ThreadChannelOptions
  readonly #handlers = new Map<string, Handler>()
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>()
  #outbox: Message[] = []
  #moved: ArrayBuffer[] = []
  #lastId = 0
  #ended: Error | undefined

  constructor(port: ThreadPort, options: ThreadChannelOptions) {
    const { admit = (receive) => receive() } = options
    this.#port = port
    this.#options = options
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
    const result = Promise.withResolvers<unknown>()
    this.#send(['call', ++this.#lastId, name, input])
    this.#waiting.set(this.#lastId, result)
    return result.promise
  }

  tell(name: string, ...input: readonly unknown[]): void {
    this.#send(['call', 0, name, input])
  }

  /** The next call transfers these buffers instead of copying them. They become unusable here. */
  transfer(buffers: readonly ArrayBuffer[]): void {
    this.#moved.push(...buffers)
  }

  /** The other thread has ended. Calls reject with `error` from now on. */
  end(error: Error): void {
    this.#ended ??= error
    for (const result of this.#waiting.values()) result.reject(error)
    this.#waiting.clear()
  }

  #send(message: Message): void {
    if (this.#ended !== undefined || this.#outbox.push(message) > 1) return
    const { batching } = this.#options
    if (batching === undefined) this.#flush()
    else batching.defer(this.#flush)
  }

  readonly #flush = (): void => {
    const messages = this.#outbox
    const moved = this.#moved
    this.#outbox = []
    if (moved.length > 0) this.#moved = []
    this.#port.post(messages, moved)
  }

  #receive(message: Message): void {
    if (this.#ended !== undefined) return
    if (message[0] === 'call') {
      const [, id, name, input] = message
      const handler = this.#handlers.get(name)
      assert(handler !== undefined, `a thread serves ${name} before it is called`)
      if (id === 0) handler(...input)
      else void this.#respond(id, handler, input)
      return
    }
    const result = this.#waiting.get(message[1])!
    this.#waiting.delete(message[1])
    if (message[0] === 'result') result.resolve(message[2])
    else result.reject(this.#options.errors.decode(message[2]))
  }

  async #respond(id: number, handler: Handler, input: readonly unknown[]): Promise<void> {
    try {
      this.#send(['result', id, await handler(...input)])
    } catch (error) {
      this.#send(['error', id, this.#options.errors.encode(error)])
    }
  }
}
