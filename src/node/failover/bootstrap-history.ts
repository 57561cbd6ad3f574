import type { BootstrapEvent } from '../../api/index.ts'
import type { Clock } from '../../platform/index.ts'

const maxClients = 10_000

/**
 * The Java clients that have this broker among their bootstrap servers, for `JavaProducer`. The sign is a connection that never
 * carries records, while the same client has another that does: Java opens only one to each broker that it knows by id.
 */
export class BootstrapHistory {
  readonly #clock: Clock
  /** By client, least recently changed first. */
  readonly #clients = new Map<string, { openCount: number; closedAtMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  record(client: string, event: BootstrapEvent): void {
    const known = this.#clients.get(client) ?? { openCount: 0, closedAtMs: 0 }
    known.openCount = Math.max(0, known.openCount + (event === 'opened' ? 1 : -1))
    if (event === 'closed') known.closedAtMs = this.#clock.now()
    this.#clients.delete(client)
    if (known.openCount > 0 || known.closedAtMs > 0) this.#clients.set(client, known)
    if (this.#clients.size > maxClients) this.#clients.delete(this.#clients.keys().next().value!)
  }

  /** By client: the wall time until which it had such a connection; infinite while it has one. */
  snapshot(): ReadonlyMap<string, number> {
    return new Map(
      [...this.#clients].map(([client, each]) => [
        client,
        each.openCount > 0 ? Number.POSITIVE_INFINITY : each.closedAtMs,
      ]),
    )
  }
}
