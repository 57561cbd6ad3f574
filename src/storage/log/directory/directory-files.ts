import { join } from 'node:path'
import type { BrokerEpoch } from '../../../foundation/base/index.ts'
import { type Files, replaceFile } from '../../../foundation/platform/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { isDamage, refuseNewer } from '../errors.ts'
import { adoptSyncNotes } from '../integrity/sync-notes.ts'
import { replayJournal } from '../journal/replay.ts'
import type { DirectoryFiles } from '../log-share.ts'
import { parsePartitionName, removeOwnFile } from '../own-files.ts'
import {
  cleanerFile,
  highWatermarkFile,
  logStartFile,
  offsetFiles,
  readLines,
  recoveryPointFile,
  writeLines,
} from './checkpoint-files.ts'
import { DiskReserve } from './disk-reserve.ts'
import { hasNotedRuns } from './earlier-runs.ts'
import { isMarkedWithJournal, markJournal } from './meta-properties.ts'
import { readOffsets, writeOffsetLines } from './offset-checkpoints.ts'
import { marksFile, ReplicaMarks } from './replica-marks.ts'

/** Kafka's marker of a clean shutdown. It holds the broker epoch. */
const cleanShutdownFile = '.kafka_cleanshutdown'

/**
 * Says whether the marks name every replica that may have lost records. Without the file a directory is intact only
 * after a clean shutdown, so one that is new, or that an older release left in a crash, is in doubt.
 */
const integrityFile = '.rookery-integrity'
const intactText = 'intact\n'
const doubtText = 'in doubt\n'

/** The files of a directory whose logs are all on the caller's thread. */
export function directoryFiles(
  environment: Pick<LogEnvironment, 'platform' | 'logger' | 'scheduler'>,
  directory: string,
): DirectoryFiles {
  const { files } = environment.platform
  const marker = join(directory, cleanShutdownFile)
  const integrity = join(directory, integrityFile)
  const reserve = new DiskReserve(environment, directory)
  let isIntact = false
  const remove = async (path: string): Promise<void> => {
    await removeOwnFile(environment, path)
    await files.syncDirectory(directory)
  }
  const store = (text: string) => replaceFile(files, directory, integrityFile, Buffer.from(text))
  const markInDoubt = async (): Promise<void> => {
    isIntact = false
    // A removal works on a full disk too.
    await ((await files.stat(marker)) === undefined ? remove(integrity) : store(doubtText))
  }
  const doubt = (reason: string): Promise<void> => {
    environment.logger.warn({ directory, reason }, 'log directory may have lost records')
    return markInDoubt()
  }
  const saveLines: DirectoryFiles['saveLines'] = ({ name, version, isRemovedIfEmpty }, lines) => {
    if (offsetFiles.includes(name)) return writeOffsetLines(files, directory, name, lines)
    return isRemovedIfEmpty && lines.length === 0
      ? remove(join(directory, name))
      : writeLines(files, directory, name, lines, version)
  }
  // Nothing says which partitions had records in the damaged commit.
  const markAllForRepair = async (): Promise<void> => {
    const marks = new ReplicaMarks({ saveLines }, environment.platform.timers, (write) => write())
    await marks.read(files, directory, () => true)
    for (const { name, kind } of (await files.list(directory)) ?? []) {
      if (kind === 'directory' && parsePartitionName(name) !== undefined) marks.awaitRepair(name)
    }
    await marks.save()
  }
  return {
    async open(toleratesDamage) {
      if (await isDamaged(readMarker(files, marker), toleratesDamage)) {
        await remove(marker)
        await doubt(`${cleanShutdownFile} is damaged`)
      }
      const text = await readMarker(files, marker)
      const stored = (await files.readFile(integrity, 64 * 1024))?.toString('utf8')
      isIntact = stored === undefined ? text !== undefined : stored === intactText
      const marks = await stateOfMarks(files, directory, toleratesDamage)
      const hasLostMarks = marks === 'missing' && stored === intactText
      if (marks === 'damaged' || hasLostMarks) {
        await doubt(`${marksFile.name} is ${marks}`)
        await remove(join(directory, marksFile.name))
      }
      if (isIntact && toleratesDamage && (await hasLostLogStarts(files, directory)))
        await doubt(`${logStartFile} is missing`)
      for (const name of await damagedCheckpoints(files, directory, toleratesDamage)) {
        await doubt(`${name} is damaged`)
        await remove(join(directory, name))
      }
      await adoptSyncNotes(environment, directory)
      const isExpected = await isMarkedWithJournal(files, directory)
      const onDamage = toleratesDamage ? markAllForRepair : undefined
      await replayJournal(environment, directory, { afterCrash: { isExpected, onDamage, doubt } })
      await markJournal(files, directory, false)
      return { marker: text, isIntact, hasLostMarks }
    },
    markInUse: () => remove(marker),
    async markClean(text) {
      if (!isIntact) await store(doubtText)
      await replaceFile(files, directory, cleanShutdownFile, Buffer.from(text))
      // An older release may run next, and would not take the promise back.
      if (isIntact) await remove(integrity)
    },
    async markIntact(isNowIntact) {
      if (!isNowIntact) return await markInDoubt()
      await store(intactText)
      isIntact = true
    },
    markJournal: (hasJournal) => markJournal(files, directory, hasJournal),
    saveLines,
    keepReserve: () => reserve.keep(),
    releaseReserve: () => reserve.release(),
    hasRoom: (pendingBytes) => reserve.hasRoom(pendingBytes),
  }
}

