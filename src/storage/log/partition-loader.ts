import { basename, join } from 'node:path'
import type { Offset } from '../../foundation/base/index.ts'
import type { TopicConfig } from '../../foundation/config/index.ts'
import { replaceFile } from '../../foundation/platform/index.ts'
import type { BatchView } from '../../foundation/protocol/index.ts'
import { partitionMetadataFile, readEpochs, writeEpochs } from './directory/checkpoint-files.ts'
import { checkPartitionEntries } from './directory/foreign-entries.ts'
import { EpochCache, type EpochEntry } from './epoch-cache.ts'
import {
  DamagedLogError,
  DamagedSegmentError,
  isDamage,
  type RemovedRange,
  RemovedSegmentsError,
  removedText,
} from './errors.ts'
import { moveSegmentsAside } from './integrity/cut-records.ts'
import { transactionsAtCut } from './integrity/cut-transactions.ts'
import {
  evidenceOfOrphan,
  evidenceWithoutSegments,
  type InspectedLog,
  readInspectedLog,
  showsSync,
} from './integrity/evidence.ts'
import { gapMarkerBatches, openInSnapshot, planGapMarkers } from './integrity/gap-markers.ts'
import { minIdleBytes } from './integrity/idle-logs.ts'
import { applyRecovery, type InspectedSegment, inspectSegments } from './integrity/recovery.ts'
import { findRemovedRanges } from './integrity/removed-segments.ts'
import { contentOf, rewrite } from './integrity/rewrite.ts'
import { epochFault, hasWrongEpoch } from './integrity/segment-check.ts'
import { judge, stopsAtWrongEpoch, type Verdict } from './integrity/verdicts.ts'
import type { LoadOptions, SegmentRecords } from './load-options.ts'
import { isLeftoverFile, removeOwnFile } from './own-files.ts'
import { replayProducers } from './producers/producer-replay.ts'
import { ProducerState } from './producers/producer-state.ts'
import { setAsideAdvice } from './removal/stray-logs.ts'
import { PartitionFiles, segmentFileName } from './segments/partition-files.ts'
import { Segment, unknownEnd } from './segments/segment.ts'
import { finishReplacements } from './segments/segment-replacement.ts'
import {
  type LoadedTiering,
  loadedTiering,
  loadMarker,
  localStartOf,
  removeMarker,
  type TieringMarker,
  tieringMarkerFile,
} from './tiering/tiering-marker.ts'

/** The contents of a partition's directory after loading and recovery. */
export interface LoadedLog {
  /** Empty: the directory has no segment yet. In offset order, the last takes appends and has its indexes in memory. */
  readonly segments: Segment[]
  readonly logStartOffset: Offset
  readonly epochs: readonly EpochEntry[]
  readonly producers: ProducerState
  /** Offset of the newest stored producer snapshot; -1 when there is none. */
  readonly snapshotOffset: Offset
  /** -1: the last checkpoint said nothing about this partition. */
  readonly highWatermark: Offset
  /** Set if the log may start below its first segment. */
  readonly tiering?: LoadedTiering | undefined
}

/** Everything that a load has found out before it changes a file. None of its verdicts is 'damaged'. */
interface Inspection {
  readonly log: InspectedLog
  readonly listed: PartitionFiles
  readonly marker: TieringMarker | 'damaged' | undefined
  readonly storedEpochs: readonly EpochEntry[]
  /** The stored epochs, with those of the recovered batches. */
  readonly epochs: EpochCache
  /** The segments below the local start, whose removal a crash has interrupted. */
  readonly deleted: readonly Segment[]
  /** All other segments. */
  readonly segments: Segment[]
  /** The verdict on each segment that has only its indexes left, by base offset. */
  readonly orphans: ReadonlyMap<Offset, Verdict>
  /** The segments whose batches were checked. Empty if the log needs no recovery. */
  readonly recovered: readonly InspectedSegment[]
  /** The offsets of the segments that are gone with all their files. */
  readonly removed: readonly RemovedRange[]
}

/**
 * Loads a partition's directory in three steps:
 *
 * 1. `finishInterrupted` completes a compaction that a crash has interrupted, and removes temporary files.
 * 2. `inspect` only reads and judges; `integrity/verdicts.ts` has the rules. After a crash it checks every CRC from the recovery
 *    point on. It throws a `StorageError` for a damaged log, and leaves the evidence in place for a repair.
 * 3. `apply` truncates a torn tail, rebuilds indexes, epochs and producer state, and syncs the result. The replay of
 *    the producers may read segments that step 2 has skipped. If it meets damage there, the load begins again.
 */
