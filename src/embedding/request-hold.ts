import type { Interceptor, RequestContext, ServedApi } from '../broker/api/index.ts'
import { type Deferred, deferred } from '../foundation/base/index.ts'
import type { Timers } from '../foundation/platform/index.ts'

/** A jump of the clock that ends within this real time holds no request. */
const holdAfterMs = 250

/**
 * Keeps busy clients from holding up a long jump of the manual clock.
 *
 * After each step, `advance` waits until the broker is quiet. A client that sends without a pause never lets it be, and a
 * consumer that joins again after every session timeout adds a step for each 45 s. So once a jump has taken `holdAfterMs`,
 * new requests wait for its end. Holding them from the start would keep a worker's acknowledgement from a short jump.
 */
export class RequestHold implements Interceptor {
  readonly #next: Interceptor
  readonly #timers: Timers
  #hold: Deferred<void> | undefined
  #lastJump: Promise<void> = Promise.resolve()

  constructor(next: Interceptor, timers: Timers) {
    this.#next = next
    this.#timers = timers
  }

  get isActive(): boolean {
    return this.#hold !== undefined || this.#next.isActive
  }

  /** Jumps run in sequence, and each has its own hold. So clients are served between two jumps, however many are queued. */
  during(jump: () => Promise<void>): Promise<void> {
    const ended = this.#lastJump.then(() => this.#run(jump))
    this.#lastJump = ended.catch(() => undefined)
    return ended
  }

  async #run(jump: () => Promise<void>): Promise<void> {
    const timer = this.#timers.set(holdAfterMs, () => {
      this.#hold = deferred()
    })
    try {
      await jump()
    } finally {
      timer.cancel()
      this.#hold?.resolve()
      this.#hold = undefined
    }
  }

  intercept(served: ServedApi, request: object, context: RequestContext): ReturnType<ServedApi['handle']> {
    const handle = () =>
      this.#next.isActive ? this.#next.intercept(served, request, context) : served.handle(request as never, context)
    // The jump may be waiting for a request that the broker sends to itself.
    const isOwn = context.connection.isInProcess === true || context.session.isCurrentBroker
    return this.#hold === undefined || isOwn ? handle() : this.#hold.promise.then(handle)
  }
}
