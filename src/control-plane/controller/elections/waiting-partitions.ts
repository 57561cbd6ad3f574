import type { BrokerId, Offset } from '../../../foundation/base/index.ts'
import { type MetadataImage, noLeader, type ReportedLog } from '../../metadata/index.ts'
import type { ControllerSettings } from '../decision.ts'
import type { WaitReason } from './judge-copies.ts'
import type { ReplicaReports } from './known-reports.ts'
import { PartitionRules } from './partition-change.ts'

/** A partition without a leader, with its reason from `election-table.ts`. */
export interface WaitingPartition {
  readonly topic: string
  readonly partition: number
  readonly reason: WaitReason
  /** They are awaited, or have the logs that an operator must look at. */
  readonly brokerIds: readonly BrokerId[]
  /** The replicas that have reported. `endOffset` is -1 if the length of a log is unknown. */
  readonly logs: readonly {
    readonly brokerId: BrokerId
    readonly state: ReportedLog['state']
    readonly endOffset: Offset
  }[]
}

/** Scans all partitions. */
export function listWaitingPartitions(
  image: MetadataImage,
  settings: ControllerSettings,
  reports: ReplicaReports,
): WaitingPartition[] {
  const rules = new PartitionRules(image, settings, { reports })
  const waiting: WaitingPartition[] = []
  for (const topic of image.topics.all()) {
    for (const partition of topic.partitions) {
      if (partition.leader !== noLeader) continue
      const judgement = rules.judge(topic, partition)
      if (judgement.leader !== undefined) continue
      const logs = partition.replicas.flatMap((brokerId) => {
        const log = reports.of(image, topic.topicId, partition, brokerId)
        if (log === undefined) return []
        return { brokerId, state: log.state, endOffset: ('endOffset' in log ? log.endOffset : undefined) ?? -1 }
      })
      const { reason, brokerIds } = judgement
      waiting.push({ topic: topic.name, partition: partition.partition, reason, brokerIds, logs })
    }
  }
  return waiting
}
