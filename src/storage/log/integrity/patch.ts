/**
 * Finds the bytes that can replace a damaged range of a segment, in another replica or in the object store.
 *
 * The simple repair cuts the log at the damage, and copies everything after it again. For one bad sector near the start, that
 * is the whole log, and the replica must leave the ISR meanwhile. But all replicas store a batch with the same bytes, so
 * another replica's copy fits exactly between the sound batches around the damage.
 *
 * Say that the last sound batch ends at byte 4,000 and offset 100. The source is asked for its batches from offset 100 on. They
 * are collected until they end at a byte where a sound batch of this log begins, and at the offset with which that batch
 * begins. Each must have a right checksum, and the leader epoch that this log has for its offsets, because the same epoch at
 * the same offset means the same record.
 *
 * If the batches don't fit, the other log differs, as after a compaction, and the next source is tried. There is no patch if
 * none fits, or for a range above 16 MiB. This file only finds the patch. `directory/damage.ts` writes it.
 */

import { join } from 'node:path'
import type { Offset } from '../../../foundation/base/index.ts'
import { FileError, type FileHandle } from '../../../foundation/platform/index.ts'
import { BatchView, checkBatchShape } from '../../../foundation/protocol/index.ts'
import { readEpochs } from '../directory/checkpoint-files.ts'
import type { LogEnvironment } from '../environment.ts'
import { EpochCache } from '../epoch-cache.ts'
import { DamagedSegmentError, isDamage } from '../errors.ts'
import { scanBatches } from '../segments/batch-scan.ts'
import { PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import type { Segment } from '../segments/segment.ts'
import type { SoundEnd } from './segment-check.ts'

/** Reads committed batches of the partition elsewhere, from `offset` on. Undefined if it has none. Never rejects. */
export type BatchSource = (offset: Offset) => Promise<Buffer | undefined>

/** A larger range is left to a repair, which copies it without keeping it in memory. */
const maxPatchBytes = 16 * 1024 * 1024
const chunkBytes = 64 * 1024

export interface Patch {
  readonly position: number
  readonly bytes: Buffer
}

interface DamagedRange {
  readonly file: Pick<FileHandle, 'read'>
  readonly sizeBytes: number
  /** The end of the segment; exclusive. */
  readonly endOffset: Offset
  /** The end of the last batch before the range. */
  readonly start: Pick<SoundEnd, 'position' | 'endOffset'>
  /** The range reaches beyond this position. */
  readonly damagedAt: number
  epochAt(offset: Offset): number
}

/** The patch for a segment of an open log, in which a read has found damage at `damagedAt`. */
export async function patchOfSegment(
  environment: LogEnvironment,
  segment: Segment,
  damagedAt: number,
  epochAt: (offset: Offset) => number,
  sources: readonly BatchSource[],
): Promise<Patch | undefined> {
  const { log: file, sizeBytes, endOffset } = segment
  if ((await environment.platform.files.stat(file.path)) === undefined) return undefined
  const start = await soundEndBefore(segment, damagedAt)
  return await findPatch(environment, { file, sizeBytes, endOffset, start, damagedAt, epochAt }, sources)
}

/** The patch for a log that a load has refused at `start`. Its records were synced up to `recoveryPoint`. */
export async function patchOfDirectory(
  environment: LogEnvironment,
  directory: string,
  start: SoundEnd,
  recoveryPoint: Offset,
  sources: readonly BatchSource[],
): Promise<Patch | undefined> {
  const { files } = environment.platform
  const epochs = new EpochCache()
  epochs.load(
    await readEpochs(files, directory).catch((error: unknown) => (isDamage(error, true) ? [] : Promise.reject(error))),
  )
  const { segments } = await PartitionFiles.list(files, directory)
  const endOffset = segments.find((baseOffset) => baseOffset > start.segment) ?? recoveryPoint
  const file = await files.open(join(directory, segmentFileName(start.segment, 'log')), 'read')
  try {
    const range = { file, sizeBytes: file.sizeSync(), endOffset, start, damagedAt: start.position }
    return await findPatch(environment, { ...range, epochAt: (offset) => epochs.epochAt(offset) }, sources)
  } finally {
    await file.close()
  }
}

/** A batch after a gap counts as damaged, because no CRC covers its base offset. */
async function soundEndBefore(segment: Segment, damagedAt: number): Promise<DamagedRange['start']> {
  const from = await segment.positionBefore((await segment.loadIndexes()).offsets.offsetBefore(damagedAt))
  let start = { position: 0, endOffset: segment.baseOffset }
  let end = start
  const visit = (view: BatchView, position: number) => {
    const isAfterGap = position === end.position && view.baseOffset > end.endOffset
    const previous = end
    end = { position: position + view.sizeBytes, endOffset: view.lastOffset + 1 }
    start = isAfterGap ? previous : end
    return true
  }
  await segment.scan(from, visit, { to: damagedAt, verifyCrc: true }).catch((error: unknown) => {
    if (!(error instanceof DamagedSegmentError)) throw error
  })
  return start
}

async function findPatch(
  environment: LogEnvironment,
  range: DamagedRange,
  sources: readonly BatchSource[],
): Promise<Patch | undefined> {
  if (range.start.position >= range.sizeBytes) return undefined
  for (const source of sources) {
    const bytes = await copyRange(environment, range, source)
    if (bytes !== undefined) return { position: range.start.position, bytes }
  }
  return undefined
}

/** Takes batches from `source` until they end where a sound batch of this log begins, in bytes and in offsets. */
async function copyRange(
  environment: LogEnvironment,
  range: DamagedRange,
  source: BatchSource,
): Promise<Buffer | undefined> {
  const batches: Buffer[] = []
  let { position, endOffset } = range.start
  let ownNextOffset: Offset | undefined
  while (position - range.start.position <= maxPatchBytes) {
    const records = await source(endOffset)
    if (records === undefined || checkBatchShape(records, 0, records.length) !== 'ok') return undefined
    const view = new BatchView(records)
    for (
      let at = 0;
      at < records.length && checkBatchShape(records, at, records.length) === 'ok';
      at += view.sizeBytes
    ) {
      const { baseOffset, lastOffset, leaderEpoch, sizeBytes } = view.moveTo(records, at)
      // Both logs have a gap here.
      if (ownNextOffset !== undefined && baseOffset >= ownNextOffset) return Buffer.concat(batches)
      // The same epoch at the same offset means the same record.
      const isOfThisLog = baseOffset >= endOffset && range.epochAt(lastOffset) === leaderEpoch
      position += sizeBytes
      if (!isOfThisLog || position > range.sizeBytes || view.computeCrc() !== view.crc) return undefined
      batches.push(records.subarray(at, at + sizeBytes))
      endOffset = lastOffset + 1
      const found = position > range.damagedAt ? await soundOffsetAt(environment, range, position) : undefined
      ownNextOffset = found !== undefined && found >= endOffset ? found : undefined
      if (ownNextOffset === endOffset) return Buffer.concat(batches)
    }
  }
  return undefined
}

/** Base offset of the batch at `position`, or the segment's end offset at its end. Undefined if no sound batch is there. */
async function soundOffsetAt(
  { buffers }: LogEnvironment,
  { file, sizeBytes, endOffset }: DamagedRange,
  position: number,
): Promise<Offset | undefined> {
  let found = position === sizeBytes ? endOffset : undefined
  const visit = (view: BatchView) => {
    found = view.baseOffset
    return false
  }
  await scanBatches({ file, buffers, from: position, to: sizeBytes, chunkBytes, verifyCrc: true, visit }).catch(
    (error: unknown) => {
      // A block that can't be read belongs to the range.
      if (!(error instanceof FileError)) throw error
    },
  )
  return found
}
