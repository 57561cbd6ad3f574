/** `rookery log repair`: cuts the damaged logs of a directory that no node uses. */

import { join } from 'node:path'
import type { Offset } from '../../../foundation/base/index.ts'
import { adviseStoppingNode, type Files, type Platform, replaceFile } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { FlushScheduler } from '../appends/flush-scheduler.ts'
import {
  cleanerFile,
  highWatermarkFile,
  partitionMetadataFile,
  partitionMetadataText,
  recoveryPointFile,
} from '../directory/checkpoint-files.ts'
import { damagedCheckpoints, directoryFiles } from '../directory/directory-files.ts'
import { type KnownDirectory, readKnownDirectory } from '../directory/known-offsets.ts'
import { readOffsets, writeOffsets } from '../directory/offset-checkpoints.ts'
import { ReplicaMarks } from '../directory/replica-marks.ts'
import { type JournaledPartition, readJournal } from '../journal/replay.ts'
import { parsePartitionName, removeOwnFile, renameOwn } from '../own-files.ts'
import { PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import { ReadBuffers } from '../segments/read-buffers.ts'
import { cleanedSuffix, finishReplacements } from '../segments/segment-replacement.ts'
import { copyEnd, cutPartition } from './cut-records.ts'
import { type GapMarker, gapMarkerBatches } from './gap-markers.ts'
import { lastBatchOf } from './last-batch.ts'
import { ifDamaged, type PartitionRepair, planPartition, type RepairChoices } from './partition-plan.ts'
import { correctEpoch } from './wrong-epochs.ts'

const maxIdleBytes = 4 * 1024 * 1024

export interface RepairPlan {
  /** Checkpoints that can't be read. A repair removes them, and the next start checks the logs instead. */
  readonly checkpoints: readonly string[]
  /** Null unless the journal is damaged. */
  readonly journal: JournalRepair | null
  readonly partitions: readonly PartitionRepair[]
  /** Partitions that are offline since a start found the journal damaged. A repair lets them go on with what they have. */
  readonly held: readonly string[]
}

interface JournalRepair {
  readonly file: string
  /** Sound entries that follow the lost ones, and can't be used without them. */
  readonly lostBytes: readonly { readonly partition: string; readonly bytes: number }[]
}

/** Reads only. `names` are the partitions to repair. The others are checked too if they lose their recovery points. */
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
  const planned = { ...choices, files, buffers: new ReadBuffers({ maxIdleBytes }), path: directory, known, journaled }
  for (const name of names) partitions.push(...(await planPartition(planned, name)))
  const entries = checkpoints.includes(recoveryPointFile) ? await files.list(directory) : undefined
  for (const { name, kind } of entries ?? []) {
    if (kind !== 'directory' || parsePartitionName(name) === undefined || names.includes(name)) continue
    const harmful = (await planPartition(planned, name)).find(({ action }) => action === 'cut' || action === 'trim')
    if (harmful !== undefined) partitions.push({ partition: name, action: 'skip', cause: harmful.cause })
  }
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
  const scheduler = new FlushScheduler({ maxConcurrent: 3 })
  const environment = { platform, logger, scheduler, buffers: new ReadBuffers({ maxIdleBytes }) }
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
    for (const name of choices.acceptsLoss === true ? names : []) {
      marks.noteSegmentCount(name, {})
      marks.noteGaps(name, true)
    }
    await marks.save()
    const done: PartitionRepair[] = []
    for (const repair of (await planRepair(files, directory, names, choices)).partitions) {
      const path = join(directory, repair.partition)
      if (repair.action === 'cut' || repair.action === 'trim' || repair.action === 'mark')
        await finishReplacements(environment, path, (await files.list(path)) ?? [], true)
      if (repair.action === 'trim') await trimSegment(environment, path, repair.segment, repair.position)
      if (repair.action === 'mark') await appendGapMarkers(files, path, repair.markers)
      if (repair.action === 'remove') {
        for (const name of repair.files) await removeOwnFile(environment, join(path, name))
        await files.syncDirectory(path)
      }
      if (repair.action === 'replace') {
        // A start doesn't read the segment, so the scrubber must come to it soon.
        marks.noteScrubbed(repair.partition, 0)
        await marks.save()
        // It may have got the markers of its gap.
        if ((await files.stat(join(path, repair.file))) === undefined)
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
      marks.noteCutTransactions(partition, repair.transactions)
      marks.noteCutEnd(partition, Math.max(repair.syncedOffset, await endBeforeCut(environment, directory, partition)))
      marks.noteSegmentCount(partition, {})
      await marks.save()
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

/** As far as the files show it. After a crash the checkpoints lag behind, and damage may hide the last batch. */
async function endBeforeCut(environment: Parameters<typeof lastBatchOf>[0], directory: string, name: string) {
  const { files } = environment.platform
  const highWatermark = (await readOffsets(files, directory, highWatermarkFile)).get(name)?.offset ?? 0
  const baseOffset = (await PartitionFiles.list(files, join(directory, name))).segments.at(-1)
  if (baseOffset === undefined) return highWatermark
  const last = await lastBatchOf(environment, join(directory, name, segmentFileName(baseOffset, 'log')))
  return Math.max(highWatermark, baseOffset, typeof last === 'string' ? 0 : last.endOffset)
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

async function appendGapMarkers(files: Files, directory: string, markers: readonly GapMarker[]): Promise<void> {
  for (const [segment, ofSegment] of Map.groupBy(markers, (marker) => marker.segment)) {
    const batches = await gapMarkerBatches(files, directory, ofSegment)
    const file = await files.open(join(directory, segmentFileName(segment, 'log')), 'create')
    await file
      .write([batches], file.sizeSync())
      .then(() => file.sync())
      .finally(() => file.close())
  }
  await files.syncDirectory(directory)
}

/** Writes a segment anew without its first bytes. Its name stays, as after a compaction, so one rename switches over. */
async function trimSegment(
  environment: Parameters<typeof copyEnd>[0],
  directory: string,
  segment: Offset,
  position: number,
) {
  const { files } = environment.platform
  const pathOf = (extension: string) => join(directory, segmentFileName(segment, extension))
  const copy = pathOf(`log${cleanedSuffix}`)
  await removeOwnFile(environment, copy)
  const file = await files.open(pathOf('log'), 'read')
  try {
    await copyEnd(environment, file, position, file.sizeSync(), copy)
  } catch (error) {
    await removeOwnFile(environment, copy)
    throw error
  } finally {
    await file.close()
  }
  for (const extension of ['index', 'timeindex', 'timecheck']) await removeOwnFile(environment, pathOf(extension))
  await files.syncDirectory(directory)
  await renameOwn(files, copy, pathOf('log'))
  await files.syncDirectory(directory)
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
