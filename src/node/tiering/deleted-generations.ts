import { type BrokerId, maxTimerMs, messageOf } from '../../base/index.ts'
import { isTieredTopic, tieringGenerationOf } from '../../config/index.ts'
import type { Coordination } from '../../control-plane/index.ts'
import { type MetadataDelta, type MetadataImage, tieredStorageVersion } from '../../metadata/index.ts'
import type { Timer, Timers } from '../../platform/index.ts'
import type { Logger } from '../../telemetry/index.ts'
import type { TieredStorage } from '../../tiered/index.ts'

interface Options {
  readonly storage: Pick<TieredStorage, 'markDeleted' | 'emptyDeleted'>
  readonly coordination: Pick<Coordination, 'image' | 'state'>
  readonly brokerId: BrokerId
  readonly timers: Timers
  /** Between a deletion and the sweep. Marks are written meanwhile, and uploads that are in flight end. */
  readonly delayMs: number
  readonly logger: Logger
}

/** The pause between sweeps doubles up to this. Later sweeps find the marks of slow brokers, and what a failed node has left. */
const maxSweepPauseMs = 3_600_000

/** Removes the objects of deleted topics, and of topics whose tiering was switched off. Every broker marks; one sweeps. */
export class DeletedGenerations {
  readonly #options: Options
  #timer: Timer | undefined
  #isSweepNear: boolean = false
  #isStopped: boolean = false
  /** False while this run has seen no tiered topic. Such a broker makes no calls to the store. */
  #hasWork: boolean = false

  constructor(options: Options) {
    this.#options = options
  }

  applyDelta(delta: MetadataDelta, image: MetadataImage): void {
    const { base, changedConfigs, deletedTopics, isSnapshot } = delta
    let hasMarked = false
    // A topic that is missing from a snapshot is only unknown: the metadata may have been restored or rescued.
    for (const { name, topicId } of isSnapshot ? [] : deletedTopics.values()) {
      const own = base.configs.of('topic', name)
      if (!isTieredTopic(own)) continue
      this.#options.storage.markDeleted(topicId, tieringGenerationOf(own))
      hasMarked = true
    }
    for (const name of changedConfigs.topics) {
      const topicId = image.topics.byName(name)?.topicId
      if (topicId === undefined || base.topics.byId(topicId) === undefined) continue
      for (let generation = firstLive(base, name); generation < firstLive(image, name); generation++) {
        this.#options.storage.markDeleted(topicId, generation)
        hasMarked = true
      }
    }
    if (!hasMarked && (this.#hasWork || !image.features.has(tieredStorageVersion.feature))) return
    this.#hasWork = true
    if (!this.#isSweepNear) this.#schedule(this.#options.delayMs, true)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedule(delayMs: number, isNear: boolean): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#isSweepNear = isNear
    this.#timer = this.#options.timers.set(Math.min(delayMs, maxTimerMs), () => void this.#sweep(delayMs))
  }

  async #sweep(pauseMs: number): Promise<void> {
    const { storage, logger } = this.#options
    this.#schedule(Math.min(2 * pauseMs, maxSweepPauseMs), false)
    try {
      if (this.#isSweeper()) await storage.emptyDeleted()
    } catch (error) {
      if (!this.#isStopped) logger.warn({ error: messageOf(error) }, 'objects of deleted topics not removed yet')
    }
  }

  /** The active controller's broker sweeps. A controller-only node has no store, so then the first live broker does. */
  #isSweeper(): boolean {
    const { coordination, brokerId } = this.#options
    const live = [...coordination.image.cluster.brokers()].filter(({ fenced }) => !fenced)
    const sweeper = live.find((broker) => broker.brokerId === coordination.state.controllerId) ?? live[0]
    return sweeper?.brokerId === brokerId
  }
}

/** The lowest generation of a topic whose objects are not deleted. */
function firstLive({ configs }: MetadataImage, topic: string): number {
  const own = configs.of('topic', topic)
  return tieringGenerationOf(own) + (isTieredTopic(own) ? 0 : 1)
}
