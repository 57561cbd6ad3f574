import { Deque } from '../../../foundation/base/index.ts'
import type { ConnectionFacts, Conversation, RequestHandler, RequestResult } from '../../../foundation/network/index.ts'

/** Holds requests while it is paused, which it is at first. They reach `handler` in the order of their arrival. */
export class PausableHandler implements RequestHandler {
  readonly #handler: RequestHandler
  readonly #held = new Deque<() => void>()
  #isPaused = true

  constructor(handler: RequestHandler) {
    this.#handler = handler
  }

  /** The held requests begin after the caller's turn. */
  resume(): void {
    this.#isPaused = false
    void Promise.resolve().then(() => {
      while (!this.#isPaused && this.#held.length > 0) this.#held.popFront()!()
    })
  }

  pause(): void {
    this.#isPaused = true
  }

  mayOverlap(apiKey: number): boolean {
    return this.#handler.mayOverlap(apiKey)
  }

  isBrief(apiKey: number): boolean {
    return this.#handler.isBrief(apiKey)
  }

  isChange(apiKey: number): boolean {
    return this.#handler.isChange(apiKey)
  }

  open(connection: ConnectionFacts): Conversation {
    const conversation = this.#handler.open(connection)
    const handleLater = (frame: Buffer) =>
      new Promise<RequestResult>((resolve) =>
        this.#held.pushBack(() => resolve((async () => await conversation.handle(frame))())),
      )
    return {
      handle: (frame) => (this.#isPaused || this.#held.length > 0 ? handleLater(frame) : conversation.handle(frame)),
      maxRequestBytes: () => conversation.maxRequestBytes?.(),
      close: () => conversation.close?.(),
    }
  }
}
