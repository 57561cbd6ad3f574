/**
 * The reasons to keep records that a topic's settings would remove.
 *
 *   reason           keeps                      because                                  until
 *   rescue           all, and stops compaction  restored metadata may have old settings  its time is up
 *   stale-metadata   all, and stops compaction  the settings may have changed            the metadata has caught up
 *   copy             all, from retention.ms     its share groups arrive last             the promotion, or the source's deletion
 *   open jobs        those, from retention.ms   a share group has not finished them      they are done, or the extension is up
 *   other defaults   what most brokers keep     one settings file may be wrong           the files agree
 *
 * The first two are pauses. They end on a nearly full disk, and spare internal topics, whose coordinators would take longer to
 * load. The next two are holds. The last one is part of the settings that a log gets: see `agreed-defaults.ts`.
 * Local copies of uploaded segments are always free to go.
 */
import { isInternalTopic, type ParsedConfig } from '../config/index.ts'
import type { KeptLog, RetentionHold, RetentionKeeper, RetentionPause } from '../log/index.ts'
import { isRetentionPaused } from '../metadata/index.ts'
import { type Clock, trustedNow } from '../platform/index.ts'
import { type HoldOptions, queueHoldsOf } from './queue-holds.ts'

/** The facts that only a broker's first thread can find out. */
export interface BrokerFacts {
  /** A monotonic time, which all threads share. The image has every change that the controller had made by then. */
  readonly currentAtMs: number
  readonly isNearlyFull: boolean
}

interface KeepReasonsOptions extends Omit<HoldOptions, 'extensionMs'> {
  readonly config: ParsedConfig
  /** Its clock times the heartbeats, while `clock` may be a test's. */
  readonly platform: { readonly clock: Clock }
}

export const noBrokerFacts: BrokerFacts = { currentAtMs: Number.NEGATIVE_INFINITY, isNearlyFull: false }

export class KeepReasons implements RetentionKeeper {
  facts: BrokerFacts = noBrokerFacts
  readonly #options: KeepReasonsOptions
  readonly #queueHolds: ReturnType<typeof queueHoldsOf>

  constructor(options: KeepReasonsOptions) {
    this.#options = options
    this.#queueHolds = queueHoldsOf({ ...options, extensionMs: options.config.values.logRetentionShareExtensionMs })
  }

  pauseOf({ topic, isOnline }: KeptLog): RetentionPause | undefined {
    const { image, clock, config, platform } = this.#options
    if (!isOnline || this.facts.isNearlyFull || isInternalTopic(topic)) return undefined
    if (isRetentionPaused(image(), trustedNow(clock))) return 'rescue'
    return isStale(this.facts, config, platform.clock) ? 'stale-metadata' : undefined
  }

  holdOf({ topicId, partition, config, isOnline }: KeptLog): Promise<RetentionHold | undefined> | undefined {
    const { cleanupPolicy, retentionMs, mirror } = config
    if (!isOnline || !cleanupPolicy.delete || !Number.isFinite(retentionMs)) return undefined
    if (mirror?.hasSource === true) return Promise.resolve({ offset: 0, extensionMs: Number.POSITIVE_INFINITY })
    return this.#queueHolds(topicId, partition)
  }
}

/** It reads the clock at each call, so a process that was suspended knows at once. A single node is its own controller. */
export function isStale({ currentAtMs }: BrokerFacts, { isAlone, values }: ParsedConfig, clock: Clock): boolean {
  const limitMs = Math.max(values.brokerSessionTimeoutMs, 2 * values.brokerHeartbeatIntervalMs)
  return !isAlone && clock.monotonic() - currentAtMs > limitMs
}
