import { basename, join, sep } from 'node:path'
import { assert, metadataTopic, type TopicPartition } from '../../foundation/base/index.ts'
import { metadataLogDirectory } from '../../foundation/config/index.ts'
import type { Files } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import { parseSegmentFileName } from './segments/partition-files.ts'

/*
 * The names that Rookery writes in a log directory, and the only functions that remove or rename there. Users keep
 * their own files beside ours, so nothing here takes another name or follows a link.
 */

export interface Remover {
  readonly platform: { readonly files: Files }
  readonly logger: Logger
}

const partitionFileName =
  /^(?:partition\.metadata(?:\.rookery-copy)?|(?:(?:leader-epoch|tiering)-checkpoint|stray-note)(?:\.tmp)?)$/
const segmentFileExtension =
  /^(?:log\.(?:cleaned|swap|rookery-copy)|(?:txnindex|txnsum|snapshot)\.tmp|(?:log|index|timeindex|timecheck|txnindex|txnsum|snapshot)(?:\.deleted)?)$/
const logDirectoryFileName =
  /^(?:(?:meta\.properties|\.kafka_cleanshutdown|(?:recovery-point|log-start|replication|cleaner)-offset-checkpoint(?:\.ids)?|(?:log-move|replica-marks)-checkpoint|\.rookery-(?:integrity|runs|counters)|controller-login\.required|forming\.id)(?:\.tmp)?|journal-[1-9]\d{0,9}-[0-9a-f]{8}\.wal|sync-notes-\d+\.\d+|\.lock|\.rookery-(?:lock|probe|reserve))$/
const metadataLogFileName =
  /^(?:\d+\.(?:ldb|sst|log(?:\.kept)?|dbtmp)|MANIFEST-\d+|CURRENT|LOCK|LOG(?:\.old)?|quorum-state(?:\.tmp)?)$/
/** See `integrity/cut-records.ts`. */
export const cutRecordsDirectory = 'cut-records'
/** See `removal/stray-logs.ts`. */
export const strayNoteFile = 'stray-note'
/** Foreign entries that a warning names. */
const maxNamedEntries = 20

/** True for the name of a file that Rookery writes in a partition's directory. */
export function isPartitionFile(name: string): boolean {
  return partitionFileName.test(name) || segmentFileExtension.test(parseSegmentFileName(name)?.extension ?? '')
}

/** True for a partition's file that is out of use or unfinished. A start removes it. */
export function isLeftoverFile(name: string): boolean {
  return isPartitionFile(name) && /\.(?:deleted|tmp|cleaned|rookery-copy)$/.test(name)
}

/** True for the name of a file that Rookery writes directly in a log directory. */
export function isLogDirectoryFile(name: string): boolean {
  return logDirectoryFileName.test(name)
}

export function isSyncNotesFile(name: string): boolean {
  return /^sync-notes-\d+\.\d+$/.test(name)
}

/** Undefined for a name that no partition's directory has. The metadata log doesn't count as a partition. */
export function parsePartitionName(name: string): TopicPartition | undefined {
  const match = /^([a-zA-Z0-9._-]{1,249})-(0|[1-9]\d{0,9})$/.exec(name)
  if (match === null || match[1] === metadataTopic) return undefined
  return { topic: match[1]!, partition: Number(match[2]) }
}

/** Parses `<topic>-<partition>.<32 hex digits>-future`, the name of the copy that a move makes. */
export function parseCopyName(name: string): { readonly name: string; readonly copyId: string } | undefined {
  const [, partition = '', copyId = ''] = /^(.+)\.([0-9a-f]{32})-future$/.exec(name) ?? []
  return parsePartitionName(partition) === undefined ? undefined : { name: partition, copyId }
}

/** The name of a partition's directory while it is being removed. */
export function deletedNameOf(name: string, uuid: string): string {
  const suffix = `.${uuid}-delete`
  return `${name.slice(0, 255 - suffix.length)}${suffix}`
}

/** True for `<topic>-<partition>.<uuid>-delete`. A name of 255 characters may have lost its partition number. */
export function isDeletedName(name: string): boolean {
  const [, partition = ''] = /^([\w.-]+)\.[\w-]{22}-delete$/.exec(name) ?? []
  return parsePartitionName(partition) !== undefined || (partition !== '' && name.length === 255)
}

