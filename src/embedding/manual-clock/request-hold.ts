import type { Interceptor, RequestContext, ServedApi } from '../../broker/api/index.ts'

/** The requests that one jump serves while it moves. A count gives the same result on every machine, which a time would not. */
const maxRequests = 1000
/** A record that the jump has made due may be fetched, handled in a transaction and committed. */
const moreRequestsPerDelivery = 20
/** A client that schedules another record for each one that it gets would raise the limit for as long as the jump lasts. */
const maxRaisedRequests = 40_000

/**
 * Keeps busy clients from holding up a long jump of the manual clock.
 *
 * After each step, `advance` waits until the broker is quiet. A client that sends without a pause never lets it be, and a
 * consumer that joins again after every session timeout adds a step for each 45 s. So after `maxRequests`, new requests wait
 * for the jump's end. Each scheduled record raises that limit, up to `maxRaisedRequests`, so that a consumer can keep up with them.
 * Whenever the jump stands still for workers, all clients are served, because a handler may use any of them.
 */
export class RequestHold implements Interceptor {
  readonly #next: Interceptor
  readonly #deliveredCount: () => number
  /** Undefined between jumps. */
  #requestCount: number | undefined
  /** The schedules' deliveries when the jump began. */
  #deliveredBefore = 0
  #isLifted = false
  #hold: PromiseWithResolvers<void> | undefined
  #lastJump: Promise<void> = Promise.resolve()

  constructor(next: Interceptor, deliveredCount: () => number) {
    this.#next = next
    this.#deliveredCount = deliveredCount
  }

  get isActive(): boolean {
    return this.#requestCount !== undefined || this.#next.isActive
  }

  /** Jumps run in sequence, and each has its own hold. So clients are served between two jumps, however many are queued. */
  during(jump: () => Promise<void>): Promise<void> {
    const ended = this.#lastJump.then(async () => {
      this.#requestCount = 0
      this.#deliveredBefore = this.#deliveredCount()
      try {
        await jump()
      } finally {
        this.#requestCount = undefined
        this.#release()
      }
    })
    this.#lastJump = ended.catch(() => undefined)
    return ended
  }

  /** Serves all requests until `work` has ended, and doesn't count them. */
  async liftedFor(work: Promise<void>): Promise<void> {
    this.#isLifted = true
    this.#release()
    try {
      await work
    } finally {
      this.#isLifted = false
    }
  }

  intercept(served: ServedApi, request: object, context: RequestContext): ReturnType<ServedApi['handle']> {
    const handle = () =>
      this.#next.isActive ? this.#next.intercept(served, request, context) : served.handle(request as never, context)
    // The jump may be waiting for a request that the broker sends to itself.
    const isOwn = context.connection.isInProcess === true || context.session.isCurrentBroker
    if (this.#requestCount === undefined || this.#isLifted || isOwn) return handle()
    const deliveries = Math.max(0, this.#deliveredCount() - this.#deliveredBefore)
    const limit = Math.min(maxRaisedRequests, maxRequests + moreRequestsPerDelivery * deliveries)
    // No request may overtake one that is held.
    if (++this.#requestCount <= limit && this.#hold === undefined) return handle()
    this.#hold ??= Promise.withResolvers()
    return this.#hold.promise.then(handle)
  }

  #release(): void {
    this.#hold?.resolve()
    this.#hold = undefined
  }
}
