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

/** A file with one line for each partition. A line begins with the topic and the partition. */
export interface LinesFile {
  readonly name: string
  readonly version: number
  readonly isRemovedIfEmpty: boolean
}

export interface OpenedDirectory {
  /** The marker of the previous run's clean shutdown, if there is one. */
  readonly marker: string | undefined
  /** See `DirectoryIntegrity`. */
  readonly isIntact: boolean
  /** The marks are gone although they had been stored. So the other checkpoints may be gone too. */
  readonly hasLostMarks: boolean
}

/**
 * The files of a log directory that belong to no single partition. Everything is durable when it resolves. Arguments and
 * results are plain data, because the files have one writer and the logs may be on several threads.
 */
export interface DirectoryFiles {
  /** Replays the journals of the previous run. A damaged journal or checkpoint is an error, or with `toleratesDamage` raises doubt. */
  open(toleratesDamage: boolean): Promise<OpenedDirectory>
  /** Removes the marker of a clean shutdown. */
  markInUse(): Promise<void>
  markClean(marker: string): Promise<void>
  /** True: the stored marks name every replica of the caller that is in doubt. False: the whole directory is. */
  markIntact(isIntact: boolean): Promise<void>
  /** See `markJournal` in meta-properties.ts. */
  markJournal(hasJournal: boolean): Promise<void>
  /** Replaces the lines of the caller's partitions. Calls for one file must not overlap. */
  saveLines(file: LinesFile, lines: readonly string[]): Promise<void>
  /** These three are those of `DiskReserve`. */
  keepReserve(): Promise<void>
  releaseReserve(): Promise<void>
  hasRoom(pendingBytes: number): Promise<boolean>
}

/** True if the thread looks after the entry `name` of a log directory. Entries of no partition belong to thread 0. */
export function ownsEntry(share: LogShare | undefined, name: string): boolean {
  if (share === undefined) return true
  const found = parsePartitionName(name.replace(/\.[\w-]+-(?:delete|future|stray)$/, ''))
  return share.index === (found === undefined ? 0 : share.threadOf(found.topic, found.partition))
}

/** True if the journal file with this number, of the current run, is the thread's. */
export function ownsJournalFile(share: LogShare | undefined, number: number): boolean {
  return share === undefined || (number - 1) % share.count === share.index
}
