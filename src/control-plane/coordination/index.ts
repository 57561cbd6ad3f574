/**
 * control-plane: how a broker takes part in its cluster. It registers, hears of every change of metadata, and asks the
 * controller for changes. Raft mode is in `raft/` and ZooKeeper mode in `zookeeper/`. Decisions are in
 * `controller/`, and the data model is in `metadata/`.
 *
 * Main types, in reading order: `Coordination` and its `Admin` (what the rest of a node uses), `createCoordination`
 * (the broker's part), `MetadataQuorum` (all that it knows of the quorum), `LocalQuorum` (the quorum's member),
 * `metadata-loader.ts` (committed records to images),
 * `lifecycle/broker-lifecycle.ts` (registration and heartbeats), `controller-channel.ts` (the way to a controller).
 *
 * `ControlPlane` is a node's part in the metadata quorum: peers, formation, Raft and controller. `LocalControlPlane` runs
 * it on the caller's event loop, `ControlThread` in a thread of its own, and `ZooKeeperControlPlane` is loaded on demand.
 * `peers/` has the CONTROLLER listener and the links to other nodes. Its `SilenceWatch` notices a silent node.
 *
 * Invariants:
 * - Listeners see every image once, in order, and before anyone gets a response that rests on it.
 * - No image is published before it has this run's own registration: a leadership of a run before is never acted on.
 * - A request is answered when it is committed and this broker's image has it; a client that reads its own write finds
 *   it. Periodic heartbeats don't wait for the image, which a stalled disk holds back.
 * - No producer id is handed out twice, whatever crashes: a block is used only after its entry is committed.
 * - The cluster's id is in meta.properties of every node's directories, which is checked before anything is opened, and in
 *   the first entry of the metadata log and every snapshot, which catches a log that was put under another node's
 *   directory.
 *
 * - The controller shares Raft's event loop, so a decision gets its entry's index synchronously. `BrokerLifecycle`
 *   always runs on the broker's event loop, so heartbeats stop if the broker hangs.
 *
 * A `LocalQuorum` and its broker are on one event loop, or on one each, with `thread/` between them. An entry is applied,
 * and listeners run, inside Raft's delivery, or inside that of its message: an exception there stops the node. A
 * snapshot is encoded in pieces, with turns of the loop between.
 *
 * | data of a Raft entry ('data') | a payload of `metadata/` |
 * |---|---|
 * | data of a Raft snapshot | chunks: 4 bytes length, big-endian, and a payload of `metadata/` |
 */
export type {
  AdminOptions,
  AlterConfigRequest,
  AlterConfigResult,
  AlterCredentialResult,
  AlterPartitionResult,
  AssignReplicasResult,
  ConfigChange,
  CreatePartitionsRequest,
  CreatePartitionsResult,
  CreateTopicRefusal,
  CreateTopicRequest,
  CreateTopicResult,
  CredentialChange,
  DeleteTopicRequest,
  DeleteTopicResult,
  ElectLeaderResult,
  FeatureUpdate,
  IsrChangeRefusal,
  IsrChangeResult,
  PeerContact,
  ReassignmentRequest,
  ReassignmentResult,
  ReplicaAssignment,
  UnregisterBrokerResult,
  UnregisterControllerResult,
  UpdateFeaturesResult,
} from '../controller/index.ts'
export type { Admin } from './admin.ts'
export { type ControlPlane, controlConfigOf, LocalControlPlane } from './control-plane.ts'
export type { ChangeVotersResult, QuorumFacts, QuorumMember } from './controller-channel.ts'
export type { BrokerState, Coordination, VoterReach } from './coordination.ts'
export { CoordinationError, untilOutcomeKnown } from './coordination-error.ts'
export { findBelongings, formAnew } from './form-anew.ts'
export type { ClockComparison } from './lifecycle/broker-lifecycle.ts'
export { MetadataLoader } from './metadata-loader.ts'
export type { MetadataQuorum } from './metadata-quorum.ts'
export { AcceptedStreams } from './peers/accepted-streams.ts'
export { BrokerWatch } from './peers/broker-watch.ts'
export { Contacts } from './peers/contacts.ts'
export { ControllerCalls } from './peers/controller-calls.ts'
export { describeNode, startingText } from './peers/describe-node.ts'
export { isOfOtherRescue, protocolVersion } from './peers/identity.ts'
export type { PeerServices, StartingIdentity } from './peers/node-peers.ts'
export { openPeerServices } from './peers/peer-services.ts'
export { PeerTransport, parseEndpoint } from './peers/raft-transport.ts'
export { type CoordinationOptions, createCoordination } from './quorum-coordination.ts'
export { LocalQuorum, type LocalQuorumOptions, type RemoteControllers } from './raft/local-quorum.ts'
export { memoryRaftStorage, type RaftStorageRequest, raftStorageOnDisk } from './raft/raft-storage.ts'
export { type CopyReport, StoredCopy } from './raft/stored-copy.ts'
export { RecentMaximum } from './recent-maximum.ts'
export { registeredFeatures } from './registered-features.ts'
export { checkControlPlaneStart } from './start-check.ts'
export { ControlThread } from './thread/control-thread.ts'
export { errorCodec, receivedError, type SentError, sentError } from './thread/sent-error.ts'
export { PostedLogger, type SentLogLine, writeSentLine } from './thread/sent-logs.ts'
export { readZooKeeperGroup } from './zookeeper/client/consumer-offsets.ts'
export { loadZooKeeperMode } from './zookeeper-loading.ts'
