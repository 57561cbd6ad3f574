/** Finds the end of records that no log has open, and that may be damaged anywhere. Only reads. */
import { join } from 'node:path'
import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import { FileError, type FileHandle } from '../../../foundation/platform/index.ts'
import { type BatchView, checkBatch } from '../../../foundation/protocol/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { scanBatches } from '../segments/batch-scan.ts'
import { PartitionFiles, segmentFileName } from '../segments/partition-files.ts'

type Environment = Pick<LogEnvironment, 'platform' | 'buffers'>

export interface LogEnd {
  /** Exclusive. */
  readonly endOffset: Offset
  /** The last batch's; -1 if it is unknown. */
  readonly leaderEpoch: LeaderEpoch
}

export interface LastBatch extends LogEnd {
  /** Bytes that are no batch follow it: a torn write, or a last batch with a damaged header. */
  readonly isTorn: boolean
}

/** 'none': there are no bytes. 'unknown': damage hides the end. */
export type FoundEnd = LastBatch | 'none' | 'unknown'

/** After a damaged header, the next batch is looked for in this many bytes. */
const maxSearchBytes = 4 * 1024 * 1024
/** Bounds the work on a file of garbage. */
const maxSearches = 16

export async function lastBatchIn(environment: LogEnvironment, directory: string): Promise<FoundEnd> {
  const { segments } = await PartitionFiles.list(environment.platform.files, directory)
  let isTorn = false
  for (const baseOffset of segments.toReversed()) {
    const found = await scanFile(environment, join(directory, segmentFileName(baseOffset, 'log')))
    if (found === 'garbage') isTorn = true
    else if (found !== 'none') return found === 'unknown' ? found : { ...found, isTorn: isTorn || found.isTorn }
  }
  return isTorn ? 'unknown' : 'none'
}

export async function lastBatchOf(environment: Environment, path: string): Promise<FoundEnd> {
  const found = await scanFile(environment, path)
  return found === 'garbage' ? 'unknown' : found
}

/** 'garbage': the file has bytes, but no batch. */
async function scanFile({ platform, buffers }: Environment, path: string): Promise<FoundEnd | 'garbage'> {
  let [endOffset, previousEndOffset, leaderEpoch] = [-1, -1, -1 as LeaderEpoch]
  const visit = (batch: BatchView) => {
    ;[previousEndOffset, endOffset, leaderEpoch] = [endOffset, batch.lastOffset + 1, batch.leaderEpoch as LeaderEpoch]
    return true
  }
  let file: FileHandle | undefined
  try {
    file = await platform.files.open(path, 'read')
    const to = file.sizeSync()
    if (to === 0) return 'none'
    const scan = { file, buffers, to, visit }
    for (let [from, searches] = [0, 0]; searches < maxSearches; searches++) {
      // The checksum also shows a damaged length that happens to fit into the file.
      const { endPosition, fault } = await scanBatches({ ...scan, from, verifyCrc: true })
      const next = fault === undefined ? undefined : await nextBatchAfter(file, endPosition, to)
      if (next === 'unknown') return next
      if (next !== undefined) {
        from = next
        continue
      }
      // A last batch with a wrong checksum still tells its offsets.
      const rest = fault === 'crc' ? await scanBatches({ ...scan, from: endPosition, verifyCrc: false }) : { fault }
      if (endOffset < 0) return 'garbage'
      // No checksum covers an offset.
      return endOffset > previousEndOffset ? { endOffset, leaderEpoch, isTorn: rest.fault !== undefined } : 'unknown'
    }
    return 'unknown'
  } catch (error) {
    if (error instanceof FileError) return 'unknown'
    throw error
  } finally {
    await file?.close()
  }
}

/** The position of the first sound batch after `position`; undefined if the file has none. */
export async function nextBatchAfter(
  file: Pick<FileHandle, 'read'>,
  position: number,
  to: number,
): Promise<number | 'unknown' | undefined> {
  const bytes = Buffer.allocUnsafeSlow(Math.min(maxSearchBytes, to - position))
  const count = await file.read(bytes, position)
  for (let at = 1; at < count; at++) if (checkBatch(bytes, at, count) === 'ok') return position + at
  return position + count < to ? 'unknown' : undefined
}
