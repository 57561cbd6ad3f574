import { join } from 'node:path'
import type { Offset } from '../../../foundation/base/index.ts'
import type { DirectoryEntry } from '../../../foundation/platform/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { StorageError } from '../errors.ts'
import { removeOwnFile, renameOwn } from '../own-files.ts'
import { scanBatches } from './batch-scan.ts'
import { PartitionFiles, segmentExtensions, segmentFileName } from './partition-files.ts'
import { inheritedExtensions, type Segment } from './segment.ts'

/** The log of a segment in the making. */
export const cleanedSuffix = '.cleaned'
/** The log of a segment that is whole and durable, and replaces all that begin within it. */
const swapSuffix = '.swap'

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
  await files.syncDirectory(directory)
}

/**
 * At the start: ends replacements that a crash interrupted. Indexes are rebuilt on first use. Throws
 * `StorageError` when the new segment is damaged, since the old ones may be gone. Returns true if there were any.
 */
export async function finishReplacements(
  environment: LogEnvironment,
  directory: string,
  entries: readonly DirectoryEntry[],
): Promise<boolean> {
  const { files } = environment.platform
  const listed = new PartitionFiles(entries.map(({ name }) => name))
  const bases = [...listed.segments, ...listed.orphans]
  const swaps = listed.offsetsOf(`log${swapSuffix}`)
  for (const baseOffset of swaps) {
    const path = join(directory, segmentFileName(baseOffset, `log${swapSuffix}`))
    const endOffset = await endOf(environment, path, baseOffset)
    // A segment without a remaining batch may lie beyond that end. Its indexes alone would pass for a lost segment.
    const isHalfRenamed = (base: Offset) => listed.has(base, 'log.deleted') && !listed.has(base, 'log')
    const isReplaced = (base: Offset) => base > baseOffset && (base < endOffset || isHalfRenamed(base))
    const replaced = new Set(bases.filter(isReplaced)).add(baseOffset)
    for (const base of replaced) {
      for (const extension of segmentExtensions) {
        if (inheritedExtensions.includes(extension) && base === baseOffset) continue
        await removeOwnFile(environment, join(directory, segmentFileName(base, extension)))
      }
    }
    await files.syncDirectory(directory)
    await renameOwn(files, path, join(directory, segmentFileName(baseOffset, 'log')))
    await files.syncDirectory(directory)
    environment.logger.info({ directory, baseOffset, endOffset }, 'interrupted compaction completed')
  }
  return swaps.length > 0
}

/** End offset of the last batch in the file at `path`; exclusive. */
async function endOf({ handles, buffers }: LogEnvironment, path: string, baseOffset: Offset): Promise<Offset> {
  const file = handles.file(path)
  let endOffset = baseOffset
  try {
    const to = file.sizeSync()
    const { fault } = await scanBatches({
      file,
      buffers,
      from: 0,
      to,
      verifyCrc: true,
      visit: (view) => {
        endOffset = view.lastOffset + 1
        return true
      },
    })
    if (fault !== undefined) throw new StorageError(`Compacted segment ${path} is damaged (${fault})`, path)
    return endOffset
  } finally {
    file.discard()
  }
}
