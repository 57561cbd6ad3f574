import { isInternalTopic, type TopicConfig } from '../../../foundation/config/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'
import type { LogEnvironment } from '../environment.ts'
import type { LateWrites } from './late-writes.ts'
import { maxRelativeOffset } from './segment.ts'
import type { SegmentStore } from './segment-store.ts'

/**
 * A new coordinator replays the whole active segment, because only closed ones are compacted. So the internal topics roll
 * at this size at the latest. Compaction still merges their segments up to `segment.bytes`.
 */
const maxCoordinatorSegmentBytes = 2 * 1024 * 1024
/** The same holds for a new scheduler, which delivers nothing until it has read its log. */
const maxScheduleSegmentBytes = 1024 * 1024

/** Decides when the active segment is too full or too old for another batch. */
export class RollPolicy {
  readonly #platform: Platform
  readonly #lateWrites: LateWrites
  readonly #isInternal: boolean
  #maxBytes = 0
  #config: TopicConfig
  #maxAgeMs = 0

  constructor({ platform, lateWrites }: LogEnvironment, topic: string, config: TopicConfig) {
    this.#isInternal = isInternalTopic(topic)
    this.#platform = platform
    this.#lateWrites = lateWrites
    this.#config = config
    this.reset(config)
  }

  /** Draws a new jitter, for a new segment or new settings. */
  reset(config: TopicConfig): void {
    const { cleanupPolicy, segmentMs, maxCompactionLagMs, segmentJitterMs } = config
    if (config.schedule?.rollsEarly === true) this.#maxBytes = maxScheduleSegmentBytes
    else this.#maxBytes = this.#isInternal ? maxCoordinatorSegmentBytes : Number.POSITIVE_INFINITY
    // Only closed segments are compacted.
    const ageMs = cleanupPolicy.compact ? Math.min(segmentMs, maxCompactionLagMs) : segmentMs
    const maxJitterMs = Math.min(segmentJitterMs, ageMs, 2 ** 48 - 1)
    this.#maxAgeMs = ageMs - (maxJitterMs <= 0 ? 0 : this.#platform.random.int(maxJitterMs + 1))
    this.#config = config
  }

  /** True if the batch needs a new segment. `pendingBytes` are about to be written before it. */
  isDue(store: SegmentStore, view: BatchView, pendingBytes: number): boolean {
    const segmentBytes = Math.min(this.#config.segmentBytes, this.#maxBytes)
    // Behind a hole that compaction left, even an empty segment may not reach the batch.
    if (view.lastOffset - (store.hasFiles ? store.active.baseOffset : 0) > maxRelativeOffset) return true
    if (!store.hasFiles) return pendingBytes > 0 && pendingBytes + view.sizeBytes > segmentBytes
    const { active } = store
    if (active.isFullFor(view.sizeBytes, pendingBytes, segmentBytes, this.#config)) return true
    if (active.sizeBytes === 0) return false
    const nowMs = this.#platform.clock.now()
    if (active.ageMs(nowMs, view.headerTimestamp) > this.#maxAgeMs) return true
    if (!this.#lateWrites.isLate(this.#config, view.headerTimestamp, nowMs)) return false
    // Each late write renews its segment, and its timestamps may never advance.
    if (nowMs - active.createdMs > this.#maxAgeMs) return true
    return this.#lateWrites.wouldExpireEarlyIn(active, this.#config, nowMs)
  }
}
