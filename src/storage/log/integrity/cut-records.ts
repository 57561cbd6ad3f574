/**
 * Sets aside the records that are cut from a log, in `<log directory>/cut-records/<time>-<cause>/<topic>-<partition>/`. The files
 * are segments. The node removes only those of cause 'damaged', once it has them again. `removal/cut-copies.ts` serves the
 * others to `rookery strays`.
 */

import { basename, dirname, join } from 'node:path'
import type { Offset } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { metadataLogDirectory } from '../../../foundation/config/index.ts'
import { type FileHandle, type Platform, replaceFile } from '../../../foundation/platform/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import { partitionMetadataFile } from '../directory/checkpoint-files.ts'
import { mayCopyGaps } from '../directory/replica-marks.ts'
import type { LogEnvironment } from '../environment.ts'
import {
  cutRecordsDirectory,
  isPartitionFile,
  moveMetadataLog,
  type Remover,
  removeEmptyCut,
  removeOwnDirectory,
  removeOwnFile,
  renameOwn,
} from '../own-files.ts'
import { discardCutCopy } from '../removal/cut-copies.ts'
import { PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import type { Segment } from '../segments/segment.ts'
import type { PartitionLog } from '../types.ts'
import { type LastBatch, lastBatchOf } from './last-batch.ts'
import type { SoundEnd } from './segment-check.ts'

export type CutCause =
  | 'damaged'
  | 'truncated'
  | 'torn'
  | 'tiering-off'
  | 'log-start'
  | 'repaired'
  | 'journal'
  | 'metadata'
  | 'formed-anew'
  | 'rescued'
  | 'rejoined'

type Environment = Remover & Pick<LogEnvironment, 'onCut'> & { readonly platform: Pick<Platform, 'files' | 'clock'> }

type CopiedLog = Pick<PartitionLog, 'logStartOffset' | 'logEndOffset' | 'epochForOffset'>
type RepairedLog = PartitionLog & { readonly config: TopicConfig }

const chunkBytes = 1024 * 1024

/** Creates a new directory for a cut, durably. With `name`, the result is the partition's directory in it. */
export async function makeCutDirectory(
  { platform: { files, clock } }: Environment,
  logDirectory: string,
  cause: CutCause,
  name = '',
): Promise<string> {
  const pathAt = (ms: number) =>
    join(logDirectory, cutRecordsDirectory, `${new Date(ms).toISOString().replace(/[-:.]/g, '')}-${cause}`, name)
  let ms = clock.now()
  while ((await files.kindOf(pathAt(ms))) !== undefined) ms++
  const path = pathAt(ms)
  await files.makeDirectory(path)
  for (let at = path; at !== logDirectory; at = dirname(at)) await files.syncDirectory(dirname(at))
  return path
}

/** Moves a damaged metadata log out of `directory`, durably, and returns where it is kept. */
export async function setMetadataLogAside(
  environment: Environment,
  directory: string,
  cause: 'metadata' | 'formed-anew' = 'metadata',
): Promise<string> {
  const { files } = environment.platform
  const kept = await makeCutDirectory(environment, directory, cause)
  await moveMetadataLog(files, directory, kept)
  for (const parent of [kept, directory]) await files.syncDirectory(parent)
  return kept
}

/** Copies a closed metadata log that is about to be replaced, durably, and returns where the copy is. */
export async function keepMetadataLog(
  environment: Environment,
  directory: string,
  cause: 'rescued' | 'rejoined',
): Promise<string> {
  const { files } = environment.platform
  const copy = async (from: string, to: string): Promise<void> => {
    await files.makeDirectory(to)
    for (const { name, kind } of (await files.list(from)) ?? []) {
      if (kind === 'directory') await copy(join(from, name), join(to, name))
      if (kind !== 'file') continue
      const file = await files.open(join(from, name), 'read')
      await copyEnd(environment, file, 0, file.sizeSync(), join(to, name)).finally(() => file.close())
    }
    await files.syncDirectory(to)
  }
  const kept = await makeCutDirectory(environment, directory, cause, metadataLogDirectory)
  await copy(join(directory, metadataLogDirectory), kept).catch((error: unknown) => abandon(environment, kept, error))
  return kept
}

/** Copies the batches from `offset` to `endOffset` out of a log that is about to drop them. Returns their directory. */
export async function keepRecords(
  environment: Environment,
  segments: readonly Segment[],
  cause: CutCause,
  offset: Offset,
  endOffset = Number.POSITIVE_INFINITY,
): Promise<string | undefined> {
  let kept: string | undefined
  try {
    for (const segment of segments.filter((each) => each.endOffset > offset && each.baseOffset < endOffset)) {
      const { directory, log, sizeBytes } = segment
      if (sizeBytes === 0) continue
      const to = segment.endOffset <= endOffset ? sizeBytes : (await segment.endBefore(endOffset)).position
      const from = await segment.endBefore(offset)
      if (from.position >= to) continue
      kept ??= await makeCutDirectory(environment, dirname(directory), cause, basename(directory))
      await copyEnd(environment, log, from.position, to, join(kept, segmentFileName(from.endOffset, 'log')))
    }
    if (kept === undefined) return undefined
    await copyTopicId(environment, segments[0]!.directory, kept)
    await environment.platform.files.syncDirectory(kept)
  } catch (error) {
    return await abandon(environment, kept, error)
  }
  environment.onCut?.(kept)
  return kept
}

/**
 * Moves the `.log` files of a log whose segments are all retired, durably, and returns their new directory. That needs no room for a
 * copy. The oldest goes first, so after a crash the rest of the log still ends where it did.
 */
export async function moveSegmentsAside(
  environment: Environment & Pick<LogEnvironment, 'handles'>,
  segments: readonly Segment[],
  cause: CutCause,
): Promise<string> {
  const { files } = environment.platform
  const { directory } = segments[0]!
  const kept = await makeCutDirectory(environment, dirname(directory), cause, basename(directory))
  await copyTopicId(environment, directory, kept)
  await environment.handles.whenClosedIn(directory)
  for (const { logName } of segments) await renameOwn(files, join(directory, logName), join(kept, logName))
  for (const parent of [kept, directory]) await files.syncDirectory(parent)
  environment.onCut?.(kept)
  return kept
}

/** Removes a copy that failed, whose original is still whole, and throws `error`. Each attempt would otherwise take more space. */
async function abandon(environment: Environment, kept: string | undefined, error: unknown): Promise<never> {
  // The caller reports the first fault of the disk.
  if (kept !== undefined) await discardCutCopy(environment, kept).catch(() => {})
  throw error
}

/** A refill needs it. */
export async function copyTopicId({ platform: { files } }: Environment, from: string, to: string): Promise<void> {
  const metadata = await files.readFile(join(from, partitionMetadataFile), 1024)
  if (metadata !== undefined) await replaceFile(files, to, partitionMetadataFile, metadata)
}

/**
 * Cuts the directory of a partition that is not loaded at `end`, and returns where the rest is kept. Without `end`
 * nothing stays. The caller lowers the recovery point only afterwards. If it did so first and the cut failed, the next start
 * would take the damage for a torn tail, and delete all later segments without a copy.
 */
export async function cutPartition(
  environment: Environment,
  directory: string,
  end: Pick<SoundEnd, 'segment' | 'position' | 'endOffset'> | undefined,
  cause: CutCause,
): Promise<string> {
  const { files } = environment.platform
  const kept = await makeCutDirectory(environment, dirname(directory), cause, basename(directory))
  if (end === undefined) {
    await removeEmptyCut(files, kept)
    await renameOwn(files, directory, kept)
    for (const parent of [dirname(kept), dirname(directory)]) await files.syncDirectory(parent)
    environment.onCut?.(kept)
    return kept
  }
  await copyTopicId(environment, directory, kept)
  const names = ((await files.list(directory)) ?? []).map(({ name }) => name).filter(isPartitionFile)
  const logName = segmentFileName(end.segment, 'log')
  // Snapshots go first, because they vouch for the transaction indexes below them.
  const later = names.filter((name) => Number.parseInt(name, 10) > end.segment).sort()
  const derived = later.filter((name) => !name.endsWith('.log'))
  derived.sort((a, b) => Number(b.endsWith('.snapshot')) - Number(a.endsWith('.snapshot')))
  for (const name of derived) await removeOwnFile(environment, join(directory, name))
  for (const name of later.filter((each) => each.endsWith('.log')).reverse()) {
    await renameOwn(files, join(directory, name), join(kept, name))
  }
  const file = await files.open(join(directory, logName), 'write')
  try {
    const sizeBytes = file.sizeSync()
    // A later segment may begin at the same offset, if only garbage follows the last batch.
    const rest = segmentFileName(end.endOffset, 'log')
    const target = join(kept, later.includes(rest) ? logName : rest)
    if (sizeBytes > end.position) {
      await copyEnd(environment, file, end.position, sizeBytes, target).catch(async (error: unknown) => {
        // The segments that were moved here have no other copy.
        const hasMoved = later.length > derived.length
        if (hasMoved) await removeOwnFile(environment, target).catch(() => {})
        await abandon(environment, hasMoved ? undefined : kept, error)
      })
    }
    for (const parent of [kept, directory]) await files.syncDirectory(parent)
    await file.truncate(end.position)
    await file.sync()
  } finally {
    await file.close()
  }
  environment.onCut?.(kept)
  return kept
}

/**
 * Removes what the repairs of a partition have kept. `log` is the replica, now in sync, or 'deleted'. Segments with
 * records that it may lack stay, under the cause 'truncated': after an unclean election they can be the only copy.
 */
export async function releaseDamaged(
  environment: LogEnvironment,
  logDirectory: string,
  name: string,
  log: RepairedLog | 'deleted',
): Promise<void> {
  const { files } = environment.platform
  const root = join(logDirectory, cutRecordsDirectory)
  for (const { name: cut, kind, isLink } of (await files.list(root)) ?? []) {
    if (kind !== 'directory' || isLink === true || !/^\d{8}T\d{9}Z-damaged$/.test(cut)) continue
    if ((await files.kindOf(join(root, cut, name))) === undefined) continue
    if (log !== 'deleted') await keepUncopied(environment, logDirectory, join(root, cut, name), log)
    await removeOwnDirectory(environment, join(root, cut, name))
    await removeEmptyCut(files, join(root, cut))
  }
}

async function keepUncopied(
  environment: LogEnvironment,
  logDirectory: string,
  directory: string,
  log: RepairedLog,
): Promise<void> {
  const { files } = environment.platform
  const uncopied: string[] = []
  // Otherwise a gap shows that the leader has lost segments too.
  const mayHaveGaps = mayCopyGaps(log.config) || log.cleanedOffset >= 0
  let hasLaterBatch = false
  for (const baseOffset of (await PartitionFiles.list(files, directory)).segments.reverse()) {
    const name = segmentFileName(baseOffset, 'log')
    const last = await lastBatchOf(environment, join(directory, name))
    if (last === 'none') continue
    hasLaterBatch ||= hasBatch(log, last)
    if (hasLaterBatch && mayHaveGaps) break
    const offsets = last === 'unknown' || last.isTorn ? [baseOffset] : [baseOffset, last.endOffset - 1]
    if (!hasLaterBatch || (await skipsAny(log, offsets))) uncopied.push(name)
  }
  if (uncopied.length === 0) return
  const keptIn = await makeCutDirectory(environment, logDirectory, 'truncated', basename(directory))
  await copyTopicId(environment, directory, keptIn)
  for (const name of uncopied) await renameOwn(files, join(directory, name), join(keptIn, name))
  await files.syncDirectory(keptIn)
  environment.onCut?.(keptIn)
  const fields = { partition: basename(directory), keptIn, segments: uncopied.length }
  environment.logger.warn(fields, 'records set aside, because the repaired log may lack some of them')
}

/** True if a reader of the log's own files would skip one of the offsets, or cannot tell. */
async function skipsAny(log: PartitionLog, offsets: readonly Offset[]): Promise<boolean> {
  for (const fetchOffset of offsets) {
    const options = { fetchOffset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true, isLocalOnly: true }
    const read = await (async () => await log.read(options))().catch(() => undefined)
    if (read === undefined) return true
    if ('outOfRange' in read) continue
    const isSkipped = read.sizeBytes > 0 && new BatchView(read.chunks[0]!).baseOffset > fetchOffset
    read.release()
    if (isSkipped) return true
  }
  return false
}

/**
 * True if the log has the last batch of a copy, or has deleted it. Two logs that have the same epoch at an offset also agree on
 * all earlier records. False if damage hides the end of the copy.
 */
export function hasBatch(log: CopiedLog, last: LastBatch | 'unknown'): boolean {
  if (last === 'unknown' || last.isTorn) return false
  const lastOffset = last.endOffset - 1
  if (lastOffset < log.logStartOffset) return true
  return lastOffset < log.logEndOffset && log.epochForOffset(lastOffset) === last.leaderEpoch
}

/** Copies a range of `source` to a new file, and syncs that. */
export async function copyEnd(
  { platform: { files } }: Environment,
  source: Pick<FileHandle, 'read'>,
  from: number,
  to: number,
  path: string,
): Promise<void> {
  const target = await files.open(path, 'create')
  try {
    const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, to - from))
    for (let at = from; at < to; at += chunkBytes) {
      const count = await source.read(chunk.subarray(0, Math.min(chunkBytes, to - at)), at)
      await target.write([chunk.subarray(0, count)], at - from)
    }
    await target.sync()
  } finally {
    await target.close()
  }
}
