import { join } from 'node:path'
import type { Offset } from '../../../foundation/base/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { segmentFileName } from '../segments/partition-files.ts'
import type { Segment } from '../segments/segment.ts'
import { readProducerSnapshot } from './producer-snapshot.ts'
import { ProducerState } from './producer-state.ts'

interface ReplayedLog {
  readonly environment: LogEnvironment
  readonly directory: string
  readonly segments: readonly Segment[]
  /** The end of the log. */
  readonly upTo: Offset
  /** Offsets of the snapshots that may be used, ascending. */
  readonly snapshots: readonly Offset[]
  readonly highWatermark: Offset
  /** End of the last compaction; -1 if there was none. */
  readonly cleanedOffset: Offset
  /**
   * CRCs are checked in the segments that begin below this offset, because a flipped producer id would leave a
   * transaction open for ever. It is 0 on one node, which can't replace a damaged batch.
   */
  readonly verifyCrcBelow: Offset
  /** The number of producers that the log had before, if it was open. Memory is known to hold that many. */
  readonly keptCount?: number
}

interface ReplayedProducers {
  readonly producers: ProducerState
  readonly snapshotOffset: Offset
}

/**
 * Rebuilds the producer state from the newest usable snapshot and the batches after it. Rebuilds and stores the aborted
 * indexes and the segments' snapshots from there on. `snapshotOffset` is -1 if no snapshot was used. Producers
 * expire on the way, so that a replay needs no more memory than the running node did.
 *
 * Batches below the log start count too, and a snapshot below the first segment is not used. Otherwise a producer could be
 * left with an outdated sequence, and its next batch would be refused for ever.
 */
export async function replayProducers(log: ReplayedLog): Promise<ReplayedProducers> {
  const loaded = await loadNewestSnapshot(log)
  try {
    await replaySegments(log, loaded.producers, loaded.snapshotOffset)
    if (loaded.producers.count > 0 && !(await mayGetRetries(log)))
      await log.environment.producers.expireIn([loaded.producers])
  } catch (error) {
    loaded.producers.release()
    throw error
  }
  return loaded
}

/** True if the log was written within the retry window. A producer may then retry, however old its timestamps are. */
async function mayGetRetries({ environment, segments }: ReplayedLog): Promise<boolean> {
  const { clock } = environment.platform
  const last = segments.at(-1)
  return (
    last !== undefined &&
    clock.now() - (await last.modifiedMs()) < environment.producers.settings.producerIdRetryWindowMs
  )
}

async function replaySegments(log: ReplayedLog, producers: ProducerState, snapshotOffset: Offset): Promise<void> {
  const { handles } = log.environment
  for (const segment of log.segments) {
    if (segment.baseOffset > snapshotOffset && segment !== log.segments[0]) {
      // A crash may have taken this snapshot. After retention it is the only record of the batches before it.
      await handles.store(join(log.directory, snapshotName(segment.baseOffset)), producers.snapshot())
      await handles.files.syncDirectory(log.directory)
    }
    // A crash in a compaction or a truncation leaves entries beyond the segment's end.
    const aborted = segment.aborted.below(Math.min(snapshotOffset, segment.endOffset))
    if (segment.endOffset > snapshotOffset && segment.baseOffset < log.upTo) {
      const position = segment.baseOffset >= snapshotOffset ? 0 : await segment.positionOf(snapshotOffset)
      const replay = (view: BatchView) => {
        const entry = producers.replay(view)
        if (entry !== undefined) aborted.append(entry)
        producers.transactions.settle(log.highWatermark)
        return true
      }
      await segment.scan(position, replay, { verifyCrc: segment.baseOffset < log.verifyCrcBelow })
    }
    segment.aborted = aborted
    await segment.storeAborted()
  }
}

async function loadNewestSnapshot(log: ReplayedLog): Promise<ReplayedProducers> {
  const { environment, keptCount } = log
  const firstOffset = log.segments[0]?.baseOffset ?? log.upTo
  for (const offset of log.snapshots.toReversed()) {
    if (offset > log.upTo || offset < firstOffset) continue
    const producers = new ProducerState(environment.producers, keptCount)
    let isUsable = false
    try {
      const path = join(log.directory, snapshotName(offset))
      const isSound = await readProducerSnapshot(environment.platform.files, path, (entry) => producers.load(entry))
      // Compaction may have removed the marker of a transaction that was open there.
      isUsable = isSound && (offset >= log.cleanedOffset || producers.transactions.firstOpenOffset === undefined)
    } finally {
      if (!isUsable) producers.release()
    }
    if (!isUsable) continue
    producers.transactions.sortLoaded()
    return { producers, snapshotOffset: offset }
  }
  return { producers: new ProducerState(environment.producers, keptCount), snapshotOffset: -1 }
}

export function snapshotName(offset: Offset): string {
  return segmentFileName(offset, 'snapshot')
}
