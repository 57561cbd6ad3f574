import { join } from 'node:path'
import { Coalesced } from '../../../foundation/base/index.ts'
import type { LogEnvironment } from '../environment.ts'
import type { DirectoryFiles, LinesFile, OpenedDirectory } from '../log-share.ts'
import { Mutex } from '../mutex.ts'
import { offsetFiles, readLines } from './checkpoint-files.ts'
import { directoryFiles } from './directory-files.ts'
import { readOffsetLines } from './offset-checkpoints.ts'

type Environment = Pick<LogEnvironment, 'platform' | 'logger' | 'scheduler'>

/** How the partitions of a broker are divided among its threads. */
interface Division {
  readonly count: number
  threadOf(topic: string, partition: number): number
}

/** The one writer of a directory's `DirectoryFiles`, when several threads have logs in it. */
export class SharedDirectory {
  readonly #environment: Environment
  readonly #path: string
  readonly #division: Division
  readonly #files: DirectoryFiles
  /** By file name. */
  readonly #merged = new Map<string, MergedLines>()
  readonly #withJournal = new Set<number>()
  readonly #journalMark: Coalesced
  readonly #clean = new Set<number>()
  readonly #intact = new Set<number>()
  readonly #intactTurns = new Mutex()
  readonly #reserveTurns = new Mutex()
  #opened: Promise<OpenedDirectory> | undefined
  #inUse: Promise<void> | undefined

  constructor(environment: Environment, path: string, division: Division) {
    this.#environment = environment
    this.#path = path
    this.#division = division
    this.#files = directoryFiles(environment, path)
    this.#journalMark = new Coalesced(() => this.#files.markJournal(this.#withJournal.size > 0))
  }

  /** The files as one thread sees them. */
  filesOf(thread: number): DirectoryFiles {
    const files = this.#files
    return {
      open: (toleratesDamage) => (this.#opened ??= files.open(toleratesDamage)),
      // Other threads may still be loading. A crash then only costs a recovery.
      markInUse: () => (this.#inUse ??= files.markInUse()),
      markClean: async (marker) => {
        if (this.#clean.add(thread).size === this.#division.count) await files.markClean(marker)
      },
      markIntact: async (isIntact) => {
        if (isIntact) this.#intact.add(thread)
        else this.#intact.delete(thread)
        if (isIntact && this.#intact.size < this.#division.count) return
        await this.#intactTurns.run(() => files.markIntact(isIntact))
      },
      markJournal: (hasJournal) => {
        if (hasJournal) this.#withJournal.add(thread)
        else this.#withJournal.delete(thread)
        return this.#journalMark.run()
      },
      saveLines: (file, lines) => this.#saveLines(thread, file, lines),
      keepReserve: async () => (thread === 0 ? await this.#reserveTurns.run(files.keepReserve) : undefined),
      releaseReserve: () => this.#reserveTurns.run(files.releaseReserve),
      hasRoom: (pendingBytes) => this.#reserveTurns.run(() => files.hasRoom(pendingBytes)),
    }
  }

  #saveLines(thread: number, file: LinesFile, lines: readonly string[]): Promise<void> {
    const merged = this.#merged.get(file.name) ?? this.#newMerged(file)
    merged.byThread.set(thread, lines)
    return merged.writes.run()
  }

  #newMerged(file: LinesFile): MergedLines {
    const byThread = new Map<number, readonly string[]>()
    let isRead = false
    const writes = new Coalesced(async () => {
      // A thread that has saved nothing yet keeps its lines of the previous run.
      if (!isRead) {
        const { files } = this.#environment.platform
        const stored = offsetFiles.includes(file.name)
          ? await readOffsetLines(files, this.#path, file.name)
          : await readLines(files, join(this.#path, file.name), file.version)
        for (const [thread, lines] of Map.groupBy(stored, (line) => this.#threadOfLine(line))) {
          if (!byThread.has(thread)) byThread.set(thread, lines)
        }
        isRead = true
      }
      await this.#files.saveLines(file, [...byThread.values()].flat())
    })
    const merged = { byThread, writes }
    this.#merged.set(file.name, merged)
    return merged
  }

  #threadOfLine(line: string): number {
    const [topic = '', partition] = line.split(' ', 2)
    return this.#division.threadOf(topic, Number(partition) || 0)
  }
}

interface MergedLines {
  readonly byThread: Map<number, readonly string[]>
  readonly writes: Coalesced
}
