/**
 * Replays a journal after a crash or a disk error. Acknowledged batches may then be only in the journal, and not in their
 * segments.
 *
 * Each entry names a segment and a position in it, so the replay simply writes the bytes there again. It does not append to the
 * log or look at offsets. So it changes nothing if the segment had the bytes already, and it can be repeated after a crash at
 * any step. It must run before `integrity/recovery.ts`, which would cut a log at the first hole.
 *
 * Three kinds of entry are skipped: those that a later fence of their log cancels, those whose segment has been deleted, and
 * those of an earlier topic of the same name.
 *
 * A commit with a wrong checksum can mean two things. Say that commit 7 is unreadable. If it is the last one, the crash
 * probably tore it, and it was never acknowledged. But each commit names the last one that had been synced before it. If commit
 * 8 names commit 7, then 7 was on disk and has been damaged since, so acknowledged records are gone. Treating every bad commit
 * as the journal's end would hide that loss. So damage is an error, unless the caller passes `onDamage`: then the sound commits
 * are replayed, and the files are kept aside.
 *
 * A last commit that was damaged later looks just like a torn one. So in both cases, and when a journal file is missing, the
 * caller is told that records may be missing, before anything is changed.
 */
import { join } from 'node:path'
import { forEachBounded, type Offset, suggested, type Uuid } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { isOneBitFrom, readPartitionMetadata } from '../directory/checkpoint-files.ts'
import type { LogEnvironment } from '../environment.ts'
import { StorageError } from '../errors.ts'
import { makeCutDirectory } from '../integrity/cut-records.ts'
import { rewrite } from '../integrity/rewrite.ts'
import { renameOwn } from '../own-files.ts'
import { segmentFileName } from '../segments/partition-files.ts'
import { commitsOf, entriesOf, parseJournalKey } from './format.ts'
import { type JournalFileName, listJournalFiles, removeJournalFiles } from './journal-file.ts'

type Environment = Pick<LogEnvironment, 'platform' | 'logger' | 'scheduler'>

const maxFileBytes = 1024 * 1024 * 1024
const maxConcurrentLogs = 16

/** Consecutive batches of one segment. */
interface JournaledRange {
  readonly baseOffset: Offset
  readonly position: number
  readonly chunks: Buffer[]
  sizeBytes: number
}

export interface JournaledPartition {
  /** `<topic>-<partition>`. */
  readonly name: string
  readonly topicId: Uuid
  /** In the order of their commits. */
  readonly ranges: readonly JournaledRange[]
}

export interface JournalContents {
  /** The entries that no fence cancels. */
  readonly partitions: readonly JournaledPartition[]
  /** Set if a commit that was synced is damaged. */
  readonly damage: StorageError | undefined
  /** Describes a commit that a crash tore. The last commit looks the same if it was damaged later. */
  readonly torn: string | undefined
}

interface ReplayOptions {
  /** Picks files by their number. */
  readonly isWanted?: (number: number) => boolean
  /** Set for the journal of an earlier run. */
  readonly afterCrash?: {
    /** That run had a journal. */
    readonly isExpected: boolean
    /**
     * Called before a damaged journal is replayed as far as it is sound, and moved to `cut-records/`. Without it, damage
     * is an error.
     */
    readonly onDamage: (() => Promise<void>) | undefined
    /** Called before anything changes, if records may be missing. */
    doubt(reason: string): Promise<void>
  }
}

export async function readJournal(files: Files, directory: string): Promise<JournalContents> {
  return await readFiles(files, directory, await listJournalFiles(files, directory))
}

/** The journals of several threads need no separation, because they have no partition and no file number in common. */
async function readFiles(files: Files, directory: string, names: readonly JournalFileName[]): Promise<JournalContents> {
  let damage: StorageError | undefined
  let torn: string | undefined
  const byKey = new Map<string, JournaledRange[]>()
  const intact = new Map<number, { readonly path: string; readonly positions: Set<number> }>()
  for (const { name, number, salt } of names) {
    const path = join(directory, name)
    const positions = new Set<number>()
    intact.set(number, { path, positions })
    const onTorn = (position: number) => {
      torn ??= `${name} has an incomplete commit at byte ${position}`
    }
    for (const commit of commitsOf((await files.readFile(path, maxFileBytes)) ?? Buffer.alloc(0), salt, onTorn)) {
      const { fileNumber, position } = commit.lastSynced
      const named = intact.get(fileNumber)
      if (named !== undefined && !named.positions.has(position)) damage ??= damaged(directory, named.path, position)
      positions.add(commit.position)
      for (const { key, baseOffset, position, batches } of entriesOf(commit)) {
        if (batches.length === 0) {
          byKey.delete(key)
          continue
        }
        const ranges = byKey.get(key) ?? []
        const last = ranges.at(-1)
        if (last === undefined) byKey.set(key, ranges)
        if (last?.baseOffset === baseOffset && last.position + last.sizeBytes === position) {
          last.chunks.push(batches)
          last.sizeBytes += batches.length
        } else {
          ranges.push({ baseOffset, position, chunks: [batches], sizeBytes: batches.length })
        }
      }
    }
  }
  return { partitions: [...byKey].map(([key, ranges]) => ({ ...parseJournalKey(key), ranges })), damage, torn }
}

