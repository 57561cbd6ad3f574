/**
 * A *late write* is one whose records had expired before they were written, as in an import of last month's events. By their
 * timestamps they would be acknowledged, and deleted at the next check. So their segment or slice ages from its last write.
 *
 * Ageing every segment by its last write would be simpler. But a new replica writes all its segments today, and would then keep
 * twice the data.
 */
import type { TopicConfig } from '../../../foundation/config/index.ts'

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
}
