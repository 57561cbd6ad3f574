/** Maps the verdicts on one partition to the actions of `rookery log repair`. Only reads. */

import { join } from 'node:path'
import type { Offset, Uuid } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { BatchView, batchHeaderBytes } from '../../../foundation/protocol/index.ts'
import { leaderEpochFile, readEpochs, readPartitionMetadata } from '../directory/checkpoint-files.ts'
import { type KnownDirectory, knownOffsetsOf } from '../directory/known-offsets.ts'
import type { CutTransaction, Marks } from '../directory/replica-marks.ts'
import { EpochCache } from '../epoch-cache.ts'
import { FlippedVersionError, isDamage } from '../errors.ts'
import type { JournaledPartition } from '../journal/replay.ts'
import { parsePartitionName } from '../own-files.ts'
import { hasRecords, PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import type { ReadBuffers } from '../segments/read-buffers.ts'
import { resultsOf, TransactionScan } from './cut-transactions.ts'
import {
  evidenceAtEnd,
  evidenceOfOrphan,
  evidenceWithoutSegments,
  type InspectedLog,
  readInspectedLog,
  showsSync,
  syncedBelow,
} from './evidence.ts'
import { type GapMarker, planGapMarkers } from './gap-markers.ts'
import { nextBatchAfter } from './last-batch.ts'
import { type PlannedSegment, planDirectory, type SegmentBytes, withoutStart } from './planned-segments.ts'
import { type CheckedSegment, checkSegment, epochFault, type SoundEnd } from './segment-check.ts'
import { judge } from './verdicts.ts'
import { findOnlyWrongEpoch, type WrongEpoch } from './wrong-epochs.ts'

export interface RepairChoices {
  /**
   * Removes the indexes that prove a loss. While they exist, a node of a cluster looks for another copy of the records,
   * and neither replicates nor compacts the log beyond the loss.
   */
  readonly acceptsLoss?: boolean | undefined
  /** By topic name, for the partitions whose `partition.metadata` is missing or damaged. */
  readonly topicIds?: ReadonlyMap<string, Uuid> | undefined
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
      /** The transactions that have records before the cut, and no marker there. */
      readonly transactions: readonly CutTransaction[]
    }
  /** The markers that were lost in a gap are written into it. */
  | { readonly action: 'mark'; readonly markers: readonly GapMarker[] }
  /** The next start cuts a write that a crash left incomplete. The repair changes nothing. */
  | { readonly action: 'torn'; readonly end: SoundEnd; readonly cutBytes: number }
  /** The first `position` bytes of a segment are dropped. They are damaged, and lie below the log start. */
  | { readonly action: 'trim'; readonly segment: Offset; readonly position: number }
  /** The repair was asked only for another partition, but removes a checkpoint of this one, which is damaged too. */
  | { readonly action: 'skip' }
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

interface PlannedDirectory extends RepairChoices {
  readonly files: Files
  readonly buffers: ReadBuffers
  readonly path: string
  readonly known: KnownDirectory
  readonly journaled: readonly JournaledPartition[]
}

/** A repair is meant for the only copy, so it judges as one node does. */
export async function planPartition(planned: PlannedDirectory, partition: string): Promise<PartitionRepair[]> {
  const { files, buffers, known, journaled, acceptsLoss = false, topicIds } = planned
  const directory = join(planned.path, partition)
  const storedId = await readPartitionMetadata(files, directory).catch(ifDamaged(undefined))
  const offsets = knownOffsetsOf(known, partition, storedId)
  const { recoveryPoint } = offsets
  const marks = known.marks.get(partition) ?? {}
  const topicId = storedId ?? topicIds?.get(parsePartitionName(partition)?.topic ?? '')
  const withoutId = { partition, cause: 'its partition.metadata is missing or damaged' }
  if (topicId === undefined) {
    // A start refuses such a log, or sets it aside.
    const { segments } = await PartitionFiles.list(files, directory)
    const hadRecords = recoveryPoint > 0 || marks.awaitsRepair || (await hasRecords(files, directory, segments))
    return hadRecords || marks.doubt === 'damaged' ? [{ ...withoutId, action: 'none' }] : []
  }
  const ranges = journaled.find((each) => each.name === partition && each.topicId === topicId)?.ranges ?? []
  const { listed, segments, spoiledSwaps } = await planDirectory(files, buffers, directory, ranges)
  const log = await readInspectedLog(files, directory, listed, offsets)
  const repairs = syncedBelow(log) > 0 || marks.awaitsRepair ? planMissingSegments(partition, log, acceptsLoss) : []
  if (storedId === undefined) repairs.unshift({ ...withoutId, action: 'identify', topicId })
  if (spoiledSwaps.length > 0)
    repairs.unshift({
      partition,
      action: 'remove',
      files: spoiledSwaps,
      cause: 'the output of a compaction is damaged',
    })
  const stored = await readEpochs(files, directory).catch((error: unknown) => {
    // A start rebuilds a damaged file, but a single node refuses one with a newer version.
    if (error instanceof FlippedVersionError) {
      repairs.push({ partition, action: 'remove', files: [leaderEpochFile], cause: 'its leader epochs are damaged' })
    }
    return ifDamaged([])(error)
  })
  const epochs = new EpochCache()
  epochs.load(stored)
  const ofSegments = await planSegments({ partition, log, buffers, marks, acceptsLoss }, segments, epochs)
  // The indexes that show a gap go last, so that a repair that is interrupted finds the gap again.
  repairs.unshift(...ofSegments.filter(({ action }) => action === 'mark'))
  repairs.push(...ofSegments.filter(({ action }) => action !== 'mark'))
  if (segments.length > 0 || judge(evidenceWithoutSegments(offsets), false) === 'sound') return repairs
  const cut = { end: null, syncedOffset: recoveryPoint, cutBytes: 0, transactions: [] }
  return [...repairs, { partition, action: 'cut', cause: 'it has no segment', ...cut }]
}

interface PlannedLog {
  readonly partition: string
  readonly log: InspectedLog
  readonly buffers: ReadBuffers
  readonly marks: Marks
  readonly acceptsLoss: boolean
}

/** Checks every batch, up to the first one at which the log must end. */
async function planSegments(
  { partition, log, buffers, marks, acceptsLoss }: PlannedLog,
  all: readonly PlannedSegment[],
  storedEpochs: EpochCache,
): Promise<PartitionRepair[]> {
  const { files, directory, listed, recoveryPoint, localStartOffset } = log
  const segments = [...all]
  const repairs: PartitionRepair[] = []
  const transactions = new TransactionScan()
  let epochs: EpochCache | undefined = storedEpochs
  for (let index = 0; index < segments.length; index++) {
    const { baseOffset, name, sizeBytes, use } = segments[index]!
    const nextOffset = segments[index + 1]?.baseOffset ?? Number.POSITIVE_INFINITY
    if (nextOffset <= localStartOffset) continue
    const check = { buffers, baseOffset, sizeBytes, nextOffset, recoveryPoint }
    const visit = (view: BatchView) => transactions.visit(view)
    let found: CheckedSegment = await use((file) => checkSegment({ ...check, file, epochs, visit }))
    if (epochs !== undefined && found.fault === epochFault && found.endOffset < recoveryPoint) {
      const bases = segments.slice(index).map((segment) => segment.baseOffset)
      // That search reads the `.log` files as they are on the disk.
      const isAsStored = segments.slice(index).every((each, i) => each === all[index + i] && each.name.endsWith('.log'))
      const rest = { directory, bases, recoveryPoint }
      const wrong = isAsStored ? await findOnlyWrongEpoch({ files, buffers }, rest, epochs) : undefined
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
    }
    // One node goes on after a wrong epoch, so that is no reason to cut.
    if (found.fault === epochFault) {
      const checkedBytes = found.position
      const visitRest = (view: BatchView, position: number) => (position < checkedBytes ? undefined : visit(view))
      found = await use((file) => checkSegment({ ...check, file, epochs: undefined, visit: visitRest }))
    }
    // Every start judges a marked segment as a cluster does, and would refuse the log as long as the loss shows.
    const isMarked = baseOffset === marks.damagedSegment && !acceptsLoss
    const verdict = judge(await evidenceAtEnd(log, found, nextOffset), isMarked)
    const { segment, position, endOffset, leaderEpoch, fault } = found
    // A lost segment has left its indexes. The gap before it may be that of a compaction.
    const gapOffset =
      verdict === 'lost' ? endOffset : listed.orphans.find((base) => base > segment && base < nextOffset)
    if (acceptsLoss && verdict !== 'damaged' && verdict !== 'torn' && gapOffset !== undefined) {
      const gap = { segment, startOffset: gapOffset, endOffset: nextOffset }
      const markers = Number.isFinite(nextOffset)
        ? await planGapMarkers(log, gap, transactions.openBelow(endOffset))
        : []
      for (const { producerId } of markers) transactions.end(producerId)
      const cause = `transactions ended in the lost offsets from ${gapOffset} on`
      if (markers.length > 0) repairs.push({ partition, action: 'mark', cause, markers })
    }
    if (verdict === 'sound' || verdict === 'suspect') continue
    if (verdict === 'lost') {
      const cause = `${name} has lost its records from offset ${endOffset} on`
      const proof = listed.indexesOf(baseOffset).filter((index) => !index.endsWith('.txnindex'))
      repairs.push({ partition, cause, ...(acceptsLoss ? { action: 'remove', files: proof } : { action: 'accept' }) })
      continue
    }
    const cause = fault === undefined ? `${name} ends too early` : `${name} is damaged at byte ${position} (${fault})`
    // A start doesn't read a closed segment below the recovery point, so the log opens with it.
    if (
      fault !== undefined &&
      fault !== 'truncated' &&
      nextOffset <= Math.min(marks.uploadedOffset ?? -1, recoveryPoint)
    ) {
      repairs.push({ partition, action: 'leave', cause })
      continue
    }
    const livePosition = await use((file) => liveStartBehind(file, found, sizeBytes, localStartOffset))
    if (livePosition !== undefined) {
      repairs.push({ partition, action: 'trim', cause, segment, position: livePosition })
      segments[index] = withoutStart(segments[index]!, livePosition)
      index--
      continue
    }
    const end = { segment, position, endOffset, leaderEpoch }
    const rest = segments.slice(index)
    const cutBytes = rest.reduce((sum, each) => sum + each.sizeBytes, -position)
    const isTorn = verdict === 'torn' && !marks.awaitsRepair
    // Without a recovery point, or with later segments, the tail may be damage. After a damaged journal it was acknowledged.
    if (isTorn && log.lacksRecoveryPoint !== true && cutBytes === sizeBytes - position)
      return [...repairs, { partition, action: 'torn', cause, end, cutBytes }]
    const mayBeTorn = isTorn && !showsSync(log, found, marks.isUnsynced === true)
    const cut = { log, buffers, segments: rest, found, isTorn: mayBeTorn }
    const open = await resultsOf(transactions.openBelow(endOffset), cut)
    const syncedOffset = syncedBelow(log)
    return [...repairs, { partition, action: 'cut', cause, end, syncedOffset, cutBytes, transactions: open }]
  }
  return repairs
}

/** The position of the next sound batch, if the damage before it has hit only deleted records. */
async function liveStartBehind(
  file: SegmentBytes,
  { position, endOffset }: SoundEnd,
  sizeBytes: number,
  startOffset: Offset,
): Promise<number | undefined> {
  const next = endOffset < startOffset ? await nextBatchAfter(file, position, sizeBytes) : undefined
  if (typeof next !== 'number') return undefined
  const header = Buffer.alloc(batchHeaderBytes)
  await file.read(header, next)
  const { baseOffset } = new BatchView(header)
  return baseOffset > endOffset && baseOffset <= startOffset ? next : undefined
}

/** A missing segment needs no cut: the log opens once the segment has a file again, or has no indexes. */
function planMissingSegments(partition: string, log: InspectedLog, acceptsLoss: boolean): PartitionRepair[] {
  const { listed } = log
  const repairs: PartitionRepair[] = []
  const indexes: string[] = []
  for (const baseOffset of listed.orphans) {
    const verdict = judge(evidenceOfOrphan(log, baseOffset), false)
    if (verdict === 'sound') continue
    // Recovery would take an empty segment that reaches above the recovery point for a torn one, and truncate the log there.
    const endsSynced =
      (listed.segments.find((next) => next > baseOffset) ?? Number.POSITIVE_INFINITY) <= syncedBelow(log)
    const file = segmentFileName(baseOffset, 'log')
    if (endsSynced && !acceptsLoss) repairs.push({ partition, action: 'replace', file, cause: `${file} is missing` })
    // A start keeps the transaction index of a lost segment, because it names aborted records of earlier segments.
    else
      indexes.push(...listed.indexesOf(baseOffset).filter((name) => verdict !== 'lost' || !name.endsWith('.txnindex')))
    if (verdict === 'lost' && listed.has(baseOffset, 'txnindex') && endsSynced && acceptsLoss)
      repairs.push({ partition, action: 'replace', file, cause: `${file} is missing` })
  }
  if (indexes.length > 0)
    repairs.push({ partition, action: 'remove', files: indexes, cause: 'indexes have no segment' })
  return repairs
}

/** For `catch`: a damaged file gives `value`. */
export function ifDamaged<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (isDamage(error, true)) return value
    throw error
  }
}
