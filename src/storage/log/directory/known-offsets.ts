/** Reads what a log directory has recorded about its logs. A start, `log repair` and `log verify` all begin here. */
import type { Offset, Uuid } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { raiseBySyncNotes } from '../integrity/sync-notes.ts'
import { cleanerFile, highWatermarkFile, isOneBitFrom, logStartFile, recoveryPointFile } from './checkpoint-files.ts'
import { type CheckpointLine, readOffsets } from './offset-checkpoints.ts'
import { type Marks, marksFile, readMarks } from './replica-marks.ts'

/** The recorded offsets of one log. */
export interface KnownOffsets {
  /** Records below this offset were synced. */
  readonly recoveryPoint: Offset
  /** The checkpoint has no entry: it was lost, or the log is younger. The recovery point is then 0, which proves nothing. */
  readonly lacksRecoveryPoint?: boolean | undefined
  /** -1 if the checkpoint has no entry. */
  readonly logStartOffset: Offset
  /** The line of the log start has no topic id, so it may have been written for an earlier topic of this name. */
  readonly isLogStartUnverified?: boolean | undefined
  /** -1 if the checkpoint has no entry. */
  readonly highWatermark: Offset
  /** Compaction may have left gaps below this offset; -1 if it never ran. */
  readonly cleanedOffset: Offset
}

/** Contents of the four checkpoints, by partition name. The recovery points include the sync notes. */
export type CheckpointedOffsets = Record<
  'recoveryPoints' | 'logStarts' | 'highWatermarks' | 'cleanedOffsets',
  ReadonlyMap<string, CheckpointLine>
>

/** The records of a directory that no node has open. */
export interface KnownDirectory extends CheckpointedOffsets {
  readonly marks: ReadonlyMap<string, Marks>
}

/** Called for a file that can't be read. The file counts as empty, unless the callback throws. */
type OnUnreadable = (file: string, error: unknown) => void

export async function readCheckpointedOffsets(
  files: Files,
  directory: string,
  onUnreadable?: OnUnreadable,
): Promise<CheckpointedOffsets> {
  const read = (name: string) => orEmpty(readOffsets(files, directory, name), name, onUnreadable)
  const recoveryPoints = await read(recoveryPointFile)
  await orEmpty(raiseBySyncNotes(files, directory, recoveryPoints), 'sync-notes', onUnreadable)
  return {
    recoveryPoints,
    logStarts: await read(logStartFile),
    highWatermarks: await read(highWatermarkFile),
    cleanedOffsets: await read(cleanerFile),
  }
}

export async function readKnownDirectory(
  files: Files,
  directory: string,
  onUnreadable: OnUnreadable,
): Promise<KnownDirectory> {
  const offsets = await readCheckpointedOffsets(files, directory, onUnreadable)
  return { ...offsets, marks: await orEmpty(readMarks(files, directory), marksFile.name, onUnreadable) }
}

/** Leaves out the lines of other topics. `topicId` is the one in the partition's directory; undefined if that is unreadable. */
export function knownOffsetsOf(stored: CheckpointedOffsets, name: string, topicId: Uuid | undefined): KnownOffsets {
  const lineIn = (lines: ReadonlyMap<string, CheckpointLine>) => {
    const line = lines.get(name)
    return line === undefined || isOfOtherTopic(line, topicId) ? undefined : line
  }
  const logStart = lineIn(stored.logStarts)
  return {
    recoveryPoint: lineIn(stored.recoveryPoints)?.offset ?? 0,
    lacksRecoveryPoint: lineIn(stored.recoveryPoints) === undefined,
    logStartOffset: logStart?.offset ?? -1,
    isLogStartUnverified: logStart !== undefined && logStart.topicId === undefined,
    highWatermark: lineIn(stored.highWatermarks)?.offset ?? -1,
    cleanedOffset: lineIn(stored.cleanedOffsets)?.offset ?? -1,
  }
}

/** `partition.metadata` has no checksum, so an id that differs from the line's in one bit is the same id. */
export function isOfOtherTopic(line: CheckpointLine, topicId: Uuid | undefined): boolean {
  if (line.topicId === undefined || topicId === undefined) return false
  return line.topicId !== topicId && !isOneBitFrom(line.topicId, topicId)
}

async function orEmpty<T>(
  reading: Promise<Map<string, T>>,
  file: string,
  onUnreadable: OnUnreadable | undefined,
): Promise<Map<string, T>> {
  try {
    return await reading
  } catch (error) {
    if (onUnreadable === undefined) throw error
    onUnreadable(file, error)
    return new Map()
  }
}
