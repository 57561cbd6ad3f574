/**
 * `tiering-checkpoint`, in the directory of a partition whose first records are only in the store. Logs load before the
 * metadata, so without it the first segment would be taken for the log start.
 *
 * It is a checkpoint of version 1. The first entry is `<generation> <log start> <local start> [<max timestamp>]`, and the others
 * are the leader epochs that begin below the local start. The marker and `leader-epoch-checkpoint` can each replace the other.
 */
import { join } from 'node:path'
import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { damagedLine, readLines, writeLines } from '../directory/checkpoint-files.ts'
import type { EpochEntry } from '../epoch-cache.ts'
import { isDamage } from '../errors.ts'
import type { LoadOptions } from '../load-options.ts'
import { type Remover, removeOwnFile } from '../own-files.ts'

export const tieringMarkerFile = 'tiering-checkpoint'
const version = 1

export interface TieringMarker {
  readonly generation: number
  /** It counts only if the directory's checkpoint has no log start, or may have got it from an older release. */
  readonly logStartOffset: Offset
  /** Durable before the segments below it are removed, so a start removes those that a crash has left. */
  readonly localStartOffset: Offset
  /** The largest timestamp below the local start, if it is known. With it retention can go on while the store is away. */
  readonly maxTimestamp?: number | undefined
  readonly epochs: readonly EpochEntry[]
}

/** The part of a loaded log that lies below its first segment. */
export interface LoadedTiering {
  /** Undefined if the marker is lost. */
  readonly generation: number | undefined
  readonly logStartOffset: Offset
  readonly maxTimestamp?: number | undefined
}

export function writeMarker(files: Files, directory: string, marker: TieringMarker): Promise<void> {
  const head =
    `${marker.generation} ${marker.logStartOffset} ${marker.localStartOffset} ${marker.maxTimestamp ?? ''}`.trim()
  const epochs = marker.epochs.map(({ epoch, startOffset }) => `${epoch} ${startOffset}`)
  return writeLines(files, directory, tieringMarkerFile, [head, ...epochs], version)
}

/** Durable when it resolves. */
export async function removeMarker(environment: Remover, directory: string): Promise<void> {
  await removeOwnFile(environment, join(directory, tieringMarkerFile))
  await environment.platform.files.syncDirectory(directory)
}

/** Throws `StorageError` for a damaged or missing file, and `ForeignFormatError` for a newer format. */
export async function readMarker(files: Files, directory: string): Promise<TieringMarker> {
  const path = join(directory, tieringMarkerFile)
  const numbersOf = (line: string, ...counts: number[]): number[] => {
    const numbers = line.split(' ').map(Number)
    if (!counts.includes(numbers.length) || !numbers.every(Number.isSafeInteger)) throw damagedLine(path, line)
    return numbers
  }
  const [head = '', ...lines] = await readLines(files, path, version)
  const [generation, logStartOffset, localStartOffset, maxTimestamp] = numbersOf(head, 3, 4) as [
    number,
    Offset,
    Offset,
    number?,
  ]
  const epochs = lines.map((line) => {
    const [epoch, startOffset] = numbersOf(line, 2) as [LeaderEpoch, Offset]
    return { epoch, startOffset }
  })
  return { generation, logStartOffset, localStartOffset, maxTimestamp, epochs }
}

/** The offset below which a log needs no segment. */
export function localStartOf(marker: TieringMarker | undefined, logStartOffset: Offset): Offset {
  return Math.max(logStartOffset, marker?.localStartOffset ?? -1)
}

/** As `readMarker`, for a start, which goes on without a damaged marker. */
export async function loadMarker({ environment, directory }: LoadOptions): Promise<TieringMarker | 'damaged'> {
  try {
    return await readMarker(environment.platform.files, directory)
  } catch (error) {
    if (!isDamage(error, environment.isInCluster)) throw error
    environment.logger.warn({ directory, error: error.message }, 'tiering checkpoint is damaged')
    return 'damaged'
  }
}

/**
 * Undefined for a log that starts in its segments. Without a marker, stored epochs below the first segment keep the log start
 * until the topic's settings are known. A log start that was raised on a guess would delete the uploaded records. If the epochs
 * are lost too, a replica copies its log again. A single node cannot, so there the mark of its upload keeps the log start.
 * `foundOffset` is that of the first segment before this start removed any.
 */
export function loadedTiering(
  { environment, logStartOffset: storedLogStart, segmentRecords }: LoadOptions,
  marker: TieringMarker | 'damaged' | undefined,
  storedEpochs: readonly EpochEntry[],
  firstSegmentOffset: Offset,
  foundOffset: Offset,
): LoadedTiering | undefined {
  if (typeof marker === 'object') {
    // An older release loads the logs before it refuses the cluster, and stores their first segments as the log starts.
    // A start above the marker's local start is our own: the marker is not written for it.
    const mayBeOfSegment = storedLogStart === marker.localStartOffset || storedLogStart === foundOffset
    const isUnusable = storedLogStart < 0 || (mayBeOfSegment && storedLogStart <= marker.localStartOffset)
    const logStartOffset = isUnusable ? marker.logStartOffset : storedLogStart
    return { generation: marker.generation, logStartOffset, maxTimestamp: marker.maxTimestamp }
  }
  const epochsStart = storedEpochs[0]?.startOffset
  const logStartOffset = storedLogStart < 0 ? (epochsStart ?? 0) : storedLogStart
  const wasUploaded = !environment.isInCluster && (segmentRecords?.uploadedOffset ?? -1) >= firstSegmentOffset
  const historyStart = epochsStart ?? (wasUploaded ? 0 : firstSegmentOffset)
  const reachesBelow = Math.max(logStartOffset, historyStart) < firstSegmentOffset
  return marker === 'damaged' || reachesBelow ? { generation: undefined, logStartOffset } : undefined
}