export async function loadPartition(options: LoadOptions): Promise<LoadedLog> {
  try {
    return await load(options)
  } catch (error) {
    if (!(error instanceof DamagedSegmentError) || options.checkFrom !== undefined) throw error
    // A scan of headers has met damage. A check of that whole segment finds its last sound batch, or patches a wrong index.
    return await load({ ...options, checkFrom: Number.parseInt(basename(error.path), 10) })
  }
}

async function load(options: LoadOptions): Promise<LoadedLog> {
  const opened: Segment[] = []
  try {
    const listed = await keepLostAborts(options, await finishInterrupted(options))
    await openSegments(options, listed, opened)
    return await apply(options, await inspect(options, listed, opened))
  } catch (error) {
    for (const segment of opened) {
      options.environment.indexCache.forget(segment)
      segment.retire()
    }
    throw error
  }
}

async function inspect(options: LoadOptions, listed: PartitionFiles, all: readonly Segment[]): Promise<Inspection> {
  const { environment, directory, recoveryPoint } = options
  const { isInCluster, platform } = environment
  const epochs = new EpochCache()
  const storedEpochs = await readSoundEpochs(options)
  epochs.load(storedEpochs)
  const marker = listed.names.includes(tieringMarkerFile) ? await loadMarker(options) : undefined
  const localStartOffset = localStartOf(marker === 'damaged' ? undefined : marker, options.logStartOffset)
  const log = { ...options, files: platform.files, listed, localStartOffset }
  const orphans = new Map(listed.orphans.map((base) => [base, judge(evidenceOfOrphan(log, base), isInCluster)]))
  for (const [baseOffset, verdict] of orphans) {
    if (verdict === 'damaged') throw missingSegment(directory, baseOffset, all, epochs)
  }
  const deleted = all.filter(({ endOffset }) => endOffset <= localStartOffset)
  const segments = all.slice(deleted.length)
  if (segments.length === 0 && judge(evidenceWithoutSegments(options), isInCluster) === 'damaged') {
    const message = `Log ${directory} has no segment, although everything below offset ${recoveryPoint} had been synced`
    throw new DamagedLogError(message, directory, undefined)
  }
  const recovered = segments.length === 0 ? [] : await resumeOrInspect(options, log, segments, epochs)
  const last = recovered.at(-1)
  const kept = last === undefined ? segments : segments.slice(0, segments.indexOf(last.segment) + 1)
  const records = kept[0] && usableRecords(options, marker, storedEpochs, kept[0])
  const removed = records === undefined ? [] : await findRemovedRanges(log, kept, records, isInCluster)
  if (removed.length > 0 && judge({ finding: 'removed segments' }, isInCluster) === 'damaged') {
    const endOffset = last?.found.endOffset ?? kept.at(-1)!.endOffset
    const withBatches = epochs.entries.filter(({ startOffset }) => startOffset < endOffset)
    throw new RemovedSegmentsError(directory, { removed, endOffset, epochs: withBatches })
  }
  return { log, listed, marker, storedEpochs, epochs, deleted, segments, orphans, recovered, removed }
}

/**
 * Uploaded records need no segment, but their slices count only by their leader epochs. A replica that has lost both the marker
 * and those epochs could not serve them. So in a cluster they count as removed, and the replica copies its log again.
 */
function usableRecords(
  { environment, segmentRecords }: LoadOptions,
  marker: Inspection['marker'],
  storedEpochs: readonly EpochEntry[],
  first: Segment,
): SegmentRecords | undefined {
  const hasEpochs = typeof marker === 'object' || (storedEpochs[0]?.startOffset ?? Infinity) < first.baseOffset
  if (environment.isInCluster && !hasEpochs) return segmentRecords && { ...segmentRecords, uploadedOffset: undefined }
  // A damaged marker leaves the local start unknown.
  return marker === 'damaged' ? undefined : segmentRecords
}

