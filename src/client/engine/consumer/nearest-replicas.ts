import type { TopicMetadata } from '../cluster.ts'
import type { Feed } from './feed.ts'

/** The leader is asked again after this time, as in Java, because a nearer replica may have come up. */
const maxAgeMs = 300_000
/** After a follower has failed, leaders serve for this long. They would name the same follower again at once. */
const avoidMs = 30_000

/** The followers from which feeds are read, because their leaders have named them for the client's rack (KIP-392). Pure. */
export class NearestReplicas {
  readonly #rack: string
  readonly #chosen = new Map<Feed, { readonly nodeId: number; readonly untilMs: number }>()
  #avoidsUntilMs = Number.NEGATIVE_INFINITY

  constructor(rack = '') {
    this.#rack = rack
  }

  /** The rack to tell the leaders, or an empty string. */
  rackId(nowMs: number): string {
    return nowMs < this.#avoidsUntilMs ? '' : this.#rack
  }

  has(feed: Feed): boolean {
    return this.#chosen.has(feed)
  }

  choose(feed: Feed, nodeId: number, nowMs: number): void {
    this.#chosen.set(feed, { nodeId, untilMs: nowMs + maxAgeMs })
  }

  /** The broker to read from. A follower is given up when it is no longer in sync, and when it has become the leader. */
  sourceOf(feed: Feed, { leaderId, isr }: TopicMetadata['partitions'][number], nowMs: number): number {
    const chosen = this.#chosen.get(feed)
    if (chosen === undefined) return leaderId
    if (chosen.nodeId !== leaderId && isr.includes(chosen.nodeId) && nowMs < chosen.untilMs) return chosen.nodeId
    this.#chosen.delete(feed)
    return leaderId
  }

  onError(feed: Feed, nowMs: number): void {
    if (this.#chosen.delete(feed)) this.#avoidsUntilMs = nowMs + avoidMs
  }

  forget(feed: Feed): void {
    this.#chosen.delete(feed)
  }
}
