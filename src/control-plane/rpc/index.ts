/**
 * rpc: messages between nodes, by gRPC, and nothing else.
 *
 *   ports.ts         the contract: calls and streams of byte strings (`RpcNetwork`)
 *   errors.ts        `RpcError`
 *   messages.ts      the types of `proto/node.proto`; message-codecs.ts: their bytes
 *   grpc-network.ts  gRPC's implementation
 *   connections.ts   the listener: TLS, logins, and rejection of callers before they reach gRPC
 *   peer-guard.ts    the port that decides who is admitted
 *   login-frames.ts  the login on the wire; caller-login.ts: the caller's end
 *   load.ts          loads what is needed: a node alone has no use for gRPC
 *
 * The messages are defined in `proto/node.proto` and in `control-plane/coordination/`; the service's shape is here. Runs on the event
 * loop.
 *
 * Invariants:
 * - Messages of one stream arrive in order, each once, until it closes. A stream closes once, with the reason where
 *   there is one.
 * - A process that is gone closes its streams at once; 'connection-refused' afterwards says for certain that nothing
 *   listens.
 * - No byte of a caller reaches gRPC before its certificate and its login are accepted. No TLS session is resumed: each
 *   connection shows its certificate and logs in again.
 * - A peer's message is taken up to 64 MiB; a larger one closes its stream only.
 *
 * Source: grpc-node's channel options; its issues 2785 and 2620 for why a watchdog above must be able to start afresh.
 */
export { RpcError, type RpcFailure } from './errors.ts'
export { loadGrpcNetwork, loadNodeMessages, loadTls } from './load.ts'
export type {
  ControllerRequest,
  Hello,
  MetadataUpdate,
  NodeDescription,
  NodeMessages,
  PeerMessage,
  Probe,
  RaftBodies,
  RaftEntry,
  RaftMessage,
  RaftSnapshotHeader,
  RaftVoter,
} from './messages.ts'
export type { Admission, PeerGuard, PeerLoginStep, PeerLogins, Rejection } from './peer-guard.ts'
export type {
  CallMethod,
  RpcChannel,
  RpcListener,
  RpcListenOptions,
  RpcNetwork,
  RpcService,
  RpcStream,
  RpcStreamHandlers,
  RpcTarget,
  StreamMethod,
} from './ports.ts'
