import { join } from 'node:path'
import { metadataLogDirectory } from '../../../foundation/config/index.ts'
import { type DirectoryEntry, FileError, type Files } from '../../../foundation/platform/index.ts'
import { StorageError } from '../errors.ts'
import { type LogShare, ownsEntry } from '../log-share.ts'
import {
  cutRecordsDirectory,
  isDeletedName,
  isLogDirectoryFile,
  isPartitionFile,
  isStrayName,
  parseCopyName,
  parsePartitionName,
  type Remover,
  warnOfForeign,
} from '../own-files.ts'
import { PartitionFiles, parseSegmentFileName, segmentFileName } from '../segments/partition-files.ts'
import { partitionMetadataFile } from './checkpoint-files.ts'

/*
 * Tells a user's entries from Rookery's. A name such as `sales-2025` proves nothing, so a directory that no checkpoint
 * lists is judged by its contents.
 */

/** The directories in a log directory that are Rookery's. */
interface OwnDirectories {
  readonly partitions: readonly string[]
  readonly deleted: readonly string[]
  readonly strays: readonly string[]
}

/** Expected entries that hold no partition. A file system keeps `lost+found` at its root. */
const otherDirectories = [metadataLogDirectory, cutRecordsDirectory, 'lost+found']

/**
 * Lists a thread's part of a log directory, and warns once of all foreign entries. `isKnown` is true for a partition
 * that was here.
 */
export async function findOwnDirectories(
  { platform: { files }, logger, share }: Remover & { readonly share?: LogShare | undefined },
  path: string,
  isKnown: (name: string) => boolean,
): Promise<OwnDirectories> {
  const partitions: string[] = []
  const deleted: string[] = []
  const strays: string[] = []
  const foreign: string[] = []
  for (const { name, kind, isLink } of (await files.list(path)) ?? []) {
    if (isLogDirectoryFile(name) || otherDirectories.includes(name) || !ownsEntry(share, name)) continue
    // An operator may have moved a partition to another disk and left a link.
    if (kind === 'directory' && isKnown(name)) partitions.push(name)
    else if (kind === 'directory' && isStrayName(name)) strays.push(name)
    else if (kind !== 'directory' || isLink === true) foreign.push(name)
    else if (isDeletedName(name)) deleted.push(name)
    else if (parsePartitionName(name) !== undefined) {
      const contents = await contentsOf(files, join(path, name))
      if (contents !== 'none') (contents === 'own' ? partitions : foreign).push(name)
    } else if (parseCopyName(name) === undefined) foreign.push(name)
  }
  warnOfForeign(logger, path, foreign)
  return { partitions, deleted, strays }
}

/**
 * The log directories in which no foreign entry has the name of a new partition. Throws `StorageError` if every one
 * that is online has such an entry.
 */
export async function freeDirectories<T extends { readonly path: string; readonly isOnline: boolean }>(
  files: Files,
  directories: readonly T[],
  name: string,
): Promise<readonly T[]> {
  // A disk fault is reported by the first append.
  const found = await Promise.all(directories.map(({ path }) => isTaken(files, join(path, name)).catch(() => false)))
  const free = directories.filter((_, i) => !found[i])
  const taken = directories.find((_, i) => found[i])
  if (taken === undefined || free.some(({ isOnline }) => isOnline)) return free
  const path = join(taken.path, name)
  const message =
    `Partition ${name} needs the directory ${path}, but an entry that Rookery did not write has that name. ` +
    'Move the entry away, or give the topic another name'
  throw new StorageError(message, path)
}

async function isTaken(files: Files, path: string): Promise<boolean> {
  const kind = await files.kindOf(path)
  return kind !== undefined && (kind !== 'directory' || (await contentsOf(files, path)) === 'foreign')
}

/**
 * Checks the entries of a partition's directory, and warns of foreign ones. Throws `StorageError` for a link or
 * directory under the name of one of its files, because the log would write to it. A segment that was moved elsewhere
 * and linked is accepted.
 */
export async function checkPartitionEntries(
  { platform: { files }, logger }: Remover,
  directory: string,
  entries: readonly DirectoryEntry[],
): Promise<void> {
  const foreign: string[] = []
  for (const { name, kind, isLink } of entries) {
    if (isPartitionFile(name) && kind === 'file' && isLink !== true) continue
    if (!isPartitionFile(name) || name.endsWith('.deleted')) foreign.push(name)
    else if (kind === 'directory' || !(await isLinkedSegment(files, directory, name))) {
      const path = join(directory, name)
      const found = isLink === true ? 'link' : 'directory'
      throw new StorageError(`${path} is a ${found} that Rookery did not write, under the name of a log file`, path)
    }
  }
  warnOfForeign(logger, directory, foreign)
}

async function isLinkedSegment(files: Files, directory: string, name: string): Promise<boolean> {
  const parsed = parseSegmentFileName(name)
  if (parsed === undefined || parsed.extension.includes('.')) return false
  const log = join(directory, segmentFileName(parsed.baseOffset, 'log'))
  if ((await files.kindOf(log)) !== 'link' || (await files.stat(log)) === undefined) return false
  const head = await headOf(files, log)
  return head[0] === 0 && head[magicPosition] === 2
}

/** Position of the format version in a record batch. */
const magicPosition = 16

/**
 * 'own' if the directory has a `partition.metadata` or a segment that begins as ours do. A crash may have left
 * either one cut short or filled with zeros. 'none' for an empty directory, which a partition may use.
 */
export async function contentsOf(files: Files, directory: string): Promise<'own' | 'foreign' | 'none'> {
  const entries = await files.list(directory).catch((error: unknown) => {
    if (!(error instanceof FileError && error.systemCode === 'EACCES')) throw error
    return null
  })
  if (entries === null) return 'foreign'
  // The directory of a deleted topic may have been renamed since the caller saw it.
  if (entries === undefined || entries.length === 0) return 'none'
  const names = entries.filter(({ kind, isLink }) => kind === 'file' && isLink !== true).map(({ name }) => name)
  if (names.includes(partitionMetadataFile)) {
    const text = (await headOf(files, join(directory, partitionMetadataFile))).toString('latin1').split('\0')[0]!
    // Rookery ends this file with a line feed, and Kafka doesn't.
    if (/topic_id: [\w-]{22}$/.test(text) && names.includes('leader-epoch-checkpoint')) return 'foreign'
    if (/^version: \d+\n/.test(text) || 'version: 0\n'.startsWith(text)) return 'own'
  }
  const [first] = new PartitionFiles(names).segments
  if (first === undefined) return 'foreign'
  // A batch begins with its offset, whose first byte is 0.
  return (await headOf(files, join(directory, segmentFileName(first, 'log'))))[0] ? 'foreign' : 'own'
}

async function headOf(files: Files, path: string): Promise<Buffer> {
  const file = await files.open(path, 'read')
  try {
    const head = Buffer.alloc(64)
    return head.subarray(0, await file.read(head, 0))
  } finally {
    await file.close()
  }
}
