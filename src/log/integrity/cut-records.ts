/**
 * Records that were cut from a log, in `<log directory>/cut-records/<time>-<cause>/<topic>-<partition>/`. The files are
 * segments, so `rookery log dump` reads them. Only those of cause 'damaged' are ever removed by the node.
 */
import { basename, dirname, join } from 'node:path'
import type { Offset } from '../../base/index.ts'
import type { FileHandle, Platform } from '../../platform/index.ts'
import {
  cutRecordsFolder,
  isPartitionFile,
  type Remover,
  removeEmptyCut,
  removeOwnDirectory,
  removeOwnFile,
  renameOwn,
} from '../own-files.ts'
import { type Segment, segmentFileName } from '../segments/segment.ts'
import type { SoundEnd } from './segment-check.ts'

export type CutCause = 'damaged' | 'truncated' | 'repaired' | 'journal'

type Environment = Remover & { readonly platform: Pick<Platform, 'files' | 'clock'> }

const chunkBytes = 1024 * 1024

/** Creates a new directory for a cut, durably. With `name`, the result is the partition's directory in it. */
export async function makeCutDirectory(
  { platform: { files, clock } }: Environment,
  logDirectory: string,
  cause: CutCause,
  name = '',
): Promise<string> {
  const pathAt = (ms: number) =>
    join(logDirectory, cutRecordsFolder, `${new Date(ms).toISOString().replace(/[-:.]/g, '')}-${cause}`, name)
  let ms = clock.now()
  while ((await files.kindOf(pathAt(ms))) !== undefined) ms++
  const path = pathAt(ms)
  await files.makeDirectory(path)
  for (let at = path; at !== logDirectory; at = dirname(at)) await files.syncDirectory(dirname(at))
  return path
}

/** Copies the batches from `offset` on out of a log that is about to be truncated. Returns their directory. */
export async function keepTruncated(
  environment: Environment,
  segments: readonly Segment[],
  offset: Offset,
): Promise<string | undefined> {
  let kept: string | undefined
  for (const segment of segments) {
    if (segment.endOffset <= offset || segment.sizeBytes === 0) continue
    const { directory, log, sizeBytes } = segment
    const { position, endOffset } = await segment.endBefore(offset)
    kept ??= await makeCutDirectory(environment, dirname(directory), 'truncated', basename(directory))
    await copyEnd(environment, log, position, sizeBytes, join(kept, segmentFileName(endOffset, 'log')))
  }
  if (kept !== undefined) await environment.platform.files.syncDirectory(kept)
  return kept
}

/**
 * Cuts the directory of a partition that is not loaded at `end`, and returns where the rest is kept. Without `end`
 * nothing stays. The caller has lowered the recovery point to `end.segment`, so a crash leaves at most a torn tail.
 */
export async function cutPartition(
  environment: Environment,
  directory: string,
  end: Pick<SoundEnd, 'segment' | 'position' | 'endOffset'> | undefined,
  cause: CutCause,
): Promise<string> {
  const { files } = environment.platform
  const kept = await makeCutDirectory(environment, dirname(directory), cause, basename(directory))
  if (end === undefined) {
    await removeEmptyCut(files, kept)
    await renameOwn(files, directory, kept)
    for (const parent of [dirname(kept), dirname(directory)]) await files.syncDirectory(parent)
    return kept
  }
  const names = ((await files.list(directory)) ?? []).map(({ name }) => name).filter(isPartitionFile)
  const logName = segmentFileName(end.segment, 'log')
  // Snapshots go first, because they vouch for the transaction indexes below them.
  const later = names.filter((name) => Number.parseInt(name, 10) > end.segment).sort()
  const derived = later.filter((name) => !name.endsWith('.log'))
  derived.sort((a, b) => Number(b.endsWith('.snapshot')) - Number(a.endsWith('.snapshot')))
  for (const name of derived) await removeOwnFile(environment, join(directory, name))
  for (const name of later.filter((each) => each.endsWith('.log')).reverse()) {
    await renameOwn(files, join(directory, name), join(kept, name))
  }
  const file = await files.open(join(directory, logName), 'write')
  try {
    const sizeBytes = file.sizeSync()
    // A later segment may begin at the same offset, if only garbage follows the last batch.
    const rest = segmentFileName(end.endOffset, 'log')
    const target = join(kept, later.includes(rest) ? logName : rest)
    if (sizeBytes > end.position) await copyEnd(environment, file, end.position, sizeBytes, target)
    for (const parent of [kept, directory]) await files.syncDirectory(parent)
    await file.truncate(end.position)
    await file.sync()
  } finally {
    await file.close()
  }
  return kept
}

/** Removes what the repairs of a partition have kept. */
export async function releaseDamaged(environment: Environment, logDirectory: string, name: string): Promise<void> {
  const { files } = environment.platform
  const root = join(logDirectory, cutRecordsFolder)
  for (const { name: cut, kind, isLink } of (await files.list(root)) ?? []) {
    if (kind !== 'directory' || isLink === true || !/^\d{8}T\d{9}Z-damaged$/.test(cut)) continue
    if ((await files.kindOf(join(root, cut, name))) === undefined) continue
    await removeOwnDirectory(environment, join(root, cut, name))
    await removeEmptyCut(files, join(root, cut))
  }
}

async function copyEnd(
  { platform: { files } }: Environment,
  source: Pick<FileHandle, 'read'>,
  from: number,
  to: number,
  path: string,
): Promise<void> {
  const target = await files.open(path, 'create')
  try {
    const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, to - from))
    for (let at = from; at < to; at += chunkBytes) {
      const count = await source.read(chunk.subarray(0, Math.min(chunkBytes, to - at)), at)
      await target.write([chunk.subarray(0, count)], at - from)
    }
    await target.sync()
  } finally {
    await target.close()
  }
}
