/**
 * api: one file per Kafka API or family of APIs. Each decodes by its declaration, calls one service and encodes.
 *
 *   registry.ts      `servedApis`: all of them
 *   api.ts           `defineApi`: declares an API; `RequestContext`: the input of its handler
 *   services.ts      `ApiServices`: the services that handlers call
 *   dispatcher.ts    `Dispatcher`: from a frame to its API and back
 *   login-gate.ts    `LoginGate`: the SASL login of a connection
 *   session.ts       `Session`: the state of one connection
 *   client-steering.ts  moves clients away from a failed broker; with refused-batches.ts
 *   access.ts        `Access`: the resources that an API touches, and the ACL operations that it needs
 *   enforcement.ts   applies those rules; access-services.ts creates the authorizer and the quotas
 *   audit/           the log line of each change: a rule for each API that makes changes
 *   throttling.ts    counts a request against its client's quota; request-quota.ts and mutation-quota.ts add the rules of two kinds
 *   errors.ts        the one map from outcomes to error codes
 *   endpoints.ts     the broker addresses that clients get
 *   config-resources.ts  topics and brokers, to which configs belong
 *   lock-outs.ts     refuses a connection limit that would ban its own sender, or a broker
 *   distinct.ts      removes duplicates from requests
 *   topic-creator.ts topics that are made when a request needs them
 *   offset-commits.ts  shared by OffsetCommit and TxnOffsetCommit
 *   share-requests.ts  shared by ShareFetch and ShareAcknowledge
 *   producer-ids.ts  ids from the controller's blocks
 *   outage.ts        stops waiting for the controller during an outage
 *   forwarding.ts    the APIs that a data thread serves, and its port for the others
 *   probe.ts         metrics
 *   handlers/        the APIs. Versions, what trips clients, where it differs from Kafka: in the header of each
 *
 * Runs on the event loop, per request. Invariants:
 * - An answer is in the version of its request. Only served versions are advertised, except the one range that old clients
 *   need to see (`advertisedMin`).
 * - A handler begins its effects before its first await, so appends of one connection keep their order.
 * - A malformed request closes the connection. A request for a missing resource gets an error code.
 */

export { type Fields, joinAnswers, type Split, splitRequest, type TopicNames, topicOf } from './access/access.ts'
export type { Reply, RequestContext, ServedApi } from './api.ts'
export { Dispatcher, type Interceptor } from './dispatcher.ts'
export type { Forward, ForwardedClient, Forwarding } from './forwarding.ts'
export { finalEpoch, replicaOf } from './handlers/fetch.ts'
export { writeMarker } from './handlers/write-txn-markers.ts'
export { ProducerIds } from './producers/producer-ids.ts'
export { nodeApis, servedApis } from './registry.ts'
export { type ClientAccess, ClientSteering, type SteeringOrder } from './routing/client-steering.ts'
export {
  type ApiServices,
  type ApiThreads,
  createApiServices,
  createDataServices,
  type DataServices,
  type GroupService,
  type LogDirectories,
  type LogDirectoryFacts,
  type TieredReplicaInfo,
} from './services.ts'
export { TopicCreator } from './topic-creator.ts'
