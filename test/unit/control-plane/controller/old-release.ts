/** The reports and elections of release 0.6, copied from it so that a rolling upgrade can be compared with it. */
import { longestLog } from '../../../../src/control-plane/controller/elections/longest-log.ts'
import type { PartitionImage, ReadableLog, ReportedLog } from '../../../../src/control-plane/metadata/index.ts'
import { brokerId } from '../metadata/support.ts'

export type OldReport = Omit<ReadableLog, 'state'> & { readonly state: string }

/** The report of an old broker that has this log. It does not look behind damage. */
export function oldReportOf(log: ReportedLog): OldReport {
  if (log.state === 'unreadable') {
    return { state: 'damaged', endOffset: 0, highWatermark: Math.max(1, log.highWatermark), epochs: [] }
  }
  if (log.state !== 'damaged') return log as ReadableLog
  const epochs = log.soundEpoch < 0 ? [] : [{ epoch: log.soundEpoch, startOffset: log.soundEndOffset - 1 }]
  return { state: 'damaged', endOffset: log.soundEndOffset, highWatermark: log.highWatermark, epochs }
}

/** The choice of an old controller among the reports of brokers 1, 2 and so on. `longestLog` has not changed since. */
export function oldLeaderOf(
  partition: PartitionImage,
  reports: readonly OldReport[],
  { unclean, stoppedId }: { readonly unclean: boolean; readonly stoppedId: number },
): number | undefined {
  const candidates = reports.map((log, index) => ({
    brokerId: brokerId(index + 1),
    log: log as ReadableLog,
    mayLead: log.state === 'sound' && index + 1 !== stoppedId,
  }))
  const longest = longestLog(partition, unclean ? candidates.filter(({ mayLead }) => mayLead) : candidates)
  if (longest?.mayLead !== true) return undefined
  const isOnlyCopy = (log: OldReport) => log.state === 'damaged' && log.highWatermark > longest.log.endOffset
  return !unclean && reports.some(isOnlyCopy) ? undefined : longest.brokerId
}
