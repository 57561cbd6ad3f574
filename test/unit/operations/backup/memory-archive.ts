/** A backup in memory that a test fills by hand. */
import { ObjectStoreError } from '../../../../src/foundation/platform/index.ts'
import { buildBatch } from '../../../../src/foundation/protocol/index.ts'
import { Archive } from '../../../../src/operations/backup/archive.ts'
import { unreadParts } from '../../../../src/operations/backup/cluster-parts.ts'
import {
  encodeSnapshot,
  footerOf,
  type Snapshot,
  type SnapshotTopic,
  sliceKey,
  snapshotKey,
} from '../../../../src/operations/backup/format/index.ts'
import type { RetryingStore } from '../../../../src/operations/backup/retrying-store.ts'

export const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
export const refusal = new ObjectStoreError('Access denied', { retriable: false })
export const outage = new ObjectStoreError('No response', { retriable: true })
export const bug = new TypeError('A bug')

/** A topic with a partition for each of `endOffsets`. */
export function topicAt(timeMs: number, endOffsets: readonly number[], more?: Partial<SnapshotTopic>): SnapshotTopic {
  const partitions = endOffsets.map((endOffset) => ({ generation: 0, startOffset: 0, endOffset }))
  return { name: 'orders', topicId, timeMs, settings: {}, partitions, ...more }
}

export function snapshotAt(timeMs: number, more?: Partial<Snapshot>): Snapshot {
  const lists = { previous: [], topics: [], deletedTopics: [], unsavedTopics: [], witnessIds: [] }
  return { ...unreadParts, ...lists, clusterId: 'shop', timeMs, finishedMs: timeMs, keep: null, keptFromMs: 0, ...more }
}

/** A test makes the store fail by replacing its methods. */
export function memoryArchive() {
  const objects = new Map<string, Buffer>()
  const store: RetryingStore = {
    url: 'memory',
    hasAbandonedCalls: false,
    put: async (key, chunks) => void objects.set(key, Buffer.concat(chunks)),
    get: async (key, range) => objects.get(key) && Buffer.from(objects.get(key)!.subarray(range?.start, range?.end)),
    list: async (prefix) =>
      [...objects].flatMap(([key, { length }]) =>
        key.startsWith(prefix) ? { key, sizeBytes: length, modifiedMs: 0 } : [],
      ),
    listTop: async () => [...new Set([...objects.keys()].map((key) => key.split('/')[0]!))],
    delete: async (key) => void objects.delete(key),
    close: () => undefined,
  }
  return {
    objects,
    store,
    archive: new Archive(store, 'shop'),
    damage: (key: string) => void objects.set(key, Buffer.from('damaged')),
    /** Returns its key. */
    addSnapshot(timeMs: number, more?: Partial<Snapshot>, selectionId = ''): string {
      const key = snapshotKey('shop', timeMs, selectionId)
      objects.set(key, encodeSnapshot(snapshotAt(timeMs, more)))
      return key
    },
    /** Adds a slice with one record, and returns its key. */
    addSlice({
      offset = 0,
      partition = 0,
      generation = 0,
      timestamp = 1,
      key = 'a',
      isTombstone = false,
    } = {}): string {
      const batch = buildBatch({
        records: [{ timestamp, key: Buffer.from(key), value: isTombstone ? null : Buffer.from('value') }],
      })
      batch.writeBigInt64BE(BigInt(offset))
      const offsets = { firstOffset: offset, endOffset: offset + 1 }
      const name = sliceKey('shop', {
        topicId,
        partition,
        generation,
        ...offsets,
        leaderEpoch: 0,
        maxTimestamp: timestamp,
      })
      objects.set(name, Buffer.concat([batch, footerOf([batch], 0)]))
      return name
    },
  }
}
