import type { LeaderEpoch, Offset, Uuid } from '../base/index.ts'
import type { EpochEntry, LogDamage, PartitionLog } from '../log/index.ts'

/** The end of a replica's log, for the controller. `controller/requests.ts` explains the fields. */
export interface LogReport {
  readonly state: 'sound' | 'damaged' | 'offline' | 'ahead'
  readonly endOffset: Offset
  readonly highWatermark: Offset
  readonly epochs: readonly EpochEntry[]
}

export interface ReplicaReport extends LogReport {
  readonly topicId: Uuid
  readonly partition: number
  readonly leaderEpoch: LeaderEpoch
}

/** Sends reports to the controller. The metadata shows the outcome. */
export type ReportReplicas = (reports: readonly ReplicaReport[]) => Promise<unknown>

/** The controller compares only the uncommitted tails of logs, and those span few epochs. */
const maxEpochs = 8

export const offlineReport: LogReport = { state: 'offline', endOffset: 0, highWatermark: 0, epochs: [] }

export function logReport(log: PartitionLog, state: 'sound' | 'ahead' | 'damaged'): LogReport {
  const epochs: EpochEntry[] = []
  for (let endOffset = log.logEndOffset; endOffset > log.logStartOffset && epochs.length < maxEpochs; ) {
    const epoch = log.epochForOffset(endOffset - 1)
    if (epoch < 0) break
    endOffset = epoch === 0 ? log.logStartOffset : log.endOffsetForEpoch((epoch - 1) as LeaderEpoch).endOffset
    epochs.unshift({ epoch, startOffset: endOffset })
  }
  return { state, endOffset: log.logEndOffset, highWatermark: log.highWatermark, epochs }
}

export function damageReport({ leaderEpoch, endOffset, highWatermark }: LogDamage): LogReport {
  const epochs = leaderEpoch < 0 ? [] : [{ epoch: leaderEpoch, startOffset: endOffset - 1 }]
  return { state: 'damaged', endOffset, highWatermark, epochs }
}