/** Copies a journal into the segments, syncs them, and removes the journal. */
export async function replayJournal(
  environment: Environment,
  directory: string,
  { isWanted = () => true, afterCrash }: ReplayOptions,
): Promise<void> {
  const { files, clock } = environment.platform
  const startedMs = clock.monotonic()
  const found = (await listJournalFiles(files, directory)).filter(({ number }) => isWanted(number))
  const names = found.map(({ name }) => name)
  const { partitions, damage, torn } = await readFiles(files, directory, found)
  if (damage !== undefined && afterCrash?.onDamage === undefined) throw damage
  // Each thread has two files.
  const isMissing = afterCrash?.isExpected === true && (names.length === 0 || names.length % 2 === 1)
  const loss = damage === undefined ? (isMissing ? 'a journal file is missing' : torn) : 'the journal is damaged'
  if (loss !== undefined) await afterCrash?.doubt(loss)
  if (damage !== undefined) await afterCrash?.onDamage?.()
  let bytes = 0
  await forEachBounded(partitions, maxConcurrentLogs, async ({ name, topicId, ranges }) => {
    const path = join(directory, name)
    if (await isOfOtherTopic(files, path, topicId)) return
    for (const [baseOffset, ofSegment] of Map.groupBy(ranges, (range) => range.baseOffset)) {
      const segment = join(path, segmentFileName(baseOffset, 'log'))
      // Retention and the deletion of a partition remove segments that still have entries.
      if ((await files.stat(segment)) === undefined) continue
      await overwrite(environment, segment, ofSegment)
      for (const range of ofSegment) bytes += range.sizeBytes
    }
  })
  if (damage === undefined) await removeJournalFiles(environment, directory, names)
  else await keepAside(environment, directory, names, damage.path)
  if (bytes === 0) return
  const replayMs = Math.round(clock.monotonic() - startedMs)
  environment.logger.info({ directory, partitions: partitions.length, bytes, replayMs }, 'journal replayed')
}

/** Oldest first, as `removeJournalFiles`. */
async function keepAside(
  environment: Environment,
  directory: string,
  names: readonly string[],
  file: string,
): Promise<void> {
  const { files } = environment.platform
  const keptIn = await makeCutDirectory(environment, directory, 'journal')
  for (const name of names) {
    await renameOwn(files, join(directory, name), join(keptIn, name))
    for (const parent of [keptIn, directory]) await files.syncDirectory(parent)
  }
  environment.logger.error({ file, keptIn }, 'damaged journal replayed in part and kept aside')
}

/** A partition whose topic id is damaged gets its records, since somebody may repair it. */
async function isOfOtherTopic(files: Files, path: string, topicId: Uuid): Promise<boolean> {
  try {
    const stored = (await readPartitionMetadata(files, path)) ?? topicId
    return stored !== topicId && !isOneBitFrom(stored, topicId)
  } catch (error) {
    if (error instanceof StorageError) return false
    throw error
  }
}

async function overwrite(environment: Environment, path: string, ranges: readonly JournaledRange[]): Promise<void> {
  const pieces = ranges.map(({ chunks, position }) => ({ position, bytes: Buffer.concat(chunks) }))
  await environment.scheduler.run('log', async () => void (await rewrite(environment, path, () => pieces)))
}

function damaged(directory: string, path: string, position: number): StorageError {
  return new StorageError(
    `Journal ${path} is damaged at byte ${position}, although it had been synced there. ` +
      `Keep the journal's files, and see what a start would lose with: ${suggested`rookery log repair ${directory}`}`,
    path,
  )
}
