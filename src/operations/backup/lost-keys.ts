/**
 * Finds out whether a compacted partition has lost keys.
 *
 * A lost segment looks like a gap that compaction has left, and the partition's last batch is still there. Only the keys tell the
 * two apart: compaction leaves a record for each key that has a value. So before a backup stops using some of its slices, it looks
 * for their keys in the slices that take their place.
 */
import {
  BatchView,
  CorruptBatchError,
  crc32c,
  maxConsumedBatchBytes,
  openRecordBytes,
  readMarker,
  readRecords,
} from '../../foundation/protocol/index.ts'
import type { Archive } from './archive.ts'
import { coverOf, DamagedObjectError, type PartitionRange, type Slice } from './format/index.ts'

/** Of a partition with more keys, a random part is compared. That misses only a loss of very few of them. */
const maxKeys = 200_000

/** True if a key has a value in `before`, and no record in `after`. False also if some records cannot be read. */
export async function lacksKeys(
  archive: Archive,
  slices: readonly Slice[],
  before: PartitionRange,
  after: PartitionRange,
): Promise<boolean> {
  const live = new Set<number>()
  let sampleBits = 0
  const isSampled = (hash: number) => hash % 2 ** sampleBits === 0
  try {
    for await (const changes of committedKeys(archive, slices, before)) {
      for (const [hash, hasValue] of changes) {
        if (!hasValue) live.delete(hash)
        else if (isSampled(hash)) live.add(hash)
      }
      for (; live.size > maxKeys;) {
        sampleBits++
        for (const hash of live) if (!isSampled(hash)) live.delete(hash)
      }
    }
    for await (const changes of committedKeys(archive, slices, after)) {
      for (const hash of changes.keys()) live.delete(hash)
      if (live.size === 0) break
    }
  } catch (error) {
    if (error instanceof DamagedObjectError || error instanceof CorruptBatchError) return false
    throw error
  }
  return live.size > 0
}

/** For each batch or committed transaction: the hashes of its keys, and whether each has a value afterwards. */
async function* committedKeys(
  archive: Archive,
  slices: readonly Slice[],
  range: PartitionRange,
): AsyncGenerator<ReadonlyMap<number, boolean>> {
  const cover = coverOf(
    slices.filter(({ generation }) => generation === range.generation),
    range,
  )
  if (cover.gaps.length > 0) throw new DamagedObjectError('A slice is missing')
  const open = new Map<number, Map<number, boolean>>()
  let nextOffset = range.startOffset
  for (const slice of cover.slices) {
    const batches = await archive.readSlice(slice)
    const view = new BatchView(batches)
    for (let at = 0; at < batches.length; at += view.sizeBytes) {
      const { lastOffset, producerId, isControl, isTransactional } = view.moveTo(batches, at)
      if (lastOffset < nextOffset) continue
      nextOffset = lastOffset + 1
      const changes = (isTransactional ? open.get(producerId) : undefined) ?? new Map<number, boolean>()
      if (isControl) {
        open.delete(producerId)
        if (readMarker(view)?.result === 'commit') yield changes
        continue
      }
      for (const { key, value } of readRecords(view, openRecordBytes(view, maxConsumedBatchBytes)))
        if (key !== null) changes.set(crc32c(key) >>> 0, value !== null)
      if (isTransactional) open.set(producerId, changes)
      else yield changes
    }
  }
}
