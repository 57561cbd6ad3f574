import type { Coordination, MetadataQuorum } from '../../../control-plane/coordination/index.ts'
import { noLeader, type PartitionImage } from '../../../control-plane/metadata/index.ts'
import type { BrokerCondition, BrokerId, BrokerLoad } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import type { Metrics, MetricValues } from '../../../foundation/telemetry/index.ts'
import type { LogManager } from '../../../storage/log/index.ts'
import type { GroupCoordinator } from '../../coordinators/group/index.ts'
import type { ShareService } from '../../coordinators/share/index.ts'
import type { ReplicaView } from '../../replication/index.ts'
import type { ThreadsWatch } from '../threads/node-threads.ts'
import type { NodeState } from './health.ts'
import type { HeapWatch } from './heap-watch.ts'

/** The parts of a node that /metrics reads. The optional ones appear as the start creates them. */
export interface Instruments {
  /** The main thread's. `threads` has those of the other data threads. */
  readonly metrics: Metrics
  /** The main thread included. */
  readonly dataThreadCount: number
  readonly files: Pick<Files, 'space'>
  readonly heap?: Pick<HeapWatch, 'budget' | 'floodingClient'>
  state(): NodeState
  control?: { measure(): Promise<MetricValues> }
  threads?: Pick<ThreadsWatch, 'measure'>
  logs?: Pick<LogManager, 'directoryStates' | 'metadataDirectory'>
  quorum?: Pick<MetadataQuorum, 'state' | 'image'>
  coordination?: Pick<Coordination, 'outage'>
  conditions?: () => readonly BrokerCondition[]
  load?: () => Promise<BrokerLoad>
  replicas?: ReplicaView
  groups?: Pick<GroupCoordinator, 'groups' | 'shareGroups'>
  share?: Pick<ShareService, 'counts' | 'totals'>
}

/** Counts the partition leaders that are elected while this node is the controller. */
export function countElections(coordination: Coordination, nodeId: BrokerId, metrics: Metrics): void {
  const all = metrics.counter('LeaderElectionsPerSec')
  const unclean = metrics.counter('UncleanLeaderElectionsPerSec')
  coordination.onMetadata(({ base, changedTopics }) => {
    if (coordination.state.controllerId !== nodeId) return
    for (const [topicId, { topic, partitions }] of changedTopics) {
      for (const index of partitions) {
        const before = base.topics.byId(topicId)?.partitions[index]
        const after = topic.partitions[index]!
        if (before === undefined || after.leader === before.leader || after.leader === noLeader) continue
        all.value++
        if (isUnclean(before, after)) unclean.value++
      }
    }
  })
}

function isUnclean(before: PartitionImage, { leader, leaderRecoveryState, partitionEpoch }: PartitionImage): boolean {
  if (leaderRecoveryState === 'recovering') return true
  // The first metadata.version has no recovery state. Across several changes, the leader may have joined the ISR first.
  return partitionEpoch === before.partitionEpoch + 1 && !before.isr.includes(leader) && !before.elr.includes(leader)
}
