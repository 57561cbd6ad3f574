import { forEachBounded, type Offset } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { nextTurn, type Time, trustedNow } from '../../../foundation/platform/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { LogDisk } from '../disk/disk-types.ts'
import { Mutex } from '../mutex.ts'
import type { Segment } from '../segments/segment.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import { checkStepBytes } from '../segments/timestamp-check.ts'
import type { PartitionLog } from '../types.ts'
import type { RetentionHold, RetentionPause } from './retention-keeper.ts'

/** The log that retention looks at. */
interface RetainedLog extends Pick<PartitionLog, 'ageStartOf'> {
  readonly config: TopicConfig
  /** In offset order; the last takes appends. */
  readonly segments: readonly Segment[]
  readonly sizeBytes: number
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  readonly isOnline: boolean
  /** See `LogListener.followsLogStart`. */
  readonly followsLogStart?: boolean | undefined
  /** See `RetentionKeeper.pauseOf`. */
  readonly isRetentionPaused?: boolean | undefined
  /** True if the records outlive the segments, in tiered storage. A timestamp in the future then keeps no segment. */
  readonly isTiered?: boolean | undefined
}

/** The parts of a log that retention changes. */
interface RetentionSteps {
  /** End of the committed and flushed records; exclusive. Nothing from here on is deleted. */
  stableOffset(): Offset
  /** Begins a new segment, durably. */
  roll(): Promise<void>
  /** Removes the segments below `offset`. */
  remove(offset: Offset): Promise<void>
  /** False once the log has other settings than at the start of this pass. */
  areSettingsSame(): boolean
  readonly onMovingStart?: (() => void) | undefined
}

interface ExpiringLog {
  readonly isOnline: boolean
  /** Calls `onMovingStart` when only the checkpoint of the log start and the removal of files are left. */
  enforceRetention(nowMs: number, onMovingStart?: () => void): Promise<void>
}

/** One log in this many may wait for the checkpoint. So a pass writes that about twice as often, whatever its size. */
const logsPerWaitingLog = 32
const logsPerTurn = 200

/**
 * Runs retention on the logs that are online. One log at a time reads indexes and rolls. The next begins while it waits
 * for the checkpoint of the log starts, so that many logs share one write of that file.
 */
export async function enforceRetentionOfAll(logs: readonly ExpiringLog[], { clock, timers }: Time): Promise<void> {
  const turns = new Mutex()
  await forEachBounded(logs.entries(), Math.ceil(logs.length / logsPerWaitingLog), async ([index, log]) => {
    let done: Promise<void> | undefined
    await turns.run(async () => {
      if ((index + 1) % logsPerTurn === 0) await nextTurn(timers)
      if (!log.isOnline) return
      const moving = Promise.withResolvers<void>()
      done = enforceRetention(log, trustedNow(clock), moving.resolve)
      await Promise.race([moving.promise, done])
    })
    await done
  })
}

/** Runs retention on one log of many. A log that is deleted meanwhile, or has reported a fault, ends no pass. */
export async function enforceRetention(log: ExpiringLog, nowMs: number, onMovingStart?: () => void): Promise<void> {
  try {
    await log.enforceRetention(nowMs, onMovingStart)
  } catch (error) {
    if (log.isOnline) throw error
  }
}

/** As `removeExpired`, but the held records expire later. */
export async function removeUnlessHeld(
  log: RetainedLog,
  steps: RetentionSteps,
  holds: readonly RetentionHold[],
  nowMs: number,
): Promise<void> {
  let extensionMs = 0
  for (const hold of holds.toSorted((left, right) => left.offset - right.offset)) {
    if (hold.extensionMs <= extensionMs) continue
    // A hold keeps no record that is deleted already.
    const heldOffset = Math.max(hold.offset, log.logStartOffset)
    const below = { ...steps, stableOffset: () => Math.min(steps.stableOffset(), heldOffset) }
    await removeExpired(log, below, nowMs - extensionMs)
    extensionMs = hold.extensionMs
  }
  await removeExpired(log, steps, nowMs - extensionMs)
}

/**
 * Drops the segments at the start that have expired. The caller holds the log's mutex, but appends and new settings do not wait
 * for that. So the check judges the log as it is now, and the deletion ends within those records.
 */