async function apply(options: LoadOptions, inspection: Inspection): Promise<LoadedLog> {
  const { environment, directory } = options
  const { files } = environment.platform
  const { listed, marker, storedEpochs, epochs, recovered } = inspection
  let { segments } = inspection
  await noteLostMarkers(options, inspection)
  await removeOrphans(options, inspection)
  if (inspection.removed.length > 0)
    environment.logger.warn({ directory, lost: removedText(inspection.removed) }, 'segment is missing')
  const sound = marker === 'damaged' ? undefined : marker
  const foundOffset = listed.segments[0] ?? -1
  let tiering = segments[0] && loadedTiering(options, marker, storedEpochs, segments[0].baseOffset, foundOffset)
  if (segments.length === 0) await options.doubt('files-missing', 0)
  if (segments.length === 0 && marker !== undefined) await removeMarker(environment, directory)
  if (segments.length === 0 && options.logStartOffset <= 0) {
    const producers = { producers: new ProducerState(environment.producers), snapshotOffset: -1 }
    return { segments, logStartOffset: 0, highWatermark: options.highWatermark, epochs: [], ...producers }
  }
  if (recovered.length > 0) segments = await applyRecovery(options, listed, segments, recovered)
  // The high watermark and a snapshot are stored after their records. So one above the log end suggests a loss, unless a
  // truncation came between.
  const foundEnd = segments.at(-1)?.endOffset ?? 0
  if (Math.max(options.highWatermark, listed.snapshots.at(-1) ?? -1) > foundEnd) {
    await options.doubt('files-missing', foundEnd)
  }
  const logStartOffset = tiering?.logStartOffset ?? Math.max(options.logStartOffset, segments[0]?.baseOffset ?? 0)
  // Epochs that were rebuilt from the batches begin at the first segment.
  if (sound !== undefined && epochs.epochAt(logStartOffset) < 0) epochs.load([...sound.epochs, ...epochs.entries])
  if (logStartOffset <= foundEnd) {
    for (const segment of inspection.deleted) await segment.remove()
  } else {
    await options.doubt('cut', foundEnd)
    await clearBelowLogStart(options, [...inspection.deleted, ...segments], logStartOffset)
    if (tiering !== undefined) await removeMarker(environment, directory)
    tiering = undefined
    segments = [Segment.empty(environment, directory, logStartOffset, environment.platform.clock.now())]
    segments[0]!.log.createSync()
  }
  const logEndOffset = segments.at(-1)!.endOffset
  epochs.truncateFromEnd(logEndOffset)
  epochs.truncateFromStart(logStartOffset)
  if (!isSameEpochs(epochs.entries, storedEpochs)) await writeEpochs(files, directory, epochs.entries)
  const snapshots = listed.snapshots
  await removeSnapshots(options, snapshots, (offset) => offset > logEndOffset)
  const intactOffset = await loadAbortedIndexes(options, segments, listed)
  const { producers, snapshotOffset } = await replayProducers({
    environment,
    directory,
    segments,
    upTo: logEndOffset,
    snapshots: snapshots.filter((offset) => offset <= intactOffset),
    highWatermark: options.highWatermark,
    cleanedOffset: options.cleanedOffset,
    // Recovery has just checked the CRCs from its first segment on.
    verifyCrcBelow: environment.isInCluster ? (recovered[0]?.segment.baseOffset ?? logEndOffset) : 0,
  })
  const bases = new Set(segments.map((segment) => segment.baseOffset))
  await removeSnapshots(options, snapshots, (offset) => offset !== snapshotOffset && !bases.has(offset))
  // A removed segment or snapshot that a power loss brought back would lie among the new records.
  const wasCut = listed.segments.at(-1)! > segments.at(-1)!.baseOffset || snapshots.at(-1)! > logEndOffset
  if (wasCut || (!options.isClean && !areNamesDurable(options, segments))) {
    // A process that was killed may have left the first files of a partition in the page cache.
    await environment.scheduler.run('log', async () => {
      await rewrite(environment, join(directory, partitionMetadataFile), contentOf)
      if (environment.isInCluster && segments.length > 1) segments.at(-1)!.createIndexFile()
      await files.syncDirectory(directory)
    })
  }
  const { highWatermark } = options
  return { segments, logStartOffset, highWatermark, epochs: epochs.entries, producers, snapshotOffset, tiering }
}

