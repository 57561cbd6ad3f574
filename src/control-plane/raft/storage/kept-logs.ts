/**
 * Keeps LevelDB's write-ahead logs alive while it opens.
 *
 * LevelDB skips a write-ahead log that it fails to open or read, for example for lack of a file descriptor. It reports success,
 * and deletes the file with the newest entries. Its binding has no option against that. So each log first gets a hard link,
 * `<number>.log.kept`. If LevelDB's own `LOG` then tells of a skipped file, the links become write-ahead logs again, with new
 * numbers, and the next opening replays them. Replaying a log twice does no harm as long as nothing was written in between.
 */
import { type Files, tryHardLink } from '../../../foundation/platform/index.ts'

const keptSuffix = '.kept'
const maxInfoLogBytes = 16 << 20

interface NumberedFile {
  readonly name: string
  readonly number: number
}

/** Call before an opening. Also reads the logs, so that a lasting error of the disk ends the opening before LevelDB meets it. */
export async function keepLogs(files: Files, directory: string): Promise<void> {
  await settleLeftovers(files, directory)
  for (const { name } of await listNumbered(files, directory, /\.log$/)) {
    const path = `${directory}/${name}`
    if ((await files.readFile(path, Number.MAX_SAFE_INTEGER))?.length) await tryHardLink(path, `${path}${keptSuffix}`)
  }
}

/** Call after an opening, before any write. Returns the reason if LevelDB has skipped a log that was kept. */
export async function findSkippedLog(files: Files, directory: string): Promise<string | undefined> {
  if ((await listKept(files, directory)).length === 0) return undefined
  const infoLog = await files.readFile(`${directory}/LOG`, maxInfoLogBytes)
  if (infoLog === undefined) return 'LevelDB could not create its LOG'
  return /gnoring error.*?(IO error.*)/.exec(infoLog.toString())?.[1]
}

/** Call while the store is closed. Durable when it resolves. */
export async function restoreLogs(files: Files, directory: string): Promise<void> {
  let number = (await listNumbered(files, directory, /./)).at(-1)?.number ?? 0
  for (const { name } of await listKept(files, directory)) {
    await files.rename(`${directory}/${name}`, `${directory}/${String(++number).padStart(6, '0')}.log`)
  }
  await files.syncDirectory(directory)
}

export async function releaseLogs(files: Files, directory: string): Promise<void> {
  for (const { name } of await listKept(files, directory)) await files.remove(`${directory}/${name}`)
}

/**
 * An earlier opening has ended before it could restore or release its links. A replay puts the entries into a table with a later
 * number, and so does any write since, also by an earlier release. Without such a file, the links are the only copy.
 */
async function settleLeftovers(files: Files, directory: string): Promise<void> {
  const last = (await listKept(files, directory)).at(-1)
  if (last === undefined) return
  for (const { name, number } of await listNumbered(files, directory, /\.(?:log|ldb|sst)$/)) {
    const hasContent = number >= last.number && (await files.stat(`${directory}/${name}`))?.sizeBytes !== 0
    if (hasContent) return await releaseLogs(files, directory)
  }
  await restoreLogs(files, directory)
}

function listKept(files: Files, directory: string): Promise<NumberedFile[]> {
  return listNumbered(files, directory, /\.log\.kept$/)
}

/** Ascending by number. */
async function listNumbered(files: Files, directory: string, pattern: RegExp): Promise<NumberedFile[]> {
  return ((await files.list(directory)) ?? [])
    .filter(({ name }) => /^\d+\./.test(name) && pattern.test(name))
    .map(({ name }) => ({ name, number: Number.parseInt(name, 10) }))
    .sort((a, b) => a.number - b.number)
}
