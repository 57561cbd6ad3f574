import { Deque, excessMs, type RateWindows, SampledRates } from '../base/index.ts'
import type { Platform, Socket, Timer } from '../platform/index.ts'

/** Limits on open and new connections. A missing one is no limit. Rates are per second. */
export interface ConnectionLimits {
  /** `max.connections`. */
  readonly max: number
  /** The connections' share of the open-file limit. No listener is exempt from it. */
  readonly maxOpen?: number
  /** `max.connections.per.ip`. */
  readonly maxPerAddress: number
  /** `max.connections.per.ip.overrides`, by address. */
  readonly overrides: ReadonlyMap<string, number>
  /** `max.connection.creation.rate`. */
  readonly rate?: number
  readonly listeners?: ReadonlyMap<string, { readonly max: number; readonly rate: number }>
  /** Exempt from `max` and `rate`, so that clients cannot lock out other brokers. */
  readonly protectedListener?: string | undefined
  /** The quota `connection_creation_rate`. */
  readonly rateOfAddress?: (address: string) => number | undefined
  /** Read once, at the start. */
  readonly windows?: RateWindows
}

interface Waiting {
  readonly socket: Socket
  readonly serve: () => void
}

/** The key of the broker's total. No listener has this name. */
const allListeners = ''
const unlimited = Number.POSITIVE_INFINITY
/** Per listener, like the backlog of a socket. */
const maxWaiting = 1000

/** Decides whether and when an accepted socket is served. A waiting socket counts as open. */
export class ConnectionGate {
  /** Lowering a limit does not close existing connections. */
  limits: ConnectionLimits
  readonly #platform: Pick<Platform, 'clock' | 'timers'>
  readonly #windowMs: number
  readonly #openByAddress = new Map<string, number>()
  readonly #openByListener = new Map<string, number>()
  readonly #addressRates: SampledRates
  readonly #listenerRates: SampledRates
  /** The listeners that pause because of a rate. */
  readonly #paused = new Map<string, { readonly queue: Deque<Waiting>; readonly timer: Timer }>()

  constructor(limits: ConnectionLimits, platform: Pick<Platform, 'clock' | 'timers'>) {
    const { windows = { count: 11, sizeMs: 1000 } } = limits
    this.limits = limits
    this.#platform = platform
    this.#windowMs = windows.sizeMs
    this.#addressRates = new SampledRates(windows)
    this.#listenerRates = new SampledRates(windows)
  }

  /** Calls `serve` now or later, or returns the name of the limit that refuses the socket. */
  enter(socket: Socket, listener: string, serve: () => void): string | undefined {
    const refusal = this.#refusalOf(socket.remoteAddress, listener)
    if (refusal !== undefined) return refusal
    if (!this.#takeAddressRate(socket.remoteAddress)) return 'connection_creation_rate'
    this.#count(socket.remoteAddress, listener, 1)
    const paused = this.#paused.get(listener)
    const queue = paused?.queue ?? new Deque<Waiting>()
    queue.pushBack({ socket, serve })
    if (paused === undefined) this.#serve(listener, queue)
    return undefined
  }

  /** Called when a served connection has closed. */
  leave(address: string, listener: string): void {
    this.#count(address, listener, -1)
  }

  /** Closes the waiting sockets. */
  close(): void {
    for (const { queue, timer } of this.#paused.values()) {
      timer.cancel()
      while (queue.length > 0) queue.popFront()!.socket.destroy()
    }
    this.#paused.clear()
  }

  #refusalOf(address: string, listener: string): string | undefined {
    const { max, maxOpen = unlimited, maxPerAddress, overrides, listeners, protectedListener } = this.limits
    const total = this.#openByListener.get(allListeners) ?? 0
    if (total >= maxOpen || (total >= max && listener !== protectedListener)) return 'max.connections'
    if ((this.#openByListener.get(listener) ?? 0) >= (listeners?.get(listener)?.max ?? unlimited)) {
      return `listener.name.${listener.toLowerCase()}.max.connections`
    }
    if ((this.#openByAddress.get(address) ?? 0) >= (overrides.get(address) ?? maxPerAddress))
      return 'max.connections.per.ip'
    return (this.#paused.get(listener)?.queue.length ?? 0) >= maxWaiting ? 'max.connection.creation.rate' : undefined
  }

  #takeAddressRate(address: string): boolean {
    const rate = this.limits.rateOfAddress?.(address)
    if (rate === undefined) return true
    const nowMs = this.#platform.clock.monotonic()
    const usage = this.#addressRates.usage(address, nowMs)
    if (usage.amount > 0 && excessMs(usage, 1, rate) > 0) return false
    this.#addressRates.add(address, 1, nowMs)
    return true
  }

  #serve(listener: string, queue: Deque<Waiting>): void {
    this.#paused.delete(listener)
    while (queue.length > 0) {
      const pauseMs = this.#takeListenerRate(listener)
      if (pauseMs > 0) {
        const timer = this.#platform.timers.set(pauseMs, () => {
          queue.popFront()!.serve()
          this.#serve(listener, queue)
        })
        this.#paused.set(listener, { queue, timer })
        return
      }
      queue.popFront()!.serve()
    }
  }

  /** Counts a connection, and returns how long it waits. As in Kafka, that is at most one window. */
  #takeListenerRate(listener: string): number {
    const { rate, listeners, protectedListener } = this.limits
    const nowMs = this.#platform.clock.monotonic()
    const take = (key: string, perSecond = unlimited) => {
      this.#listenerRates.add(key, 1, nowMs)
      return excessMs(this.#listenerRates.usage(key, nowMs), 0, perSecond)
    }
    const ofBrokerMs = listener === protectedListener ? 0 : take(allListeners, rate)
    return Math.min(this.#windowMs, Math.max(ofBrokerMs, take(listener, listeners?.get(listener)?.rate)))
  }

  #count(address: string, listener: string, change: number): void {
    addTo(this.#openByAddress, address, change)
    addTo(this.#openByListener, listener, change)
    addTo(this.#openByListener, allListeners, change)
  }
}

function addTo(counts: Map<string, number>, key: string, change: number): void {
  const count = (counts.get(key) ?? 0) + change
  if (count > 0) counts.set(key, count)
  else counts.delete(key)
}
