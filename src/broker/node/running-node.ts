import type {
  Admin,
  Coordination,
  CreateTopicRequest,
  PeerServices,
  RaftStorageRequest,
} from '../../control-plane/coordination/index.ts'
import type { Endpoint, MetadataImage } from '../../control-plane/metadata/index.ts'
import type { RaftNode, RaftStorage } from '../../control-plane/raft/index.ts'
import type { BrokerId, Uuid } from '../../foundation/base/index.ts'
import type { ParsedConfig, TopicConfig } from '../../foundation/config/index.ts'
import type { Platform, ThreadGroups, Threads } from '../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../foundation/telemetry/index.ts'
import type { LogManager, LogManagerOptions } from '../../storage/log/index.ts'
import type { Interceptor } from '../api/index.ts'
import type { GroupCoordinator } from '../coordinators/group/index.ts'
import type { ShareService } from '../coordinators/share/index.ts'
import type { TransactionCoordinator } from '../coordinators/transaction/index.ts'
import type { ReplicaManager, ReplicaService } from '../replication/index.ts'
import type { Schedules } from '../schedule/index.ts'
import type { NodeTime } from './clock/node-time.ts'
import type { BrokerAccess } from './inter-broker/broker-access.ts'
import type { Listeners } from './listeners/listeners.ts'
import type { HealthCheck, HealthOptions, HealthReport } from './monitoring/health.ts'
import type { Instruments } from './monitoring/instruments.ts'
import type { ClientChecks, SchemaRegistry, SchemaRegistryHost } from './services/schema-registry.ts'
import type { FirstUser } from './startup/first-users.ts'
import type { NodeThreads } from './threads/node-threads.ts'
import type { OpenTieredStore } from './tiering/thread-tiering.ts'

export interface NodeOptions {
  readonly config: ParsedConfig
  /** Real or simulated. Its files hold all that the node keeps. */
  readonly platform: Platform
  /** Clocks that replace the platform's for some purposes. */
  readonly time?: NodeTime
  readonly logger: Logger
  /** Aborting it cancels the start, which rejects with a `CoordinationError` ('stopped'). */
  readonly signal?: AbortSignal
  /** The start waits for the metadata quorum until `signal` aborts it, instead of failing after a minute. */
  readonly waitsForQuorum?: boolean
  /** See `LocalControlPlaneOptions`. */
  readonly isAmongNewNodes?: boolean
  /** Opens the HTTP listener, if there is one. The node opens it before every other part, and closes it last. */
  readonly openConsole?: (node: NodeView) => Promise<{ close(): Promise<void> } | undefined>
  /** Called at the end of a broker's start, if `schema.registry.listeners` is set. */
  readonly openSchemaRegistry?: (host: SchemaRegistryHost) => Promise<SchemaRegistry>
  readonly metrics?: Metrics
  /** Threads of libuv's pool (`UV_THREADPOOL_SIZE`), 2 or more; 4 when left out. */
  readonly poolThreads?: number
  /** Topics that are to be there when the node serves; those that exist stay as they are. */
  readonly topics?: readonly CreateTopicRequest[]
  /** SCRAM users to create if the cluster has never had a user. */
  readonly users?: readonly FirstUser[]
  /** Stands between each decoded request and its handler. */
  readonly interceptor?: Interceptor
  /** Called after the metadata or a consumer group has changed. */
  readonly onChange?: () => void
  /** The last step of a broker's start: it is registered, and requests still wait. A rejection fails the start. */
  readonly beforeServing?: (parts: BrokerParts) => Promise<void>
  /** Opens the Raft log in `directory`: Level on a disk, a map in memory, a store over simulated files. */
  readonly openRaftStorage: (options: RaftStorageRequest) => Promise<RaftStorage>
  /** Loads the RPC services if the node has peers. Called once, before anything is opened. */
  readonly loadPeerServices?: () => Promise<PeerServices>
  /**
   * If given, and the settings name other nodes, the node's part in the metadata quorum runs in a thread of its own: on
   * the real disk and over gRPC, whatever `openRaftStorage` and `loadPeerServices` say.
   */
  readonly threads?: Threads
  /** With a count above 1, a broker divides its connections and partitions among so many threads, this one included. */
  readonly dataThreads?: { readonly count: number; readonly threads: ThreadGroups } | undefined
  /** Called once for each thread of a broker with tiered storage. For tests that bring their own store. */
  readonly openTieredStore?: OpenTieredStore | undefined
  /** `openLogManager` when left out. For tests that put something between the node and its logs. */
  readonly openLogs?: (options: LogManagerOptions) => Promise<LogManager>
  /** Called when its parts are made and before they start. For tests that look into a node. */
  readonly onAssembled?: (parts: NodeParts) => void
  /**
   * Called when its part of the quorum is made and before it starts, on nodes that are no brokers too. For the same
   * tests.
   */
  readonly onRaft?: (raft: Pick<RaftNode, 'state'>, directoryId: Uuid) => void
}

