import type { Slots } from '../../foundation/base/index.ts'
import type { ByteLimiter, HeapBudget, Platform } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import type { DownloadCache } from './download-cache.ts'
import type { TieredMetrics, TieredSettings } from './service.ts'
import type { SliceTable } from './slice-file.ts'
import type { StoreMarker } from './store-marker.ts'
import type { TimedStore } from './timed-store.ts'

export interface CachedTable extends SliceTable {
  /** The whole slice, if the download of its table has included it. */
  readonly content: Buffer | undefined
  readonly byteLength: number
}

/** The parts that all partitions of a thread share. */
export interface TieredEnvironment {
  readonly platform: Pick<Platform, 'clock' | 'timers' | 'random' | 'offload'>
  readonly store: TimedStore
  /** `tiered/<cluster id>` */
  readonly root: string
  readonly marker: StoreMarker
  /** The monotonic time of this thread's start. The broker has since read all metadata that is older. */
  readonly startedMs: number
  readonly settings: TieredSettings
  readonly sliceBytes: number
  readonly blockBytes: number
  readonly metrics: TieredMetrics
  readonly logger: Logger
  readonly heap?: HeapBudget | undefined
  /** Tables have their own cache: a block that waits for room must not push out the table that it needs. */
  readonly tables: DownloadCache<CachedTable>
  readonly blocks: DownloadCache<Buffer>
  /** An upload holds its slice in memory. */
  readonly uploads: Slots
  /** A fetch of many partitions needs a table for each. Its first block must not wait behind all of them. */
  readonly tableDownloads: Slots
  /** Listings and deletions that nobody waits for. */
  readonly chores: Slots
  readonly copyThrottle: ByteLimiter
  readonly fetchThrottle: ByteLimiter
}
