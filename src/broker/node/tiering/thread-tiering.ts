import { isAbsolute, resolve } from 'node:path'
import type { Coordination } from '../../../control-plane/coordination/index.ts'
import { type MetadataDelta, type MetadataImage, storeIdOf } from '../../../control-plane/metadata/index.ts'
import { type BrokerCondition, UsageError } from '../../../foundation/base/index.ts'
import {
  type BrokerValues,
  ConfigError,
  type DynamicConfig,
  type ParsedConfig,
} from '../../../foundation/config/index.ts'
import {
  type HeapBudget,
  type ObjectStore,
  openObjectStore,
  type Platform,
  within,
} from '../../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import { createTieredStorage, type TieredStorage } from '../../../storage/tiered/index.ts'
import type { TieredReplicaInfo } from '../../api/index.ts'
import type { ReplicaManager } from '../../replication/index.ts'
import { logPlatformOf, type NodeTime, waitPlatformOf } from '../clock/node-time.ts'
import { DeletedGenerations } from './deleted-generations.ts'
import { TieringMetrics } from './metrics.ts'
import { StoreWatch } from './store-watch.ts'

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
  readonly heap: HeapBudget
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
  readonly #metrics: TieringMetrics
  #values: BrokerValues
  #replicas: Pick<ReplicaManager, 'hosted' | 'allHosted'> | undefined
  #storeId: string | undefined
  #deletions: DeletedGenerations | undefined
  #watch: StoreWatch | undefined

  /** Does not call the store: a broker must start while the store is away. Throws `ConfigError`. */
  static async open(options: TieringOptions): Promise<ThreadTiering> {
    const { config, platform, openTieredStore = (open) => open(platform.files) } = options
    const { remoteLogStorageUrl: url, remoteLogStorageEndpoint, remoteLogStorageRegion } = config.values
    const s3 = { endpoint: remoteLogStorageEndpoint || undefined, region: remoteLogStorageRegion || undefined }
    try {
      const store = await openTieredStore(async (files) => {
        await checkIsMeant(files, url!)
        return await openObjectStore({ ...platform, files }, url!, s3)
      })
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
    this.#metrics = new TieringMetrics(metrics, (topic, partition) => this.#infoOf(topic, partition))
    const values = () => this.#values
    const storeId = () => this.#storeId
    this.storage = createTieredStorage({
      platform: this.#platform,
      store,
      clusterId,
      metrics: this.#metrics,
      heap: options.heap,
      logger: options.logger.child({ part: 'tiered' }),
      settings: {
        taskIntervalMs: config.values.remoteLogManagerTaskIntervalMs,
        get storeId() {
          return storeId()
        },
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
    this.#storeId = storeIdOf(image)
    this.#watch?.onMetadata()
    this.#metrics.applyDelta(delta, image)
    this.#deletions?.applyDelta(delta, image)
  }

  /** Takes on the work that a broker does once, on its first thread. `replicas` has those of all threads. */
  serveBroker(
    coordination: Pick<Coordination, 'image' | 'state' | 'admin'>,
    replicas: () => Promise<readonly TieredReplicaInfo[]>,
  ): void {
    const { config, logger, metrics } = this.#options
    const { storage } = this
    const intervalMs = config.values.remoteLogManagerTaskIntervalMs
    const shared = { storage, coordination, brokerId: config.nodeId, logger }
    this.#watch = new StoreWatch({ ...shared, platform: this.#platform, replicas, intervalMs })
    const deletions = new DeletedGenerations({ ...shared, time: this.#platform, delayMs: intervalMs })
    this.#deletions = deletions
    metrics.reading('RemoteTopicDeleteOverdueMs', () => deletions.overdueMs)
    // Topics will be tiered without a request that could report the error.
    if (!config.values.remoteLogStorageNewTopics) return
    void this.accessError().then((error) => error && logger.error({ error }, 'tiered storage cannot be written'))
  }

  /** The broker goes on serving with a wrong store, and keeps its segments. */
  conditions(): BrokerCondition[] {
    const { wrongStore: message } = this.storage
    return message === undefined ? [] : [{ kind: 'wrong-store', message, isCritical: false }]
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
    this.#watch?.stop()
    return this.storage.close()
  }

  #infoOf(topic: string, partition: number): TieredReplicaInfo | undefined {
    const hosted = this.#replicas?.hosted(topic, partition)
    const replica = hosted?.partition
    const status = replica?.tiered?.status()
    if (hosted === undefined || replica === undefined || status === undefined) return undefined
    const { remoteSizeBytes: remoteSize, copyLagBytes, hole, missesUploads, error = '' } = status
    const { segmentBytes, remoteLogCopyDisable } = hosted.config
    const copiesAll = remoteLogCopyDisable || !this.#values.followerFetchLastTieredOffsetEnable
    const { sizeBytes } = replica.log
    const newReplicaSize = copiesAll ? sizeBytes : Math.min(sizeBytes, segmentBytes + copyLagBytes)
    const since = (timeMs: number | undefined) =>
      timeMs === undefined ? 0 : Math.max(0, Math.ceil(this.#platform.clock.now() - timeMs))
    return {
      topic,
      partition,
      isLeader: replica.isLeader,
      remoteSize,
      copyLagBytes,
      newReplicaSize,
      overdueMs: since(status.overdueSinceMs),
      deleteOverdueMs: since(status.deleteOverdueSinceMs),
      holeStartOffset: hole?.startOffset ?? -1,
      holeEndOffset: hole?.endOffset ?? -1,
      missesUploads,
      error,
    }
  }

  async #inTime<T>(call: Promise<T>): Promise<T> {
    const result = await within(this.#options.platform.timers, maxOperatorWaitMs, call)
    if (result === 'overdue') throw new Error(`${this.url} did not respond within ${maxOperatorWaitMs} ms`)
    return result
  }
}

/** `my-bucket/rookery` would become a directory on this broker's own disk. Throws `UsageError`. */
async function checkIsMeant(files: Platform['files'], url: string): Promise<void> {
  if (isAbsolute(url) || /^(?:\.\.?[/\\]|[a-z][\w+.-]+:\/)/i.test(url)) return
  if ((await files.stat(resolve(url)))?.kind === 'directory') return
  throw new UsageError(
    `There is no directory ${url}: expected s3://${url} for a bucket, or ./${url} for a new directory`,
  )
}