async function removeExpired(log: RetainedLog, steps: RetentionSteps, nowMs: number): Promise<void> {
  const { config, sizeBytes, logStartOffset, logEndOffset, isOnline, followsLogStart, isRetentionPaused } = log
  const segments = [...log.segments]
  const judged = {
    config,
    segments,
    sizeBytes,
    logStartOffset,
    logEndOffset,
    isOnline,
    followsLogStart,
    isRetentionPaused,
    ageStartOf: log.ageStartOf.bind(log),
  }
  // A full log syncs no more, and records below its start need no sync.
  let count = await countExpired(judged, Math.max(steps.stableOffset(), isOnline ? 0 : logStartOffset), nowMs)
  // A roll writes, so on a full disk the closed segments go first.
  if (!log.isOnline && count > 1) count = Math.min(count, segments.length - 1)
  if (count === segments.length) {
    // The active one too, unless something was appended meanwhile.
    if (log.logEndOffset > logEndOffset) count--
    else await steps.roll()
  }
  if (count === 0) return
  const endOffset = segments[count]?.baseOffset ?? logEndOffset
  const isStillDue = steps.areSettingsSame() && log.isRetentionPaused !== true && log.followsLogStart !== true
  if (!isStillDue && endOffset > log.logStartOffset) return
  steps.onMovingStart?.()
  await steps.remove(endOffset)
}

/** Counts the oldest segments that may be deleted: too old, above the size limit, or below the log start. */
export async function countExpired(log: RetainedLog, stableOffset: Offset, nowMs: number): Promise<number> {
  const { cleanupPolicy, retentionMs, retentionBytes } = log.config
  const { segments, followsLogStart = false } = log
  const expires = cleanupPolicy.delete && !followsLogStart && log.isRetentionPaused !== true
  const active = segments.at(-1)
  let excessBytes = log.sizeBytes - retentionBytes
  const isKept = async (segment: Segment) => {
    const newestMs = await writtenMs(segment)
    if (log.isTiered && newestMs > nowMs) return nowMs - (await segment.modifiedMs()) <= retentionMs
    return (
      nowMs - newestMs <= retentionMs || nowMs - log.ageStartOf(newestMs, await segment.modifiedMs()) <= retentionMs
    )
  }
  let count = 0
  for (const segment of segments) {
    const endOffset = segments[count + 1]?.baseOffset ?? log.logEndOffset
    if (endOffset > stableOffset || (segment === active && segment.sizeBytes === 0)) break
    const isBelowStart = endOffset <= log.logStartOffset && (segment !== active || !log.isOnline || followsLogStart)
    const isExcess = expires && excessBytes >= segment.sizeBytes
    if (!isBelowStart && !isExcess) {
      if (!expires || retentionMs === Number.POSITIVE_INFINITY) break
      // An empty segment may be much younger than the records behind it. It goes with them, so that it holds nothing up.
      const dated =
        segment.sizeBytes > 0 ? segment : (segments.slice(count).find(({ sizeBytes }) => sizeBytes > 0) ?? segment)
      if ((await isKept(dated)) || !dated.timestampCheck.isComplete) break
      // A flipped bit in the time index must not delete records.
      if ((await dated.correctLargestTimestamp()) && (await isKept(dated))) break
    }
    excessBytes -= segment.sizeBytes
    count++
  }
  return count
}

interface SearchedLog extends RetainedLog, Pick<PartitionLog, 'read' | 'offsetForTimestamp' | 'retentionHolds'> {
  readonly retentionPause: RetentionPause | undefined
  withFiles<T>(work: (store: SegmentStore) => Promise<T>): Promise<T>
}

/**
 * See `PartitionLog.hasExpiredBelow`. It goes by records, because the segments of two replicas end at different offsets.
 * `uploadedMs` is the time from which the slices below `offset` age.
 */