/** True for `<topic>-<partition>.<32 hex digits>-stray`. A name of 255 characters may have lost its partition number. */
export function isStrayName(name: string): boolean {
  const [, partition = ''] = /^([\w.-]+)\.[0-9a-f]{32}-stray$/.exec(name) ?? []
  return parsePartitionName(partition) !== undefined || (partition !== '' && name.length === 255)
}

/** Removes one of Rookery's files, if it exists. The removal of records is logged. */
export async function removeOwnFile({ platform, logger }: Remover, path: string): Promise<void> {
  await platform.files.remove(ownFile(path))
  if (/\.log(?:\.deleted)?$/.test(path)) logger.info({ path }, 'segment removed')
}

/**
 * Removes Rookery's files from the directory of a partition, and then the directory. Any other entry stays, with the
 * directory and a warning. If `path` is a link, nothing is removed.
 */
export async function removeOwnDirectory({ platform: { files }, logger }: Remover, path: string): Promise<void> {
  const kind = await files.kindOf(ownDirectory(path))
  if (kind === undefined) return
  if (kind !== 'directory') return warnOfForeign(logger, join(path, '..'), [basename(path)])
  const foreign: string[] = []
  let segments = 0
  for (const { name, kind, isLink } of (await files.list(path)) ?? []) {
    if (kind === 'file' && isLink !== true && isPartitionFile(name)) {
      await files.remove(join(path, name))
      if (name.endsWith('.log')) segments++
    } else foreign.push(name)
  }
  if (foreign.length === 0) await files.removeDirectory(path)
  if (foreign.length === 0 || segments > 0) logger.info({ path, segments }, 'partition directory removed')
  warnOfForeign(logger, path, foreign)
}

/** Removes a directory in `cut-records/`, if it is empty. */
export function removeEmptyCut(files: Files, path: string): Promise<void> {
  assert(path.split(sep).includes(cutRecordsDirectory), 'only a directory that Rookery makes is removed')
  return files.removeDirectory(path)
}

/** Renames one of Rookery's files or directories to another of its names. */
export function renameOwn(files: Files, from: string, to: string): Promise<void> {
  const own = isPartitionFile(basename(from)) || isLogDirectoryFile(basename(from)) ? ownFile : ownDirectory
  return files.rename(own(from), own(to))
}

/** Moves the metadata log of `directory` into `target`. Only an operator's discard removes it. */
export function moveMetadataLog(files: Files, directory: string, target: string): Promise<void> {
  return files.rename(join(directory, metadataLogDirectory), join(target, metadataLogDirectory))
}

/** Removes the files of LevelDB and of Raft from a metadata log in `cut-records/`, and then its directories if they are empty. */
export async function removeSetAsideMetadataLog({ platform: { files }, logger }: Remover, path: string): Promise<void> {
  assert(path.split(sep).at(-3) === cutRecordsDirectory, 'only a metadata log that was set aside is removed')
  for (const directory of [join(path, 'log'), path]) {
    if ((await files.kindOf(directory)) !== 'directory') continue
    const foreign: string[] = []
    for (const { name, kind, isLink } of (await files.list(directory)) ?? []) {
      if (kind === 'file' && isLink !== true && metadataLogFileName.test(name))
        await files.remove(join(directory, name))
      else foreign.push(name)
    }
    await files.removeDirectory(directory)
    warnOfForeign(logger, directory, foreign)
  }
}

export function renameOwnDirectorySync(files: Files, from: string, to: string): void {
  files.renameSync(ownDirectory(from), ownDirectory(to))
}

/** Logs one warning for all `names` in `directory`, if there are any. */
export function warnOfForeign(logger: Logger, directory: string, names: readonly string[]): void {
  if (names.length === 0) return
  const fields = { directory, count: names.length, entries: names.slice(0, maxNamedEntries) }
  logger.warn(fields, 'entries that Rookery did not write are left alone')
}

function ownFile(path: string): string {
  const name = basename(path)
  assert(isPartitionFile(name) || isLogDirectoryFile(name), 'only a file that Rookery writes is removed or renamed')
  return path
}

function ownDirectory(path: string): string {
  const name = basename(path)
  const isOwn = parsePartitionName(name) !== undefined || parseCopyName(name) !== undefined || isDeletedName(name)
  assert(isOwn || isStrayName(name), 'only a directory that Rookery makes is removed or renamed')
  return path
}
