/** Finds and discards what `integrity/cut-records.ts` has set aside. The directory's name is the only note of time and cause. */

import { basename, dirname, join } from 'node:path'
import { assert, metadataTopic, type TopicPartition } from '../../../foundation/base/index.ts'
import { metadataLogDirectory } from '../../../foundation/config/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import {
  cutRecordsDirectory,
  isLogDirectoryFile,
  parsePartitionName,
  type Remover,
  removeEmptyCut,
  removeOwnDirectory,
  removeOwnFile,
  removeSetAsideMetadataLog,
} from '../own-files.ts'

export interface CutCopy extends TopicPartition {
  /** 'records': segments of a partition. The other kinds have a made-up topic, and no refill reads them. */
  readonly kind: 'records' | 'journal' | 'metadata-log'
  readonly path: string
  readonly timeMs: number
  readonly cause: string
}

const cutName = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(\d{3})Z-([a-z-]+)$/

/** Goes by the path alone. Undefined unless it is `cut-records/<time>-<cause>/<name>`, or the directory of a journal. */
export function parseCutPath(path: string): (CutCopy & { readonly logDirectory: string }) | undefined {
  const isJournal = basename(dirname(path)) === cutRecordsDirectory
  const cut = isJournal ? path : dirname(path)
  const [, year, month, day, hour, minute, second, ms, cause] = cutName.exec(basename(cut)) ?? []
  if (cause === undefined || basename(dirname(cut)) !== cutRecordsDirectory) return undefined
  const timeMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}.${ms}Z`)
  const known = { path, timeMs: Number.isNaN(timeMs) ? -1 : timeMs, cause, logDirectory: dirname(dirname(cut)) }
  if (isJournal)
    return cause === 'journal' ? { ...known, kind: 'journal', topic: '__journal', partition: 0 } : undefined
  if (basename(path) === metadataLogDirectory)
    return { ...known, kind: 'metadata-log', topic: metadataTopic, partition: 0 }
  const topicPartition = parsePartitionName(basename(path))
  return topicPartition && { ...known, ...topicPartition, kind: 'records' }
}

/** Oldest first. Follows no link, only reads, and needs no lock. */
export async function listCutCopies(files: Files, logDirectory: string): Promise<CutCopy[]> {
  const directoriesIn = async (path: string) =>
    ((await files.list(path)) ?? []).flatMap(({ name, kind, isLink }) =>
      kind === 'directory' && isLink !== true ? join(path, name) : [],
    )
  const root = join(logDirectory, cutRecordsDirectory)
  if ((await files.stat(root))?.kind !== 'directory') return []
  const found: CutCopy[] = []
  for (const cut of await directoriesIn(root)) {
    for (const path of [cut, ...(await directoriesIn(cut))]) found.push(...[parseCutPath(path) ?? []].flat())
  }
  return found
}

/** True if `path` is a copy in one of `logDirectories`, and no link leads there. */
export async function hasCutCopy(files: Files, logDirectories: readonly string[], path: string): Promise<boolean> {
  const copy = parseCutPath(path)
  if (copy === undefined || !logDirectories.includes(copy.logDirectory)) return false
  const own = copy.kind === 'journal' ? [path] : [path, dirname(path)]
  return (await Promise.all(own.map((each) => files.kindOf(each)))).every((kind) => kind === 'directory')
}

/** Deletes a copy for good. Files that Rookery did not write stay, with their directory. */
export async function discardCutCopy(remover: Remover, path: string): Promise<void> {
  const { files } = remover.platform
  const kind = parseCutPath(path)?.kind
  assert(kind !== undefined, 'only a copy in cut-records is discarded')
  if (kind === 'records') await removeOwnDirectory(remover, path)
  else if (kind === 'metadata-log') await removeSetAsideMetadataLog(remover, path)
  else {
    for (const { name } of (await files.list(path)) ?? []) {
      if (isLogDirectoryFile(name)) await removeOwnFile(remover, join(path, name))
    }
  }
  await removeEmptyCut(files, kind === 'journal' ? path : dirname(path))
}

/** The size of all files below `path`. */
export async function bytesBelow(files: Files, path: string): Promise<number> {
  let sizeBytes = 0
  for (const { name, kind, isLink } of (await files.list(path)) ?? []) {
    if (isLink === true) continue
    const entry = join(path, name)
    sizeBytes += kind === 'directory' ? await bytesBelow(files, entry) : ((await files.stat(entry))?.sizeBytes ?? 0)
  }
  return sizeBytes
}
