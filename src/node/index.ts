/**
 * node: puts the parts together. Settings go in, a node that serves comes out.
 *
 *   start-node.ts         `startNode`: which part gets what, the order of start and stop; `slow-step.ts` logs a long wait
 *   data-plane.ts         the parts that serve Kafka requests: replicas, coordinators, API services, listeners
 *   thread-base.ts        the clock, log options and tiering of any thread; `thread-parts.ts` adds what serves requests
 *   replicas.ts           the replica manager of one thread, with its quotas and log directories
 *   node-threads.ts       the node's event loops behind one interface; `single-thread.ts` is the usual case
 *   threads/              data threads; loaded only if there are several. Read `data-threads.ts` first
 *   tiering/              the store of tiered topics, its metrics and deletions; loaded only on a broker with a store
 *   coordinators.ts       the coordinators, each with its internal topic
 *   listeners.ts          the Kafka listeners, which can be paused
 *   schema-registry.ts    the ports to the schema registry, and the mark on its topic
 *   health.ts             whether the node is ready, and whether the cluster can spare it
 *   instruments.ts        the parts that /metrics reads
 *   running-node.ts       `NodeOptions`, `RunningNode`
 *   broker-links.ts       `BrokerLinks`: Kafka requests to other brokers
 *   partition-store.ts    the coordinators' port to the partitions, made of `replication/`
 *   topic-declarations.ts topics that are declared up front
 *   first-users.ts        the users that a cluster starts with
 *   feature-upgrades.ts   raises the feature levels of a single node
 *
 * Start: identity, logs (lock, ownership, recovery), metadata quorum, replicas and coordinators, listeners (requests
 * wait), registration, declared topics; then requests are answered. Stop is the reverse. A part that fails to start
 * takes down what was started before it, and the caller gets its error.
 *
 * Invariants:
 * - The rules for records, metadata and groups are in the layers below. Decisions here concern this node itself: its health, its
 *   clock, whether it is cut off, and the rescue of its metadata.
 * - The listeners are paused until the start has finished.
 * - A control plane is used only through `ControlPlane` and `MetadataQuorum`, never synchronously: it may be in another
 *   thread. It does not send the broker's heartbeats, so a node whose event loop hangs is fenced while its quorum goes
 *   on. A heartbeat waits for all data threads, so the same holds for each of them.
 * - Stop: leaderships are handed over while everything serves, then the data plane ends, then the quorum's member and
 *   its log, then the folders' locks, then the thread.
 * - Two neighbours in one layer know each other only through what is passed in here.
 */

export { memoryRaftStorage, type RaftStorageRequest, raftStorageOnDisk } from '../control-plane/index.ts'
export type { NodeTime } from './clock/node-time.ts'
export { brokerClientOptions } from './inter-broker/broker-client.ts'
export { BrokerLinks } from './inter-broker/broker-links.ts'
export { checkCertificates } from './listeners/listener-certificates.ts'
export type { HealthCheck, HealthCode, HealthReport } from './monitoring/health.ts'
export type { BrokerParts, NodeOptions, NodeParts, NodeView, RunningNode } from './running-node.ts'
export type { RegistryRequest, SchemaRegistry, SchemaRegistryHost } from './services/schema-registry.ts'
export { startNode } from './start-node.ts'
export { credentialOf, parseUser, parseUserLines } from './startup/first-users.ts'
export {
  createDeclaredTopics,
  parseTopicList,
  parseTopicsFile,
  type TopicDeclaration,
  topicRequests,
} from './startup/topic-declarations.ts'
export type { ThreadReport } from './threads/node-threads.ts'
export type { InlineParts } from './threads/thread-calls.ts'
