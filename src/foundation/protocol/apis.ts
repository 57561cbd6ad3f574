import type { ApiMessage } from './encoding/message.ts'
import { AddOffsetsToTxnRequest, AddOffsetsToTxnResponse } from './messages/add-offsets-to-txn.ts'
import { AddPartitionsToTxnRequest, AddPartitionsToTxnResponse } from './messages/add-partitions-to-txn.ts'
import { AddRaftVoterRequest, AddRaftVoterResponse } from './messages/add-raft-voter.ts'
import { AlterClientQuotasRequest, AlterClientQuotasResponse } from './messages/alter-client-quotas.ts'
import { AlterConfigsRequest, AlterConfigsResponse } from './messages/alter-configs.ts'
import {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
} from './messages/alter-partition-reassignments.ts'
import { AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse } from './messages/alter-replica-log-dirs.ts'
import {
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse,
} from './messages/alter-user-scram-credentials.ts'
import { ApiVersionsRequest, ApiVersionsResponse } from './messages/api-versions.ts'
import { ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse } from './messages/consumer-group-describe.ts'
import { ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse } from './messages/consumer-group-heartbeat.ts'
import { CreateAclsRequest, CreateAclsResponse } from './messages/create-acls.ts'
import { CreateDelegationTokenRequest, CreateDelegationTokenResponse } from './messages/create-delegation-token.ts'
import { CreatePartitionsRequest, CreatePartitionsResponse } from './messages/create-partitions.ts'
import { CreateTopicsRequest, CreateTopicsResponse } from './messages/create-topics.ts'
import { DeleteAclsRequest, DeleteAclsResponse } from './messages/delete-acls.ts'
import { DeleteGroupsRequest, DeleteGroupsResponse } from './messages/delete-groups.ts'
import { DeleteRecordsRequest, DeleteRecordsResponse } from './messages/delete-records.ts'
import { DeleteTopicsRequest, DeleteTopicsResponse } from './messages/delete-topics.ts'
import { DescribeAclsRequest, DescribeAclsResponse } from './messages/describe-acls.ts'
import { DescribeClientQuotasRequest, DescribeClientQuotasResponse } from './messages/describe-client-quotas.ts'
import { DescribeClusterRequest, DescribeClusterResponse } from './messages/describe-cluster.ts'
import { DescribeConfigsRequest, DescribeConfigsResponse } from './messages/describe-configs.ts'
import {
  DescribeDelegationTokenRequest,
  DescribeDelegationTokenResponse,
} from './messages/describe-delegation-token.ts'
import { DescribeGroupsRequest, DescribeGroupsResponse } from './messages/describe-groups.ts'
import { DescribeLogDirsRequest, DescribeLogDirsResponse } from './messages/describe-log-dirs.ts'
import { DescribeProducersRequest, DescribeProducersResponse } from './messages/describe-producers.ts'
import { DescribeQuorumRequest, DescribeQuorumResponse } from './messages/describe-quorum.ts'
import {
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
} from './messages/describe-topic-partitions.ts'
import { DescribeTransactionsRequest, DescribeTransactionsResponse } from './messages/describe-transactions.ts'
import {
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponse,
} from './messages/describe-user-scram-credentials.ts'
import { ElectLeadersRequest, ElectLeadersResponse } from './messages/elect-leaders.ts'
import { EndTxnRequest, EndTxnResponse } from './messages/end-txn.ts'
import { ExpireDelegationTokenRequest, ExpireDelegationTokenResponse } from './messages/expire-delegation-token.ts'
import { FetchRequest, FetchResponse } from './messages/fetch.ts'
import { FindCoordinatorRequest, FindCoordinatorResponse } from './messages/find-coordinator.ts'
import { HeartbeatRequest, HeartbeatResponse } from './messages/heartbeat.ts'
import {
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from './messages/incremental-alter-configs.ts'
import { InitProducerIdRequest, InitProducerIdResponse } from './messages/init-producer-id.ts'
import { ChangeJobsRequest, ChangeJobsResponse, ClearJobsRequest, ClearJobsResponse } from './messages/job-changes.ts'
import { JoinGroupRequest, JoinGroupResponse } from './messages/join-group.ts'
import { LeaveGroupRequest, LeaveGroupResponse } from './messages/leave-group.ts'
import { ListConfigResourcesRequest, ListConfigResourcesResponse } from './messages/list-config-resources.ts'
import { ListGroupsRequest, ListGroupsResponse } from './messages/list-groups.ts'
import { ListOffsetsRequest, ListOffsetsResponse } from './messages/list-offsets.ts'
import {
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponse,
} from './messages/list-partition-reassignments.ts'
import { ListTransactionsRequest, ListTransactionsResponse } from './messages/list-transactions.ts'
import { MetadataRequest, MetadataResponse } from './messages/metadata.ts'
import { OffsetCommitRequest, OffsetCommitResponse } from './messages/offset-commit.ts'
import { OffsetDeleteRequest, OffsetDeleteResponse } from './messages/offset-delete.ts'
import { OffsetFetchRequest, OffsetFetchResponse } from './messages/offset-fetch.ts'
import { OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse } from './messages/offset-for-leader-epoch.ts'
import { ProduceRequest, ProduceResponse } from './messages/produce.ts'
import { RelayRequest, RelayResponse } from './messages/relay.ts'
import { RemoveRaftVoterRequest, RemoveRaftVoterResponse } from './messages/remove-raft-voter.ts'
import { RenewDelegationTokenRequest, RenewDelegationTokenResponse } from './messages/renew-delegation-token.ts'
import { ReplicateRequest, ReplicateResponse } from './messages/replicate.ts'
import { SaslAuthenticateRequest, SaslAuthenticateResponse } from './messages/sasl-authenticate.ts'
import { SaslHandshakeRequest, SaslHandshakeResponse } from './messages/sasl-handshake.ts'
import { ShareAcknowledgeRequest, ShareAcknowledgeResponse } from './messages/share-acknowledge.ts'
import { ShareFetchRequest, ShareFetchResponse } from './messages/share-fetch.ts'
import {
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse,
} from './messages/share-group-offsets.ts'
import {
  DeleteShareGroupStateRequest,
  DeleteShareGroupStateResponse,
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse,
  ReadShareGroupStateRequest,
  ReadShareGroupStateResponse,
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse,
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse,
} from './messages/share-group-state.ts'
import {
  ShareGroupDescribeRequest,
  ShareGroupDescribeResponse,
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from './messages/share-groups.ts'
import {
  DiscardStrayLogRequest,
  DiscardStrayLogResponse,
  ListStrayLogsRequest,
  ListStrayLogsResponse,
  ReadStrayLogRequest,
  ReadStrayLogResponse,
} from './messages/stray-logs.ts'
import { SyncGroupRequest, SyncGroupResponse } from './messages/sync-group.ts'
import { TxnOffsetCommitRequest, TxnOffsetCommitResponse } from './messages/txn-offset-commit.ts'
import { UnregisterBrokerRequest, UnregisterBrokerResponse } from './messages/unregister-broker.ts'
import { UnregisterControllerRequest, UnregisterControllerResponse } from './messages/unregister-controller.ts'
import { UpdateFeaturesRequest, UpdateFeaturesResponse } from './messages/update-features.ts'
import { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from './messages/write-txn-markers.ts'

/** One Kafka API: its key, its name, and its request and response. */
export interface Api<Request extends ApiMessage = ApiMessage, Response extends ApiMessage = ApiMessage> {
  readonly key: number
  readonly name: string
  readonly request: Request
  readonly response: Response
}

/** Every API that is declared; whether a broker serves it is its own decision. */
export const apis = {
  Produce: api(0, 'Produce', ProduceRequest, ProduceResponse),
  Fetch: api(1, 'Fetch', FetchRequest, FetchResponse),
  ListOffsets: api(2, 'ListOffsets', ListOffsetsRequest, ListOffsetsResponse),
  Metadata: api(3, 'Metadata', MetadataRequest, MetadataResponse),
  OffsetCommit: api(8, 'OffsetCommit', OffsetCommitRequest, OffsetCommitResponse),
  OffsetFetch: api(9, 'OffsetFetch', OffsetFetchRequest, OffsetFetchResponse),
  FindCoordinator: api(10, 'FindCoordinator', FindCoordinatorRequest, FindCoordinatorResponse),
  JoinGroup: api(11, 'JoinGroup', JoinGroupRequest, JoinGroupResponse),
  Heartbeat: api(12, 'Heartbeat', HeartbeatRequest, HeartbeatResponse),
  LeaveGroup: api(13, 'LeaveGroup', LeaveGroupRequest, LeaveGroupResponse),
  SyncGroup: api(14, 'SyncGroup', SyncGroupRequest, SyncGroupResponse),
  DescribeGroups: api(15, 'DescribeGroups', DescribeGroupsRequest, DescribeGroupsResponse),
  ListGroups: api(16, 'ListGroups', ListGroupsRequest, ListGroupsResponse),
  SaslHandshake: api(17, 'SaslHandshake', SaslHandshakeRequest, SaslHandshakeResponse),
  ApiVersions: api(18, 'ApiVersions', ApiVersionsRequest, ApiVersionsResponse),
  CreateTopics: api(19, 'CreateTopics', CreateTopicsRequest, CreateTopicsResponse),
  DeleteTopics: api(20, 'DeleteTopics', DeleteTopicsRequest, DeleteTopicsResponse),
  DeleteRecords: api(21, 'DeleteRecords', DeleteRecordsRequest, DeleteRecordsResponse),
  InitProducerId: api(22, 'InitProducerId', InitProducerIdRequest, InitProducerIdResponse),
  OffsetForLeaderEpoch: api(23, 'OffsetForLeaderEpoch', OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse),
  AddPartitionsToTxn: api(24, 'AddPartitionsToTxn', AddPartitionsToTxnRequest, AddPartitionsToTxnResponse),
  AddOffsetsToTxn: api(25, 'AddOffsetsToTxn', AddOffsetsToTxnRequest, AddOffsetsToTxnResponse),
  EndTxn: api(26, 'EndTxn', EndTxnRequest, EndTxnResponse),
  WriteTxnMarkers: api(27, 'WriteTxnMarkers', WriteTxnMarkersRequest, WriteTxnMarkersResponse),
  TxnOffsetCommit: api(28, 'TxnOffsetCommit', TxnOffsetCommitRequest, TxnOffsetCommitResponse),
  DescribeAcls: api(29, 'DescribeAcls', DescribeAclsRequest, DescribeAclsResponse),
  CreateAcls: api(30, 'CreateAcls', CreateAclsRequest, CreateAclsResponse),
  DeleteAcls: api(31, 'DeleteAcls', DeleteAclsRequest, DeleteAclsResponse),
  DescribeConfigs: api(32, 'DescribeConfigs', DescribeConfigsRequest, DescribeConfigsResponse),
  AlterConfigs: api(33, 'AlterConfigs', AlterConfigsRequest, AlterConfigsResponse),
  AlterReplicaLogDirs: api(34, 'AlterReplicaLogDirs', AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse),
  DescribeLogDirs: api(35, 'DescribeLogDirs', DescribeLogDirsRequest, DescribeLogDirsResponse),
  SaslAuthenticate: api(36, 'SaslAuthenticate', SaslAuthenticateRequest, SaslAuthenticateResponse),
  CreatePartitions: api(37, 'CreatePartitions', CreatePartitionsRequest, CreatePartitionsResponse),
  CreateDelegationToken: api(38, 'CreateDelegationToken', CreateDelegationTokenRequest, CreateDelegationTokenResponse),
  RenewDelegationToken: api(39, 'RenewDelegationToken', RenewDelegationTokenRequest, RenewDelegationTokenResponse),
  ExpireDelegationToken: api(40, 'ExpireDelegationToken', ExpireDelegationTokenRequest, ExpireDelegationTokenResponse),
  DescribeDelegationToken: api(
    41,
    'DescribeDelegationToken',
    DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse,
  ),
  DeleteGroups: api(42, 'DeleteGroups', DeleteGroupsRequest, DeleteGroupsResponse),
  ElectLeaders: api(43, 'ElectLeaders', ElectLeadersRequest, ElectLeadersResponse),
  IncrementalAlterConfigs: api(
    44,
    'IncrementalAlterConfigs',
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
  ),
  AlterPartitionReassignments: api(
    45,
    'AlterPartitionReassignments',
    AlterPartitionReassignmentsRequest,
    AlterPartitionReassignmentsResponse,
  ),
  ListPartitionReassignments: api(
    46,
    'ListPartitionReassignments',
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
  ),
  OffsetDelete: api(47, 'OffsetDelete', OffsetDeleteRequest, OffsetDeleteResponse),
  DescribeClientQuotas: api(48, 'DescribeClientQuotas', DescribeClientQuotasRequest, DescribeClientQuotasResponse),
  AlterClientQuotas: api(49, 'AlterClientQuotas', AlterClientQuotasRequest, AlterClientQuotasResponse),
  DescribeUserScramCredentials: api(
    50,
    'DescribeUserScramCredentials',
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
  ),
  AlterUserScramCredentials: api(
    51,
    'AlterUserScramCredentials',
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
  ),
  DescribeQuorum: api(55, 'DescribeQuorum', DescribeQuorumRequest, DescribeQuorumResponse),
  UpdateFeatures: api(57, 'UpdateFeatures', UpdateFeaturesRequest, UpdateFeaturesResponse),
  DescribeCluster: api(60, 'DescribeCluster', DescribeClusterRequest, DescribeClusterResponse),
  DescribeProducers: api(61, 'DescribeProducers', DescribeProducersRequest, DescribeProducersResponse),
  UnregisterBroker: api(64, 'UnregisterBroker', UnregisterBrokerRequest, UnregisterBrokerResponse),
  DescribeTransactions: api(65, 'DescribeTransactions', DescribeTransactionsRequest, DescribeTransactionsResponse),
  ListTransactions: api(66, 'ListTransactions', ListTransactionsRequest, ListTransactionsResponse),
  ConsumerGroupHeartbeat: api(
    68,
    'ConsumerGroupHeartbeat',
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
  ),
  ConsumerGroupDescribe: api(69, 'ConsumerGroupDescribe', ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse),
  ListConfigResources: api(74, 'ListConfigResources', ListConfigResourcesRequest, ListConfigResourcesResponse),
  DescribeTopicPartitions: api(
    75,
    'DescribeTopicPartitions',
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
  ),
  ShareGroupHeartbeat: api(76, 'ShareGroupHeartbeat', ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse),
  ShareGroupDescribe: api(77, 'ShareGroupDescribe', ShareGroupDescribeRequest, ShareGroupDescribeResponse),
  ShareFetch: api(78, 'ShareFetch', ShareFetchRequest, ShareFetchResponse),
  ShareAcknowledge: api(79, 'ShareAcknowledge', ShareAcknowledgeRequest, ShareAcknowledgeResponse),
  AddRaftVoter: api(80, 'AddRaftVoter', AddRaftVoterRequest, AddRaftVoterResponse),
  RemoveRaftVoter: api(81, 'RemoveRaftVoter', RemoveRaftVoterRequest, RemoveRaftVoterResponse),
  InitializeShareGroupState: api(
    83,
    'InitializeShareGroupState',
    InitializeShareGroupStateRequest,
    InitializeShareGroupStateResponse,
  ),
  ReadShareGroupState: api(84, 'ReadShareGroupState', ReadShareGroupStateRequest, ReadShareGroupStateResponse),
  WriteShareGroupState: api(85, 'WriteShareGroupState', WriteShareGroupStateRequest, WriteShareGroupStateResponse),
  DeleteShareGroupState: api(86, 'DeleteShareGroupState', DeleteShareGroupStateRequest, DeleteShareGroupStateResponse),
  ReadShareGroupStateSummary: api(
    87,
    'ReadShareGroupStateSummary',
    ReadShareGroupStateSummaryRequest,
    ReadShareGroupStateSummaryResponse,
  ),
  DescribeShareGroupOffsets: api(
    90,
    'DescribeShareGroupOffsets',
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
  ),
  AlterShareGroupOffsets: api(
    91,
    'AlterShareGroupOffsets',
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsResponse,
  ),
  DeleteShareGroupOffsets: api(
    92,
    'DeleteShareGroupOffsets',
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse,
  ),
  UnregisterController: api(94, 'UnregisterController', UnregisterControllerRequest, UnregisterControllerResponse),
} as const

/** The APIs that Kafka lacks. Brokers send Replicate and Relay, and Rookery's clients and tools send the others. */
export const ownApis = {
  Replicate: api(ReplicateRequest.apiKey, 'Replicate', ReplicateRequest, ReplicateResponse),
  Relay: api(RelayRequest.apiKey, 'Relay', RelayRequest, RelayResponse),
  ListStrayLogs: api(ListStrayLogsRequest.apiKey, 'ListStrayLogs', ListStrayLogsRequest, ListStrayLogsResponse),
  ReadStrayLog: api(ReadStrayLogRequest.apiKey, 'ReadStrayLog', ReadStrayLogRequest, ReadStrayLogResponse),
  DiscardStrayLog: api(
    DiscardStrayLogRequest.apiKey,
    'DiscardStrayLog',
    DiscardStrayLogRequest,
    DiscardStrayLogResponse,
  ),
  ChangeJobs: api(ChangeJobsRequest.apiKey, 'ChangeJobs', ChangeJobsRequest, ChangeJobsResponse),
  ClearJobs: api(ClearJobsRequest.apiKey, 'ClearJobs', ClearJobsRequest, ClearJobsResponse),
} as const

const byKey = new Map<number, Api>(Object.values({ ...apis, ...ownApis }).map((each) => [each.key, each]))

/** Undefined for a key that isn't declared. */
export function apiByKey(key: number): Api | undefined {
  return byKey.get(key)
}

/** The API's name for logs: `Fetch`, or the number when it isn't declared. */
export function apiName(key: number): string {
  return byKey.get(key)?.name ?? String(key)
}

function api<Request extends ApiMessage, Response extends ApiMessage>(
  key: number,
  name: string,
  request: Request,
  response: Response,
): Api<Request, Response> {
  return { key, name, request, response }
}
