import type { ClockComparison } from '../../../control-plane/coordination/index.ts'
import type { MetadataDelta, MetadataImage } from '../../../control-plane/metadata/index.ts'
import type { LoopScheduler } from '../../../foundation/network/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import type { MetricValues } from '../../../foundation/telemetry/index.ts'
import type { DirectoryClaims, LogManager, LogManagerOptions, RecoveryProgress } from '../../../storage/log/index.ts'
import type { ApiThreads, Dispatcher, LogDirectoryFacts, SteeringOrder, TieredReplicaInfo } from '../../api/index.ts'
import type { LedReplicas, ReplicaService, ReplicaView } from '../../replication/index.ts'
import type { BrokerFacts } from '../../retention/index.ts'
import type { ListenerThreads } from '../listeners/listeners.ts'
import type { LoopReport } from '../load/load-watch.ts'
import type { ReplicaPorts, Replicas, ReplicasThread } from '../replicas/replicas.ts'
import type { ScheduleHost } from '../services/schedule-host.ts'
import type { NodeLogs } from './sharded-logs.ts'

type OpenLogs = (options: LogManagerOptions) => Promise<LogManager>

/**
 * The event loops of a node, as its first thread sees them: `SingleThread`, or `DataThreads` if there are several. The
 * methods are in the order of a node's life.
 */
export interface NodeThreads {
  /** The links to the other threads. The parts that take them have a shorter path without. */
  readonly loop?: ReplicasThread & { readonly usage: ApiThreads }
  readonly listeners?: ListenerThreads
  readonly watch: ThreadsWatch
  threadOf(topic: string, partition: number): number
  /** Resolves when the other threads have begun all calls of this one. Undefined if there are none. */
  whenDelivered(): Promise<void> | undefined
  /** Loads the logs on all threads, and returns those of this one. If any thread fails, none stays open. */
  openLogs(open: OpenLogs, options: LogManagerOptions, claims: DirectoryClaims): Promise<LogManager>
  /** The logs of all threads. Needs `openLogs` to have finished. */
  readonly logs: NodeLogs
  /** The log directories with the partitions of all threads. */
  describeDirectories(): Promise<readonly LogDirectoryFacts[]>
  /** Returns the replicas of all threads. They can be used after `openDataPlanes`. */
  joinReplicas(own: Replicas, ports: ReplicaPorts, clock: Clock): ReplicaService
  /** Returns the leading replicas of all threads, for share groups. */
  joinLeaders(own: LedReplicas, service: ReplicaService, image: () => MetadataImage): LedReplicas
  /** The other threads get their replicas and servers. Requests wait until the listeners resume. */
  openDataPlanes(dispatcher: Dispatcher, scheduler: LoopScheduler): Promise<void>
  /** Call with every change of the metadata, before any response can show it. */
  publish(delta: MetadataDelta, image: MetadataImage): void
  /** This method and the next seven concern the other threads only. */
  compareClocks(comparison: ClockComparison): void
  /** The facts arrive after the metadata that was published before. */
  setRetentionFacts(facts: BrokerFacts): void
  steerClients(order: SteeringOrder): void
  describeTieredReplicas(): Promise<readonly TieredReplicaInfo[]>
  readonly scheduleStats: ScheduleHost['stats']
  readonly lookUpJobs: ScheduleHost['lookUp']
  readonly changeJobs: ScheduleHost['change']
  whenOpened(): Promise<void>
  releaseUnassigned(): Promise<void>
  reloadCertificates(): Promise<void>
  stopReplicas(): Promise<void>
}

/** The first thread's view of the others, for metrics, the console and health checks. */
export interface ThreadsWatch {
  /** Resolves with the threads that have not responded for `limitMs`. */
  unresponsive(limitMs: number): Promise<readonly number[]>
  /** The longest sync that a thread reported in its last response to `unresponsive`. */
  readonly longestSyncMs: number
  /** Never rejects, and has a time limit. */
  measure(): Promise<readonly ThreadReport[]>
  /** Like `measure`. A thread that does not respond in time gives undefined. */
  reportLoads(): Promise<readonly (LoopReport | undefined)[]>
  /** The replicas of all threads. */
  viewWith(own: ReplicaView): ReplicaView
  /** The progress of all threads. */
  recoveryWith(own: RecoveryProgress): RecoveryProgress
}

/** The metrics of a data thread other than the main thread. */
export interface ThreadReport {
  readonly thread: number
  /** The thread did not respond in time. It keeps its last values, so that no sum of counters falls. */
  readonly isLate: boolean
  readonly values: MetricValues
}
