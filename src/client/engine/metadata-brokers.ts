import { addressText } from '../../foundation/base/index.ts'
import type { Clock } from '../../foundation/platform/index.ts'
import type { BrokerConnection } from './connection.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

/** A broker that has answered a question which any broker can answer, such as Metadata or FindCoordinator. */
export interface MetadataBroker {
  readonly address: Address
  readonly connection: BrokerConnection
}

/** A broker that the others had dropped is asked last for this long. */
const droppedMs = 60_000
/** Brokers in containers get new addresses, so old ones are forgotten. */
const maxAddresses = 1000

/**
 * Chooses the broker to ask. The client stays with one broker, so that it reads its own changes, until that broker fails
 * or is distrusted. Distrust only changes the order: the last broker that is left is still asked.
 */
export class MetadataBrokers {
  /** The broker that is asked first, while its connection is open. */
  current: MetadataBroker | undefined
  readonly #clock: Clock
  readonly #bootstrap: readonly Address[]
  /** The addresses that were distrusted, the latest last. Each has the time until which it counts as dropped. */
  readonly #distrusted = new Map<string, number>()

  constructor(clock: Clock, bootstrap: readonly Address[]) {
    this.#clock = clock
    this.#bootstrap = bootstrap
  }

  /**
   * The addresses in the order in which they are asked. The one whose connection has just failed may be a dead machine.
   * Only advertised addresses that never worked are less promising, and distrusted brokers.
   */
  inOrder(advertised: Iterable<Address>, reached: ReadonlySet<string>): Address[] {
    const byKey = new Map([...this.#bootstrap, ...advertised].map((address) => [addressText(address), address]))
    const bootstrap = new Set(this.#bootstrap.map(addressText))
    const nowMs = this.#clock.monotonic()
    const ranks = new Map(
      [...this.#distrusted].map(([key, untilMs], index) => [key, 3 + index + (untilMs > nowMs ? maxAddresses : 0)]),
    )
    const { current } = this
    const rank = (key: string): number => {
      if (current === undefined || key !== addressText(current.address))
        return ranks.get(key) ?? (bootstrap.has(key) || reached.has(key) ? 0 : 2)
      return current.connection.isOpen ? -1 : (ranks.get(key) ?? 1)
    }
    return [...byKey].sort(([left], [right]) => rank(left) - rank(right)).map(([, address]) => address)
  }

  /** The broker's response was old, or has led to a failure. `isDropped`: the newest metadata does not list the broker. */
  distrust(address: Address, { isDropped = false } = {}): void {
    const key = addressText(address)
    const untilMs = isDropped ? this.#clock.monotonic() + droppedMs : (this.#distrusted.get(key) ?? 0)
    this.#distrusted.delete(key)
    this.#distrusted.set(key, untilMs)
    if (this.#distrusted.size > maxAddresses) this.#distrusted.delete(this.#distrusted.keys().next().value!)
    if (this.current !== undefined && addressText(this.current.address) === key) this.current = undefined
  }

  inherit(other: MetadataBrokers): void {
    for (const [key, untilMs] of other.#distrusted) this.#distrusted.set(key, untilMs)
  }

  /** The broker has the newest metadata. */
  trust({ address, connection }: MetadataBroker): void {
    this.#distrusted.delete(addressText(address))
    this.current = { address, connection }
  }

  /** A broker that is known to be dropped may stand in for a slow one, but the next question goes to the others again. */
  onResponse({ address, connection }: MetadataBroker): void {
    if (connection === this.current?.connection) return
    if (!this.isDropped(address) || this.current?.connection.isOpen !== true) this.current = { address, connection }
  }

  isDropped(address: Address): boolean {
    return (this.#distrusted.get(addressText(address)) ?? 0) > this.#clock.monotonic()
  }
}
