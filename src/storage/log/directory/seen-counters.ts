import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { FileError, type Files, replaceFile } from '../../../foundation/platform/index.ts'

/** A file of its own, because earlier releases would take another line of `.rookery-runs` for a run. */
const countersFile = '.rookery-counters'

/** The metadata's counters after their last skip. See `controller/recovery/skipped-counters.ts`. */
interface SeenCounters {
  readonly leaderEpoch: number
  readonly nextProducerId: number
}

export async function noteSeenCounters(
  files: Files,
  directories: readonly string[],
  seen: SeenCounters,
): Promise<void> {
  for (const directory of directories) {
    await replaceFile(files, directory, countersFile, Buffer.from(lineOf(seen))).catch(unlessFileError)
  }
}

/** The highest that any directory has. Zeros if the counters have never skipped. */
export async function readSeenCounters(files: Files, directories: readonly string[]): Promise<SeenCounters> {
  let [leaderEpoch, nextProducerId] = [0, 0]
  for (const directory of directories) {
    const line = (await files.readFile(join(directory, countersFile), 1024).catch(unlessFileError))?.toString('latin1')
    const [epoch = 0, id = 0] = line?.split(' ').map(Number) ?? []
    if (line !== lineOf({ leaderEpoch: epoch, nextProducerId: id })) continue
    leaderEpoch = Math.max(leaderEpoch, epoch)
    nextProducerId = Math.max(nextProducerId, id)
  }
  return { leaderEpoch, nextProducerId }
}

function lineOf({ leaderEpoch, nextProducerId }: SeenCounters): string {
  const text = `${leaderEpoch} ${nextProducerId}`
  return `${text} ${crc32(text)}`
}

/** A full disk must not stop the node. */
function unlessFileError(error: unknown): undefined {
  if (error instanceof FileError) return undefined
  throw error
}
