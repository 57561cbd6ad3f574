import { join } from 'node:path'
import { replaceFile } from '../platform/index.ts'
import { writeLines } from './checkpoint-files.ts'
import { DiskReserve } from './disk-reserve.ts'
import type { LogEnvironment } from './environment.ts'
import { refuseNewer } from './errors.ts'
import { replayJournal } from './journal/replay.ts'
import type { DirectoryFiles } from './log-share.ts'
import { markJournal } from './meta-properties.ts'
import { removeOwnFile } from './own-files.ts'

/** Kafka's marker of a clean shutdown. It holds the broker epoch. */
const cleanShutdownFile = '.kafka_cleanshutdown'

/** The files of a directory whose logs are all on the caller's thread. */
export function directoryFiles(
  environment: Pick<LogEnvironment, 'platform' | 'logger' | 'scheduler'>,
  directory: string,
): DirectoryFiles {
  const { files } = environment.platform
  const marker = join(directory, cleanShutdownFile)
  const reserve = new DiskReserve(environment, directory)
  const remove = async (path: string): Promise<void> => {
    await removeOwnFile(environment, path)
    await files.syncDirectory(directory)
  }
  return {
    async open() {
      const text = (await files.readFile(marker, 64 * 1024))?.toString('utf8')
      refuseNewer(marker, /"version"\s*:\s*(\d+)/.exec(text ?? '')?.[1], 0)
      await replayJournal(environment, directory)
      await markJournal(files, directory, false)
      return text
    },
    markInUse: () => remove(marker),
    markClean: (text) => replaceFile(files, directory, cleanShutdownFile, Buffer.from(text)),
    markJournal: (hasJournal) => markJournal(files, directory, hasJournal),
    saveLines: ({ name, version, isRemovedIfEmpty }, lines) =>
      isRemovedIfEmpty && lines.length === 0
        ? remove(join(directory, name))
        : writeLines(files, directory, name, lines, version),
    keepReserve: () => reserve.keep(),
    releaseReserve: () => reserve.release(),
    hasRoom: (pendingBytes) => reserve.hasRoom(pendingBytes),
  }
}
