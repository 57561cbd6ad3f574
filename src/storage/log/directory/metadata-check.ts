/** Compares a loaded log with the cluster's metadata. That finds flipped bits which no checksum covers. */

import { join } from 'node:path'
import type { Offset, Uuid } from '../../../foundation/base/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { DamagedLogError, OlderMetadataError, StorageError } from '../errors.ts'
import { gapCauseOf, judge, stopsAtWrongEpoch } from '../integrity/verdicts.ts'
import type { LocalLog } from '../local-log.ts'
import type { LogSpec } from '../manager-types.ts'
import { isOneBitFrom, partitionMetadataFile, partitionMetadataText } from './checkpoint-files.ts'
import type { LogDirectory } from './log-directory.ts'
import { mayCopyGaps } from './replica-marks.ts'

/** Throws `OlderMetadataError` if the metadata has gone back behind the log. The note of its assignment has a checksum. */
export function checkNotOlder(directory: LogDirectory, name: string, { topicId, leaderEpoch }: LogSpec): void {
  const log = directory.replicas.log(name)
  if (log?.topicId !== topicId || leaderEpoch === undefined || log.latestEpoch < leaderEpoch) return
  const hasGoneBack = (directory.assignmentOf(name)?.leaderEpoch ?? -1) > leaderEpoch
  if (hasGoneBack) throw new OlderMetadataError(join(directory.path, name), log.latestEpoch, leaderEpoch)
}

export function mayContradictMetadata({ replicas, marks }: LogDirectory, name: string, spec: LogSpec): boolean {
  const log = replicas.log(name)!
  return isOneBitFrom(log.topicId, spec.topicId) || hasFutureEpoch(log, spec) || marks.get(name).gapOffset !== undefined
}

/** Corrects the topic id of a log that is not in use yet, and quarantines the log if an epoch or an offset is wrong. */
export async function checkAgainstMetadata(
  environment: LogEnvironment,
  directory: LogDirectory,
  name: string,
  spec: LogSpec,
): Promise<void> {
  if (isOneBitFrom(directory.replicas.log(name)!.topicId, spec.topicId)) {
    await correctTopicId(environment, directory, name, spec.topicId)
  }
  const log = directory.replicas.log(name)
  const gapOffset = directory.marks.takeGap(name)
  if (log?.topicId !== spec.topicId) return
  const hasCopies = environment.isInCluster && spec.isOnlyCopy !== true
  if (hasFutureEpoch(log, spec) && stopsAtWrongEpoch(hasCopies)) {
    const cause = `it has leader epoch ${log.latestEpoch}, but the partition is at ${spec.leaderEpoch}`
    return await quarantineFrom(directory, name, log.endOffsetForEpoch(spec.leaderEpoch!).endOffset, cause)
  }
  if (gapOffset === undefined || gapOffset >= log.logEndOffset) return
  const gapCause = gapCauseOf(log.cleanedOffset >= 0, mayCopyGaps(spec.config))
  if (judge({ finding: 'gap at the tail', gapCause }, hasCopies) === 'damaged') {
    await quarantineFrom(directory, name, gapOffset, 'its last batch skips offsets')
  }
}

/** As a follower, such a log would never fit its leader's. As a leader, it would refuse every append. */
function hasFutureEpoch(log: LocalLog, { leaderEpoch }: LogSpec): boolean {
  return log.latestEpoch > (leaderEpoch ?? Number.POSITIVE_INFINITY)
}

/** With the wrong id, the log would be deleted as that of an earlier topic. */
async function correctTopicId(
  { platform, logger }: LogEnvironment,
  directory: LogDirectory,
  name: string,
  topicId: Uuid,
): Promise<void> {
  const path = join(directory.path, name, partitionMetadataFile)
  await directory.quarantine(name, 'outdated', new StorageError(`File ${path} is damaged: its topic id is wrong`, path))
  const file = await platform.files.open(path, 'write')
  try {
    await file.write([partitionMetadataText(topicId)], 0)
    await file.sync()
  } finally {
    await file.close()
  }
  logger.warn({ file: path, topicId }, 'damaged topic id corrected')
  await directory.reload(name)
}

async function quarantineFrom(directory: LogDirectory, name: string, offset: Offset, cause: string): Promise<void> {
  const log = directory.replicas.log(name)!
  const segment = log.segments.findLast(({ baseOffset }) => baseOffset <= offset) ?? log.segments[0]!
  const { position, endOffset } = await segment.endBefore(offset)
  const end = { segment: segment.baseOffset, position, endOffset, leaderEpoch: log.epochForOffset(offset - 1) }
  const path = join(directory.path, name)
  const message = `Log ${path} is damaged at offset ${offset}: ${cause}`
  await directory.quarantine(name, 'damaged', new DamagedLogError(message, path, end))
}
