import type { Offset } from '../../../foundation/base/index.ts'
import { type Platform, trustedNow } from '../../../foundation/platform/index.ts'
import { writtenMs } from '../cleaning/retention.ts'
import { StorageError } from '../errors.ts'
import type { LogTiering } from './log-tiering.ts'

/** The floor of the limit. A share of a small disk would fill between two checks. */
const minFreeBytes = 2 * 1024 ** 3
/** A roll of a smaller segment frees too little for its files and its state in the store. */
const minRolledBytes = 1024 * 1024

interface Directory {
  readonly path: string
  /** Removes the files that wait for `file.delete.delay.ms`. */
  readonly remover: { removeNow(): Promise<void> }
}

/**
 * Runs every few seconds for the tiered logs of a directory. It removes the segments that waited for their upload. While
 * space is short it also removes the oldest uploaded ones, and asks for uploads if those are not enough.
 */
export async function freeUploaded(
  platform: Platform,
  directory: Directory,
  logs: readonly LogTiering[],
  minFreePercent: number,
): Promise<void> {
  let shortage = await shortageOf(platform, directory.path, minFreePercent)
  if (shortage.missingBytes > 0) {
    await directory.remover.removeNow()
    shortage = await shortageOf(platform, directory.path, minFreePercent)
  }
  const spaceOffsets = await chooseSegments(logs, shortage.missingBytes)
  for (const log of logs) {
    log.isSpaceCritical = shortage.isCritical
    const spaceOffset = spaceOffsets.get(log) ?? -1
    if (spaceOffset < 0 && !log.hasSegmentsDue) continue
    await log.enforceLocalRetention(trustedNow(platform.clock), spaceOffset).catch((error: unknown) => {
      // The log was deleted, or has reported its fault.
      if (!(error instanceof StorageError)) throw error
    })
  }
}

async function shortageOf({ files }: Platform, path: string, minFreePercent: number) {
  const space = minFreePercent === 0 ? undefined : await files.space(path).catch(() => undefined)
  if (space === undefined) return { missingBytes: 0, isCritical: false }
  const limitBytes = Math.max(minFreeBytes, (space.totalBytes * minFreePercent) / 100)
  return { missingBytes: limitBytes - space.freeBytes, isCritical: space.freeBytes < minFreeBytes / 2 }
}

/** The end of the segments to remove, for each log. Uploaded ones come first, active ones last, and otherwise the oldest. */
async function chooseSegments(logs: readonly LogTiering[], missingBytes: number) {
  const endOffsets = new Map<LogTiering, Offset>()
  if (missingBytes <= 0) return endOffsets
  const candidates = []
  for (const log of logs) {
    const { segments, uploadedEndOffset } = log
    let timeMs = 0
    for (const segment of [...segments]) {
      const { endOffset, sizeBytes } = segment
      const isActive = segment === segments.at(-1)
      if (isActive && sizeBytes < minRolledBytes) continue
      // A log can only lose its first segments. A read of one that is removed meanwhile fails.
      timeMs = Math.max(timeMs, await writtenMs(segment).catch(() => 0))
      const rank = 2 * Number(endOffset > uploadedEndOffset) + Number(isActive)
      candidates.push({ log, endOffset, sizeBytes, rank, timeMs })
    }
  }
  for (const { log, endOffset, sizeBytes } of candidates.sort((a, b) => a.rank - b.rank || a.timeMs - b.timeMs)) {
    if (missingBytes <= 0) break
    endOffsets.set(log, endOffset)
    missingBytes -= sizeBytes
  }
  return endOffsets
}
