import { messageOf } from '../../../foundation/base/index.ts'
import {
  checkLockedPath,
  type FileError,
  type Files,
  fileErrorOfLevel,
  isDiskFull,
  loadLevel,
} from '../../../foundation/platform/index.ts'
import { RaftStorageError } from './errors.ts'
import { findSkippedLog, keepLogs, releaseLogs, restoreLogs } from './kept-logs.ts'
import type { KeyValueOperation, KeyValueStore } from './key-value-store.ts'

/** How much an iterator fetches at once: with Level's 16 KiB, most of the time of a start goes into asking for more. */
const highWaterMarkBytes = 1 << 20

/** Level's types leave out what browsers lack. */
interface Compactable {
  compactRange(from: Uint8Array, to: Uint8Array): Promise<void>
}

/**
 * LevelDB in `directory`, made when it is missing. Throws `RaftStorageError` when it can't be opened, being in use for
 * instance.
 *
 * Level opens without an error after a damaged write-ahead log and skips what it can't read: whoever reads from it has
 * to check that all is there. It also skips a write-ahead log that it cannot open, and then deletes that file. Such an
 * opening fails here, and `kept-logs.ts` saves the entries for the next one.
 */
export async function openLevelStore(directory: string, files: Files): Promise<KeyValueStore> {
  const Level = await loadLevel()
  const failToOpen = (cause: unknown): never => {
    const reason = isDiskFull(cause) ? 'The disk is full: no space to open' : 'Cannot open'
    const detail = messageOf(isDiskFull(cause) ? (cause as Error).cause : cause)
    throw new RaftStorageError(`${reason} the Raft log in ${directory}: ${detail}`, { cause })
  }
  // Before the constructor, which begins to open the store.
  await keepLogs(files, directory).catch(failToOpen)
  const level = new Level<Uint8Array, Uint8Array>(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    // Entries are small, few are read twice, and the whole log is in memory anyway.
    cacheSize: 1 << 20,
    writeBufferSize: 4 << 20,
  })
  const open = async (createIfMissing: boolean): Promise<void> => {
    checkLockedPath('open', directory)
    try {
      await level.open({ createIfMissing })
    } catch (error) {
      const cause = (error as { cause?: unknown }).cause ?? error
      throw fullDiskError(cause, 'open', directory) ?? cause
    }
  }
  await open(true).catch(failToOpen)
  try {
    const skipped = await findSkippedLog(files, directory)
    if (skipped !== undefined) throw new Error(skipped)
  } catch (error) {
    await level.close()
    await restoreLogs(files, directory).catch(failToOpen)
    failToOpen(error)
  }
  await releaseLogs(files, directory).catch((error: unknown) => level.close().then(() => failToOpen(error)))
  /** Level's calls run on separate threads and can reorder, so each waits for the previous one. */
  let last: Promise<unknown> = Promise.resolve()
  let isClosed = false
  let needsOpening = false
  const inTurn = <T>(work: () => Promise<T>): Promise<T> => {
    const run = async (): Promise<T> => {
      if (needsOpening && !isClosed) await open(false)
      needsOpening = false
      return await work()
    }
    const result = last.then(run, run)
    last = result
    return result
  }
  return {
    get: (key) => inTurn(() => level.get(key)),
    iterate: (from, end) => level.iterator({ gte: from, lt: end, highWaterMarkBytes }),
    batch: (operations) =>
      inTurn(async () => {
        // LevelDB creates and removes its files by path.
        checkLockedPath('write', directory)
        try {
          // Always synced: LevelDB leaves a full write-ahead log unsynced, so a later sync may not cover this batch.
          await level.batch(operations.map(toLevel), { sync: true })
        } catch (error) {
          throw fullDiskError(error, 'write', directory) ?? error
        }
      }),
    reclaim: async () => {
      try {
        checkLockedPath('write', directory)
        await (level as unknown as Compactable).compactRange(Uint8Array.of(0), Uint8Array.of(255))
        // Each compaction adds to LevelDB's MANIFEST and LOG, which only an opening starts afresh.
        await inTurn(async () => {
          if (isClosed) return
          // An opening skips a write-ahead log that it cannot read, for lack of a file descriptor too, and deletes it.
          // So that log must be empty. The compaction of any range moves its batches into a table.
          await (level as unknown as Compactable).compactRange(Uint8Array.of(0), Uint8Array.of(0))
          if (await hasContent(files, directory, /\.log$/)) return
          needsOpening = true
          await level.close()
        })
        await inTurn(async () => undefined)
      } catch {
        // The next batch meets the same failure, and its caller knows how to wait for disk space.
      }
    },
    close: async () => {
      isClosed = true
      await inTurn(() => level.close())
    },
  }
}

/**
 * Lets LevelDB create a store again if its first opening never ended. It does not sync its first MANIFEST, so after a power
 * loss CURRENT may name an empty file. Every opening moves on to a later MANIFEST before it takes a write.
 */
export async function forgetUnfinishedStore(files: Files, directory: string): Promise<void> {
  const first = 'MANIFEST-000001\n'
  const current = `${directory}/CURRENT`
  if ((await files.stat(current))?.sizeBytes !== first.length) return
  if ((await files.readFile(current, first.length))?.toString() !== first) return
  // A damaged CURRENT may name that file too.
  if (!(await hasContent(files, directory, /\.(?:log|ldb|sst)$/))) await files.remove(current)
}

async function hasContent(files: Files, directory: string, names: RegExp): Promise<boolean> {
  for (const { name } of (await files.list(directory)) ?? []) {
    if (names.test(name) && (await files.stat(`${directory}/${name}`))?.sizeBytes !== 0) return true
  }
  return false
}

function fullDiskError(error: unknown, operation: string, directory: string): FileError | undefined {
  const failure = fileErrorOfLevel(error, operation, directory)
  return isDiskFull(failure) ? failure : undefined
}

function toLevel(operation: KeyValueOperation) {
  return operation.type === 'put' ? operation : { type: 'del' as const, key: operation.key }
}
