/** Writes the slices of a backup to the partitions of the target. */
import { forEachBounded, freeBuffer, type Offset, partitionName, type TopicPartition } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import type { TargetLog } from '../copy/index.ts'
import { endOffsets, MirrorError, noBytes, PartitionWriter } from '../copy/index.ts'
import type { Archive } from './archive.ts'
import { isSurelyBefore, prefixUntil } from './slice-prefix.ts'
import { bytesOf, concurrencyFor, type StoredPartition } from './stored-backup.ts'

export interface RestoredPartition extends TopicPartition {
  readonly startOffset: Offset
  readonly endOffset: Offset
  /** The newest timestamp of its records; null without any. */
  readonly lastTimeMs: number | null
}

interface FillOptions {
  readonly archive: Archive
  readonly target: Cluster
  readonly log: TargetLog
  readonly untilMs: number | undefined
}

export async function fill(
  options: FillOptions,
  stored: readonly StoredPartition[],
  onProgress: (doneBytes: number, totalBytes: number) => void,
): Promise<RestoredPartition[]> {
  const slices = stored.flatMap((partition) => partition.slices)
  const totalBytes = bytesOf(slices)
  const ends = await endOffsets(options.target, stored)
  const restored = new Map<StoredPartition, RestoredPartition>()
  let doneBytes = 0
  const onSlice = (sizeBytes: number): void => {
    doneBytes += sizeBytes
    onProgress(doneBytes, totalBytes)
  }
  await forEachBounded(stored, concurrencyFor(slices), async (partition) => {
    const writer = new PartitionWriter(options.target, options.log, partition, ends.get(partitionName(partition))!)
    restored.set(partition, await fillPartition(options.archive, partition, writer, options.untilMs, onSlice))
  })
  return stored.map((partition) => restored.get(partition)!)
}

/** Stops before the first batch with a record after `untilMs`, so that the result is a prefix. */
async function fillPartition(
  archive: Archive,
  { topic, partition, startOffset, slices }: StoredPartition,
  writer: PartitionWriter,
  untilMs = Number.POSITIVE_INFINITY,
  onSlice: (sizeBytes: number) => void,
): Promise<RestoredPartition> {
  let [endOffset, lastTimeMs] = [startOffset, -1]
  for (const slice of slices) {
    onSlice(slice.sizeBytes)
    if (isSurelyBefore(slice, untilMs)) {
      if (slice.endOffset > writer.endOffset) {
        const batches = await archive.readSlice(slice)
        if ((await writer.append(batches, slice.endOffset)) === 'sent-once') freeBuffer(batches)
      }
      endOffset = slice.endOffset
      lastTimeMs = Math.max(lastTimeMs, slice.maxTimestamp)
      continue
    }
    const batches = await archive.readSlice(slice)
    const prefix = await prefixUntil(slice, batches, untilMs)
    endOffset = Math.max(endOffset, prefix.endOffset)
    lastTimeMs = Math.max(lastTimeMs, prefix.lastTimeMs)
    await writer.append(batches.subarray(0, prefix.sizeBytes), endOffset)
    if (!prefix.isWhole) break
  }
  await writer.append(noBytes, endOffset)
  if (writer.endOffset > endOffset) {
    throw new MirrorError(
      `An earlier restore took ${topic}-${partition} beyond offset ${endOffset}. Restore into another cluster, or delete the topic here first`,
    )
  }
  return { topic, partition, startOffset, endOffset, lastTimeMs: lastTimeMs < 0 ? null : lastTimeMs }
}

/** The offset at which `fill` would end the partition. */
export async function filledEndOffset(
  archive: Archive,
  { startOffset, slices }: StoredPartition,
  untilMs = Number.POSITIVE_INFINITY,
): Promise<Offset> {
  let endOffset = startOffset
  for (const slice of slices) {
    if (!isSurelyBefore(slice, untilMs)) {
      const prefix = await prefixUntil(slice, await archive.readSlice(slice), untilMs)
      if (!prefix.isWhole) return Math.max(endOffset, prefix.endOffset)
    }
    endOffset = slice.endOffset
  }
  return endOffset
}