/** The end of the log is about to be cut, or is missing, and may have had markers: see `cut-transactions.ts`. */
async function noteLostMarkers(options: LoadOptions, { log, segments, recovered }: Inspection): Promise<void> {
  const [last, active] = [recovered.at(-1), segments.at(-1)]
  if (active === undefined) return
  const { baseOffset: segment, sizeBytes: position, endOffset } = active
  const found = last?.found ?? { segment, position, endOffset, fault: undefined }
  const formerEnd = Math.max(options.highWatermark, log.listed.snapshots.at(-1) ?? -1)
  if (last?.verdict !== 'torn' && formerEnd <= found.endOffset) return
  const { buffers, logger } = options.environment
  const isTorn = !options.isClean && !showsSync(log, found, options.skipsSyncs)
  const transactions = await transactionsAtCut({ log, buffers, found, isTorn }, logger)
  if (transactions.length > 0) await options.noteCut(transactions, found.endOffset)
}

/**
 * Takes all segments out of a log that ends below its stored log start. Usually their records are deleted ones: a crash has
 * lost the unsynced end of the log after DeleteRecords, or has interrupted a follower that was starting over. But a log start
 * without a topic id may be that of an earlier topic, and then nobody has deleted these records. The files can't tell the
 * two apart, so the records are set aside: they are neither served nor lost.
 */
async function clearBelowLogStart(options: LoadOptions, segments: readonly Segment[], logStartOffset: Offset) {
  const { environment, directory, isLogStartUnverified } = options
  const withRecords = segments.filter(({ sizeBytes }) => sizeBytes > 0)
  if (isLogStartUnverified === true && withRecords.length > 0) {
    for (const segment of segments) segment.retire()
    const keptIn = await moveSegmentsAside(environment, withRecords, 'log-start')
    const logEndOffset = segments.at(-1)!.endOffset
    environment.logger.warn(
      { partition: basename(directory), logStartOffset, logEndOffset, keptIn, advice: setAsideAdvice },
      'records set aside: the stored log start lies beyond them, and may be that of an earlier topic of this name',
    )
  }
  for (const segment of segments) await segment.remove()
}

/** Empty if the file is damaged. Recovery then rebuilds the epochs from the batches. */
async function readSoundEpochs({ environment, directory }: LoadOptions): Promise<readonly EpochEntry[]> {
  try {
    return await readEpochs(environment.platform.files, directory)
  } catch (error) {
    if (!isDamage(error, environment.isInCluster)) throw error
    environment.logger.warn({ directory, error: error.message }, 'rebuilding the leader epochs')
    return []
  }
}

/** Returns the base offset of the first segment whose `.txnindex` is damaged; infinity if none is. */
async function loadAbortedIndexes(
  { environment, directory }: LoadOptions,
  segments: readonly Segment[],
  listed: PartitionFiles,
): Promise<Offset> {
  let intactOffset = Number.POSITIVE_INFINITY
  for (const segment of segments) {
    const file = segmentFileName(segment.baseOffset, 'txnindex')
    const isStored = listed.has(segment.baseOffset, 'txnindex') || listed.has(segment.baseOffset, 'txnsum')
    if (!isStored || (await segment.loadAborted())) continue
    environment.logger.warn({ directory, file }, 'rebuilding a damaged transaction index')
    intactOffset = Math.min(intactOffset, segment.baseOffset)
  }
  return intactOffset
}

/** True if a sync covered records of the last segment, and so also all file names and `partition.metadata`. */
function areNamesDurable({ recoveryPoint }: LoadOptions, segments: readonly Segment[]): boolean {
  return recoveryPoint > segments.at(-1)!.baseOffset
}

/** Completes or removes the unfinished files of an earlier run. Returns the remaining files. */
async function finishInterrupted({ environment, directory }: LoadOptions): Promise<PartitionFiles> {
  const { files } = environment.platform
  let entries = (await files.list(directory)) ?? []
  await checkPartitionEntries(environment, directory, entries)
  if (await finishReplacements(environment, directory, entries)) entries = (await files.list(directory)) ?? []
  const names: string[] = []
  for (const { name, kind, isLink } of entries) {
    if (kind !== 'file') continue
    if (!isLeftoverFile(name)) names.push(name)
    else if (isLink !== true) await removeOwnFile(environment, join(directory, name))
  }
  return new PartitionFiles(names)
}

/**
 * A lost segment may have had the abort markers of records in earlier segments, and only its `.txnindex` still hides those. So it
 * gets a file with only those markers: see `gap-markers.ts`. A cluster copies the segment instead. Returns the new listing.
 */
