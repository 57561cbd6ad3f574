/** Reads partition directories that no broker has open: set-aside logs, and copies of a log directory. Changes nothing. */

import { basename, dirname, join, sep } from 'node:path'
import type { Offset, TopicPartition, Uuid } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { isDamage } from '../errors.ts'
import { type JournaledPartition, readJournal } from '../journal/replay.ts'
import { cutRecordsDirectory, parsePartitionName } from '../own-files.ts'
import { bytesBelow, type CutCopy, listCutCopies } from '../removal/cut-copies.ts'
import { listStrayLogs, type StrayLog } from '../removal/stray-logs.ts'
import { offsetEntryBytes } from '../segments/indexes.ts'
import { PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import { readMarker } from '../tiering/tiering-marker.ts'
import { readEpochs, readPartitionMetadata } from './checkpoint-files.ts'
import { knownOffsetsOf, readCheckpointedOffsets } from './known-offsets.ts'

/** The facts about one partition directory from which a refill chooses its records. An unknown offset is -1. */
export interface StoredLog extends TopicPartition {
  /** 'log': a whole partition directory. The others are in `cut-records/`. */
  readonly kind: 'log' | CutCopy['kind']
  readonly path: string
  /** Null if its file is missing or damaged. */
  readonly topicId: Uuid | null
  readonly sizeBytes: number
  /** When and why it was set aside; -1 and '' for any other directory. */
  readonly timeMs: number
  readonly reason: string
  readonly logStartOffset: Offset
  readonly highWatermark: Offset
  readonly recoveryPoint: Offset
  /** The generation of the objects that have its first records; -1 if all records are on the disk. */
  readonly tieringGeneration: number
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: Offset }[]
  readonly segments: readonly StoredSegment[]
  /** The position of a batch near the end of the last segment, by its index; 0 without one. */
  readonly tailPosition: number
}

interface StoredSegment {
  readonly fileName: string
  readonly baseOffset: Offset
  /** -1 if only its index is left. */
  readonly sizeBytes: number
}

/** A `StoredLog` with access to its segments. `read` returns less than `sizeBytes` only at the end of the file. */
export interface ReadableLog extends StoredLog {
  read(segment: StoredSegment, position: number, sizeBytes: number): Promise<Buffer>
}

type Known = Omit<StoredLog, 'sizeBytes' | 'tieringGeneration' | 'epochs' | 'segments' | 'tailPosition'>

export async function openStrayLog(files: Files, stray: StrayLog): Promise<ReadableLog> {
  const { path, topic, partition, topicId = null, note } = stray
  const { timeMs = -1, reason = '', logStartOffset = -1, highWatermark = -1, recoveryPoint = -1 } = note ?? {}
  const offsets = { logStartOffset, highWatermark, recoveryPoint }
  return await open(files, { kind: 'log', path, topic, partition, topicId, timeMs, reason, ...offsets }, [])
}

export async function openCutCopy(files: Files, copy: CutCopy): Promise<ReadableLog> {
  const { kind, path, topic, partition, timeMs, cause: reason } = copy
  const topicId = (await unlessDamaged(readPartitionMetadata(files, path))) ?? null
  const offsets = { logStartOffset: -1, highWatermark: -1, recoveryPoint: -1 }
  const log = await open(files, { kind, path, topic, partition, topicId, timeMs, reason, ...offsets }, [])
  return kind === 'records' ? log : { ...log, sizeBytes: await bytesBelow(files, path) }
}

/**
 * `path` is a log directory, a directory in its `cut-records/`, or one partition directory. Returns all that is set aside there,
 * and all of its other partitions.
 */
export async function openStoredLogs(files: Files, path: string): Promise<ReadableLog[]> {
  const parts = path.split(sep)
  const depth = parts.length - parts.lastIndexOf(cutRecordsDirectory)
  const isInCuts = parts.includes(cutRecordsDirectory) && depth <= 3
  const copies = await listCutCopies(files, isInCuts ? parts.slice(0, -depth).join(sep) || sep : path)
  const cuts: ReadableLog[] = []
  for (const copy of copies)
    if (`${copy.path}${sep}`.startsWith(join(path, sep))) cuts.push(await openCutCopy(files, copy))
  return isInCuts && cuts.length > 0 ? cuts : [...(await openWholeLogs(files, path)), ...cuts]
}

