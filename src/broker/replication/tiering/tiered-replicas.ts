import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, partitionName } from '../../../foundation/base/index.ts'
import type { BrokerValues, TopicConfig } from '../../../foundation/config/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { TieredStorage } from '../../../storage/tiered/index.ts'
import { type Found, Partition } from '../partition.ts'
import type { TierOutcome } from '../service.ts'
import { ReplicaTiering } from './replica-tiering.ts'

export interface TieringOptions {
  /** Without it, the logs of tiered topics keep all their segments, and reads below their local start fail. */
  readonly tieredStorage?: TieredStorage | undefined
  /** The broker's settings now. */
  readonly brokerValues?: (() => Pick<BrokerValues, 'followerFetchLastTieredOffsetEnable'>) | undefined
}

interface TieredReplicasOptions extends TieringOptions {
  readonly platform: Platform
  readonly logger: Logger
  readonly localId: BrokerId
  readonly logs: { isInDoubt?(topic: string, partition: number): boolean }
  image(): MetadataImage | undefined
}

interface Hosted {
  readonly config: TopicConfig
}

/** Opens and closes `Partition.tiered` as the settings of its topic change. */
export class TieredReplicas {
  readonly #options: TieredReplicasOptions

  constructor(options: TieredReplicasOptions) {
    this.#options = options
  }

  /** `applyRole` applies the replica's metadata again. It is never called for a new partition before this returns. */
  configure(partition: Partition, hosted: Hosted, applyRole: () => void): void {
    const { remoteStorageEnable, tieringGeneration } = hosted.config
    const { log } = partition
    const isCurrent = (generation: number) => remoteStorageEnable && generation === tieringGeneration
    const isJustOpened = partition.leaderEpoch < 0
    const stored = isJustOpened && log.localStartOffset > log.logStartOffset ? log.tiering.generation : undefined
    // This replica was down when its generation ended.
    if (stored !== undefined && stored <= tieringGeneration && !isCurrent(stored))
      partition.tiered ??= this.#open(partition, hosted, stored, applyRole)
    const { tiered } = partition
    const replace = () => this.#replace(partition, hosted, applyRole)
    if (tiered === undefined) replace()
    else if (isCurrent(tiered.generation)) tiered.remote.wake()
    else tiered.end(replace)
  }

  #replace(partition: Partition, hosted: Hosted, applyRole: () => void): void {
    const { remoteStorageEnable, tieringGeneration } = hosted.config
    const { tiered: before, log } = partition
    before?.close()
    partition.tiered = remoteStorageEnable ? this.#open(partition, hosted, tieringGeneration, applyRole) : undefined
    if (!remoteStorageEnable && (before !== undefined || log.localStartOffset > log.logStartOffset)) {
      // A log that fails reports that itself.
      log.tiering.detachRemote(tieringGeneration).catch(() => {})
    }
    // A new leader may have been waiting for the store.
    if (before !== undefined) queueMicrotask(applyRole)
  }

  /** Undefined without a store. */
  #open(partition: Partition, hosted: Hosted, generation: number, onChanged: () => void): ReplicaTiering | undefined {
    const { tieredStorage: storage, platform, logger, localId, logs, brokerValues, image } = this.#options
    if (storage === undefined) return undefined
    return new ReplicaTiering({
      ...{ partition, storage, generation, localId, timers: platform.timers, clock: platform.clock, onChanged },
      logger: logger.child({ partition: partitionName(partition.topic, partition.partition) }),
      config: () => hosted.config,
      startsAtLastState: () => brokerValues?.().followerFetchLastTieredOffsetEnable ?? true,
      isAlive: (replica) => image()?.cluster.broker(replica)?.fenced === false,
      isInDoubt: () => logs.isInDoubt?.(partition.topic, partition.partition) ?? false,
    })
  }
}

/** See `ReplicaService.tier`. */
export async function tierReplica(found: Found): Promise<TierOutcome> {
  const partition = await found
  if (!(partition instanceof Partition)) return partition
  const { tiered, log } = partition
  const refused = partition.checkReplica(-1)
  if (refused !== undefined) return refused
  if (tiered === undefined) return { ok: false, reason: 'not-tiered' }
  try {
    await log.tiering.removeUploaded()
    await tiered.remote.catchUp()
    await log.tiering.removeUploaded()
  } catch (error) {
    return partition.refusalOf(error)
  }
  return { ok: true, localStartOffset: log.localStartOffset, logEndOffset: log.logEndOffset }
}
