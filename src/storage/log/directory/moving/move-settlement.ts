import type { Uuid } from '../../../../foundation/base/index.ts'
import type { Logger } from '../../../../foundation/telemetry/index.ts'
import { StorageError } from '../../errors.ts'
import type { LocalLog } from '../../local-log.ts'
import type { LogDirectory } from '../log-directory.ts'

type Directories = readonly LogDirectory[]

/**
 * A move between log directories that was cut short leaves a partition in both. At the start, this keeps the newest log.
 * It stays offline if a newer one may be damaged or
 * in a directory that could not be opened. A directory that fails meanwhile reports that itself.
 */
export async function settleLogs(directories: Directories, areAllOpen: boolean, logger: Logger): Promise<void> {
  for (const name of new Set(directories.flatMap(({ replicas }) => replicas.allOpened().map(([each]) => each)))) {
    const holders = directories.filter(({ replicas }) => replicas.log(name) !== undefined)
    for (const [topicId, group] of Map.groupBy(holders, ({ replicas }) => replicas.log(name)!.topicId)) {
      const kept = group.reduce((best, each) => (compare(name, each, best) > 0 ? each : best))
      const { copyId, peer } = kept.notes.get(name) ?? {}
      const isDamaged = ({ replicas }: LogDirectory) =>
        replicas.fault(name) !== undefined && (replicas.fault(name)?.topicId ?? topicId) === topicId
      const isNewest = !directories.some(isDamaged) && (areAllOpen || isTrailComplete(name, kept, directories))
      for (const other of group.filter((each) => each !== kept)) {
        logger.warn({ partition: name, removedFrom: other.path, kept: kept.path }, 'partition is in two directories')
        await removeSecondCopy(name, other, kept).catch(() => {})
      }
      if (peer === undefined) continue
      if (isNewest) await kept.notes.set(name, copyId === undefined ? undefined : { copyId }).catch(() => {})
      else {
        const error = mayLack(name, kept.path)
        logger.error({ directory: kept.path, partition: name, error }, 'log of a partition may be outdated')
        await kept.quarantine(name, 'outdated', error)
      }
    }
  }
}

/**
 * Deletes the log in `outdated` if the one in `kept` has all its records. Otherwise it is set aside: the partition began anew
 * while that directory was not in `log.dirs`, or not mounted. If the directory fails first, the log is taken out of use, so
 * that it can't be mistaken for the current one later. Throws `StorageError`.
 */
export async function removeSecondCopy(name: string, outdated: LogDirectory, kept: LogDirectory): Promise<void> {
  const isCovered = covers(kept.replicas.log(name)!, outdated.replicas.log(name)!)
  try {
    await notePeer(name, outdated, kept)
    if (isCovered) await outdated.delete(name, { cause: 'superseded' }, 0)
    else await outdated.setAside(name, 'second-copy')
  } catch (error) {
    const fault = new StorageError(`Partition ${name} has a newer log in ${kept.path}`, outdated.path)
    if (outdated.replicas.log(name) !== undefined) await outdated.quarantine(name, 'outdated', fault)
    throw error
  }
}

/** Notes where the partition is now. Call it before the outdated log is removed: the metadata may still name that directory. */
async function notePeer(name: string, outdated: LogDirectory, kept: LogDirectory): Promise<void> {
  if (outdated.notes.get(name)?.peer === undefined) await outdated.notes.set(name, { peer: kept.directoryId })
}

/** True if each record of `older` is in `newer`, or below its log start. Logs that share an offset's epoch agree up to that offset. */
function covers(newer: LocalLog, older: LocalLog): boolean {
  const last = older.logEndOffset - 1
  if (last < Math.max(older.logStartOffset, newer.logStartOffset)) return true
  return last < newer.logEndOffset && newer.epochForOffset(last) === older.epochForOffset(last)
}

/** A directory that a partition has left needs its note only while the metadata names it as `assigned`. */
export async function dropNotes(name: string, directories: Directories, assigned: Uuid): Promise<void> {
  for (const directory of directories) {
    if (!directory.isOnline || directory.replicas.has(name) || directory.directoryId === assigned) continue
    await directory.notes.set(name, undefined).catch(() => {})
  }
}

/** Positive if the log in `one` is newer. Of equal logs, one that is in no move wins, and a move's target wins over its source. */
function compare(name: string, one: LogDirectory, other: LogDirectory): number {
  const [a, b] = [one.replicas.log(name)!, other.replicas.log(name)!]
  const lead = a.latestEpoch - b.latestEpoch || a.logEndOffset - b.logEndOffset || a.logStartOffset - b.logStartOffset
  const rank = ({ notes }: LogDirectory) => {
    const { peer, copyId } = notes.get(name) ?? {}
    return peer === undefined ? 2 : Number(copyId === undefined)
  }
  return lead || rank(one) - rank(other)
}

/**
 * True if no newer log of the partition can be in a directory that failed to open. A move leaves a note that names its other
 * directory, the peer, so this follows the notes from `start`. All peers must be open. The last one must have a log and no
 * peer, or name a directory that was visited already, as both ends of an unfinished move do.
 */
function isTrailComplete(name: string, start: LogDirectory, directories: Directories): boolean {
  const trail = new Set([start])
  for (const directory of trail) {
    const peer = directory.notes.get(name)?.peer
    const next = directories.find(({ directoryId }) => directoryId === peer)
    if (next === undefined) return peer === undefined && directory.replicas.log(name) !== undefined
    trail.add(next)
  }
  return true
}

function mayLack(name: string, path: string): StorageError {
  const message =
    `Partition ${name} was being moved when the node stopped. Its log in ${path} may lack records that are in another log ` +
    'directory, which is damaged or cannot be opened. The partition is offline until the node starts with that directory, or continues with ' +
    'this copy once that directory is removed from log.dirs'
  return new StorageError(message, path)
}