async function keepLostAborts(options: LoadOptions, listed: PartitionFiles): Promise<PartitionFiles> {
  const { environment, directory, doubt } = options
  const { files } = environment.platform
  const withAborts = listed.orphans.filter((base) => base > listed.segments[0]! && listed.has(base, 'txnindex'))
  if (environment.isInCluster || withAborts.length === 0) return listed
  const log = await readInspectedLog(files, directory, listed, options)
  for (const baseOffset of withAborts) {
    if (judge(evidenceOfOrphan(log, baseOffset), false) !== 'lost') continue
    const name = segmentFileName(baseOffset, 'log')
    environment.logger.warn({ path: join(directory, name) }, 'segment is missing')
    await doubt('files-missing', baseOffset)
    const endOffset = [...listed.segments, ...withAborts].reduce(
      (end, base) => (base > baseOffset ? Math.min(end, base) : end),
      Infinity,
    )
    const gap = { segment: baseOffset, startOffset: baseOffset, endOffset }
    const markers = await planGapMarkers(log, gap, (await openInSnapshot(log, baseOffset)) ?? [])
    await replaceFile(files, directory, name, await gapMarkerBatches(files, directory, markers))
  }
  return await PartitionFiles.list(files, directory)
}

/** Adds each segment to `opened` as it is opened, so that the caller can release them after a failure. */
async function openSegments({ environment, directory }: LoadOptions, listed: PartitionFiles, opened: Segment[]) {
  const { files, clock } = environment.platform
  const bases = listed.segments
  for (const [index, baseOffset] of bases.entries()) {
    const endOffset = bases[index + 1] ?? Number.POSITIVE_INFINITY
    const sizeBytes = (await files.stat(join(directory, segmentFileName(baseOffset, 'log'))))?.sizeBytes ?? 0
    opened.push(
      new Segment({ files: environment, directory, baseOffset, endOffset, sizeBytes, createdMs: clock.now() }),
    )
  }
}

/** The log is sound up to the end of the segment before the missing one, if there is such a segment. */
function missingSegment(directory: string, lost: Offset, all: readonly Segment[], epochs: EpochCache): DamagedLogError {
  const path = join(directory, segmentFileName(lost, 'log'))
  const previous = all.findLast(({ baseOffset }) => baseOffset < lost)
  const leaderEpoch = epochs.epochAt(lost - 1)
  const end = previous && { segment: previous.baseOffset, position: previous.sizeBytes, endOffset: lost, leaderEpoch }
  return new DamagedLogError(`Segment ${path} is missing`, path, end)
}

/** Removes the files of segments that have no `.log` file. They may be the only sign of a loss, so doubt is stored first. */
async function removeOrphans({ environment, directory, doubt }: LoadOptions, { listed, orphans }: Inspection) {
  for (const [baseOffset, verdict] of orphans) {
    const path = join(directory, segmentFileName(baseOffset, 'log'))
    if (verdict === 'lost') environment.logger.warn({ path }, 'segment is missing')
    if (verdict !== 'sound') await doubt('files-missing', baseOffset)
  }
  const indexes = [...orphans.keys()].flatMap((baseOffset) => listed.indexesOf(baseOffset))
  // An older release leaves these files of a removed segment behind, so they alone show no loss.
  const leftovers = ['txnsum', 'timecheck'].flatMap((extension) =>
    listed.offsetsOf(extension).flatMap((base) => (listed.has(base, 'log') ? [] : segmentFileName(base, extension))),
  )
  for (const name of [...indexes, ...leftovers]) {
    await removeOwnFile(environment, join(directory, name))
  }
}

/** Throws `DamagedSegmentError`. */
type EpochCheck = (segment: Segment, view: BatchView, position: number) => void

