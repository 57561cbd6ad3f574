import type { Offset } from '../../../foundation/base/index.ts'
import { FileError, type FileHandle, isOutOfFiles } from '../../../foundation/platform/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { DamagedSegmentError } from '../errors.ts'
import type { Segment } from '../segments/segment.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import { IndexComparison } from './index-comparison.ts'
import { checkSegment } from './segment-check.ts'
import { stopsAtWrongEpoch } from './verdicts.ts'

/** The checksum of a chunk of this size holds up the event loop for about a tenth of a millisecond. */
const verifyChunkBytes = 128 * 1024

/** A bad block, a file system's own failed checksum, or a lost file. Other errors, such as EACCES, say nothing about the data. */
const damageCodes: ReadonlySet<string> = new Set(['EIO', 'EBADMSG', 'EUCLEAN', 'ENOENT'])

/** Reads a segment in place of its own handle. */
export type SegmentReader = (segment: Segment) => Pick<FileHandle, 'read'>

export interface VerifiedLog {
  readonly isOnline: boolean
  epochForOffset(offset: Offset): number
  /** Runs `work` while no other code changes the log's files. A failure takes the directory offline. */
  exclusive(work: () => Promise<void>): Promise<void>
}

/**
 * Checks a segment of a log that is in use, as far as it was written when this is called. Returns its damage, unless the
 * log was truncated or compacted meanwhile. A block that the disk can't read is damage too. The wrong indexes of a sound
 * segment are written again.
 */
export async function verifySegment(
  environment: LogEnvironment,
  log: VerifiedLog,
  store: SegmentStore,
  segment: Segment,
  file: Pick<FileHandle, 'read'> = segment.log,
): Promise<DamagedSegmentError | undefined> {
  const { rewrites } = store
  const { baseOffset, sizeBytes, endOffset } = segment
  const isUnchanged = () => log.isOnline && store.rewrites === rewrites && store.segments.includes(segment)
  let position = 0
  try {
    const loaded = store.closed.includes(segment) ? await segment.loadIndexes() : undefined
    // Copies, because a read removes a wrong entry from the loaded index.
    const indexes =
      loaded && new IndexComparison(baseOffset, Buffer.from(loaded.offsets.stored), Buffer.from(loaded.times.stored))
    store.touchIndexes(segment)
    const found = await checkSegment({
      file,
      buffers: environment.buffers,
      baseOffset,
      sizeBytes,
      nextOffset: endOffset,
      recoveryPoint: endOffset,
      chunkBytes: verifyChunkBytes,
      epochs: stopsAtWrongEpoch(environment.isInCluster)
        ? { epochAt: (offset) => log.epochForOffset(offset) }
        : undefined,
      visit: (view, at) => {
        position = at + view.sizeBytes
        indexes?.visit(view, at)
      },
    })
    if (found.fault === undefined && indexes !== undefined && isUnchanged())
      await segment.judgeEnd(found.endOffset, environment.isInCluster)
    if (!isUnchanged()) return undefined
    if (found.fault !== undefined) return new DamagedSegmentError(segment.log.path, found.position, found.fault)
    indexes?.finish(sizeBytes)
    const hasWrongIndex = indexes?.isExact === false
    if (!hasWrongIndex && segment.aborted.count === 0) return undefined
    await log.exclusive(async () => {
      if (!isUnchanged()) return
      if (hasWrongIndex) await segment.rebuildIndexes()
      if (!(await segment.restoreAborted()) && !hasWrongIndex) return
      store.noteRewritten(segment)
      environment.logger.warn({ file: segment.log.path }, 'damaged index of a segment rebuilt')
    })
    return undefined
  } catch (error) {
    if (!isUnchanged() || isOutOfFiles(error)) return undefined
    if (error instanceof DamagedSegmentError) return error
    if (!(error instanceof FileError)) throw error
    if (damageCodes.has(error.systemCode)) return new DamagedSegmentError(segment.log.path, position, error.systemCode)
    environment.logger.warn({ file: segment.log.path, error: error.message }, 'segment not verified')
    return undefined
  }
}
