import type { Offset } from '../../base/index.ts'
import { FileError, type FileHandle, isOutOfFiles } from '../../platform/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { DamagedSegmentError } from '../errors.ts'
import type { Segment } from '../segments/segment.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import { checkSegment } from './segment-check.ts'

/** The checksum of this much holds up the event loop for about a tenth of a millisecond. */
export const verifyChunkBytes = 128 * 1024

/** A bad block, a file system's own failed checksum, or a lost file. Other errors, such as EACCES, say nothing about the data. */
const damageCodes: ReadonlySet<string> = new Set(['EIO', 'EBADMSG', 'EUCLEAN', 'ENOENT'])

/** Reads a segment in place of its own handle. */
export type SegmentReader = (segment: Segment) => Pick<FileHandle, 'read'>

export interface VerifiedLog {
  readonly isOnline: boolean
  epochForOffset(offset: Offset): number
}

/**
 * Checks a segment of a log that is in use, as far as it was written when this is called. Returns its damage, unless the
 * log was truncated or compacted meanwhile. A block that the disk can't read is damage too.
 */
export async function verifySegment(
  environment: LogEnvironment,
  log: VerifiedLog,
  store: Pick<SegmentStore, 'segments' | 'rewrites'>,
  segment: Segment,
  file: Pick<FileHandle, 'read'> = segment.log,
): Promise<DamagedSegmentError | undefined> {
  const { rewrites } = store
  const { baseOffset, sizeBytes, endOffset } = segment
  const isUnchanged = () => log.isOnline && store.rewrites === rewrites && store.segments.includes(segment)
  let position = 0
  try {
    const found = await checkSegment({
      file,
      buffers: environment.buffers,
      baseOffset,
      sizeBytes,
      nextOffset: endOffset,
      recoveryPoint: endOffset,
      chunkBytes: verifyChunkBytes,
      epochs: environment.isInCluster ? { epochAt: (offset) => log.epochForOffset(offset) } : undefined,
      visit: (view, at) => {
        position = at + view.sizeBytes
      },
    })
    if (found.fault === undefined || !isUnchanged()) return undefined
    return new DamagedSegmentError(segment.log.path, found.position, found.fault)
  } catch (error) {
    if (!isUnchanged() || isOutOfFiles(error)) return undefined
    if (!(error instanceof FileError)) throw error
    if (damageCodes.has(error.systemCode)) return new DamagedSegmentError(segment.log.path, position, error.systemCode)
    environment.logger.warn({ file: segment.log.path, error: error.message }, 'segment not verified')
    return undefined
  }
}
