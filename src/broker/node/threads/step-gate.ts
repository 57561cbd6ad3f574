import { Deque } from '../../../foundation/base/index.ts'
import type { RequestHandler, RequestResult } from '../../../foundation/network/index.ts'

/**
 * Holds a data thread's work until the thread has every step that the first thread has published. A step is a change of the
 * metadata, or a pause of the listeners. So a client that has heard of a new topic finds it on every connection, although
 * the message with that step may arrive after its request.
 */
export class StepGate {
  /** The number of published steps, in shared memory. It wraps around. */
  readonly #published: Int32Array
  #applied = 0
  readonly #held = new Deque<{ readonly step: number; readonly run: () => void }>()

  constructor(published: Int32Array) {
    this.#published = published
  }

  get #isOpen(): boolean {
    return this.#held.length === 0 && Atomics.load(this.#published, 0) === this.#applied
  }

  /** Runs `run` now or later, in the order of the calls. */
  admit(run: () => void): void {
    if (this.#isOpen) run()
    else this.#held.pushBack({ step: Atomics.load(this.#published, 0), run })
  }

  /** Call after each step. */
  onApplied(): void {
    this.#applied = (this.#applied + 1) | 0
    while (this.#held.length > 0 && ((this.#held.front()!.step - this.#applied) | 0) <= 0) this.#held.popFront()!.run()
  }

  /** `handler`, with its requests passing this gate. */
  guard(handler: RequestHandler): RequestHandler {
    return {
      mayOverlap: (apiKey) => handler.mayOverlap(apiKey),
      isBrief: (apiKey) => handler.isBrief(apiKey),
      isChange: (apiKey) => handler.isChange(apiKey),
      open: (connection) => {
        const conversation = handler.open(connection)
        const handleLater = (frame: Buffer) =>
          new Promise<RequestResult>((resolve) =>
            this.admit(() => resolve((async () => await conversation.handle(frame))())),
          )
        return {
          handle: (frame) => (this.#isOpen ? conversation.handle(frame) : handleLater(frame)),
          maxRequestBytes: () => conversation.maxRequestBytes?.(),
          close: () => conversation.close?.(),
        }
      },
    }
  }
}
