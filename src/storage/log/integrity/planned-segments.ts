/**
 * A stopped node's segments as its next start will find them: with the journal replayed, and with an interrupted compaction
 * completed. The plan of a repair must change no file, yet must not take either for damage.
 */
import { join } from 'node:path'
import type { Offset } from '../../../foundation/base/index.ts'
import type { FileHandle, Files } from '../../../foundation/platform/index.ts'
import type { JournaledPartition } from '../journal/replay.ts'
import { PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import type { ReadBuffers } from '../segments/read-buffers.ts'
import { filesReplacedBy, scanSwap, swapExtension } from '../segments/segment-replacement.ts'

export type SegmentBytes = Pick<FileHandle, 'read'>

export interface PlannedSegment {
  readonly baseOffset: Offset
  /** Of the file that has the batches now. */
  readonly name: string
  readonly sizeBytes: number
  /** The file is open while `work` runs. */
  use<T>(work: (file: SegmentBytes) => Promise<T>): Promise<T>
}

interface PlannedDirectory {
  readonly listed: PartitionFiles
  readonly segments: PlannedSegment[]
  /** Names of the damaged swap files whose old segments are still there. They count as removed. */
  readonly spoiledSwaps: readonly string[]
}

export async function planDirectory(
  files: Files,
  buffers: ReadBuffers,
  directory: string,
  journaled: JournaledPartition['ranges'],
): Promise<PlannedDirectory> {
  const found = await PartitionFiles.list(files, directory)
  const names = new Set(found.names)
  const swapped = new Set<Offset>()
  const spoiledSwaps: string[] = []
  for (const baseOffset of found.offsetsOf(swapExtension)) {
    const name = segmentFileName(baseOffset, swapExtension)
    const { endOffset, fault } = await scanSwap(files, buffers, join(directory, name), baseOffset)
    names.delete(name)
    // The first old segment is also the first to be renamed.
    if (fault !== undefined && found.has(baseOffset, 'log')) spoiledSwaps.push(name)
    else {
      for (const replaced of filesReplacedBy(found, baseOffset, endOffset)) names.delete(replaced)
      names.add(segmentFileName(baseOffset, 'log'))
      swapped.add(baseOffset)
    }
  }
  const listed = new PartitionFiles([...names])
  const segments: PlannedSegment[] = []
  for (const baseOffset of listed.segments) {
    const name = segmentFileName(baseOffset, swapped.has(baseOffset) ? swapExtension : 'log')
    const path = join(directory, name)
    const ranges = journaled.filter((range) => range.baseOffset === baseOffset)
    const storedBytes = (await files.stat(path))?.sizeBytes ?? 0
    const sizeBytes = ranges.reduce((size, range) => Math.max(size, range.position + range.sizeBytes), storedBytes)
    const use: PlannedSegment['use'] = async (work) => {
      const file = await files.open(path, 'read')
      return await work(withJournaled(file, sizeBytes, ranges)).finally(() => file.close())
    }
    segments.push({ baseOffset, name, sizeBytes, use })
  }
  return { listed, segments, spoiledSwaps }
}

/** The segment without its first `skippedBytes`. */
export function withoutStart(segment: PlannedSegment, skippedBytes: number): PlannedSegment {
  return {
    ...segment,
    sizeBytes: segment.sizeBytes - skippedBytes,
    use: (work) => segment.use((file) => work({ read: (target, at) => file.read(target, at + skippedBytes) })),
  }
}

function withJournaled(file: SegmentBytes, sizeBytes: number, ranges: JournaledPartition['ranges']): SegmentBytes {
  if (ranges.length === 0) return file
  const pieces = ranges.map(({ position, chunks }) => ({ position, bytes: Buffer.concat(chunks) }))
  return {
    async read(target, position) {
      const count = Math.max(0, Math.min(target.length, sizeBytes - position))
      target.fill(0, await file.read(target, position), count)
      for (const { position: from, bytes } of pieces) {
        const at = from - position
        if (at < count && -at < bytes.length) bytes.copy(target, Math.max(0, at), Math.max(0, -at))
      }
      return count
    },
  }
}
