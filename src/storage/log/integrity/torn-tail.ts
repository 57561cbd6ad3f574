/**
 * Cuts a log at a batch that a crash seems to have torn, and keeps a copy of the records behind it.
 *
 * Only the recovery point tells a torn write from damage, and it may be outdated or lost. Say that the checkpoint was removed,
 * and a bit has flipped in the first of ten segments. Deleting the rest would destroy the only copy of nine sound segments.
 * So later segments with records are always moved to `cut-records/`. A move needs no room, so a full disk still starts.
 *
 * The usual tail after a power loss has no later segment, lies above a known recovery point, and gets no copy. A power loss
 * right after a roll does leave one, with the cause 'torn', which raises no alert. The cause is 'truncated', which does, only
 * if the files show that the cut records were synced or committed.
 */
import { basename, dirname, join } from 'node:path'
import { isDiskFull } from '../../../foundation/platform/index.ts'
import { DamagedLogError } from '../errors.ts'
import type { LoadOptions } from '../load-options.ts'
import { removeOwnFile, renameOwn } from '../own-files.ts'
import { setAsideAdvice } from '../removal/stray-logs.ts'
import { type PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import type { Segment } from '../segments/segment.ts'
import { copyEnd, copyTopicId, makeCutDirectory } from './cut-records.ts'
import { nextBatchAfter } from './last-batch.ts'
import type { CheckedSegment } from './segment-check.ts'

/** Truncates `segment` at the end of its sound batches, and takes the `later` segments out of the log. */
export async function cutTail(
  options: LoadOptions,
  listed: PartitionFiles,
  segment: Segment,
  found: CheckedSegment,
  later: readonly Segment[],
): Promise<void> {
  const { environment, directory, doubt } = options
  const { position, endOffset, fault = 'records are missing' } = found
  await doubt('cut', endOffset)
  const withRecords = later.filter(({ sizeBytes }) => sizeBytes > 0)
  const needsCopy =
    withRecords.length > 0 ||
    (options.lacksRecoveryPoint === true &&
      (options.isClean || (await nextBatchAfter(segment.log, position, segment.sizeBytes)) !== undefined))
  const keptIn = needsCopy ? await keepTail(options, listed, segment, found, withRecords) : undefined
  const cutBytes = later.reduce((sum, { sizeBytes }) => sum + sizeBytes, segment.sizeBytes - position)
  const fields = { directory, logEndOffset: endOffset, file: segment.logName, position, cutBytes, torn: fault }
  const kept = keptIn === undefined ? {} : { keptIn, advice: setAsideAdvice }
  environment.logger.warn({ ...fields, ...kept }, 'log truncated after its last sound batch')
  for (const dropped of later.toReversed()) await dropped.remove()
  await segment.log.truncate(position)
  segment.sizeBytes = position
  segment.timestampCheck.reset()
}

/** Returns the directory of the copy. Throws `DamagedLogError`, with no file changed, if there is no room to make it. */
async function keepTail(
  { environment, directory, lacksRecoveryPoint, highWatermark, isClean }: LoadOptions,
  listed: PartitionFiles,
  segment: Segment,
  found: CheckedSegment,
  later: readonly Segment[],
): Promise<string> {
  const { files } = environment.platform
  const wasSynced = isClean || listed.segments.some((base) => base > segment.baseOffset && listed.has(base, 'snapshot'))
  const cause = wasSynced || (lacksRecoveryPoint === true && highWatermark > found.endOffset) ? 'truncated' : 'torn'
  const keptIn = await makeCutDirectory(environment, dirname(directory), cause, basename(directory)).catch(
    (error: unknown) => {
      if (!isDiskFull(error)) throw error
      const message = `Log ${directory} must be cut at offset ${found.endOffset}, but the disk has no room to set the rest aside`
      throw new DamagedLogError(message, directory, found)
    },
  )
  const unlessFull = (error: unknown) => (isDiskFull(error) ? undefined : Promise.reject(error))
  await copyTopicId(environment, directory, keptIn).catch(unlessFull)
  if (segment.sizeBytes > found.position) {
    // A later segment may begin at the same offset, if only garbage follows the last batch.
    const isTaken = later.some(({ baseOffset }) => baseOffset === found.endOffset)
    const path = join(keptIn, isTaken ? segment.logName : segmentFileName(found.endOffset, 'log'))
    await copyEnd(environment, segment.log, found.position, segment.sizeBytes, path).catch(async (error: unknown) => {
      await unlessFull(error)
      // The start needs the room for its checkpoints.
      await removeOwnFile(environment, path)
      environment.logger.warn({ file: segment.log.path }, 'disk has no room for a copy of the end of a torn segment')
    })
  }
  for (const moved of later) moved.retire()
  await environment.handles.whenClosedIn(directory)
  for (const { logName } of later.toReversed()) await renameOwn(files, join(directory, logName), join(keptIn, logName))
  for (const parent of [keptIn, directory]) await files.syncDirectory(parent)
  environment.onCut?.(keptIn)
  return keptIn
}
