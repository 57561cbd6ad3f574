/**
 * network: Kafka connections, both ways. Carries frames and knows no API.
 *
 *   kafka-server.ts      `KafkaServer`: listeners, idle peers, closing
 *   connection.ts        one accepted connection: its states, and what a close does to its requests
 *   request-intake.ts    its reads
 *   admission.ts         its next request, and the reasons why that waits
 *   in-flight.ts         its requests that have begun
 *   response-writer.ts   its writes
 *   connection-limits.ts `ConnectionGate`: limits on open and new connections
 *   request-handler.ts   `RequestHandler`: what `api/` implements to have requests answered
 *   frame-reader.ts      bytes to frames
 *   frame-pool.ts        memory that frames are collected in
 *   foreign-protocol.ts  names TLS and HTTP that were sent to a Kafka port
 *   request-memory.ts    which connections are read while memory is short
 *   handshake-queue.ts   the order of TLS handshakes in a crowd
 *   response-memory.ts   which requests begin while memory is short
 *   shortage-watch.ts    logs a shortage and closes stalled peers
 *   memory-budget.ts     bytes counted against a limit
 *   scheduling/          `LoopScheduler`: shares the event loop's time among clients, and reports their use
 *   metrics.ts           measures listeners and the phases of requests
 *   kafka-client.ts      `KafkaClient`: an outbound connection
 *   client-authentication.ts  its SASL login
 *
 * A frame is an int32 length and that many bytes. Everything runs on the event loop.
 *
 * Invariants:
 * - Responses leave a connection in the order of its requests, whichever is ready first; those that are ready together
 *   leave in one write.
 * - Requests of one connection begin one after the other, each when the one before was answered, as in Kafka; only
 *   those for which the handler allows it overlap (appends do, so that one sync covers many of them).
 * - Memory is allocated for bytes that arrived, never for a claimed length. It counts against one limit for all
 *   connections.
 * - Some request can always finish, and every waiting connection gets its turn. A peer that waits for the broker is
 *   never closed.
 * - A request waits for one reason at a time. So one that waits for memory holds no turn.
 * - No request begins after a refusal, a failed login or a drain.
 * - A connection counts against the limits before its TLS handshake. The handler learns of it after the handshake.
 * - Nothing that a peer sends reaches further than its own connection.
 */
export type { Entrance } from './connection.ts'
export type { ConnectionLimits } from './connection-limits.ts'
export { ConnectionClosedError, FrameError, KafkaClientError, LoginError } from './errors.ts'
export { FrameReader } from './frame-reader.ts'
export { limitConnections } from './http-connection-limit.ts'
export { brokerSoftwareName, type ClientSecurity, KafkaClient, type KafkaClientOptions } from './kafka-client.ts'
export { KafkaServer, type ServerThreads } from './kafka-server.ts'
export { hostNameOf, isForeignName, isFromReboundPage, otherSiteProblem } from './other-site.ts'
export type {
  CloseResult,
  ConnectionFacts,
  Conversation,
  RequestHandler,
  RequestResult,
  ResponseLoan,
} from './request-handler.ts'
export { closedByClient } from './request-handler.ts'
export type { ClientUsage } from './scheduling/accounts.ts'
export type { LoopClient } from './scheduling/loop-client.ts'
export { LoopScheduler } from './scheduling/loop-scheduler.ts'
export { requestKindOf, type WorkKind } from './scheduling/work-kind.ts'
