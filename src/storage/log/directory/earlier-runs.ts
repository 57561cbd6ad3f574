import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { isUuid, type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import { FileError, type Files, replaceFile } from '../../../foundation/platform/index.ts'

const runsFile = '.rookery-runs'
/** Runs that never register count too, so a node can fail to start this often before it seems rolled back. */
const maxRuns = 256

/**
 * Adds this run's incarnation id to each directory, durably, and returns the earlier runs that all of them know. A
 * directory that lacks the broker's registered run was restored from a copy. Undefined if no directory has the file.
 *
 * The id is stored before the registration, which a broker epoch can't be: a crash in between would look like a rollback.
 */
export async function noteRun(files: Files, directories: readonly string[], run: Uuid): Promise<Uuid[] | undefined> {
  let common: Uuid[] | undefined
  await forEachFile(files, directories, async (lines, directory) => {
    const known = lines?.filter(isUuid) ?? []
    if (isOfClusterNode(lines)) common = common?.filter((id) => known.includes(id)) ?? known
    await write(files, directory, [...known, run].slice(-maxRuns), seenIn(lines))
  })
  return common
}

export async function hasNotedRuns(files: Files, directory: string): Promise<boolean> {
  return isOfClusterNode(await readLines(files, directory))
}

/** A node without peers notes only its metadata. Damaged lines count as runs. */
function isOfClusterNode(lines: readonly string[] | undefined): boolean {
  return lines !== undefined && (lines.length > 1 || seenIn(lines) === undefined)
}

/** The newest metadata that a run has seen: its position (see `metadata/history.ts`) and its controller epoch. */
interface SeenMetadata {
  readonly position: string
  readonly term: number
}

export async function noteSeenMetadata(
  files: Files,
  directories: readonly string[],
  seen: SeenMetadata | undefined,
): Promise<void> {
  await forEachFile(files, directories, async (lines, directory) => {
    // A damaged id stays. A file without any id is that of a node without peers, and would show no rollback.
    const runs = lines?.filter((line) => line.length === zeroUuid.length && !line.startsWith('metadata ')) ?? []
    if (lines !== undefined || seen !== undefined) await write(files, directory, runs, seen)
  })
}

export async function readSeenMetadata(
  files: Files,
  directories: readonly string[],
): Promise<SeenMetadata | undefined> {
  let seen: SeenMetadata | undefined
  await forEachFile(files, directories, async (lines) => {
    seen ??= seenIn(lines)
  })
  return seen
}

async function forEachFile(
  files: Files,
  directories: readonly string[],
  use: (lines: string[] | undefined, directory: string) => Promise<void>,
): Promise<void> {
  for (const directory of directories) {
    try {
      await use(await readLines(files, directory), directory)
    } catch (error) {
      // A full disk must not stop the node. If a run that could not be noted crashes, its replicas are in doubt.
      if (!(error instanceof FileError)) throw error
    }
  }
}

async function readLines(files: Files, directory: string): Promise<string[] | undefined> {
  return (await files.readFile(join(directory, runsFile), 64 * 1024))?.toString('latin1').split('\n')
}

function write(
  files: Files,
  directory: string,
  runs: readonly string[],
  seen: SeenMetadata | undefined,
): Promise<void> {
  return replaceFile(files, directory, runsFile, Buffer.from([...runs, ...(seen ? [lineOf(seen)] : [])].join('\n')))
}

/** Earlier releases drop a line that is no id. */
function lineOf({ position, term }: SeenMetadata): string {
  const text = `metadata ${position} ${term}`
  return `${text} ${crc32(text)}`
}

function seenIn(lines: readonly string[] | undefined): SeenMetadata | undefined {
  const [, position = '', term] = lines?.at(-1)?.split(' ') ?? []
  const seen = { position, term: Number(term) }
  return lineOf(seen) === lines?.at(-1) ? seen : undefined
}
