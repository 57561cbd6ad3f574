/** At this round trip, the wait for an earlier response costs more than a shared request saves. */
const farMs = 2
/** A broker that never answers sooner than this waits for a far follower or a slow disk, and is not busy. */
const slowBrokerMs = 20
/** The first exchanges of a connection meet cold code on both sides, so the round trip is measured again a few times. */
const maxProbes = 16
const probeIntervalMs = 100

/**
 * Tells whether a link's delay is the broker's work or the distance. It keeps the least times of a connection, because the
 * others include waits in queues.
 */
export class LinkDelay {
  #roundTripMs = Number.POSITIVE_INFINITY
  #produceMs = Number.POSITIVE_INFINITY
  #probeCount = 0
  #probeAtMs = 0

  get isBrokerBound(): boolean {
    return this.#produceMs < slowBrokerMs && this.#roundTripMs < Math.min(farMs, this.#produceMs / 2)
  }

  isProbeDue(nowMs: number): boolean {
    const mayHelp = !this.isBrokerBound && this.#produceMs < slowBrokerMs
    return mayHelp && this.#probeCount < maxProbes && nowMs >= this.#probeAtMs
  }

  onProbe(nowMs: number): void {
    this.#probeAtMs = nowMs + probeIntervalMs * ++this.#probeCount
  }

  /** For a request that the broker answers from memory. */
  noteRoundTrip(durationMs: number): void {
    this.#roundTripMs = Math.min(this.#roundTripMs, durationMs)
  }

  noteProduced(durationMs: number): void {
    this.#produceMs = Math.min(this.#produceMs, durationMs)
  }
}
