import type { BrokerEpoch, BrokerId, ControllerEpoch, ProducerId } from '../../foundation/base/index.ts'
import type {
  AlterPartitionResult,
  AssignReplicasResult,
  BrokerRegistration,
  IsrChange,
  ReplicaAssignment,
  ReportReplicasResult,
  Trouble,
} from '../controller/index.ts'
import type { MetadataDelta, MetadataImage, ReplicaReport } from '../metadata/index.ts'
import type { Admin } from './admin.ts'

/**
 * How a broker takes part in its cluster: it registers, sees metadata change, and asks the controller for changes. Raft
 * mode and ZooKeeper mode implement it; what decides (`controller/`) is the same in both.
 *
 * Requests for changes may be made on any broker. Each answers once this broker's own image has the change, so that a
 * client that reads its own write from here finds it.
 */
export interface Coordination {
  /**
   * Joins the cluster and registers; resolves once the broker is unfenced in its own image. The first image that
   * listeners see already has this run's registration: no leadership of an earlier run is ever published.
   */
  start(registration: BrokerRegistration): Promise<{ readonly brokerEpoch: BrokerEpoch }>
  /** Replaces `start` on a controller-only node. Resolves once any controller is active. */
  startWithoutBroker(): Promise<void>
  /**
   * Hands this broker's leaderships to others and resolves when they have them, or after a few seconds: clients and
   * followers are served meanwhile. Never rejects.
   */
  handOver(): Promise<void>
  /** Rejects all waits for the cluster, including `start`, with 'stopped'. Call `stop` afterwards. */
  giveUp(): void
  stop(): Promise<void>
  /** The latest image that was published to the listeners; an empty one before the first. */
  readonly image: MetadataImage
  readonly state: CoordinationState
  /** Set while this node knows that the metadata cannot change. An ordinary election is no outage. */
  readonly outage: Outage | undefined
  /**
   * Called in order with each change; `image` is `newImage` by then, and `delta.base` the image before. Listeners are
   * added before `start`. An exception in one is fatal.
   */
  onMetadata(listener: MetadataListener): void
  /**
   * Called for each heartbeat, once `image` has all that the controller had at its response. `atMs` is the monotonic time at
   * which the heartbeat was sent. Unlike `catchUp` this is no proof, because the controller answers from memory.
   */
  onCurrent(listener: (atMs: number) => void): void
  /** Quorum or storage is broken beyond repair in this process: the node must stop. */
  onError(listener: (error: Error) => void): void

  /** Undefined until this run is registered. */
  readonly brokerEpoch: BrokerEpoch | undefined
  readonly brokerState: BrokerState
  /**
   * Resolves with true once `image` has every change that the cluster had confirmed before the call. Resolves with false if no
   * controller shows that in time. Callers share an entry of the metadata log.
   */
  catchUp(): Promise<boolean>
  /** Resolves with true when ZooKeeper has responded, and with false if it will not. Never rejects. False in Raft mode. */
  pingZooKeeper(): Promise<boolean>
  /** Requests ISR changes for partitions that this broker leads. Safe to retry after a `CoordinationError`. */
  alterPartitions(changes: readonly IsrChange[]): Promise<AlterPartitionResult>
  /** Reports the log directories of this broker's replicas. Safe to retry after a `CoordinationError`. */
  assignReplicas(assignments: readonly ReplicaAssignment[]): Promise<AssignReplicasResult>
  /** Describes replicas that are damaged, ahead of their leader or without one. Safe to retry. */
  reportReplicas(reports: readonly ReplicaReport[]): Promise<ReportReplicasResult>

  readonly admin: Admin
  /**
   * A block of `count`, 1 or more, ids in a row, never handed out before in this cluster. Costs an entry of the
   * metadata log: the caller hands them out one by one.
   */
  allocateProducerIds(): Promise<{ readonly firstProducerId: ProducerId; readonly count: number }>
}

export type MetadataListener = (delta: MetadataDelta, newImage: MetadataImage) => void

export interface CoordinationState {
  readonly mode: 'raft' | 'zookeeper'
  /** The active controller; null while none is known. */
  readonly controllerId: BrokerId | null
  readonly controllerEpoch: ControllerEpoch
  /** Index of the last metadata entry that the image holds. */
  readonly appliedIndex: number
}

/** This broker's state, as the controller last confirmed it. It comes from heartbeats, so it is known even if the image is stale. */
export interface BrokerState {
  /** Monotonic time of the last heartbeat response with `fenced: false`. */
  readonly confirmedAtMs: number | undefined
  /** Set from the response that granted a step back until this broker's image shows it unfenced again. */
  readonly steppedBackFor: Trouble | undefined
  /** The trouble that the broker reports now, whether or not it may step back. */
  readonly trouble: Trouble | undefined
  /** True while a heartbeat is held back, because a data thread has not responded. */
  readonly waitsForThreads?: boolean
  /** The nodes whose metadata log has diverged, as the controller knows them. */
  readonly divergedIds?: readonly number[] | undefined
}

/** `sinceMs` is in milliseconds since 1970. `reason` is `QuorumState.outageReason`. */
export type Outage =
  | { readonly cause: 'disk-full'; readonly reason?: undefined }
  | { readonly cause: 'no-controller'; readonly sinceMs: number; readonly reason?: string | undefined }

/** The voters as one node sees them, with or without a leader. */
export interface VoterReach {
  readonly voterCount: number
  readonly unreachedIds: readonly number[]
}
