/**
 * Logs that were set aside, because nothing showed that they may be deleted. Each is a whole partition directory, renamed to
 * `<topic>-<partition>.<32 hex digits>-stray` as in Kafka. The journal has none of its records. No node loads or removes it.
 *
 * Its file `stray-note` keeps what the log directory knew of it. The note has the form of a version 1 checkpoint, with lines
 * `<key>=<value>`.
 */
import { basename, dirname, join } from 'node:path'
import { assert, type Offset, type TopicPartition, type Uuid } from '../../../foundation/base/index.ts'
import type { Files, Platform } from '../../../foundation/platform/index.ts'
import { readLines, readPartitionMetadata, writeLines } from '../directory/checkpoint-files.ts'
import { ForeignFormatError, StorageError } from '../errors.ts'
import {
  deletedNameOf,
  isStrayName,
  parsePartitionName,
  type Remover,
  removeOwnDirectory,
  renameOwn,
  strayNoteFile,
} from '../own-files.ts'

const noteVersion = 1

export const setAsideAdvice = 'see rookery strays list, then refill or discard'

/**
 * 'unknown-topic': the metadata has no topic with its id. 'not-assigned': the metadata has the topic, without this replica.
 * 'formed-anew': an operator has given up the node's cluster. 'second-copy': another directory has a newer log of the
 * partition, which lacks this one's records.
 */
export type StrayReason = 'unknown-topic' | 'not-assigned' | 'formed-anew' | 'second-copy'

export interface StrayNote {
  /** The cluster that the node belonged to. */
  readonly clusterId: string
  readonly timeMs: number
  readonly reason: StrayReason
  /** Of a tiered log too: the local start is in its `tiering-checkpoint`. */
  readonly logStartOffset: Offset
  /** As last known, so the partition's may have been higher. -1 if unknown. */
  readonly highWatermark: Offset
  readonly recoveryPoint: Offset
}

export interface StrayLog extends TopicPartition {
  readonly path: string
  /** Undefined if its `partition.metadata` is missing or damaged. */
  readonly topicId: Uuid | undefined
  /** Of its segments. */
  readonly sizeBytes: number
  /** Undefined if the note is missing or damaged. */
  readonly note: StrayNote | undefined
}

/** Only reads, and needs no lock. Throws `ForeignFormatError` for a note of a newer release, or `FileError`. */
export async function listStrayLogs(files: Files, logDirectory: string): Promise<StrayLog[]> {
  const found: StrayLog[] = []
  for (const { name, kind } of (await files.list(logDirectory)) ?? []) {
    if (kind !== 'directory' || !isStrayName(name)) continue
    const path = join(logDirectory, name)
    const stored = await unlessDamaged(readNote(files, path))
    const partition = parsePartitionName(stored?.name ?? name.slice(0, name.lastIndexOf('.')))
    if (partition === undefined) continue
    const topicId = await unlessDamaged(readPartitionMetadata(files, path))
    found.push({ ...partition, path, topicId, sizeBytes: await segmentBytesIn(files, path), note: stored?.note })
  }
  return found.sort((a, b) => a.path.localeCompare(b.path))
}

/** Deletes a set-aside log for good. The rename comes first, so that a crash leaves no part that passes for the log. */
export async function discardStrayLog(
  remover: Remover & { readonly platform: Pick<Platform, 'random'> },
  path: string,
): Promise<void> {
  const { files, random } = remover.platform
  const name = basename(path)
  assert(isStrayName(name), 'only a set-aside log is discarded')
  // A name of 255 characters may lack its partition number, and stays one of ours only at that length.
  const stem = name.length === 255 ? name : name.slice(0, name.lastIndexOf('.'))
  const deleted = join(dirname(path), deletedNameOf(stem, random.uuid()))
  await renameOwn(files, path, deleted)
  await files.syncDirectory(dirname(path))
  await removeOwnDirectory(remover, deleted)
}

/** Stores the note in a partition's directory, durably. It has the partition's name, which a rename may have to shorten. */
export function writeStrayNote(files: Files, path: string, name: string, note: StrayNote): Promise<void> {
  const lines = Object.entries({ name, ...note }).map(([key, value]) => `${key}=${value}`)
  return writeLines(files, path, strayNoteFile, lines, noteVersion)
}

async function readNote(files: Files, path: string): Promise<{ name: string; note: StrayNote } | undefined> {
  const lines = await readLines(files, join(path, strayNoteFile), noteVersion)
  if (lines.length === 0) return undefined
  const text = (key: string) => lines.find((line) => line.startsWith(`${key}=`))?.slice(key.length + 1) ?? ''
  const note = {
    clusterId: text('clusterId'),
    timeMs: Number(text('timeMs')),
    reason: text('reason') as StrayReason,
    logStartOffset: Number(text('logStartOffset')),
    highWatermark: Number(text('highWatermark')),
    recoveryPoint: Number(text('recoveryPoint')),
  }
  return { name: text('name'), note }
}

async function segmentBytesIn(files: Files, path: string): Promise<number> {
  let sizeBytes = 0
  for (const { name } of (await files.list(path)) ?? []) {
    if (name.endsWith('.log')) sizeBytes += (await files.stat(join(path, name)))?.sizeBytes ?? 0
  }
  return sizeBytes
}

async function unlessDamaged<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading
  } catch (error) {
    if (error instanceof StorageError && !(error instanceof ForeignFormatError)) return undefined
    throw error
  }
}
