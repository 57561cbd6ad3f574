/**
 * Recovers a log after a crash: it finds the last sound batch, and makes everything up to there durable.
 *
 * A bad batch can be a write that the crash interrupted, or damage to records that had been acknowledged. Cutting the log at
 * the first bad batch would treat both alike, and could drop gigabytes of sound records without a word. The recovery point,
 * below which the log is known to have been synced, tells the two apart.
 *
 * Say that the recovery point is 1,000. A bad batch at offset 1,020 is a torn tail: the log is cut there, and the replica is
 * put in doubt, because the recovery point may have lagged. A bad batch at offset 700 is damage: the load fails with
 * `DamagedLogError`, and no file is changed. That is why there are two steps. `inspectSegments` only reads, and asks
 * `verdicts.ts`. `applyRecovery` changes the files once the whole log has been judged.
 *
 * The recovery point may be lost or outdated, so a tail that looks torn may be damage after all. `torn-tail.ts` keeps a copy of it.
 *
 * Sound batches above the recovery point need care too. If only the process has died, they may be in the page cache alone.
 * After a failed sync, the system may even count them as written though the disk lacks them, and another sync would do nothing.
 * So they are written again, synced, and read back from the disk before the log trusts them.
 */
import { assert, type LeaderEpoch } from '../../../foundation/base/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { EpochCache } from '../epoch-cache.ts'
import { DamagedLogError, EpochMismatchError } from '../errors.ts'
import type { LoadOptions } from '../load-options.ts'
import { countingDown } from '../metrics.ts'
import { BufferedFile } from '../segments/buffered-file.ts'
import type { PartitionFiles } from '../segments/partition-files.ts'
import type { Segment } from '../segments/segment.ts'
import { evidenceAtEnd, type InspectedLog, syncedBelow } from './evidence.ts'
import { contentOf, rewrite } from './rewrite.ts'
import { type CheckedSegment, checkSegment, epochFault, lostEndFault } from './segment-check.ts'
import { cutTail } from './torn-tail.ts'
import { judge, stopsAtWrongEpoch, type Verdict } from './verdicts.ts'

/** Rebuilt indexes wait in memory for the verdict on the whole log. Those of further segments are rebuilt once more. */
const maxHeldIndexes = 8

interface ScannedSegment extends CheckedSegment {
  /** Position of the first batch that no sync is known to have covered; infinity if there is none. */
  readonly unsyncedFrom: number
}

export interface InspectedSegment {
  readonly segment: Segment
  readonly found: ScannedSegment
  readonly verdict: Exclude<Verdict, 'damaged'>
  /** The segment is closed, and recovery leaves its files as they are. */
  readonly isSettled: boolean
}

/**
 * Checks every batch of `segments`, which are the last ones of the log, and stops at a torn one. Rebuilds their indexes and
 * `epochs` in memory, and changes no file. Throws `DamagedLogError` if a segment is damaged.
 */
export function inspectSegments(
  options: LoadOptions,
  log: InspectedLog,
  segments: readonly Segment[],
  epochs: EpochCache,
): Promise<InspectedSegment[]> {
  const { environment, checkFrom } = options
  const syncedOffset = syncedBelow(log)
  const stored = new EpochCache()
  stored.load(epochs.entries)
  return countingDown(environment.metrics.segmentsToRecover, segments.length, async (step) => {
    const inspected: InspectedSegment[] = []
    for (const [index, segment] of segments.entries()) {
      const nextOffset = segments[index + 1]?.baseOffset ?? Number.POSITIVE_INFINITY
      const scanned = await scanSegment(options, segment, nextOffset, epochs, stored)
      step()
      const isMarked = segment.baseOffset === checkFrom
      const evidence = await evidenceAtEnd(log, scanned, nextOffset)
      const verdict = judge(evidence, environment.isInCluster || isMarked)
      const found = evidence.isIndexed === true ? { ...scanned, fault: lostEndFault } : scanned
      if (verdict === 'damaged') throw damaged(log, segment, found, epochs)
      // The stored indexes of a segment that has lost records are the only proof of that loss.
      const isSettled = verdict === 'lost' || (verdict !== 'torn' && nextOffset <= syncedOffset && !isMarked)
      inspected.push({ segment, found, verdict, isSettled })
      if (verdict === 'torn') break
      if (isSettled) {
        segment.forgetBatches()
        segment.endOffset = nextOffset
      } else if (index < segments.length - maxHeldIndexes) segment.dropIndexes()
    }
    return inspected
  })
}

