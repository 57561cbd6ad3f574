import { join } from 'node:path'
import type { Offset } from '../../../foundation/base/index.ts'
import type { DirectoryEntry, Files } from '../../../foundation/platform/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { StorageError } from '../errors.ts'
import { type Remover, removeOwnFile, renameOwn } from '../own-files.ts'
import { scanBatches } from './batch-scan.ts'
import { PartitionFiles, segmentExtensions, segmentFileName } from './partition-files.ts'
import type { ReadBuffers } from './read-buffers.ts'
import { inheritedExtensions, type Segment } from './segment.ts'

/** The log of a segment in the making. */
export const cleanedSuffix = '.cleaned'
/** The log of a segment that is whole and durable, and replaces all that begin within it. */
const swapSuffix = '.swap'
export const swapExtension = `log${swapSuffix}`

/**
 * Replaces `old` with `cleaned`, whose log is durable under its `.cleaned` name. `onReplaced` gets the old files as soon
 * as they may be removed: if the disk fills in a later step, they are what frees it.
 *
 * After a crash the file names decide: a start removes `.cleaned` files, and finishes these steps for a `.swap` file.
 * Each step is durable before the next begins.
 */
export async function replaceSegments(
  environment: LogEnvironment,
  old: readonly Segment[],
  cleaned: Segment,
  onReplaced: (paths: readonly string[]) => void,
): Promise<void> {
  const { files } = environment.platform
  const { directory } = cleaned
  const { path } = cleaned.log
  // A handle of the old file would outlast the swap, and be read with the new indexes.
  cleaned.log.isInPlace = false
  // The new index is right for the old segment too: it lacks only transactions that had no batches left before.
  await cleaned.storeAborted(old[0])
  await renameOwn(files, `${path}${cleanedSuffix}`, `${path}${swapSuffix}`)
  await files.syncDirectory(directory)
  const renamed: string[] = []
  for (const segment of old) {
    renamed.push(...(await segment.renameToDeleted(segment === old[0] ? inheritedExtensions : [])))
  }
  await files.syncDirectory(directory)
  onReplaced(renamed)
  // A start removes the indexes beside a swap file, so a crash leaves no torn one.
  await cleaned.storeIndexes()
  await renameOwn(files, `${path}${swapSuffix}`, path)
  cleaned.log.isInPlace = true
  await files.syncDirectory(directory)
}

/**
 * At the start: ends replacements that a crash interrupted. Indexes are rebuilt on first use. Throws
 * `StorageError` when the new segment is damaged, since the old ones may be gone. `log repair` passes `takesDamaged`, and cuts
 * that segment next. Returns true if there were any.
 */
export async function finishReplacements(
  environment: Remover & Pick<LogEnvironment, 'buffers'>,
  directory: string,
  entries: readonly DirectoryEntry[],
  takesDamaged = false,
): Promise<boolean> {
  const { files } = environment.platform
  const listed = new PartitionFiles(entries.map(({ name }) => name))
  const swaps = listed.offsetsOf(swapExtension)
  for (const baseOffset of swaps) {
    const path = join(directory, segmentFileName(baseOffset, swapExtension))
    const { endOffset, fault } = await scanSwap(files, environment.buffers, path, baseOffset)
    if (fault !== undefined && !takesDamaged)
      throw new StorageError(`Compacted segment ${path} is damaged (${fault})`, path)
    for (const name of filesReplacedBy(listed, baseOffset, endOffset))
      await removeOwnFile(environment, join(directory, name))
    await files.syncDirectory(directory)
    await renameOwn(files, path, join(directory, segmentFileName(baseOffset, 'log')))
    await files.syncDirectory(directory)
    environment.logger.info({ directory, baseOffset, endOffset }, 'interrupted compaction completed')
  }
  return swaps.length > 0
}

/** Names of the files that give way to the swap file with these offsets. Some of them may not exist. */
export function filesReplacedBy(listed: PartitionFiles, baseOffset: Offset, endOffset: Offset): string[] {
  // A segment without a remaining batch may lie beyond that end. Its indexes alone would pass for a lost segment.
  const isHalfRenamed = (base: Offset) => listed.has(base, 'log.deleted') && !listed.has(base, 'log')
  const isReplaced = (base: Offset) => base > baseOffset && (base < endOffset || isHalfRenamed(base))
  return [...[...listed.segments, ...listed.orphans].filter(isReplaced), baseOffset].flatMap((base) =>
    segmentExtensions
      .filter((extension) => base !== baseOffset || !inheritedExtensions.includes(extension))
      .map((extension) => segmentFileName(base, extension)),
  )
}

/** Checks every batch of a swap file. `endOffset` is that of its last sound batch; exclusive. */
export async function scanSwap(
  files: Files,
  buffers: ReadBuffers,
  path: string,
  baseOffset: Offset,
): Promise<{ readonly endOffset: Offset; readonly fault: string | undefined }> {
  const file = await files.open(path, 'read')
  let endOffset = baseOffset
  try {
    const { fault } = await scanBatches({
      file,
      buffers,
      from: 0,
      to: file.sizeSync(),
      verifyCrc: true,
      visit: (view) => {
        endOffset = view.lastOffset + 1
        return true
      },
    })
    return { endOffset, fault }
  } finally {
    await file.close()
  }
}