/**
 * Names of the checkpoints of offsets that can't be read. Logs can be loaded without them. Unless `mayRepair`, only the two
 * are checked whose loss can't cut or bring back a record.
 */
export async function damagedCheckpoints(files: Files, directory: string, mayRepair = true): Promise<string[]> {
  const damaged: string[] = []
  for (const name of [...(mayRepair ? [recoveryPointFile, logStartFile] : []), highWatermarkFile, cleanerFile]) {
    if (await isDamaged(readOffsets(files, directory, name), mayRepair)) damaged.push(name)
  }
  return damaged
}

/** Deleted records would come back. An older release and a node without peers note no runs, and may not have written the file yet. */
async function hasLostLogStarts(files: Files, directory: string): Promise<boolean> {
  return (await files.stat(join(directory, logStartFile))) === undefined && (await hasNotedRuns(files, directory))
}

async function readMarker(files: Files, path: string): Promise<string | undefined> {
  const text = (await files.readFile(path, 64 * 1024))?.toString('utf8')
  const isValid = () => /^\{"version":\d,"brokerEpoch":-?\d+\}$/.test(text ?? '')
  refuseNewer(path, /"version"\s*:\s*(\d+)/.exec(text ?? '')?.[1], 0, isValid)
  return text
}

/** The broker epoch in the marker of a clean shutdown. Kafka's markers of before KIP-966 are empty. */
export function brokerEpochOf(marker: string | undefined): BrokerEpoch | null {
  const epoch = Number(/"brokerEpoch"\s*:\s*(\d+)/.exec(marker ?? '')?.[1] ?? -1)
  return Number.isSafeInteger(epoch) && epoch >= 0 ? (epoch as BrokerEpoch) : null
}

async function stateOfMarks(files: Files, directory: string, mayRepair: boolean) {
  const path = join(directory, marksFile.name)
  if ((await files.stat(path)) === undefined) return 'missing'
  return (await isDamaged(readLines(files, path, marksFile.version), mayRepair)) ? 'damaged' : 'sound'
}

async function isDamaged(reading: Promise<unknown>, mayRepair: boolean): Promise<boolean> {
  try {
    await reading
    return false
  } catch (error) {
    if (isDamage(error, mayRepair)) return true
    throw error
  }
}
