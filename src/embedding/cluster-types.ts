import type { TopicDeclaration } from '../broker/node/index.ts'
import type { SettingValue } from '../foundation/config/index.ts'
import type { BrokerLogger } from './broker-types.ts'
import type { GroupDeclarations } from './declared-groups.ts'
import type { Faults } from './fault-injection.ts'
import type { TestHelpers, WaitOptions } from './helpers/types.ts'
import type { ResetOptions } from './reset.ts'
import type { SecurityOptions } from './security-options.ts'

export interface ClusterOptions {
  /** How many nodes, each broker and controller; 3 when left out, at most 9. Their ids are 1, 2, 3, ... */
  readonly nodes?: number
  /** Number of broker-only nodes, with ids from 1. Use it with `controllers`, instead of `nodes`. */
  readonly brokers?: number
  /** Number of controller-only nodes. Their ids follow those of the brokers. */
  readonly controllers?: number
  /** Topics to create, as for `startBroker`. The replication factor defaults to the number of brokers, at most 3. */
  readonly topics?: readonly TopicDeclaration[]
  /** Settings of groups, as for `startBroker`. */
  readonly groups?: GroupDeclarations | undefined
  /** Settings of all nodes under Kafka's keys. */
  readonly config?: Readonly<Record<string, SettingValue>>
  /** 'memory' (default), or 'temporary' for a new directory. The data is removed when the cluster stops. */
  readonly storage?: 'memory' | 'temporary'
  /** As for `startBroker`. It applies between the brokers too. */
  readonly security?: SecurityOptions | undefined
  /** A store that all brokers share, as for `startBroker`. */
  readonly tieredStorage?: 'memory' | (string & {}) | undefined
  /** A backup to start from, as for `startBroker`. */
  readonly restore?: string | URL | undefined
  /** Serves a schema registry on every broker. Off by default. */
  readonly schemaRegistry?: boolean | undefined
  /** As for `startBroker`; lines have the node's id in `node`. */
  readonly logger?: BrokerLogger | boolean
}

/** One node of a cluster. Its data and port survive restarts. */
export interface ClusterNode {
  /** Its `node.id`, from 1. */
  readonly id: number
  /** `broker`, `controller` or both. */
  readonly roles: readonly ('broker' | 'controller')[]
  /** The client port on localhost. 0 for a controller-only node. */
  readonly port: number
  /** The address of this broker's schema registry, which also survives restarts. Undefined if it has none. */
  readonly schemaRegistryUrl: string | undefined
  /** `stopped`, `starting`, `running` or `paused`. */
  readonly state: 'stopped' | 'starting' | 'running' | 'paused'
  /** As `kill -9`: connections break, nothing is handed over, nothing is written any more. */
  kill(): Promise<void>
  /** As SIGTERM: hands over what it leads, and closes in order. */
  stop(): Promise<void>
  /** Resolves when it serves again. */
  start(): Promise<void>
  /** As SIGSTOP: its connections stay, and nothing of it runs, until `resume`. */
  pause(): void
  /** Continues a paused node. */
  resume(): void
  /** No sync of this node finishes until `healDisk`. The node itself runs on. */
  stallDisk(): void
  /** Each sync of this node takes `syncMs` longer, until `healDisk`. */
  slowDisk(syncMs: number): void
  /** Ends a stall or a slowdown. `stop` and `kill` do so too. */
  healDisk(): void
  /** Sets this node's wall clock `offsetMs` ahead, or behind if negative. It survives restarts, and 0 corrects it. */
  setClockOffset(offsetMs: number): void
}

/** A running cluster. */
export interface Cluster extends TestHelpers, AsyncDisposable {
  /** The id that Metadata responses report. */
  readonly clusterId: string
  /** The CA of `security.tls`, in PEM: clients must trust it. Undefined without one. */
  readonly certificateAuthority: string | undefined
  /** The schema registry of node 1. Undefined without the option `schemaRegistry`. */
  readonly schemaRegistryUrl: string | undefined
  /** All nodes, running or not. */
  readonly nodes: readonly ClusterNode[]
  /** Throws for an id that no node has. */
  node(id: number): ClusterNode
  /** The id of the active controller, as the node with the newest metadata knows it; undefined: there is none now. */
  readonly controllerId: number | undefined
  /** The id of the node that leads the partition; undefined: none does now. */
  leaderOf(topic: string, partition: number): number | undefined
  /** Waits until a running node leads the partition. Throws `ObservationError`. */
  waitForLeader(topic: string, partition: number, options?: WaitOptions): Promise<ClusterNode>
  /**
   * Resolves when every partition has a leader and all its replicas in sync, and every broker that runs knows it.
   * Throws `ObservationError`.
   */
  waitForInSync(options?: WaitOptions): Promise<void>
  /** Nothing passes between the two nodes, either way, until it is healed: what they send waits. With `oneWay`, only the connections that `one` opens to `other` are cut, as by a firewall. */
  cutLink(one: number, other: number, options?: { readonly oneWay?: boolean }): void
  /** Heals one link. The data that waited arrives. */
  healLink(one: number, other: number): void
  /** Cuts all links of a node to others: clients still reach it. */
  isolate(id: number): void
  /** Heals all links. */
  healLinks(): void
  /** Faults for the requests of clients, on whichever node they arrive. `times` counts across the nodes. */
  readonly faults: Faults
  /**
   * Heals all links, disks and clocks, resumes or starts every node, and waits until the replicas are in sync. Then restores the initial
   * state as `Broker.reset` does. Throws `ResetError`.
   */
  reset(options?: ResetOptions): Promise<void>
  /** Opens the web console and returns its address. It works while any broker runs, and closes with the cluster. */
  console(): Promise<string>
  /** Ends all nodes at once; nothing of them is left. Harmless when called again. */
  stop(): Promise<void>
}
