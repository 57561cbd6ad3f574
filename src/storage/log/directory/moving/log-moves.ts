import { join } from 'node:path'
import { messageOf, type TopicPartition, type Uuid } from '../../../../foundation/base/index.ts'
import type { Files } from '../../../../foundation/platform/index.ts'
import type { LocalLog } from '../../local-log.ts'
import { ownsEntry } from '../../log-share.ts'
import { Mutex } from '../../mutex.ts'
import { parseCopyName, parsePartitionName, removeOwnDirectory } from '../../own-files.ts'
import type { LogDirectory } from '../log-directory.ts'
import { DirectoryCopy } from './directory-copy.ts'
import { type LogMove, moveLog } from './log-move.ts'

/** Progress of a partition in the directory that it moves to. */
export interface PartitionCopy extends TopicPartition {
  readonly sizeBytes: number
  readonly offsetLag: number
}

interface Move extends Pick<LogMove, 'target' | 'copy' | 'copyId'> {
  /** Absent until the log is opened. `done` never rejects. */
  run?: { readonly log: LocalLog; readonly aborter: AbortController; readonly done: Promise<void> }
}

interface Options extends Pick<LogMove, 'environment' | 'pace'> {
  readonly directories: readonly LogDirectory[]
  readonly onMoved: (log: LocalLog, directoryId: Uuid) => void
}

/** A directory name has at most 255 characters, and that of a copy ends in `.<32 hex digits>-future`. */
export const maxMovableNameLength = 215

/** The unfinished moves between a node's log directories (KIP-113). Calls for one partition must not overlap. */
export class LogMoves {
  readonly #options: Options
  readonly #files: Files
  readonly #turns = new Mutex()
  readonly #moves = new Map<string, Move>()

  constructor(options: Options) {
    this.#options = options
    this.#files = options.environment.platform.files
  }

  /** Keeps the copies in `target` that a log's note names, or may name if a directory is missing. Removes the others. */
  async findCopies(target: LogDirectory, areAllOpen: boolean): Promise<void> {
    for (const { name, copyId, copy } of await this.#listCopies(target)) {
      const holders = this.#options.directories.filter((directory) => directory.replicas.has(name))
      const isNoted = holders.some(({ notes }) => notes.get(name)?.copyId === copyId)
      if (!this.#moves.has(name) && (isNoted || (holders.length === 0 && !areAllOpen))) {
        await copy.load()
        this.#moves.set(name, { target, copy, copyId })
      } else await target.remover.removeDirectory(copy.path, name, 0)
    }
  }

  /** Removes all copies from a full disk: they may have filled it. */
  async dropCopies(target: LogDirectory): Promise<void> {
    for (const [name, move] of this.#moves) if (move.target === target) await this.#cancel(name)
    for (const { copy } of await this.#listCopies(target))
      await removeOwnDirectory(this.#options.environment, copy.path)
  }

  /** Partitions that have a copy or a note. */
  names(): string[] {
    return [...this.#moves.keys(), ...this.#options.directories.flatMap(({ notes }) => notes.names())]
  }

  isMoving(name: string): boolean {
    return this.#moves.has(name)
  }

  copiesIn(directory: LogDirectory): PartitionCopy[] {
    return [...this.#moves].flatMap(([name, { target, copy }]) => {
      if (target !== directory || target.replicas.log(name) !== undefined) return []
      const log = this.#options.directories.flatMap(({ replicas }) => replicas.log(name) ?? [])[0]
      return { ...parsePartitionName(name)!, ...copy.progress(log?.segments ?? []) }
    })
  }

  /** Starts a move, and cancels one to another directory. */
  async start(name: string, log: LocalLog, target: LogDirectory): Promise<'moving' | 'there'> {
    const { environment, directories } = this.#options
    if (this.#moves.get(name)?.target === target) return 'moving'
    await this.#cancel(name)
    // The cancelled move may have switched.
    const source = directories.find(({ replicas }) => replicas.log(name) === log) ?? target
    if (source === target) return await source.notes.set(name, undefined).then(() => 'there')
    const copyId = environment.platform.random.bytes(16).toString('hex')
    const copy = new DirectoryCopy(environment, join(target.path, `${name}.${copyId}-future`))
    this.#moves.set(name, { target, copy, copyId })
    await this.resume(name, log, source)
    return 'moving'
  }

  /** Continues the move of a log that was opened, if it has one. */
  async resume(name: string, log: LocalLog, source: LogDirectory): Promise<void> {
    const move = this.#moves.get(name)
    if (move === undefined || move.run?.log === log) return
    await stop(move)
    if (!this.#moves.has(name) || !move.target.isOnline) return
    const aborter = new AbortController()
    const done = this.#run({ ...this.#options, ...move, name, log, source, turns: this.#turns, signal: aborter.signal })
    move.run = { log, aborter, done }
  }

  /** Removes a partition's copy and notes. */
  async forget(name: string): Promise<void> {
    await this.#cancel(name).finally(async () => {
      for (const { isOnline, notes } of this.#options.directories) {
        if (isOnline) await notes.set(name, undefined)
        else notes.forget(name)
      }
    })
  }

  /** Leaves the copies for the next start. */
  async stop(): Promise<void> {
    await Promise.all([...this.#moves.values()].map(stop))
  }

  async #run(move: LogMove): Promise<void> {
    const { environment, name, log, source, target } = move
    const { topic, partition } = log
    const logger = environment.logger.child({ topic, partition, from: source.path, to: target.path })
    logger.info({ sizeBytes: log.sizeBytes }, 'moving log to another directory')
    environment.metrics.movingPartitions.value++
    try {
      await log.withoutCleaning(() => moveLog(move))
      logger.info({ logEndOffset: log.logEndOffset }, 'log has moved to another directory')
      this.#moves.delete(name)
      this.#options.onMoved(log, target.directoryId)
    } catch (error) {
      if (error === move.signal.reason) return
      if (!target.failIfAtFault(error)) source.failIfAtFault(error)
      const outcome = log.isOnline ? 'failed' : 'paused'
      logger.error({ error: messageOf(error), outcome }, 'log cannot move to another directory')
      if (log.isOnline) await Promise.allSettled([source.notes.set(name, undefined), this.#discard(name)])
    } finally {
      environment.metrics.movingPartitions.value--
    }
  }

  async #cancel(name: string): Promise<void> {
    await stop(this.#moves.get(name))
    await this.#discard(name)
  }

  async #discard(name: string): Promise<void> {
    const move = this.#moves.get(name)
    this.#moves.delete(name)
    if (move?.target.isOnline !== true) return
    const { target, copy } = move
    await target.guard(async () => {
      if ((await this.#files.stat(copy.path)) !== undefined) await target.remover.removeDirectory(copy.path, name, 0)
    })
  }

  async #listCopies({ path }: LogDirectory) {
    return ((await this.#files.list(path)) ?? []).flatMap((entry) => {
      const parsed = parseCopyName(entry.name)
      if (entry.kind !== 'directory' || entry.isLink === true || parsed === undefined) return []
      if (!ownsEntry(this.#options.environment.share, parsed.name)) return []
      return { ...parsed, copy: new DirectoryCopy(this.#options.environment, join(path, entry.name)) }
    })
  }
}

async function stop(move: Move | undefined): Promise<void> {
  move?.run?.aborter.abort()
  await move?.run?.done
}
