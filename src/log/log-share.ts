import type { DirectoryFiles } from './directory-files.ts'
import { parsePartitionName } from './own-files.ts'

/** The part of a broker's logs that one thread has. Nothing on disk depends on it, so it may differ from run to run. */
export interface LogShare {
  readonly index: number
  /** The number of threads. Limits on memory and files are divided by it. */
  readonly count: number
  threadOf(topic: string, partition: number): number
  filesOf(directory: string): DirectoryFiles
  /** Tells the other threads of I/O that counts against a limit of the broker. They call `LogManager.countIo`. */
  onIo(kind: PacedIo, bytes: number): void
}

export type PacedIo = 'cleaning' | 'moving'

/** True if the thread looks after the entry `name` of a log directory. Entries of no partition belong to thread 0. */
export function ownsEntry(share: LogShare | undefined, name: string): boolean {
  if (share === undefined) return true
  const found = parsePartitionName(name.replace(/\.[\w-]+-(?:delete|future)$/, ''))
  return share.index === (found === undefined ? 0 : share.threadOf(found.topic, found.partition))
}

/** True if the journal file with this number, of the current run, is the thread's. */
export function ownsJournalFile(share: LogShare | undefined, number: number): boolean {
  return share === undefined || (number - 1) % share.count === share.index
}
