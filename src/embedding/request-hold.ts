import type { Interceptor, RequestContext, ServedApi } from '../broker/api/index.ts'
import { type Deferred, deferred } from '../foundation/base/index.ts'
import type { Clock, Timers } from '../foundation/platform/index.ts'

/** The real time between two checks of a jump's progress. */
const checkIntervalMs = 1000
/** A jump that will end within this real time, at its pace so far, holds no request. */
const maxJumpMs = 30_000

/**
 * Keeps busy clients from holding up a long jump of the manual clock.
 *
 * After each step, `advance` waits until the broker is quiet. A client that sends without a pause never lets it be, and a
 * consumer that joins again after every session timeout adds a step for each 45 s. So once a jump is too slow to end
 * within `maxJumpMs`, new requests wait for its end.
 *
 * Holding them after a fixed time was rejected. A test may advance a day and count on a worker to run each hourly job, or an
 * hour and count on five retries. Such a jump takes seconds on a slow machine, and the result must not depend on that.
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

  /**
   * `jump` moves `clock` by `distanceMs`. Jumps run in sequence, and each has its own hold. So clients are served between two
   * jumps, however many are queued.
   */
  during(jump: () => Promise<void>, distanceMs: number, clock: Clock): Promise<void> {
    const ended = this.#lastJump.then(() => this.#run(jump, distanceMs, clock))
    this.#lastJump = ended.catch(() => undefined)
    return ended
  }

  async #run(jump: () => Promise<void>, distanceMs: number, clock: Clock): Promise<void> {
    const startMs = clock.monotonic()
    let elapsedMs = 0
    const check = (): void => {
      elapsedMs += checkIntervalMs
      const doneShare = distanceMs === 0 ? 0 : (clock.monotonic() - startMs) / distanceMs
      if (elapsedMs > doneShare * maxJumpMs) this.#hold = deferred()
      else timer = this.#timers.set(checkIntervalMs, check)
    }
    let timer = this.#timers.set(checkIntervalMs, check)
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
