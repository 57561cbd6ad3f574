import type { Interceptor, RequestContext, ServedApi } from '../../broker/api/index.ts'
import type { Turnstile } from '../turnstile.ts'

/** The client ids of replica fetchers, of schema registries and of the links between brokers. */
const brokerClientId = /^broker-\d+(?:-fetcher|-registry)?$/

/** Applies faults and pauses to the requests of clients on every node. Requests between brokers are never affected. */
export class ClientRequests implements Interceptor {
  readonly #faults: Interceptor
  /** Undefined unless paused. */
  #resumed: PromiseWithResolvers<void> | undefined

  constructor(faults: Interceptor) {
    this.#faults = faults
  }

  get isActive(): boolean {
    return this.#resumed !== undefined || this.#faults.isActive
  }

  pause(): void {
    this.#resumed ??= Promise.withResolvers<void>()
  }

  resume(): void {
    this.#resumed?.resolve()
    this.#resumed = undefined
  }

  intercept(served: ServedApi, request: object, context: RequestContext): ReturnType<ServedApi['handle']> {
    if (brokerClientId.test(context.clientId ?? '')) return served.handle(request as never, context)
    if (this.#resumed === undefined) return this.#faults.intercept(served, request, context)
    return this.#resumed.promise.then(() => this.intercept(served, request, context))
  }
}

/** `shared` for one run of a node. A request that it releases is not handled while the node is paused, or once it is dead. */
export function haltingInterceptor(shared: Interceptor, turnstile: Turnstile): Interceptor {
  return {
    get isActive() {
      return shared.isActive
    },
    intercept: (served, request, context) => {
      const handle: ServedApi['handle'] = (...args) =>
        turnstile.isHeld || turnstile.hasEnded
          ? turnstile.settled(Promise.resolve()).then(() => handle(...args))
          : served.handle(...args)
      return shared.intercept({ ...served, handle }, request, context)
    },
  }
}