/** Finds the end of the log. Returns no segments if a look at the last batches was enough for that. */
async function resumeOrInspect(
  options: LoadOptions,
  log: InspectedLog,
  segments: readonly Segment[],
  epochs: EpochCache,
): Promise<InspectedSegment[]> {
  const { recoveryPoint, config } = options
  const { listed } = log
  const checksEpochs = stopsAtWrongEpoch(options.environment.isInCluster)
  const active = segments.at(-1)!
  // The stored epochs don't cover the log if their file was lost, or if an interrupted truncation lowered the log start.
  // They are then rebuilt from all batches.
  const logStartOffset = Math.max(options.logStartOffset, segments[0]!.baseOffset)
  const lacksEpochs = epochs.epochAt(logStartOffset) < 0
  if (lacksEpochs && (epochs.entries.length === 0 || recoveryPoint < (segments[1]?.baseOffset ?? Infinity))) {
    const mayHaveRecords = options.lacksRecoveryPoint === true && segments.some(({ sizeBytes }) => sizeBytes > 0)
    if (!options.isClean || recoveryPoint > logStartOffset || mayHaveRecords) {
      epochs.clear()
      return await inspectSegments(options, log, segments, epochs)
    }
  }
  const checkEpoch: EpochCheck = (segment, view, position) => {
    const isCovered = checksEpochs && view.lastOffset < recoveryPoint
    if (isCovered && hasWrongEpoch(view, epochs)) throw new DamagedSegmentError(segment.log.path, position, epochFault)
  }
  // Elections trust the last stored epoch, and the segment that is checked next may have no sound batch to confirm it.
  const checkEpochBefore = async (index: number) => {
    const segment = segments[index - 1]
    if (segment === undefined || !checksEpochs || options.checkFrom !== undefined) return
    const { offsets } = await segment.loadIndexes({ isReadOnly: true })
    const visit = (view: BatchView, position: number) => {
      checkEpoch(segment, view, position)
      return true
    }
    // Wrong offsets are left to reads and the scrubber, which can patch them without cutting the log.
    await segment.scan(offsets.lastPosition, visit, { endOffset: unknownEnd })
    // If the indexes were rebuilt, their next use rebuilds and stores them.
    segment.dropIndexes()
  }
  if (options.isClean && active.sizeBytes === 0) await checkEpochBefore(segments.length - 1)
  const wasIdle =
    active.sizeBytes >= minIdleBytes &&
    recoveryPoint > active.baseOffset &&
    listed.has(recoveryPoint, 'snapshot') &&
    active.indexNames.every((name) => listed.names.includes(name))
  if (options.checkFrom === undefined && (options.isClean || wasIdle)) {
    const isResumed = await resumeActive(active, listed, config, checkEpoch).then(
      () => true,
      (error: unknown) => {
        if (error instanceof DamagedSegmentError && !options.isClean) return false
        throw error
      },
    )
    // Without a line in the checkpoint, the recovery point of a clean log is 0.
    const isAtEnd = active.endOffset === recoveryPoint || (options.isClean && recoveryPoint === 0)
    // An index that was stored before a truncation may lead past the end.
    const isIndexSound = async () => options.isClean || (await active.largestTimestamp()).offset < active.endOffset
    if (isResumed && isAtEnd && (await isIndexSound())) return []
  }
  const from = Math.min(recoveryPoint, options.checkFrom ?? recoveryPoint)
  const first = segments.findLastIndex((segment) => segment.baseOffset <= from)
  await checkEpochBefore(first)
  return await inspectSegments(options, log, segments.slice(Math.max(0, first)), epochs)
}

/** A segment up to this size is scanned as fast as its indexes are read. */
export const shortBytes = 64 * 1024

/** After a clean shutdown: finds the end of the log behind the last index entry. */
async function resumeActive(
  active: Segment,
  listed: PartitionFiles,
  config: TopicConfig,
  checkEpoch: EpochCheck,
): Promise<void> {
  if (active.sizeBytes <= shortBytes) {
    const note = (view: BatchView, position: number) => {
      checkEpoch(active, view, position)
      active.noteBatch(view, position, config)
    }
    active.resetIndexes()
    if (await active.scanUntilDamage(note, unknownEnd)) {
      active.noteEnd()
      if (active.indexNames.every((name) => listed.names.includes(name))) active.noteIndexesStored()
      return
    }
    active.dropIndexes() // the stored indexes may lead past the damage
  }
  const { offsets } = await active.loadIndexes({ isReadOnly: true })
  await active.resume(offsets.lastPosition, (view, position) => checkEpoch(active, view, position))
}

function isSameEpochs(entries: readonly EpochEntry[], others: readonly EpochEntry[]): boolean {
  return (
    entries.length === others.length &&
    entries.every(({ epoch, startOffset }, i) => epoch === others[i]?.epoch && startOffset === others[i].startOffset)
  )
}

async function removeSnapshots(
  { environment, directory }: LoadOptions,
  snapshots: readonly Offset[],
  isWanted: (offset: Offset) => boolean,
): Promise<void> {
  for (const offset of snapshots) {
    if (isWanted(offset)) await removeOwnFile(environment, join(directory, segmentFileName(offset, 'snapshot')))
  }
}
