/** Finds out how far a stopped node's partitions reach, for the plan of a rescue. Only reads. */
import { resolve } from 'node:path'
import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { forEachBounded, messageOf, type Offset, partitionName } from '../../../foundation/base/index.ts'
import { hasTieredStorage, isTieredTopic, tieringGenerationOf } from '../../../foundation/config/index.ts'
import {
  type ObjectStore,
  openObjectStore,
  type StoredObject,
  type Timers,
} from '../../../foundation/platform/index.ts'
import { BatchView, checkBatch } from '../../../foundation/protocol/index.ts'
import { openStoredLogs, type ReadableLog } from '../../../storage/log/index.ts'
import { PartitionKeys, rootOf } from '../../../storage/tiered/index.ts'
import type { RescueEnvironment } from './stopped-node.ts'

export interface StoredRecords {
  /** The newest timestamp at the end of a partition. Null if the node has no records. */
  readonly lastRecordTimestamp: number | null
  /** The offsets that the bucket has beyond the end of this node's replica. `endOffset` is exclusive. */
  readonly onlyInBucket: { readonly partition: string; readonly startOffset: Offset; readonly endOffset: Offset }[]
  /** The directories and stores that could not be read, with the reason. They don't prevent a rescue. */
  readonly unread: string[]
}

const chunkBytes = 1024 * 1024
/** A longer batch has a damaged length. */
const maxBatchBytes = 128 * chunkBytes
const maxConcurrentReads = 16
const pageTimeoutMs = 10_000

/** `epochsAhead` is the most by which a log's leader epoch exceeds that in `image`, as after an earlier rescue. */
export async function inspectRecords(
  environment: RescueEnvironment,
  image: MetadataImage,
): Promise<StoredRecords & { readonly epochsAhead: number }> {
  const { config, platform } = environment
  const endOffsets = new Map<string, Offset>()
  const unread: string[] = []
  let [lastMs, epochsAhead] = [-1, 0]
  const inspect = async (log: ReadableLog) => {
    const topic = image.topics.byName(log.topic)
    const partition = topic?.topicId === log.topicId ? topic.partitions[log.partition] : undefined
    if (partition === undefined || log.kind !== 'log') return
    epochsAhead = Math.max(epochsAhead, (log.epochs.at(-1)?.epoch ?? 0) - partition.leaderEpoch)
    if (log.reason !== '') return
    const { endOffset, timestamp } = await endOf(log)
    endOffsets.set(partitionName(log), endOffset)
    lastMs = Math.max(lastMs, timestamp)
  }
  for (const directory of config.logDirs) {
    await openStoredLogs(platform.files, resolve(directory))
      .then((logs) => forEachBounded(logs, maxConcurrentReads, inspect))
      .catch((error: unknown) => unread.push(`${directory} (${messageOf(error)})`))
  }
  const onlyInBucket = await findInBucket(environment, image, endOffsets).catch((error: unknown) => {
    unread.push(`the bucket (${messageOf(error)})`)
    return []
  })
  return { lastRecordTimestamp: lastMs < 0 ? null : lastMs, onlyInBucket, unread, epochsAhead }
}

/** Reads the last segment that has batches, up to any damage. */
async function endOf(log: ReadableLog): Promise<{ endOffset: Offset; timestamp: number }> {
  const end = { endOffset: log.segments.at(-1)?.baseOffset ?? 0, timestamp: -1 }
  const segment = log.segments.findLast(({ sizeBytes }) => sizeBytes > 0)
  if (segment === undefined) return end
  let position = segment === log.segments.at(-1) ? log.tailPosition : 0
  for (let sizeBytes = chunkBytes; sizeBytes <= maxBatchBytes;) {
    const bytes = await log.read(segment, position, sizeBytes)
    let at = 0
    while (checkBatch(bytes, at, bytes.length) === 'ok') {
      const batch = new BatchView(bytes, at)
      end.endOffset = Math.max(end.endOffset, batch.lastOffset + 1)
      end.timestamp = Math.max(end.timestamp, batch.maxTimestamp)
      at += batch.sizeBytes
    }
    if (bytes.length < sizeBytes || checkBatch(bytes, at, bytes.length) !== 'truncated') break
    if (at === 0) sizeBytes *= 2
    position += at
  }
  return end
}

async function findInBucket(
  { config: { values }, platform }: RescueEnvironment,
  { topics, configs, clusterId }: MetadataImage,
  endOffsets: ReadonlyMap<string, Offset>,
): Promise<StoredRecords['onlyInBucket']> {
  const tiered = [...topics.all()].filter(({ name }) => isTieredTopic(configs.of('topic', name)))
  if (tiered.length === 0 || !hasTieredStorage(values)) return []
  const s3 = {
    endpoint: values.remoteLogStorageEndpoint || undefined,
    region: values.remoteLogStorageRegion || undefined,
  }
  const store = await openObjectStore(platform, values.remoteLogStorageUrl!, s3)
  const found: StoredRecords['onlyInBucket'] = []
  const topicPartitions = tiered.flatMap(({ name, topicId, partitions }) =>
    partitions.map(({ partition }) => ({ name, topicId, partition })),
  )
  await forEachBounded(topicPartitions, maxConcurrentReads, async ({ name, topicId, partition }) => {
    const keys = new PartitionKeys(
      rootOf(clusterId),
      topicId,
      partition,
      tieringGenerationOf(configs.of('topic', name)),
    )
    const { firstOffset, endOffset } = await uploadedRange(store, keys, platform.timers)
    const startOffset = Math.max(endOffsets.get(partitionName(name, partition)) ?? 0, firstOffset)
    if (endOffset > startOffset) found.push({ partition: partitionName(name, partition), startOffset, endOffset })
  }).finally(() => store.close())
  return found.sort((a, b) => a.partition.localeCompare(b.partition))
}

/** Keeps no page, because a partition may have very many slices. Without any, the range is empty. */
async function uploadedRange(
  store: ObjectStore,
  keys: PartitionKeys,
  timers: Timers,
): Promise<{ firstOffset: Offset; endOffset: Offset }> {
  const range = { firstOffset: Number.POSITIVE_INFINITY, endOffset: 0 }
  const overdue = new AbortController()
  const startTimer = () => timers.set(pageTimeoutMs, () => overdue.abort())
  let timer = startTimer()
  const onPage = (objects: readonly StoredObject[]) => {
    timer.cancel()
    timer = startTimer()
    for (const slice of objects.map((each) => keys.objectOf(each))) {
      if (slice?.kind !== 'slice') continue
      range.firstOffset = Math.min(range.firstOffset, slice.firstOffset)
      range.endOffset = Math.max(range.endOffset, slice.endOffset)
    }
  }
  await store
    .list(keys.prefix, { onPage }, overdue.signal)
    .then(onPage, (error: unknown) => {
      // The store's error would name its own, longer limit.
      throw overdue.signal.aborted ? new Error(`${store.url} did not respond within ${pageTimeoutMs / 1000} s`) : error
    })
    .finally(() => timer.cancel())
  return range
}
