import { join } from 'node:path'
import type { CleanerPace } from '../../cleaning/cleaner-pace.ts'
import { Chase } from '../../disk/urgency.ts'
import type { LogEnvironment } from '../../environment.ts'
import { storageErrorOf } from '../../errors.ts'
import type { LocalLog } from '../../local-log.ts'
import type { Mutex } from '../../mutex.ts'
import { removeOwnDirectory, renameOwn, renameOwnDirectorySync } from '../../own-files.ts'
import { BufferedFile } from '../../segments/buffered-file.ts'
import type { LogDirectory } from '../log-directory.ts'
import type { CopyPace, DirectoryCopy } from './directory-copy.ts'

/** The switch begins when no more than this is left to copy. */
const maxSwitchBytes = 8 * 1024 * 1024

export interface LogMove {
  readonly environment: LogEnvironment
  readonly name: string
  readonly log: LocalLog
  readonly source: LogDirectory
  readonly target: LogDirectory
  readonly copy: DirectoryCopy
  readonly copyId: string
  readonly pace: CleanerPace
  /** Shared by all moves: one copies at a time. */
  readonly turns: Mutex
  /** Ends the move, unless its switch has begun. */
  readonly signal: AbortSignal
}

/** Copies the log's directory in passes until little is left, then switches. If it throws, the log is still in the source. */
export async function moveLog(move: LogMove): Promise<void> {
  const { environment, name, log, source, target, copy, signal } = move
  await source.notes.set(name, { copyId: move.copyId })
  const inTheWay = await environment.platform.files.kindOf(join(target.path, name))
  if (inTheWay !== undefined) throw new Error(`Directory ${target.path} has a directory ${name} already`)
  const pace = paceOf(move)
  let rewrites = -1
  const pass = async () => {
    const closedOffset = await log.withFiles(async (store) => {
      if (store.rewrites !== rewrites) copy.distrust()
      rewrites = store.rewrites
      return store.segments[store.closed.length]?.baseOffset ?? 0
    })
    if (log.hasFiles) await copy.update(log.directory, closedOffset, pace)
    return await log.withFiles(async (store) => {
      signal.throwIfAborted()
      const missingBytes = log.sizeBytes - copy.progress(log.segments).sizeBytes
      if (store.rewrites !== rewrites || missingBytes > maxSwitchBytes) return false
      return await log.withoutJournal(() => switchOver(move))
    })
  }
  while (!(await move.turns.run(pass, signal)));
}

/** A move takes turns on both disks, stays below its throttle, and must gain on the log's appends. */
function paceOf(move: LogMove): CopyPace {
  const { environment, log, target, pace, signal } = move
  const chase = new Chase('move', environment.platform.clock)
  let logBytes = log.sizeBytes
  return {
    get syncBytes() {
      return target.disk.syncBytes
    },
    run(side, sizeBytes, work) {
      chase.note(side === 'source' ? sizeBytes : 0, Math.max(0, log.sizeBytes - logBytes))
      logBytes = log.sizeBytes
      return move[side].disk.run(chase, sizeBytes, work, signal)
    },
    afterChunk: (writtenBytes) => pace.io(writtenBytes, signal),
  }
}

/**
 * Runs while the log is not synced, so both directories hold every record that was acknowledged as durable. A crash at any
 * step leaves one of them or both, with notes that point at each other. False: an empty log got its first record.
 */
async function switchOver(move: LogMove): Promise<boolean> {
  const { environment, name, log, source, target, copy, copyId } = move
  const { files } = environment.platform
  const { hasFiles } = log
  const directory = join(target.path, name)
  const sourceDirectory = log.directory
  if (hasFiles) await copy.update(log.directory, 'all')
  else await removeOwnDirectory(environment, copy.path)
  const hasSwitched = await target.whileArriving(name, log, source, async () => {
    await source.notes.set(name, { copyId, peer: target.directoryId })
    if (hasFiles !== log.hasFiles) return false
    if (hasFiles) renameOwnDirectorySync(files, copy.path, directory)
    try {
      if (hasFiles) await files.syncDirectory(target.path)
      handOver(move, directory)
      return true
    } catch (error) {
      await environment.handles.whenClosedIn(directory)
      if (hasFiles && !target.failIfAtFault(error)) await target.guard(() => renameOwn(files, directory, copy.path))
      throw error
    }
  })
  if (!hasSwitched) return false
  // The move is done. A directory that fails from here on reports that itself.
  if (hasFiles)
    await source.remover
      .removeDirectory(sourceDirectory, name, 0)
      .catch((error: unknown) => source.fail(storageErrorOf(error, sourceDirectory)))
  await Promise.allSettled([
    source.checkpoints.cleanedOffsets.run(),
    target.marks.save(),
    source.notes.set(name, { peer: target.directoryId }),
    target.notes.set(name, undefined),
  ])
  return true
}

/** Synchronous, so that no append comes between the last copied byte and the change of directories. */
function handOver({ environment, name, log, source, target, copy }: LogMove, directory: string): void {
  if (!log.isOnline || !target.isOnline) throw new Error('A log directory went offline')
  const logFiles = log.segments.map(
    (segment) => new BufferedFile(environment.handles, join(directory, segment.logName)),
  )
  try {
    for (const [i, segment] of log.segments.entries()) copy.completeSync(segment, logFiles[i]!)
  } catch (error) {
    for (const file of logFiles) file.discard()
    throw error
  }
  log.useDirectory(target, target.journal, directory, logFiles)
  target.adopt(name, source)
}
