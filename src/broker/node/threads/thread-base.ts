import type { DynamicConfig, ParsedConfig } from '../../../foundation/config/index.ts'
import type { HeapBudget, Platform } from '../../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import { FlushScheduler, HandlePool, type LogManagerOptions } from '../../../storage/log/index.ts'
import { NodeClock } from '../clock/node-clock.ts'
import { logPlatformOf, type NodeTime } from '../clock/node-time.ts'
import type { ThreadTiering, TieringOptions } from '../tiering/thread-tiering.ts'
import { openTiering } from '../tiering/tiering-loading.ts'

interface ThreadBaseOptions extends Pick<TieringOptions, 'openTieredStore'> {
  readonly config: ParsedConfig
  readonly dynamicConfig: DynamicConfig
  /** The machine's platform, with its own clock. */
  readonly platform: Platform
  readonly time?: NodeTime | undefined
  readonly logger: Logger
  readonly metrics: Metrics
  /** The node's data threads, including the first. */
  readonly threadCount: number
  /** This thread's share of libuv's pool. */
  readonly maxConcurrentSyncs: number
  /** See `createDiskTable`. */
  readonly diskTable: Float64Array
}

/**
 * The clock and the storage of one thread, which exist before it has replicas. The first thread and each data thread
 * build them here. `assembleThread` adds the parts that serve requests.
 */
export class ThreadBase {
  readonly clock: NodeClock
  /** The machine's platform, with `clock`. */
  readonly platform: Platform
  readonly scheduler: FlushScheduler
  readonly #options: ThreadBaseOptions

  constructor(options: ThreadBaseOptions) {
    const { platform, config, maxConcurrentSyncs } = options
    this.#options = options
    this.clock = new NodeClock(platform.clock, config.isAlone)
    this.platform = { ...platform, clock: this.clock }
    this.scheduler = new FlushScheduler({ maxConcurrent: maxConcurrentSyncs, clock: platform.clock })
  }

  /** The options of the thread's `LogManager`. The caller adds its claims on the directories, and the check of schemas. */
  logOptions(heap: HeapBudget, handleLimits: ConstructorParameters<typeof HandlePool>[1]): LogManagerOptions {
    const { config, time, logger, metrics, diskTable } = this.#options
    const { platform, scheduler } = this
    const handles = new HandlePool(platform.files, handleLimits)
    const retentionTimers = time?.rules.timers
    return {
      platform: logPlatformOf(platform, time),
      retentionTimers,
      config,
      logger,
      metrics,
      heap,
      scheduler,
      diskTable,
      handles,
    }
  }

  /** See `openTiering`. */
  openTiering(heap: HeapBudget, clusterId: string): Promise<ThreadTiering | undefined> {
    return openTiering({ ...this.#options, platform: this.platform, heap, clusterId })
  }
}
