/** Finds a backup in a store, and the slices of each of its partitions. */

import { forEachBounded, type Offset, UsageError } from '../../base/index.ts'
import { type Place, placeName } from '../../client/index.ts'
import type { ObjectStore } from '../../platform/index.ts'
import { selectorOf } from '../mirror/source-topics.ts'
import {
  ArchiveError,
  batchesOfSlice,
  decodeSnapshot,
  type Inventory,
  inventoryOf,
  type Slice,
  type Snapshot,
  type SnapshotTopic,
  slicesFrom,
} from './format/index.ts'

export interface BackupSelection {
  readonly store: ObjectStore
  /** Needed if the store has backups of several clusters. */
  readonly clusterId?: string | undefined
  /** Names or patterns; all topics if empty. */
  readonly topics: readonly string[]
  /** The newest snapshot up to this time is used. */
  readonly untilMs?: number | undefined
}

export interface StoredPartition extends Place {
  readonly startOffset: Offset
  readonly slices: readonly Slice[]
}

export interface StoredBackup {
  readonly snapshot: Snapshot
  readonly topics: readonly SnapshotTopic[]
  readonly partitions: readonly StoredPartition[]
  /** One sentence for each partition that lacks a slice. */
  readonly holes: readonly string[]
}

export async function readInventory(store: ObjectStore, clusterId: string): Promise<Inventory> {
  return inventoryOf(clusterId, await store.list(`${clusterId}/`))
}

export async function readSnapshot(store: ObjectStore, key: string): Promise<Snapshot> {
  return decodeSnapshot(key, await required(store, key))
}

export async function readSlice(store: ObjectStore, { key }: Slice): Promise<Buffer> {
  return batchesOfSlice(key, await required(store, key))
}

async function required(store: ObjectStore, key: string): Promise<Buffer> {
  const content = await store.get(key)
  if (content === undefined) throw new ArchiveError(`${key} was deleted meanwhile`)
  return content
}

/** Throws `ArchiveError`, and `UsageError` for a selection that the backup cannot meet. */
export async function findBackup(selection: BackupSelection): Promise<StoredBackup> {
  const { store, topics: patterns, untilMs = Number.POSITIVE_INFINITY } = selection
  const inventory = await readInventory(store, await clusterIdIn(selection))
  // The first snapshot has earlier records too.
  const { key } = inventory.snapshots.findLast(({ timeMs }) => timeMs <= untilMs) ?? inventory.snapshots[0]!
  const snapshot = await readSnapshot(store, key)
  const isSelected = patterns.length === 0 ? () => true : selectorOf(patterns)
  const topics = snapshot.topics.filter(({ name }) => isSelected(name))
  const unknown = patterns.find((pattern) => !topics.some(({ name }) => selectorOf([pattern])(name)))
  if (unknown !== undefined) {
    const time = new Date(snapshot.timeMs).toISOString()
    throw new UsageError(`The backup of ${time} has no topic ${unknown}. For a deleted topic, give an earlier --until`)
  }
  const holes: string[] = []
  const partitions = topics.flatMap(({ name: topic, topicId, partitions: known }) =>
    known.map(({ generation, startOffset, endOffset }, partition): StoredPartition => {
      const slices = slicesFrom(inventory.of(topicId, partition), generation, startOffset)
      const covered = slices.at(-1)?.endOffset ?? startOffset
      if (covered < endOffset) {
        const directory = `${snapshot.clusterId}/${topicId}/${partition}/${generation}/`
        holes.push(
          `The backup of ${placeName({ topic, partition })} is incomplete: no slice in ${directory} has offset ${covered}`,
        )
      }
      return { topic, partition, startOffset, slices }
    }),
  )
  return { snapshot, topics, partitions, holes }
}

async function clusterIdIn({ store, clusterId }: BackupSelection): Promise<string> {
  const finished: string[] = []
  for (const id of await store.listTop()) {
    if (inventoryOf(id, await store.list(`${id}/cluster/`)).snapshots.length > 0) finished.push(id)
  }
  if (finished.length === 0)
    throw new ArchiveError(`${store.url} has no finished backup. Give the location of \`rookery backup --to\``)
  if (clusterId === undefined ? finished.length === 1 : finished.includes(clusterId)) return clusterId ?? finished[0]!
  throw new UsageError(`${store.url} has backups of the clusters ${finished.join(', ')}. Choose one with --cluster-id`)
}

/** Calls that keep at most about 32 MiB in memory. */
export function concurrencyFor(slices: readonly Slice[]): number {
  const largest = slices.reduce((max, { sizeBytes }) => Math.max(max, sizeBytes), 1)
  return Math.max(2, Math.min(32, Math.floor((32 * 1024 * 1024) / largest)))
}

export interface Verification {
  readonly clusterId: string
  readonly timeMs: number
  readonly topics: number
  readonly slices: number
  readonly bytes: number
  /** Sentences. Empty for a backup that can be restored. */
  readonly problems: readonly string[]
}

/** Reads every slice that a restore would use. */
export async function verifyBackup(
  store: ObjectStore,
  { snapshot, topics, partitions, holes }: StoredBackup,
  onProgress?: (doneBytes: number, totalBytes: number) => void,
): Promise<Verification> {
  const slices = partitions.flatMap((partition) => partition.slices)
  const bytes = slices.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  const damages: string[] = []
  let doneBytes = 0
  await forEachBounded(slices, concurrencyFor(slices), async (slice) => {
    try {
      await readSlice(store, slice)
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error
      damages.push(error.message)
    }
    doneBytes += slice.sizeBytes
    onProgress?.(doneBytes, bytes)
  })
  const { clusterId, timeMs } = snapshot
  return {
    clusterId,
    timeMs,
    topics: topics.length,
    slices: slices.length,
    bytes,
    problems: [...holes, ...damages.sort()],
  }
}