/** A node's internal parts, for tests. */
export interface NodeParts {
  readonly coordination: Coordination
  readonly replicas: ReplicaManager
  readonly logs: LogManager
}

/** The parts that serve Kafka requests. */
export interface DataPlane {
  /** The replicas of the first thread. */
  readonly replicas: ReplicaManager
  /** The replicas of all threads. */
  readonly service: ReplicaService
  readonly threads: NodeThreads
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  readonly share: ShareService
  /** The schedules of the first thread. */
  readonly schedules: Pick<Schedules, 'deliveredCount'>
  readonly listeners: Listeners
  /** The advertised addresses of the listeners. */
  readonly endpoints: readonly Endpoint[]
  readonly clientChecks: ClientChecks
}

/** The parts of a started broker. */
export interface BrokerParts extends NodeParts, DataPlane {
  readonly schemaRegistry: SchemaRegistry | undefined
}

/** A node as its HTTP listener sees it. It also works while it starts and stops. */
export interface NodeView {
  readonly config: ParsedConfig
  /** Undefined until the logs are loaded. */
  readonly image: MetadataImage | undefined
  /** Whether any Kafka client needs TLS, a login or a permission. */
  readonly restrictsClients: boolean
  /** Undefined until the node serves clients. */
  readonly brokerAccess: BrokerAccess | undefined
  /** Undefined until the node serves clients. */
  readonly clientChecks: ClientChecks | undefined
  /** Undefined if the registry is off. */
  readonly schemaRegistry: Pick<SchemaRegistry, 'request'> | undefined
  /** The settings in force for a topic. Undefined while `image` is. */
  topicConfig(topic: string): TopicConfig | undefined
  health(check: HealthCheck, options?: HealthOptions): Promise<HealthReport>
  /** The voters that this node cannot connect to, each with the reason. */
  unreachedVoters(): Promise<readonly string[]>
  readonly instruments: Readonly<Instruments>
}

/** A node that serves. */
export interface RunningNode extends NodeView {
  readonly brokerId: BrokerId
  readonly clusterId: string
  /** The advertised `host:port` of the first listener. */
  readonly bootstrapServers: string
  /** The address of the schema registry's first listener; undefined if it is off. */
  readonly schemaRegistryUrl: string | undefined
  readonly metrics: Metrics
  /** Changes of the cluster, as an administrator makes them. */
  readonly admin: Admin
  /** The active controller, as far as this node knows; null: none. */
  readonly controllerId: BrokerId | null
  /** Settles when the node has to end because of an error (rejects), or was stopped (resolves). */
  readonly ended: Promise<void>
  /**
   * Hands leaderships over, answers what is under way, closes every log cleanly. Harmless when called again. Set
   * `handsOver` to false when the whole cluster stops: the last node would wait for a controller that is gone.
   */
  stop(options?: { readonly handsOver?: boolean }): Promise<void>
}
