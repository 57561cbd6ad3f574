import type { Coordination, MetadataQuorum } from '../../../control-plane/coordination/index.ts'
import type { BrokerCondition, BrokerLoad } from '../../../foundation/base/index.ts'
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
