import type { ReadableLog, ReplicaReport, ReportedLog } from '../../control-plane/metadata/index.ts'
import type { LeaderEpoch, Offset } from '../../foundation/base/index.ts'
import type { EpochEntry, LogDamage, LogRemains, PartitionLog } from '../../storage/log/index.ts'

/** Sends reports to the controller. The metadata shows the outcome. */
export type ReportReplicas = (reports: readonly ReplicaReport[]) => Promise<unknown>

/** The controller compares only the uncommitted tails of logs, and those span few epochs. */
const maxEpochs = 8

export function logReport(log: PartitionLog, state: ReadableLog['state']): ReadableLog {
  const epochs: EpochEntry[] = []
  for (let endOffset = log.logEndOffset; endOffset > log.logStartOffset && epochs.length < maxEpochs;) {
    const epoch = log.epochForOffset(endOffset - 1)
    if (epoch < 0) break
    endOffset = epoch === 0 ? log.logStartOffset : log.endOffsetForEpoch((epoch - 1) as LeaderEpoch).endOffset
    epochs.unshift({ epoch, startOffset: endOffset })
  }
  return { state, endOffset: log.logEndOffset, highWatermark: log.highWatermark, epochs }
}

/** For an election by length, which prefers a replica that has the removed records. */
export function remainsReport({ removed, endOffset, epochs }: LogRemains, highWatermark: Offset): ReadableLog {
  const missingOffsets = removed.reduce((sum, range) => sum + range.endOffset - range.startOffset, 0)
  const offsets = { endOffset, highWatermark: Math.min(highWatermark, endOffset), missingOffsets }
  return { state: 'sound', ...offsets, epochs: epochs.slice(-maxEpochs) }
}

export function damageReport({ isReadable, leaderEpoch, endOffset, highWatermark, formerEnd }: LogDamage): ReportedLog {
  if (!isReadable) return { state: 'unreadable', highWatermark }
  return {
    state: 'damaged',
    soundEndOffset: endOffset,
    soundEpoch: leaderEpoch,
    highWatermark,
    endOffset: formerEnd?.endOffset,
    lastEpoch: formerEnd?.leaderEpoch ?? (-1 as LeaderEpoch),
  }
}
