/**
 * Tells `BrokerLink.holdsBack` whether it pays to hold a small request back until the previous one has its response.
 *
 * Holding back lets more records share one request, and so one sync and one round of replication. That pays when the broker is
 * near. With a round trip of 0.2 ms and a Produce of 3 ms, nearly all of the wait is the broker's work, and fewer requests mean
 * less of it. Over a link of 50 ms, it would only add up to 50 ms to each record. A fixed limit of one request in flight would
 * be simpler, but would slow down every distant client.
 *
 * So two times are compared: that of a probe, which the broker answers from memory, and that of a Produce. Only the minimum of
 * each is kept, because all other samples include time in a queue. Holding back pays if the probe takes under 2 ms, and under
 * half as long as a Produce. A broker that never answers a Produce within 20 ms waits for a far follower or a slow disk, so
 * nothing is held back for it.
 */

/** At this round trip, the wait for an earlier response costs more than a shared request saves. */
const farMs = 2
/** A broker that never answers sooner than this waits for a far follower or a slow disk, and is not busy. */
const slowBrokerMs = 20
/** The first exchanges of a connection meet cold code on both sides, so the round trip is measured again a few times. */
const maxProbes = 16
const probeIntervalMs = 100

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
