/** Writes the slices of a backup to the partitions of the target. */

import type { Cluster } from '../../client/engine/index.ts'
import {
  forEachBounded,
  freeBuffer,
  type Offset,
  partitionName,
  type TopicPartition,
} from '../../foundation/base/index.ts'
import { BatchView } from '../../foundation/protocol/index.ts'
import type { TargetLog } from '../copy/index.ts'
import { endOffsets, MirrorError, noBytes, PartitionWriter } from '../copy/index.ts'
import type { Archive } from './archive.ts'
import { endsEarly, isSurelyBefore, prefixUntil, withoutLeftOut } from './slice-prefix.ts'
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
  /** A partition's cut has left out records that may be from before the cut's time. */
  readonly onEarlyEnd: (partition: TopicPartition) => void
  /** Gets a sentence for each transaction whose marker may be in a gap. */
  readonly onOpenTransaction: (text: string) => void
}

export async function fill(
  options: FillOptions,
  stored: readonly StoredPartition[],
  onProgress: (doneBytes: number, totalBytes: number) => void,
): Promise<RestoredPartition[]> {
  const { target, log, onOpenTransaction } = options
  const slices = stored.flatMap((partition) => partition.slices)
  const totalBytes = bytesOf(slices)
  const ends = await endOffsets(target, stored)
  const restored = new Map<StoredPartition, RestoredPartition>()
  let doneBytes = 0
  const onSlice = (sizeBytes: number): void => {
    doneBytes += sizeBytes
    onProgress(doneBytes, totalBytes)
  }
  await forEachBounded(stored, concurrencyFor(slices), async (partition) => {
    const writer = new PartitionWriter(
      target,
      log,
      { ...partition, onOpenTransaction },
      ends.get(partitionName(partition))!,
    )
    restored.set(partition, await fillPartition(options, partition, writer, onSlice))
  })
  return stored.map((partition) => restored.get(partition)!)
}

/** Stops at the partition's cut, so that the result is a prefix, apart from the batches that a queue leaves out. */
async function fillPartition(
  { archive, onEarlyEnd }: FillOptions,
  { topic, partition, startOffset, slices, cut }: StoredPartition,
  writer: PartitionWriter,
  onSlice: (sizeBytes: number) => void,
): Promise<RestoredPartition> {
  let [endOffset, lastTimeMs] = [startOffset, -1]
  const run = new SliceRun(writer)
  // The records before a damaged slice may be all that can be restored.
  const flushAndThrow = async (error: unknown): Promise<never> => {
    await run.flush()
    throw error
  }
  for (const slice of slices) {
    onSlice(slice.sizeBytes)
    if (isSurelyBefore(slice, cut)) {
      if (slice.endOffset > writer.endOffset) {
        await run.add(await archive.readSlice(slice).catch(flushAndThrow), slice.endOffset)
      }
      endOffset = slice.endOffset
      lastTimeMs = Math.max(lastTimeMs, slice.maxTimestamp)
      continue
    }
    await run.flush()
    const batches = await archive.readSlice(slice)
    const prefix = await prefixUntil(slice, batches, cut)
    endOffset = Math.max(endOffset, prefix.endOffset)
    lastTimeMs = Math.max(lastTimeMs, prefix.lastTimeMs)
    if (endsEarly(slice, batches, prefix, cut)) onEarlyEnd({ topic, partition })
    await writer.append(withoutLeftOut(batches.subarray(0, prefix.sizeBytes), cut), endOffset)
    if (!prefix.isWhole) break
  }
  await run.flush()
  await writer.append(noBytes, endOffset)
  if (writer.endOffset > endOffset) {
    throw new MirrorError(
      `An earlier restore took ${topic}-${partition} beyond offset ${endOffset}. Restore into another cluster, or delete the topic here first`,
    )
  }
  return { topic, partition, startOffset, endOffset, lastTimeMs: lastTimeMs < 0 ? null : lastTimeMs }
}

const runLimits = { bytes: 256 * 1024, slices: 256 }

/** Joins small slices that follow each other into one append. A quiet partition has very many, and each append costs a sync. */
class SliceRun {
  readonly #writer: PartitionWriter
  readonly #parts: Buffer[] = []
  #sizeBytes = 0
  #endOffset: Offset = 0

  constructor(writer: PartitionWriter) {
    this.#writer = writer
  }

  async add(batches: Buffer, endOffset: Offset): Promise<void> {
    const isSmall = batches.length > 0 && batches.length < runLimits.bytes
    // The writer deals with a gap or an overlap only at the start of an append.
    if (!isSmall || new BatchView(batches).baseOffset !== this.#endOffset) await this.flush()
    this.#parts.push(batches)
    this.#sizeBytes += batches.length
    this.#endOffset = endOffset
    if (!isSmall || this.#sizeBytes >= runLimits.bytes || this.#parts.length >= runLimits.slices) await this.flush()
  }

  async flush(): Promise<void> {
    const parts = this.#parts.splice(0)
    this.#sizeBytes = 0
    if (parts.length === 0) return
    const batches = parts.length === 1 ? parts[0]! : Buffer.concat(parts)
    if ((await this.#writer.append(batches, this.#endOffset)) === 'sent-once')
      for (const part of parts) freeBuffer(part)
  }
}

/** The offset at which `fill` would end the partition. */
export async function filledEndOffset(
  archive: Archive,
  { startOffset, slices, cut }: StoredPartition,
): Promise<Offset> {
  let endOffset = startOffset
  for (const slice of slices) {
    if (!isSurelyBefore(slice, cut)) {
      const prefix = await prefixUntil(slice, await archive.readSlice(slice), cut)
      endOffset = Math.max(endOffset, prefix.endOffset)
      if (!prefix.isWhole) break
    } else endOffset = slice.endOffset
  }
  return endOffset
}
