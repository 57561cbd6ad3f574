import { forEachBounded, isUuid, Slots } from '../../foundation/base/index.ts'
import { ByteLimiter, type ObjectStore } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import { DeletionMarks } from './deletion-marks.ts'
import { DownloadCache } from './download-cache.ts'
import type { TieredEnvironment } from './environment.ts'
import { storeError } from './errors.ts'
import { rootOf } from './keys.ts'
import type { TieredMetrics, TieredPartition, TieredSettings, TieredStorage } from './service.ts'
import { maxSliceBytes } from './slices/index.ts'
import { StoreMarker } from './store-marker.ts'
import { TimedStore } from './timed-store.ts'
import { UploadedPartition } from './uploaded-partition.ts'

const mebibyte = 1024 * 1024

export interface TieredStorageOptions {
  readonly platform: TieredEnvironment['platform']
  /** `close` closes it. */
  readonly store: ObjectStore
  readonly clusterId: string
  readonly settings: TieredSettings
  readonly metrics: TieredMetrics
  readonly logger: Logger
  readonly heap?: TieredEnvironment['heap']
}

/** Creates the tiered storage of one thread. */
export function createTieredStorage(options: TieredStorageOptions): TieredStorage {
  const { platform, settings, metrics, logger, heap } = options
  const { sliceBytes = maxSliceBytes, blockBytes = mebibyte, cacheBytes = 32 * mebibyte } = settings
  const store = new TimedStore(options.store, platform.timers)
  const root = rootOf(options.clusterId)
  const marker = new StoreMarker(store, root, () => settings.storeId)
  const environment: TieredEnvironment = {
    ...{ platform, settings, metrics, logger, heap, sliceBytes, blockBytes },
    store,
    root,
    marker,
    startedMs: platform.clock.monotonic(),
    tables: new DownloadCache(platform, cacheBytes / 8),
    blocks: new DownloadCache(platform, cacheBytes - cacheBytes / 8),
    uploads: new Slots(2),
    tableDownloads: new Slots(16),
    chores: new Slots(8),
    copyThrottle: new ByteLimiter(platform, () => settings.copyMaxBytesPerSecond),
    fetchThrottle: new ByteLimiter(platform, () => settings.fetchMaxBytesPerSecond),
  }
  const closing = new AbortController()
  const marks = new DeletionMarks(environment)
  const partitions = new Set<TieredPartition>()
  return {
    open(replica) {
      const partition: TieredPartition = new UploadedPartition(environment, replica, () => partitions.delete(partition))
      partitions.add(partition)
      if (closing.signal.aborted) partition.close()
      return partition
    },
    emptyDeleted: (deletions) => marks.empty(deletions),
    markStore: (id) => marker.write(id),
    hasMarker: (id) => marker.has(id),
    checkStore: () => marker.check(),
    get wrongStore() {
      return marker.problem
    },
    get keepsDeleted() {
      return store.keepsDeleted
    },
    checkAccess: () => checkAccess(environment),
    storedTopicIds: () => storedTopicIds(environment),
    async close() {
      closing.abort()
      for (const partition of partitions) partition.close()
      environment.store.close()
    },
  }
}

async function checkAccess({ store, root, marker, platform }: TieredEnvironment): Promise<void> {
  await marker.check()
  const prefix = `${root}/check/`
  const content = Buffer.from(platform.random.uuid())
  const key = `${prefix}${content}`
  await store.put(key, [content])
  const read = async () => {
    const found = await store.get(key, { start: 1, end: content.length })
    if (!found?.equals(content.subarray(1)))
      throw storeError(`Cannot read ${store.url}: It does not return what was written`)
    if (!(await store.hasObjects(prefix)))
      throw storeError(`Cannot list ${store.url}: It does not show what was written`)
  }
  await read().catch(async (error) => {
    await store.delete(key).catch(() => undefined)
    throw error
  })
  await store.delete(key)
}

async function storedTopicIds({ store, root }: TieredEnvironment): Promise<readonly string[]> {
  const found: string[] = []
  // A directory stays when its last file is deleted.
  await forEachBounded((await store.directories(`${root}/`)).filter(isUuid), 8, async (topicId) => {
    if (await store.hasObjects(`${root}/${topicId}/`)) found.push(topicId)
  })
  return found.sort()
}
