/**
 * controller: decides how metadata changes. Raft mode and ZooKeeper mode store the records and elect the controller.
 *
 * Main types, in reading order: `Decision` (records and a response), the decisions themselves (`createTopics`,
 * `registerBroker`, `fenceBroker`, `alterPartition` ...), `PartitionRules` (what follows from a change of a partition:
 * its leader, its eligible replicas, its epochs), `BrokerSessions` (broker liveness), `StepBacks` (sick brokers),
 * `ControllerLoop` (runs decisions on the head image and holds responses) over a `RecordSink`, `metadataRequests` (each
 * request's shape, retry rule and decision), `ActiveController` (supplies the decisions' impure inputs),
 * `ControllerActivation` (its periodic work), `ReplicaReports` (what brokers have said about their logs).
 *
 *   topics/     creates and deletes topics, and adds partitions
 *   configs/    changes the settings of topics and brokers
 *   placement/  chooses a partition's brokers, at first and in a reassignment
 *   brokers/    registration, heartbeats, fencing and log directories
 *   elections/  leaders, ISRs and eligible replicas
 *   access/     ACLs, credentials and quotas
 *   recovery/   metadata that has gone back: an older copy, or a rescued quorum
 *   loop/       runs the decisions in order
 *
 * `elections/election-table.ts` says which replica leads, or what a partition waits for. Read it before you change an election.
 *
 * Invariants:
 * - `tiered.storage.version` is on exactly while a topic is tiered, and a topic's generation never falls (`TieredTopics`).
 * - A decision is a pure function of the head image, the request and a context; it reads no clock and draws nothing at
 *   random.
 * - A client's request is one entry (`maxRecordsPerRequest`), so it happens whole or not; elections, each of which
 *   stands for itself, may take several. A decision started by the controller is one entry up to `maxRecordsPerEntry`,
 *   and can be decided again after any of its entries.
 * - A leader is in the ISR, and active. An ISR is never empty: its last member stays in it, whatever happens to it,
 *   unless an eligible replica can take its place: another may lack what was acknowledged.
 * - An ELR member holds all that was acknowledged: it left the ISR below min.insync.replicas, where the high watermark
 *   stands still, and it is out as soon as that ends or its log may have lost something.
 * - No automatic election gives up acknowledged records that a replica may still hold, unless unclean election is on.
 * - An election that may lose records leaves the partition 'recovering', with the leader alone in the ISR.
 * - A partition that is 'recovering' without a leader trusts no replica: its ISR has only a placeholder (`replicaStateOf`). It waits
 *   for the reports of all registered replicas.
 * - A replica is dropped from a partition only while another is in sync and can lead (`PartitionRules.hasLiveCopy`).
 * - A broker that is fenced leads nothing. A new run of a broker never leads in an earlier leader epoch.
 * - A decision that changes a leader names its cause, and `loop/leader-changes.ts` logs and counts the change.
 * - Every response, even to a read, waits until the records it depends on are stored.
 *
 * Everything runs on the event loop of the active controller, called by `control-plane/coordination/`. A decision takes time in
 * proportion to the topics it concerns: to fence a broker, those that have a replica on it.
 *
 * After Kafka's QuorumController, ReplicationControlManager, PartitionChangeBuilder, ClusterControlManager,
 * BrokerHeartbeatManager and FeatureControlManager (KIP-500, 631, 497, 455, 584, 841, 858, 903, 966).
 */

export { createAcls, deleteAcls } from './access/acls.ts'
export { alterClientQuotas } from './access/client-quotas.ts'
export { type AlterCredentialResult, alterCredentials, type CredentialChange } from './access/credentials.ts'
export { ActiveController, type PeerContact, type Witnesses } from './active-controller.ts'
export { BrokerSessions } from './brokers/broker-sessions.ts'
export { fenceBroker, registerBroker, registerController, unregisterBroker } from './brokers/brokers.ts'
export { handleHeartbeat } from './brokers/heartbeat.ts'
export { assignReplicasToDirs } from './brokers/log-dirs.ts'
export { clusterStart } from './cluster-start.ts'
export { alterConfigs } from './configs/alter-configs.ts'
export { keptRetentionKeys } from './configs/kept-retention.ts'
export { ControllerActivation } from './controller-activation.ts'
export type { ConfigRules, ControllerSettings } from './decision.ts'
export { maxRecordsPerRequest } from './decision.ts'
export { alterPartition } from './elections/alter-partition.ts'
export { causeOfFence, type LeaderChangeCause } from './elections/causes.ts'
export { balanceLeaders, electLeaders, electMissingLeaders, electUncleanLeaders } from './elections/election.ts'
export { ReplicaReports } from './elections/known-reports.ts'
export { isActive } from './elections/partition-change.ts'
export { reportReplicas } from './elections/replica-reports.ts'
export { encodeReport } from './elections/report-codec.ts'
export { updateFeatures } from './features.ts'
export { ControllerLoop, type ControllerResponse } from './loop/controller-loop.ts'
export { declareElectionMetrics } from './loop/leader-changes.ts'
export type { AppendOutcome, RecordSink } from './loop/record-sink.ts'
export { type Placement, placePartitions } from './placement/placement.ts'
export { alterPartitionReassignments, listPartitionReassignments } from './placement/reassignment.ts'
export { allocateProducerIds } from './producer-ids.ts'
export { rescuedRecords, rescueProgress, rescueSpread, survivorsOf } from './recovery/rescue.ts'
export { type Counters, hasSkipped, skippedProducerIds } from './recovery/skipped-counters.ts'
export {
  type AdminOptions,
  type MetadataRequestKind,
  metadataRequests,
  type RequestRow,
  type RequestTypes,
  type TimeLimit,
} from './request-table.ts'
export type {
  AlterConfigRequest,
  AlterConfigResult,
  AlterPartitionResult,
  AssignReplicasResult,
  BrokerHeartbeat,
  BrokerHeartbeatResult,
  BrokerRegistration,
  BrokerRun,
  ConfigChange,
  ControllerRegistration,
  CreatePartitionsRequest,
  CreatePartitionsResult,
  CreateTopicRefusal,
  CreateTopicRequest,
  CreateTopicResult,
  DeleteTopicRequest,
  DeleteTopicResult,
  ElectLeaderResult,
  FeatureUpdate,
  IsrChange,
  IsrChangeRefusal,
  IsrChangeResult,
  ReassignmentRequest,
  ReassignmentResult,
  ReplicaAssignment,
  ReportReplicasResult,
  Trouble,
  UnregisterBrokerResult,
  UnregisterControllerResult,
  UpdateFeaturesResult,
} from './requests.ts'
export { type CreatePartitionsContext, createPartitions } from './topics/create-partitions.ts'
export { type CreateTopicsContext, createTopics } from './topics/create-topics.ts'
export { deleteTopics } from './topics/delete-topics.ts'
export { growInternalTopics } from './topics/internal-topics.ts'
