/** Compares a loaded log with the cluster's metadata. That finds flipped bits which no checksum covers. */
import { join } from 'node:path'
import type { LeaderEpoch, Uuid } from '../../base/index.ts'
import { isOneBitFrom, partitionMetadataFile, partitionMetadataText } from '../checkpoint-files.ts'
import type { LogEnvironment } from '../environment.ts'
import { DamagedLogError, StorageError } from '../errors.ts'
import type { LocalLog } from '../local-log.ts'
import type { LogDirectory } from '../log-directory.ts'
import type { LogSpec } from '../manager-types.ts'

export function contradictsMetadata(log: LocalLog, spec: LogSpec): boolean {
  return isOneBitFrom(log.topicId, spec.topicId) || hasFutureEpoch(log, spec)
}

/** Corrects the topic id of a log that is not in use yet, and holds the log if an epoch is wrong. */
export async function checkAgainstMetadata(
  environment: LogEnvironment,
  directory: LogDirectory,
  name: string,
  spec: LogSpec,
): Promise<void> {
  if (isOneBitFrom(directory.logs.get(name)!.topicId, spec.topicId)) {
    await correctTopicId(environment, directory, name, spec.topicId)
  }
  const log = directory.logs.get(name)
  if (log !== undefined && hasFutureEpoch(log, spec)) await holdAfter(directory, name, log, spec.leaderEpoch!)
}

/** Epochs decide only between replicas, so a wrong one is no reason to take the only copy offline. */
function hasFutureEpoch(log: LocalLog, { topicId, leaderEpoch, isOnlyCopy }: LogSpec): boolean {
  return log.topicId === topicId && isOnlyCopy !== true && log.latestEpoch > (leaderEpoch ?? Number.POSITIVE_INFINITY)
}

/** With the wrong id, the log would be deleted as that of an earlier topic. */
async function correctTopicId(
  { platform, logger }: LogEnvironment,
  directory: LogDirectory,
  name: string,
  topicId: Uuid,
): Promise<void> {
  const path = join(directory.path, name, partitionMetadataFile)
  await directory.withhold(name, new StorageError(`File ${path} is damaged: its topic id is wrong`, path), true)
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

/** As a follower, such a log would never fit its leader's. As a leader, it would refuse every append. */
async function holdAfter(directory: LogDirectory, name: string, log: LocalLog, current: LeaderEpoch): Promise<void> {
  const offset = log.endOffsetForEpoch(current).endOffset
  const segment = log.segments.findLast(({ baseOffset }) => baseOffset <= offset) ?? log.segments[0]!
  const { position, endOffset } = await segment.endBefore(offset)
  const end = { segment: segment.baseOffset, position, endOffset, leaderEpoch: log.epochForOffset(offset - 1) }
  const path = join(directory.path, name)
  const message = `Log ${path} is damaged at offset ${offset}: it has leader epoch ${log.latestEpoch}, but the partition is at ${current}`
  directory.marks.doubt(name, 'damaged')
  await directory.marks.save()
  await directory.withhold(name, new DamagedLogError(message, path, end), true)
}
