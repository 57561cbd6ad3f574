/**
 * node: puts the parts together. Settings go in, a node that serves comes out.
 *
 *   start-node.ts    `startNode`: which part gets what, and the order of start and stop
 *   running-node.ts  `NodeOptions`, `RunningNode`
 *   data-plane.ts    the parts that serve Kafka requests: replicas, coordinators, API services, listeners
 *   startup/         single steps of the start: checks, first users, declared topics, a single node's feature levels
 *   listeners/       the Kafka listeners, with their addresses, certificates and connection limits
 *   replicas/        the replica manager of one thread, and what it tells the controller
 *   services/        what runs on top of topics: coordinators, share groups, schedules and the schema registry
 *   inter-broker/    Kafka requests to other brokers, and the routes that they take
 *   failover/        notices that this broker is cut off or another is fenced, and moves clients on
 *   threads/         the node's event loops behind `node-threads.ts`. `single-thread.ts` is the usual case, and
 *                    `data-threads.ts` is loaded only if there are several
 *   tiering/         the store of tiered topics, its metrics and deletions; loaded only on a broker with a store
 *   monitoring/      whether the node is ready or can be spared, and the parts that /metrics reads
 *   load/            what clients and partitions cost: processor time, heap and open files
 *   clock/           the node's time, and jumps of it
 *   rescue/          makes a quorum of the last node's metadata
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
 *   its log, then the directories' locks, then the thread.
 * - Two neighbours in one layer know each other only through what is passed in here.
 */

export {
  memoryRaftStorage,
  type RaftStorageRequest,
  raftStorageOnDisk,
} from '../../control-plane/coordination/index.ts'
export type { NodeTime } from './clock/node-time.ts'
export { brokerClientOptions } from './inter-broker/broker-client.ts'
export { BrokerLinks } from './inter-broker/broker-links.ts'
export { checkCertificates } from './listeners/listener-certificates.ts'
export { type HealthCheck, type HealthCode, type HealthReport, noController } from './monitoring/health.ts'
export type { BrokerParts, NodeOptions, NodeParts, NodeView, RunningNode } from './running-node.ts'
export type { RegistryRequest, SchemaRegistry, SchemaRegistryHost } from './services/schema-registry.ts'
export { startNode } from './start-node.ts'
export { credentialOf, parseUser, parseUserLines, requireLoginFor } from './startup/first-users.ts'
export {
  createDeclaredTopics,
  parseTopicList,
  parseTopicsFile,
  type TopicDeclaration,
  topicRequests,
} from './startup/topic-declarations.ts'
export type { ThreadReport } from './threads/node-threads.ts'
export type { InlineParts } from './threads/thread-calls.ts'