async function openWholeLogs(files: Files, path: string): Promise<ReadableLog[]> {
  const isPartition = (await PartitionFiles.list(files, path)).segments.length > 0
  const directory = isPartition ? dirname(path) : path
  const isWanted = (name: string) => !isPartition || name === basename(path)
  const logs: ReadableLog[] = []
  for (const stray of await listStrayLogs(files, directory)) {
    if (isWanted(basename(stray.path))) logs.push(await openStrayLog(files, stray))
  }
  const checkpointed = await readCheckpointedOffsets(files, directory, (_file, error) => {
    if (!isDamage(error, true)) throw error
  })
  // After a crash, the newest records are only in the journal.
  const journal = await readJournal(files, directory)
  for (const { name, kind } of (await files.list(directory)) ?? []) {
    const topicPartition = kind === 'directory' && isWanted(name) ? parsePartitionName(name) : undefined
    if (topicPartition === undefined) continue
    const topicId = (await unlessDamaged(readPartitionMetadata(files, join(directory, name)))) ?? null
    const { logStartOffset, highWatermark, recoveryPoint } = knownOffsetsOf(checkpointed, name, topicId ?? undefined)
    const offsets = { logStartOffset, highWatermark, recoveryPoint }
    const ranges = journal.partitions.find((each) => each.name === name && each.topicId === topicId)?.ranges ?? []
    const known = {
      kind: 'log' as const,
      ...topicPartition,
      path: join(directory, name),
      topicId,
      timeMs: -1,
      reason: '',
      ...offsets,
    }
    const log = await open(files, known, ranges)
    if (topicId !== null || log.segments.length > 0) logs.push(log)
  }
  return logs
}

async function open(files: Files, known: Known, journaled: JournaledPartition['ranges']): Promise<ReadableLog> {
  const { path } = known
  const listed = await PartitionFiles.list(files, path)
  const rangesOf = (baseOffset: Offset) => journaled.filter((range) => range.baseOffset === baseOffset)
  const segments: StoredSegment[] = []
  const baseOffsets = new Set([...listed.segments, ...listed.offsetsOf('log.swap'), ...listed.orphans])
  for (const baseOffset of [...baseOffsets].sort((a, b) => a - b)) {
    // A compaction was interrupted after its output was complete.
    const fileName = segmentFileName(baseOffset, listed.has(baseOffset, 'log.swap') ? 'log.swap' : 'log')
    const ends = rangesOf(baseOffset).map(({ position, sizeBytes }) => position + sizeBytes)
    const stat = await files.stat(join(path, fileName))
    segments.push({ fileName, baseOffset, sizeBytes: stat === undefined ? -1 : Math.max(stat.sizeBytes, ...ends) })
  }
  const marker = await unlessDamaged(readMarker(files, path))
  const epochs = (await unlessDamaged(readEpochs(files, path))) ?? []
  const earlierEpochs = marker?.epochs.filter(({ epoch }) => epoch < (epochs[0]?.epoch ?? Infinity)) ?? []
  return {
    ...known,
    logStartOffset: Math.max(known.logStartOffset, marker?.logStartOffset ?? -1),
    sizeBytes: segments.reduce((sum, { sizeBytes }) => sum + Math.max(0, sizeBytes), 0),
    tieringGeneration: marker?.generation ?? -1,
    epochs: [...earlierEpochs, ...epochs],
    segments,
    tailPosition: await lastIndexedPosition(files, path, segments.at(-1)),
    async read({ fileName, baseOffset, sizeBytes: fileBytes }, position, sizeBytes) {
      const stored = await readFilePart(files, join(path, fileName), position, sizeBytes)
      if (rangesOf(baseOffset).length === 0) return stored
      const bytes = Buffer.concat([stored], Math.max(0, Math.min(sizeBytes, fileBytes - position)))
      for (const range of rangesOf(baseOffset)) {
        const at = range.position - position
        if (at < bytes.length && -at < range.sizeBytes)
          Buffer.concat(range.chunks).copy(bytes, Math.max(0, at), Math.max(0, -at))
      }
      return bytes
    },
  }
}

export async function readFilePart(files: Files, path: string, position: number, maxBytes: number): Promise<Buffer> {
  const file = await files.open(path, 'read')
  try {
    const bytes = Buffer.allocUnsafeSlow(Math.max(0, Math.min(maxBytes, file.sizeSync() - position)))
    return bytes.subarray(0, await file.read(bytes, position))
  } finally {
    await file.close()
  }
}

async function lastIndexedPosition(files: Files, path: string, segment: StoredSegment | undefined): Promise<number> {
  if (segment === undefined) return 0
  const index = join(path, segmentFileName(segment.baseOffset, 'index'))
  const entryCount = Math.floor(((await files.stat(index))?.sizeBytes ?? 0) / offsetEntryBytes)
  if (entryCount === 0) return 0
  const position = (
    await readFilePart(files, index, (entryCount - 1) * offsetEntryBytes, offsetEntryBytes)
  ).readInt32BE(4)
  return position > 0 && position < segment.sizeBytes ? position : 0
}

/** A damaged checkpoint costs only what it would have told. */
async function unlessDamaged<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading
  } catch (error) {
    if (isDamage(error, true)) return undefined
    throw error
  }
}