export async function hasExpiredBelow(
  log: SearchedLog,
  offset: Offset,
  nowMs: number,
  uploadedMs = 0,
): Promise<boolean | undefined> {
  const { cleanupPolicy, retentionMs, retentionBytes } = log.config
  const endOffset = Math.min(offset, log.logEndOffset)
  const first = await log.read({ fetchOffset: log.logStartOffset, endOffset, maxBytes: 1, minOneBatch: true })
  if ('outOfRange' in first) return await hasExpiredBelow(log, offset, nowMs, uploadedMs)
  const isEmpty = first.sizeBytes === 0 || new BatchView(first.chunks[0]!).baseOffset >= endOffset
  first.release()
  if (isEmpty || !cleanupPolicy.delete || log.retentionPause === 'rescue') return isEmpty
  if (
    Number.isFinite(retentionBytes) &&
    (await log.withFiles((store) => bytesFrom(store, endOffset))) >= retentionBytes
  )
    return true
  if (!Number.isFinite(retentionMs)) return false
  const lastWriteMs = Math.max(uploadedMs, await log.withFiles(() => lastLateWriteMs(log, endOffset)))
  const isOlderThan = async (ageMs: number) =>
    nowMs - lastWriteMs > ageMs && (await log.offsetForTimestamp(Math.max(0, nowMs - ageMs), endOffset)) === undefined
  if (!(await isOlderThan(retentionMs))) return false
  for (const hold of (await log.retentionHolds()) ?? []) {
    if (hold.offset >= endOffset || (await isOlderThan(retentionMs + hold.extensionMs))) continue
    return hold.isGuess === true ? undefined : false
  }
  return true
}

/** The last late write to a segment with records below `endOffset`; 0 without any. The caller holds the log's mutex. */
async function lastLateWriteMs(log: RetainedLog, endOffset: Offset): Promise<number> {
  let lastMs = 0
  for (const segment of log.segments) {
    if (segment.baseOffset >= endOffset) break
    if (segment.endOffset <= log.logStartOffset || segment.sizeBytes === 0) continue
    const newestMs = await writtenMs(segment)
    const startMs = log.ageStartOf(newestMs, await segment.modifiedMs())
    if (startMs > newestMs) lastMs = Math.max(lastMs, startMs)
  }
  return lastMs
}

/** The size of the log from `offset` on, plus at most one index interval. The caller holds the log's mutex. */
export async function bytesFrom(store: SegmentStore, offset: Offset): Promise<number> {
  const index = store.indexOf(offset)
  const segment = store.segments[index]!
  const position = offset <= segment.baseOffset ? 0 : (await segment.loadIndexes()).offsets.lookup(offset)
  store.touchIndexes(segment)
  return store.segments.slice(index).reduce((sum, { sizeBytes }) => sum + sizeBytes, -position)
}

/** The newest timestamp, or the last write if the records have none. */
export async function writtenMs(segment: Segment): Promise<number> {
  const timestamp = await segment.newestTimestamp()
  return timestamp >= 0 ? timestamp : await segment.modifiedMs()
}

interface CheckedLog {
  readonly segments: readonly Segment[]
  readonly disk: LogDisk
  exclusive<T>(work: () => Promise<T>, evenIfFull: boolean): Promise<T>
}

/**
 * Checks the timestamps of the first segments that seem older than `ageMs`, because only a checked one expires by time.
 * The caller must not hold the log's mutex.
 */
export async function checkExpiring(log: CheckedLog, nowMs: number, ageMs: number): Promise<void> {
  const seemsOld = async (segment: Segment) => {
    const newestMs = await segment.newestTimestamp()
    // A tiered log takes a timestamp in the future for the time of the write.
    return nowMs - (newestMs > nowMs ? await segment.modifiedMs() : newestMs) > ageMs
  }
  const count = log.segments.findLastIndex(({ timestampCheck }) => !timestampCheck.isComplete) + 1
  for (const segment of Number.isFinite(ageMs) ? log.segments.slice(0, count) : []) {
    const isOld = () => log.exclusive(async () => !segment.log.isDiscarded && (await seemsOld(segment)), true)
    if (!(await isOld())) return
    await segment.timestampCheck
      .complete((step) => log.disk.run({ use: 'scrub', backlog: 1 }, Math.min(segment.sizeBytes, checkStepBytes), step))
      // The log reports a fault of its disk, as for any other work on its files.
      .catch((error: unknown) => log.exclusive(() => Promise.reject(error), true))
    if (!(await isOld())) return
  }
}
