import type { BrokerId } from '../../../foundation/base/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'

/** A broker's clock counts for this long after its heartbeat. */
const freshMs = 10_000

/** The wall clocks that heartbeats carry. The controller only passes them on, and each broker judges its own. */
export class BrokerClocks {
  readonly #clock: Clock
  readonly #ownId: BrokerId | undefined
  readonly #heard = new Map<BrokerId, { readonly wallMs: number; readonly atMs: number }>()

  /** The controller's clock counts too, and only once if its node is a broker. */
  constructor(clock: Clock, ownId: BrokerId | undefined) {
    this.#clock = clock
    this.#ownId = ownId
  }

  heard(brokerId: BrokerId, wallMs: number): void {
    if (brokerId !== this.#ownId) this.#heard.set(brokerId, { wallMs, atMs: this.#clock.monotonic() })
  }

  /** The present time by each node's clock. */
  timesMs(): number[] {
    const nowMs = this.#clock.monotonic()
    const fresh = [...this.#heard.values()].filter(({ atMs }) => nowMs - atMs <= freshMs)
    return [this.#clock.now(), ...fresh.map(({ wallMs, atMs }) => Math.floor(wallMs + nowMs - atMs))]
  }
}
