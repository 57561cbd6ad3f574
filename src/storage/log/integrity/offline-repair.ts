/** `rookery log repair`: cuts the damaged logs of a directory that no node uses. */

import { join } from 'node:path'
import type { Offset, Uuid } from '../../../foundation/base/index.ts'
import { adviseStoppingNode, type Files, type Platform, replaceFile } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { FlushScheduler } from '../appends/flush-scheduler.ts'
import {
  cleanerFile,
  highWatermarkFile,
  leaderEpochFile,
  partitionMetadataFile,
  partitionMetadataText,
  readEpochs,
  readPartitionMetadata,
  recoveryPointFile,
} from '../directory/checkpoint-files.ts'
import { damagedCheckpoints, directoryFiles } from '../directory/directory-files.ts'
import { type KnownDirectory, knownOffsetsOf, readKnownDirectory } from '../directory/known-offsets.ts'
import { readOffsets, writeOffsets } from '../directory/offset-checkpoints.ts'
import { ReplicaMarks } from '../directory/replica-marks.ts'
import { EpochCache } from '../epoch-cache.ts'
import { FlippedVersionError, isDamage } from '../errors.ts'
import { type JournaledPartition, readJournal } from '../journal/replay.ts'
import { parsePartitionName, removeOwnFile } from '../own-files.ts'
import { PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import { ReadBuffers } from '../segments/read-buffers.ts'
import { cutPartition } from './cut-records.ts'
import {
  evidenceAtEnd,
  evidenceOfOrphan,
  evidenceWithoutSegments,
  type InspectedLog,
  readInspectedLog,
} from './evidence.ts'
import { checkSegment, epochFault, type SoundEnd } from './segment-check.ts'
import { judge } from './verdicts.ts'
import { correctEpoch, findOnlyWrongEpoch, type WrongEpoch } from './wrong-epochs.ts'

export interface RepairPlan {
  /** Checkpoints that can't be read. A repair removes them, and the next start checks the logs instead. */
  readonly checkpoints: readonly string[]
  /** Null unless the journal is damaged. */
  readonly journal: JournalRepair | null
  readonly partitions: readonly PartitionRepair[]
  /** Partitions that are offline since a start found the journal damaged. A repair lets them go on with what they have. */
  readonly held: readonly string[]
}

interface RepairChoices {
  /**
   * Removes the indexes that prove a loss. While they exist, a node of a cluster looks for another copy of the records,
   * and neither replicates nor compacts the log beyond the loss.
   */
  readonly acceptsLoss?: boolean | undefined
  /** By topic name, for the partitions whose `partition.metadata` is missing or damaged. */
  readonly topicIds?: ReadonlyMap<string, Uuid> | undefined
}

interface JournalRepair {
  readonly file: string
  /** Sound entries that follow the lost ones, and can't be used without them. */
  readonly lostBytes: readonly { readonly partition: string; readonly bytes: number }[]
}

export type PartitionRepair = { readonly partition: string; readonly cause: string } & (
  | {
      /** Everything from `end` on is cut off. `end` is null if no segment is left. */
      readonly action: 'cut'
      readonly end: SoundEnd | null
      /** The offset up to which the log had been synced; exclusive. */
      readonly syncedOffset: Offset
      readonly cutBytes: number
      /** The directory that has the cut records. Set once the repair is executed. */
      readonly keptIn?: string
    }
  /** Files that contradict the segments are removed. No record goes. */
  | { readonly action: 'remove'; readonly files: readonly string[] }
  /** An empty file takes the place of a lost segment. The log then opens, and the segment's indexes still show the loss. */
  | { readonly action: 'replace'; readonly file: string }
  /** The leader epoch of one batch is corrected. No record goes. */
  | ({ readonly action: 'correct' } & WrongEpoch)
  /** `partition.metadata` is written anew. No record goes. */
  | { readonly action: 'identify'; readonly topicId: Uuid }
  /** The segment stays, because the running node patches it from tiered storage. */
  | { readonly action: 'leave' }
  /** Records are lost, but the log opens without them. A cut would only lose more. */
  | { readonly action: 'accept' }
  | { readonly action: 'none' }
)

/** Reads only. `names` are the partitions to check. */
export async function planRepair(
  files: Files,
  directory: string,
  names: readonly string[],
  choices: RepairChoices = {},
): Promise<RepairPlan> {
  const checkpoints = await damagedCheckpoints(files, directory)
  const known = await readSoundRecords(files, directory)
  const { damage, partitions: journaled } = await readJournal(files, directory)
  const partitions: PartitionRepair[] = []
  for (const name of names) partitions.push(...(await planPartition(files, directory, name, known, choices)))
  const journal = damage && { file: damage.path, lostBytes: await bytesAfterHoles(files, directory, journaled) }
  return {
    checkpoints,
    journal: journal ?? null,
    partitions,
    held: names.filter((name) => known.marks.get(name)?.awaitsRepair),
  }
}

/** Plans again, since a replay of the journal may patch a segment, and repairs. Throws `DirectoryLockedError`. */
export async function executeRepair(
  { platform, logger }: { readonly platform: Platform; readonly logger: Logger },
  directory: string,
  names: readonly string[],
  choices: RepairChoices = {},
): Promise<readonly PartitionRepair[]> {
  const { files } = platform
  const environment = { platform, logger, scheduler: new FlushScheduler({ maxConcurrent: 3 }) }
  const lock = await files.lockDirectory(directory).catch(adviseStoppingNode)
  try {
    const shared = directoryFiles(environment, directory)
    const { marks: before } = await readSoundRecords(files, directory)
    await shared.open(true)
    // The next start recovers every log, and tells its cluster that records may be missing.
    await shared.markInUse()
    await shared.markIntact(false)
    // The operator has seen what a damaged journal loses, so no partition has to wait after this replay.
    const marks = new ReplicaMarks(shared, platform.timers, (write) => write())
    await marks.read(files, directory, () => true)
    for (const name of marks.names()) if (!before.get(name)?.awaitsRepair) marks.stopAwaitingRepair(name)
    await marks.save()
    const done: PartitionRepair[] = []
    for (const repair of (await planRepair(files, directory, names, choices)).partitions) {
      const path = join(directory, repair.partition)
      if (repair.action === 'remove') {
        for (const name of repair.files) await removeOwnFile(environment, join(path, name))
        await files.syncDirectory(path)
      }
      if (repair.action === 'replace') {
        // A start doesn't read the segment, so the scrubber must come to it soon.
        marks.noteScrubbed(repair.partition, 0)
        await marks.save()
        await replaceFile(files, path, repair.file, Buffer.alloc(0))
      }
      if (repair.action === 'identify') {
        await replaceFile(files, path, partitionMetadataFile, partitionMetadataText(repair.topicId))
      }
      if (repair.action === 'correct') await correctEpoch(files, path, repair)
      if (repair.action !== 'cut') {
        done.push(repair)
        continue
      }
      const { partition, end } = repair
      const hasRest = end !== null && repair.cutBytes > 0
      done.push(hasRest ? { ...repair, keptIn: await cutPartition(environment, path, end, 'repaired') } : repair)
      await lower(files, directory, recoveryPointFile, partition, end?.segment ?? 0)
      await lower(files, directory, highWatermarkFile, partition, end?.endOffset ?? 0)
      await lower(files, directory, cleanerFile, partition, end?.endOffset ?? 0)
    }
    for (const name of names) marks.stopAwaitingRepair(name)
    await marks.save()
    return done
  } finally {
    await lock.release()
  }
}

/** A damaged file counts as empty, because the repair removes it. */
function readSoundRecords(files: Files, directory: string): Promise<KnownDirectory> {
  return readKnownDirectory(files, directory, (_, error) => ifDamaged(undefined)(error))
}

async function lower(files: Files, directory: string, file: string, name: string, offset: Offset): Promise<void> {
  const lines = await readOffsets(files, directory, file)
  const line = lines.get(name)
  if (line !== undefined && line.offset > offset)
    await writeOffsets(files, directory, file, lines.set(name, { ...line, offset }))
}

/** Maps the verdicts on a partition to actions. A repair is meant for the only copy, so it judges as one node does. */
async function planPartition(
  files: Files,
  logDirectory: string,
  partition: string,
  known: KnownDirectory,
  { acceptsLoss = false, topicIds }: RepairChoices,
): Promise<PartitionRepair[]> {
  const directory = join(logDirectory, partition)
  const storedId = await readPartitionMetadata(files, directory).catch(ifDamaged(undefined))
  const offsets = knownOffsetsOf(known, partition, storedId)
  const { recoveryPoint } = offsets
  const { awaitsRepair, doubt, damagedSegment, uploadedOffset = -1 } = known.marks.get(partition) ?? {}
  const wasSynced = recoveryPoint > 0 || awaitsRepair
  if (storedId === undefined) {
    const cause = 'its partition.metadata is missing or damaged'
    const topicId = topicIds?.get(parsePartitionName(partition)?.topic ?? '')
    if (topicId !== undefined) return [{ partition, action: 'identify', topicId, cause }]
    if (wasSynced || doubt === 'damaged') return [{ partition, action: 'none', cause }]
  }
  if (!wasSynced) return []
  const listed = await PartitionFiles.list(files, directory)
  const log = await readInspectedLog(files, directory, listed, offsets)
  const bases = listed.segments
  const repairs = planMissingSegments(partition, log, acceptsLoss)
  let epochs: EpochCache | undefined = new EpochCache()
  const stored = await readEpochs(files, directory).catch((error: unknown) => {
    // A start rebuilds a damaged file, but a single node refuses one with a newer version.
    if (error instanceof FlippedVersionError) {
      repairs.push({ partition, action: 'remove', files: [leaderEpochFile], cause: 'its leader epochs are damaged' })
    }
    return ifDamaged([])(error)
  })
  epochs.load(stored)
  const sizes = await Promise.all(bases.map((base) => sizeOf(files, directory, base)))
  const buffers = new ReadBuffers({ maxIdleBytes: 4 * 1024 * 1024 })
  for (const [index, baseOffset] of bases.entries()) {
    const nextOffset = bases[index + 1] ?? Number.POSITIVE_INFINITY
    if (nextOffset <= log.localStartOffset) continue
    const name = segmentFileName(baseOffset, 'log')
    const file = await files.open(join(directory, name), 'read')
    try {
      const check = { file, buffers, baseOffset, sizeBytes: sizes[index]!, nextOffset, recoveryPoint }
      let found = await checkSegment({ ...check, epochs })
      if (epochs !== undefined && found.fault === epochFault && found.endOffset < recoveryPoint) {
        const rest = { directory, bases: bases.slice(index), recoveryPoint }
        const wrong = await findOnlyWrongEpoch({ files, buffers }, rest, epochs)
        epochs = undefined
        repairs.push(
          wrong === undefined
            ? { partition, action: 'remove', files: [leaderEpochFile], cause: `${name} has other epochs` }
            : {
                partition,
                action: 'correct',
                ...wrong,
                cause: `${name} has a wrong leader epoch at byte ${wrong.position}`,
              },
        )
        found = await checkSegment({ ...check, epochs })
      }
      // Every start judges a marked segment as a cluster does, and would refuse the log as long as the loss shows.
      const isMarked = baseOffset === damagedSegment && !acceptsLoss
      const verdict = judge(await evidenceAtEnd(log, found, nextOffset), isMarked)
      if (verdict === 'sound' || verdict === 'suspect') continue
      // A start cuts a torn tail by itself. After a damaged journal that tail had been acknowledged, so it is kept.
      if (verdict === 'torn' && !awaitsRepair) return repairs
      const { segment, position, endOffset, leaderEpoch, fault } = found
      if (verdict === 'lost') {
        const cause = `${name} has lost its records from offset ${endOffset} on`
        const proof = listed.indexesOf(baseOffset).filter((index) => !index.endsWith('.txnindex'))
        repairs.push({ partition, cause, ...(acceptsLoss ? { action: 'remove', files: proof } : { action: 'accept' }) })
        continue
      }
      const cutBytes = sizes.slice(index).reduce((sum, size) => sum + size, -position)
      const cause = fault === undefined ? `${name} ends too early` : `${name} is damaged at byte ${position} (${fault})`
      // A start doesn't read a closed segment below the recovery point, so the log opens with it.
      if (fault !== undefined && fault !== 'truncated' && nextOffset <= Math.min(uploadedOffset, recoveryPoint)) {
        repairs.push({ partition, action: 'leave', cause })
        continue
      }
      const end = { segment, position, endOffset, leaderEpoch }
      return [...repairs, { partition, action: 'cut', cause, end, syncedOffset: recoveryPoint, cutBytes }]
    } finally {
      await file.close()
    }
  }
  if (bases.length > 0 || judge(evidenceWithoutSegments(offsets), false) === 'sound') return repairs
  const cause = 'it has no segment'
  return [...repairs, { partition, action: 'cut', cause, end: null, syncedOffset: recoveryPoint, cutBytes: 0 }]
}

/** A missing segment needs no cut: the log opens once the segment has a file again, or has no indexes. */
function planMissingSegments(partition: string, log: InspectedLog, acceptsLoss: boolean): PartitionRepair[] {
  const { listed, recoveryPoint } = log
  const repairs: PartitionRepair[] = []
  const indexes: string[] = []
  for (const baseOffset of listed.orphans) {
    if (judge(evidenceOfOrphan(log, baseOffset), false) === 'sound') continue
    // Recovery would take an empty segment that reaches above the recovery point for a torn one, and truncate the log there.
    const endsSynced = (listed.segments.find((next) => next > baseOffset) ?? Number.POSITIVE_INFINITY) <= recoveryPoint
    const file = segmentFileName(baseOffset, 'log')
    if (endsSynced && !acceptsLoss) repairs.push({ partition, action: 'replace', file, cause: `${file} is missing` })
    else indexes.push(...listed.indexesOf(baseOffset))
  }
  if (indexes.length > 0)
    repairs.push({ partition, action: 'remove', files: indexes, cause: 'indexes have no segment' })
  return repairs
}

async function bytesAfterHoles(files: Files, directory: string, journaled: readonly JournaledPartition[]) {
  const lost: { partition: string; bytes: number }[] = []
  for (const { name, ranges } of journaled) {
    let bytes = 0
    for (const [baseOffset, ofSegment] of Map.groupBy(ranges, (range) => range.baseOffset)) {
      let end = await sizeOf(files, join(directory, name), baseOffset)
      for (const { position, sizeBytes } of ofSegment) {
        if (position > end) bytes += sizeBytes
        else end = Math.max(end, position + sizeBytes)
      }
    }
    if (bytes > 0) lost.push({ partition: name, bytes })
  }
  return lost
}

async function sizeOf(files: Files, directory: string, baseOffset: Offset): Promise<number> {
  return (await files.stat(join(directory, segmentFileName(baseOffset, 'log'))))?.sizeBytes ?? 0
}

function ifDamaged<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (isDamage(error, true)) return value
    throw error
  }
}
