import type { TieredReplicaInfo } from '../../api/index.ts'
import { UsageError } from '../../base/index.ts'
import { type BrokerValues, ConfigError, type DynamicConfig, type ParsedConfig } from '../../config/index.ts'
import type { Coordination } from '../../control-plane/index.ts'
import type { MetadataDelta, MetadataImage } from '../../metadata/index.ts'
import { type ObjectStore, openObjectStore, type Platform, within } from '../../platform/index.ts'
import type { ReplicaManager } from '../../replication/index.ts'
import type { Logger, Metrics } from '../../telemetry/index.ts'
import { createTieredStorage, type TieredStorage } from '../../tiered/index.ts'
import { logPlatformOf, type NodeTime, waitPlatformOf } from '../node-time.ts'
import { DeletedGenerations } from './deleted-generations.ts'
import { TieringProbe } from './probe.ts'

/** Replaces the store of `remote.log.storage.url`. `open` opens that store, with a directory in the given files. */
export type OpenTieredStore = (open: (files: Platform['files']) => Promise<ObjectStore>) => Promise<ObjectStore>

export interface TieringOptions {
  readonly config: ParsedConfig
  readonly dynamicConfig: DynamicConfig
  readonly clusterId: string
  readonly platform: Platform
  readonly time?: NodeTime | undefined
  readonly logger: Logger
  readonly metrics: Metrics
  /** The data threads share the broker's limits of bytes per second. */
  readonly threadCount: number
  readonly openTieredStore?: OpenTieredStore | undefined
}

/** An operator waits for these calls, so they must end before the client's own timeout. */
const maxOperatorWaitMs = 8000

/** The tiered storage of one data thread, with its settings and metrics. */
export class ThreadTiering {
  readonly storage: TieredStorage
  /** It holds no secret. */
  readonly url: string
  readonly #options: TieringOptions
  /** With the time that `storage` has. */
  readonly #platform: Platform
  readonly #probe: TieringProbe
  #values: BrokerValues
  #replicas: Pick<ReplicaManager, 'hosted' | 'allHosted'> | undefined
  #deletions: DeletedGenerations | undefined

  /** Does not call the store: a broker must start while the store is away. Throws `ConfigError`. */
  static async open(options: TieringOptions): Promise<ThreadTiering> {
    const { config, platform, openTieredStore = (open) => open(platform.files) } = options
    const { remoteLogStorageUrl: url, remoteLogStorageEndpoint, remoteLogStorageRegion } = config.values
    const s3 = { endpoint: remoteLogStorageEndpoint || undefined, region: remoteLogStorageRegion || undefined }
    try {
      const store = await openTieredStore((files) => openObjectStore({ ...platform, files }, url!, s3))
      return new ThreadTiering(options, store)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      throw new ConfigError([{ key: 'remote.log.storage.url', message: `remote.log.storage.url: ${error.message}` }])
    }
  }

  private constructor(options: TieringOptions, store: ObjectStore) {
    const { config, clusterId, time, metrics, threadCount } = options
    this.url = store.url
    this.#options = options
    this.#values = config.values
    // Records age by the clock of retention. Retries and timeouts must run even if a test holds that clock still.
    this.#platform = logPlatformOf(waitPlatformOf(options.platform, time), time)
    this.#probe = new TieringProbe(metrics, (topic, partition) => this.#infoOf(topic, partition))
    const values = () => this.#values
    this.storage = createTieredStorage({
      platform: this.#platform,
      store,
      clusterId,
      probe: this.#probe,
      logger: options.logger.child({ part: 'tiered' }),
      settings: {
        taskIntervalMs: config.values.remoteLogManagerTaskIntervalMs,
        get copyIntervalMs() {
          return values().remoteLogCopyIntervalMs
        },
        get copyMaxBytesPerSecond() {
          return values().remoteLogManagerCopyMaxBytesPerSecond / threadCount
        },
        get fetchMaxBytesPerSecond() {
          return values().remoteLogManagerFetchMaxBytesPerSecond / threadCount
        },
        get listOffsetsTimeoutMs() {
          return values().remoteListOffsetsRequestTimeoutMs
        },
      },
    })
  }

  /** Call it for each change of the metadata, with the replicas of this thread. */
  applyDelta(delta: MetadataDelta, image: MetadataImage, replicas: Pick<ReplicaManager, 'hosted' | 'allHosted'>): void {
    this.#replicas = replicas
    this.#values = this.#options.dynamicConfig.at(image.configs).values
    this.#probe.applyDelta(delta, image)
    this.#deletions?.applyDelta(delta, image)
  }

  /** Takes on the work that a broker does once, on its first thread. */
  serveBroker(coordination: Pick<Coordination, 'image' | 'state'>): void {
    const { config, logger } = this.#options
    this.#deletions = new DeletedGenerations({
      storage: this.storage,
      coordination,
      brokerId: config.nodeId,
      timers: this.#platform.timers,
      delayMs: config.values.remoteLogManagerTaskIntervalMs,
      logger,
    })
    // Topics will be tiered without a request that could report the error.
    if (!config.values.remoteLogStorageNewTopics) return
    void this.accessError().then((error) => error && logger.error({ error }, 'tiered storage cannot be written'))
  }

  describeReplicas(): TieredReplicaInfo[] {
    const hosted = this.#replicas?.allHosted() ?? []
    return hosted.flatMap(({ topic, image, config }) =>
      config.remoteStorageEnable ? (this.#infoOf(topic, image.partition) ?? []) : [],
    )
  }

  /** The reason why the store cannot be written, read and deleted from, if any. */
  accessError(): Promise<string | undefined> {
    return this.#inTime(this.storage.checkAccess()).then(
      () => undefined,
      (error: Error) => error.message,
    )
  }

  storedTopicIds(): Promise<readonly string[]> {
    return this.#inTime(this.storage.storedTopicIds())
  }

  close(): Promise<void> {
    this.#deletions?.stop()
    return this.storage.close()
  }

  #infoOf(topic: string, partition: number): TieredReplicaInfo | undefined {
    const hosted = this.#replicas?.hosted(topic, partition)
    const replica = hosted?.partition
    const status = replica?.tiered?.status()
    if (hosted === undefined || replica === undefined || status === undefined) return undefined
    const { remoteSizeBytes: remoteSize, copyLagBytes, overdueSinceMs, error = '' } = status
    const { segmentBytes, remoteLogCopyDisable } = hosted.config
    const copiesAll = remoteLogCopyDisable || !this.#values.followerFetchLastTieredOffsetEnable
    const { sizeBytes } = replica.log
    const newReplicaSize = copiesAll ? sizeBytes : Math.min(sizeBytes, segmentBytes + copyLagBytes)
    const overdueMs = overdueSinceMs === undefined ? 0 : Math.ceil(this.#platform.clock.now() - overdueSinceMs)
    return { topic, partition, isLeader: replica.isLeader, remoteSize, copyLagBytes, newReplicaSize, overdueMs, error }
  }

  async #inTime<T>(call: Promise<T>): Promise<T> {
    const result = await within(this.#options.platform.timers, maxOperatorWaitMs, call)
    if (result === 'overdue') throw new Error(`${this.url} did not respond within ${maxOperatorWaitMs} ms`)
    return result
  }
}
