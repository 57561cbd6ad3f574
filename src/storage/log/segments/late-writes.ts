/**
 * A *late write* is one whose records had expired before they were written, as in an import of last month's events. By their
 * timestamps they would be acknowledged, and deleted at the next check. So their segment or slice ages from its last write.
 *
 * Ageing every segment by its last write would be simpler. But a new replica writes all its segments today, and would then keep
 * twice the data.
 */
import type { TopicConfig } from '../../../foundation/config/index.ts'
import type { Segment } from './segment.ts'

/** The part of its retention that a late write may lose in a segment with ordinary records. Less would take more segments. */
const maxLostShare = 1 / 8

export class LateWrites {
  readonly #marginMs: number

  /**
   * A new replica may copy a segment that has expired and waits for its leader's next check, or for the check after a change of
   * leaders. Such a copy is no late write.
   */
  constructor(checkIntervalMs: number) {
    this.#marginMs = 2 * checkIntervalMs
  }

  /** A compacted topic has no late writes, because each cleaning writes its segments again. */
  isLate({ cleanupPolicy, retentionMs }: TopicConfig, timestamp: number, writtenMs: number): boolean {
    return cleanupPolicy.delete && !cleanupPolicy.compact && writtenMs - timestamp > retentionMs + this.#marginMs
  }

  /**
   * True if a late write needs a new segment, because it would expire too soon with the ordinary records of `active`.
   * Their age must have passed on this replica. A new one would otherwise roll at each late batch that it copies.
   */
  wouldExpireEarlyIn(active: Segment, config: TopicConfig, nowMs: number): boolean {
    const { knownLargestTimestamp: newestMs, createdMs, hasNewAppends } = active
    const maxAgeMs = Math.max(config.retentionMs * maxLostShare, this.#marginMs)
    if (hasNewAppends && nowMs - createdMs <= maxAgeMs) return false
    return nowMs - newestMs > maxAgeMs && !this.isLate(config, newestMs, nowMs)
  }
}
