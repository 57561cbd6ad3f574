/**
 * The reasons to keep records that a topic's settings would remove.
 *
 *   reason           keeps                      because                                  until
 *   rescue           all, and stops compaction  restored metadata may have old settings  its time is up
 *   stale-metadata   all, and stops compaction  the settings may have changed            the metadata has caught up
 *   copy             all, from retention.ms     its share groups arrive last             the promotion, or the source's deletion
 *   open jobs        those, from retention.ms   a share group has not finished them      they are done, or the group is abandoned
 *   other defaults   what most brokers keep     one settings file may be wrong           the files agree
 *
 * The first two are pauses. They spare internal topics, whose coordinators would take longer to load. They end for a partition
 * when the disk of its leader or of a follower is nearly full. A follower never moves its own log start by retention during a
 * pause, even on a full disk: it asks its leader (see `FullFollowers`). If the partition has no leader, each full replica deletes.
 * The next two are holds, which also apply on a full disk: it refuses writes instead. The last one is part of the settings that a log gets: see `agreed-defaults.ts`.
 * Local copies of uploaded segments are always free to go.
 */

import { isRetentionPaused, noLeader, type PartitionImage } from '../../control-plane/metadata/index.ts'
import { isInternalTopic, type ParsedConfig } from '../../foundation/config/index.ts'
import { type Clock, trustedNow } from '../../foundation/platform/index.ts'
import type { KeptLog, RetentionHold, RetentionKeeper, RetentionPause } from '../../storage/log/index.ts'
import { type HoldOptions, queueHoldsOf } from './queue-holds.ts'

/** The facts that only a broker's first thread can find out. */
export interface BrokerFacts {
  /** A monotonic time, which all threads share. The image has every change that the controller had made by then. */
  readonly currentAtMs: number
  readonly isNearlyFull: boolean
  /** Counts the checks that have found a disk nearly full. */
  readonly nearlyFullChecks: number
}

interface KeepReasonsOptions extends Omit<HoldOptions, 'extensionMs'> {
  readonly config: ParsedConfig
  /** Its clock times the heartbeats, while `clock` may be a test's. */
  readonly platform: { readonly clock: Clock }
  /** Undefined if the metadata doesn't assign the log to this broker. */
  readonly replicaOf: (log: KeptLog) => KeptReplica | undefined
  /** See `NodeTime.holdOf`. */
  readonly clockHoldOf?: ((log: KeptLog) => RetentionHold | undefined) | undefined
  /** Called after each check that finds a disk nearly full during a pause. */
  readonly onNearlyFull: () => void
}

interface KeptReplica {
  readonly image: Pick<PartitionImage, 'leader' | 'replicas'>
  readonly partition: { readonly leadership: { readonly hasFullFollower: boolean } | undefined } | undefined
}

export const noBrokerFacts: BrokerFacts = {
  currentAtMs: Number.NEGATIVE_INFINITY,
  isNearlyFull: false,
  nearlyFullChecks: 0,
}

export class KeepReasons implements RetentionKeeper {
  #facts: BrokerFacts = noBrokerFacts
  readonly #options: KeepReasonsOptions
  readonly #queueHolds: ReturnType<typeof queueHoldsOf>

  constructor(options: KeepReasonsOptions) {
    this.#options = options
    this.#queueHolds = queueHoldsOf({ ...options, extensionMs: options.config.values.logRetentionShareExtensionMs })
  }

  setFacts(facts: BrokerFacts): void {
    const isNewCheck = facts.nearlyFullChecks > this.#facts.nearlyFullChecks
    this.#facts = facts
    if (isNewCheck) this.#options.onNearlyFull()
  }

  pauseOf(log: KeptLog): RetentionPause | undefined {
    const { image, clock, config, platform } = this.#options
    if (isInternalTopic(log.topic)) return undefined
    const followsRescue = isRetentionPaused(image(), trustedNow(clock))
    if (!followsRescue && !isStale(this.#facts, config, platform.clock)) return undefined
    if (this.#needsSpace(log)) return undefined
    return followsRescue ? 'rescue' : 'stale-metadata'
  }

  #needsSpace(log: KeptLog): boolean {
    const { image, partition } = this.#options.replicaOf(log) ?? {}
    // A follower that is online only compacts, because it takes its log start from its leader anyway.
    if (log.isOnline) return this.#facts.isNearlyFull || partition?.leadership?.hasFullFollower === true
    if (image === undefined || image.replicas.length === 1) return true
    // Replicas are equally large, so their disks tend to fill together. That leaves no leader to ask.
    return image.leader === noLeader || image.leader === this.#options.config.nodeId
  }

  holdsOf(log: KeptLog): Promise<readonly RetentionHold[]> | undefined {
    const { cleanupPolicy, retentionMs, mirror } = log.config
    if (!cleanupPolicy.delete || !Number.isFinite(retentionMs)) return undefined
    if (mirror?.hasSource === true) return Promise.resolve([{ offset: 0, extensionMs: Number.POSITIVE_INFINITY }])
    const asking = this.#queueHolds(log)
    const ofClock = this.#options.clockHoldOf?.(log)
    return ofClock === undefined ? asking : Promise.resolve(asking ?? []).then((holds) => [...holds, ofClock])
  }
}

/** It reads the clock at each call, so a process that was suspended knows at once. A single node is its own controller. */
export function isStale({ currentAtMs }: BrokerFacts, { isAlone, values }: ParsedConfig, clock: Clock): boolean {
  const limitMs = Math.max(values.brokerSessionTimeoutMs, 2 * values.brokerHeartbeatIntervalMs)
  return !isAlone && clock.monotonic() - currentAtMs > limitMs
}
