import type { BootstrapEvent } from '../../api/index.ts'
import type { Platform, Timer } from '../../platform/index.ts'

const maxClients = 10_000
/** The shortest time from a producer's first records until its bootstrap connections close. The longest is twice that. */
const settleMs = 1000

/**
 * The Java clients that have this broker among their bootstrap servers, for `JavaProducer`. The sign is a connection that never
 * carries records, while the same client has another that does: Java opens only one to each broker that it knows by id.
 */
export class BootstrapHistory {
  readonly #platform: Pick<Platform, 'clock' | 'timers'>
  readonly #onBootstrapped: (clients: ReadonlySet<string>) => void
  /** By client, least recently changed first. */
  readonly #clients = new Map<string, { openCount: number; closedAtMs: number }>()
  /** Clients that began to produce since the timer was set. */
  #producing = new Set<string>()
  #timer: Timer | undefined

  /** `onBootstrapped` gets the producers that no longer need their bootstrap connections. */
  constructor(platform: Pick<Platform, 'clock' | 'timers'>, onBootstrapped: (clients: ReadonlySet<string>) => void) {
    this.#platform = platform
    this.#onBootstrapped = onBootstrapped
  }

  record(client: string, event: BootstrapEvent): void {
    const known = this.#clients.get(client) ?? { openCount: 0, closedAtMs: 0 }
    if (event === 'producing') {
      if (known.openCount > 0) this.#producing.add(client)
      if (this.#timer === undefined) this.#scheduleClose()
      return
    }
    known.openCount = Math.max(0, known.openCount + (event === 'opened' ? 1 : -1))
    if (event === 'closed') known.closedAtMs = this.#platform.clock.now()
    this.#clients.delete(client)
    if (known.openCount > 0 || known.closedAtMs > 0) this.#clients.set(client, known)
    if (this.#clients.size > maxClients) this.#clients.delete(this.#clients.keys().next().value!)
  }

  /** By client: the wall time until which it had such a connection. An open one doesn't count: its twin may lead to the dead broker. */
  snapshot(): ReadonlyMap<string, number> {
    return new Map([...this.#clients].map(([client, { closedAtMs }]) => [client, closedAtMs]))
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #scheduleClose(): void {
    this.#timer = undefined
    const clients = this.#producing
    if (clients.size === 0) return
    this.#producing = new Set()
    this.#timer = this.#platform.timers.set(settleMs, () => {
      this.#onBootstrapped(clients)
      this.#scheduleClose()
    })
  }
}
