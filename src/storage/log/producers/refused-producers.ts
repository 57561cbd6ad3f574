import { type Clock, clientNameOf, type HeapClient } from '../../../foundation/platform/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'

const maxEntries = 4096
/** The batches that were in flight behind a refused one have arrived by then. */
const inFlightMs = 30_000

interface Refusal {
  readonly client: HeapClient
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly atMs: number
  readonly mayBeFinal: boolean
  /** The lowest sequence among the later batches that were told to retry since this refusal. */
  lowestBehind: number
}

/**
 * The first refused batch of producers that a log does not know. A log accepts any sequence from such a producer. So a
 * batch that was in flight behind the refused one could overtake its retry, which would then be out of order.
 *
 * A flood overflows this memory. For its client, every first batch with a sequence above 0 is then refused once. Clients
 * retry in order, so the lowest sequence comes back first.
 */
export class RefusedProducers {
  readonly #clock: Clock
  /** By a key for log and producer, the oldest first. */
  readonly #refusals = new Map<string, Refusal>()
  /** By client name: the time of the last refusal that was dropped for room. */
  readonly #droppedMs = new Map<string, number>()
  #lastAddedMs: number | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** True if no batch can overtake another. It is cheap enough for every batch. */
  get isEmpty(): boolean {
    if (this.#lastAddedMs !== undefined && !this.#isRecent(this.#lastAddedMs)) {
      this.#lastAddedMs = undefined
      this.#refusals.clear()
      this.#droppedMs.clear()
    }
    return this.#refusals.size === 0 && this.#droppedMs.size === 0
  }

  /** True if the batch may have been sent after a refused one. */
  mayOvertake(key: string, view: BatchView, client: HeapClient): boolean {
    if (view.baseSequence === 0) return false
    const first = this.#firstOf(key, view)
    if (first !== undefined) {
      // A producer retries in order. So if the next batch is back first, the producer has given up the one before it.
      const isGivenUp = first.mayBeFinal && view.baseSequence === first.lowestBehind
      return view.baseSequence > first.baseSequence && !isGivenUp
    }
    return this.#droppedMs.size > 0 && this.#isRecent(this.#droppedMs.get(clientNameOf(client)))
  }

  /** `mayBeFinal`: some producers send the batch again after this refusal, and others don't. */
  add(key: string, view: BatchView, client: HeapClient, mayBeFinal = false): void {
    const { producerEpoch, baseSequence } = view
    const first = this.#firstOf(key, view)
    if (first !== undefined && baseSequence > first.baseSequence) {
      if (!mayBeFinal) first.lowestBehind = Math.min(first.lowestBehind, baseSequence)
      return
    }
    this.#lastAddedMs = this.#clock.monotonic()
    const dropped = setNewest(this.#refusals, key, {
      client,
      producerEpoch,
      baseSequence,
      atMs: this.#lastAddedMs,
      mayBeFinal,
      lowestBehind: Number.POSITIVE_INFINITY,
    })
    if (dropped !== undefined) setNewest(this.#droppedMs, clientNameOf(dropped.client), dropped.atMs)
  }

  /** The producer was admitted. */
  remove(key: string): void {
    if (this.#refusals.size > 0) this.#refusals.delete(key)
  }

  #firstOf(key: string, { producerEpoch }: BatchView): Refusal | undefined {
    const first = this.#refusals.get(key)
    return first?.producerEpoch === producerEpoch && this.#isRecent(first.atMs) ? first : undefined
  }

  #isRecent(atMs: number | undefined): boolean {
    return atMs !== undefined && this.#clock.monotonic() - atMs < inFlightMs
  }
}

/** Returns the oldest value, if that had to go. */
function setNewest<T>(map: Map<string, T>, key: string, value: T): T | undefined {
  map.delete(key)
  if (map.set(key, value).size <= maxEntries) return undefined
  const [oldestKey, oldest] = map.entries().next().value!
  map.delete(oldestKey)
  return oldest
}