/** Truncates a torn tail, and makes the rest durable. Returns the remaining ones of the log's `segments`. */
export async function applyRecovery(
  options: LoadOptions,
  listed: PartitionFiles,
  segments: readonly Segment[],
  inspected: readonly InspectedSegment[],
): Promise<Segment[]> {
  const { environment, directory, recoveryPoint } = options
  const { scheduler, indexCache, logger } = environment
  const { segment: active, found, verdict } = inspected.at(-1)!
  assert(found.endOffset >= recoveryPoint, 'recovery never ends a log below its recovery point')
  for (const { segment, found, verdict, isSettled } of inspected.slice(0, -1)) {
    if (verdict === 'lost') segment.warnOfLostEnd(found.endOffset)
    if (isSettled) continue
    await scheduler.run('log', async () => {
      await makeDurable(environment, segment, found)
      if (segment.indexes === undefined) await segment.rebuildIndexes()
      else {
        segment.noteEnd()
        await segment.storeIndexes()
      }
    })
    indexCache.touchIfLoaded(segment)
  }
  const remaining = segments.slice(0, segments.indexOf(active) + 1)
  if (verdict === 'torn') await cutTail(options, listed, active, found, segments.slice(remaining.length))
  else assert(remaining.length === segments.length, 'only a torn segment ends a log early')
  // The verdict on this gap needs the topic's settings, so `metadata-check.ts` gives it later.
  if (found.gapOffset !== undefined) await options.doubt('cut', found.endOffset, found.gapOffset)
  if (verdict !== 'torn' && found.unsyncedFrom >= found.position) return remaining
  await scheduler.run('log', () => makeDurable(environment, active, found))
  logger.info({ directory, logEndOffset: active.endOffset }, 'log recovered')
  return remaining
}

/** Makes the batches that no sync is known to have covered durable, and a truncation too. */
async function makeDurable(environment: LogEnvironment, segment: Segment, { unsyncedFrom }: ScannedSegment) {
  if (segment.log.hasUnsyncedBytes || unsyncedFrom >= segment.sizeBytes) await segment.syncAll()
  if (unsyncedFrom >= segment.sizeBytes) return
  const { path } = segment.log
  segment.useDirectory(segment.directory, new BufferedFile(environment.handles, path))
  await environment.handles.whenClosedIn(segment.directory)
  const wasCopied = await rewrite(environment, path, (file) => contentOf(file, unsyncedFrom))
  // The page cache may have dropped the pages of a failed write since the inspection. The load then begins again.
  await segment.scan(unsyncedFrom, () => true, { verifyCrc: wasCopied })
}

/** Checks every batch, and fills the indexes up to the last sound one. */
async function scanSegment(
  { environment, config, recoveryPoint, checkFrom }: LoadOptions,
  segment: Segment,
  nextOffset: number,
  epochs: EpochCache,
  stored: EpochCache,
): Promise<ScannedSegment> {
  environment.metrics.recoveredSegments.value++
  // The scrubber reads past the page cache, so the cache may hold sound bytes of a damaged segment.
  let unsyncedFrom = segment.baseOffset === checkFrom ? 0 : Number.POSITIVE_INFINITY
  const note = (view: BatchView, position: number) => {
    segment.noteBatch(view, position, config)
    if (view.leaderEpoch > epochs.latestEpoch) epochs.assign(view.leaderEpoch as LeaderEpoch, view.baseOffset)
    if (view.lastOffset >= recoveryPoint && position < unsyncedFrom) unsyncedFrom = position
    return true
  }
  const before = [...epochs.entries]
  segment.resetIndexes()
  const found = await checkSegment({
    file: segment.log,
    buffers: environment.buffers,
    baseOffset: segment.baseOffset,
    sizeBytes: segment.sizeBytes,
    recoveryPoint,
    nextOffset,
    epochs: stopsAtWrongEpoch(environment.isInCluster) ? stored : undefined,
    visit: note,
  })
  if (segment.endOffset !== found.endOffset) {
    // The last batch that was noted has proved wrong, so indexes and epochs are built again without it.
    epochs.load(before)
    segment.resetIndexes()
    await segment.scan(0, note, { to: found.position, endOffset: found.endOffset })
  }
  return { ...found, unsyncedFrom }
}

function damaged(log: InspectedLog, segment: Segment, found: CheckedSegment, epochs: EpochCache): DamagedLogError {
  const { position, endOffset, fault } = found
  const path = fault === undefined ? log.directory : segment.log.path
  const lastOffset = endOffset - 1
  // The stored epochs may be the damaged part, and then must not win an election.
  const leaderEpoch = found.leaderEpoch < 0 && fault !== epochFault ? epochs.epochAt(lastOffset) : found.leaderEpoch
  const Damage = fault === epochFault ? EpochMismatchError : DamagedLogError
  return new Damage(
    `Log ${path} is damaged at offset ${endOffset}${fault === undefined ? '' : ` (${fault})`}, although everything ` +
      `below offset ${syncedBelow(log)} had been synced`,
    path,
    { segment: segment.baseOffset, position, endOffset, leaderEpoch },
  )
}
