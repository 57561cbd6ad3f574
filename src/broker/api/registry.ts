import { fencedByPromotion } from './access/mirror-access.ts'
import type { ServedApi } from './api.ts'
import { createAcls, deleteAcls, describeAcls } from './handlers/acls.ts'
import { addOffsetsToTxn } from './handlers/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from './handlers/add-partitions-to-txn.ts'
import { addRaftVoter } from './handlers/add-raft-voter.ts'
import { alterConfigs } from './handlers/alter-configs.ts'
import { alterPartitionReassignments } from './handlers/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from './handlers/alter-replica-log-dirs.ts'
import { alterShareGroupOffsets } from './handlers/alter-share-group-offsets.ts'
import { apiVersions } from './handlers/api-versions.ts'
import { alterClientQuotas, describeClientQuotas } from './handlers/client-quotas.ts'
import { consumerGroupDescribe } from './handlers/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from './handlers/consumer-group-heartbeat.ts'
import { createPartitions } from './handlers/create-partitions.ts'
import { createTopics } from './handlers/create-topics.ts'
import {
  createDelegationToken,
  describeDelegationToken,
  expireDelegationToken,
  renewDelegationToken,
} from './handlers/delegation-tokens.ts'
import { deleteGroups } from './handlers/delete-groups.ts'
import { deleteRecords } from './handlers/delete-records.ts'
import { deleteShareGroupOffsets } from './handlers/delete-share-group-offsets.ts'
import { deleteTopics } from './handlers/delete-topics.ts'
import { describeCluster } from './handlers/describe-cluster.ts'
import { describeConfigs } from './handlers/describe-configs.ts'
import { describeGroups } from './handlers/describe-groups.ts'
import { describeLogDirs } from './handlers/describe-log-dirs.ts'
import { describeProducers } from './handlers/describe-producers.ts'
import { describeQuorum } from './handlers/describe-quorum.ts'
import { describeShareGroupOffsets } from './handlers/describe-share-group-offsets.ts'
import { describeTopicPartitions } from './handlers/describe-topic-partitions.ts'
import { describeTransactions } from './handlers/describe-transactions.ts'
import { electLeaders } from './handlers/elect-leaders.ts'
import { endTxn } from './handlers/end-txn.ts'
import { fetch } from './handlers/fetch.ts'
import { findCoordinator } from './handlers/find-coordinator.ts'
import { heartbeat } from './handlers/heartbeat.ts'
import { incrementalAlterConfigs } from './handlers/incremental-alter-configs.ts'
import { initProducerId } from './handlers/init-producer-id.ts'
import { jobChangeApis } from './handlers/job-changes.ts'
import { joinGroup } from './handlers/join-group.ts'
import { leaveGroup } from './handlers/leave-group.ts'
import { listConfigResources } from './handlers/list-config-resources.ts'
import { listGroups } from './handlers/list-groups.ts'
import { listOffsets } from './handlers/list-offsets.ts'
import { listPartitionReassignments } from './handlers/list-partition-reassignments.ts'
import { listTransactions } from './handlers/list-transactions.ts'
import { metadata } from './handlers/metadata.ts'
import { offsetCommit } from './handlers/offset-commit.ts'
import { offsetDelete } from './handlers/offset-delete.ts'
import { offsetFetch } from './handlers/offset-fetch.ts'
import { offsetForLeaderEpoch } from './handlers/offset-for-leader-epoch.ts'
import { produce } from './handlers/produce.ts'
import { relay } from './handlers/relay.ts'
import { removeRaftVoter } from './handlers/remove-raft-voter.ts'
import { replicate } from './handlers/replicate.ts'
import { saslAuthenticate, saslHandshake } from './handlers/sasl.ts'
import { alterUserScramCredentials, describeUserScramCredentials } from './handlers/scram-credentials.ts'
import { shareAcknowledge } from './handlers/share-acknowledge.ts'
import { shareFetch } from './handlers/share-fetch.ts'
import { shareGroupDescribe } from './handlers/share-group-describe.ts'
import { shareGroupHeartbeat } from './handlers/share-group-heartbeat.ts'
import { shareGroupStateApis } from './handlers/share-group-state.ts'
import { strayLogApis } from './handlers/stray-logs.ts'
import { syncGroup } from './handlers/sync-group.ts'
import { txnOffsetCommit } from './handlers/txn-offset-commit.ts'
import { unregisterBroker } from './handlers/unregister-broker.ts'
import { unregisterController } from './handlers/unregister-controller.ts'
import { updateFeatures } from './handlers/update-features.ts'
import { writeTxnMarkers } from './handlers/write-txn-markers.ts'

/** Every API that is served, by key. ApiVersions and the table in the manual come from this list. */
export const servedApis: readonly ServedApi[] = [
  produce,
  fetch,
  listOffsets,
  metadata,
  offsetCommit,
  offsetFetch,
  findCoordinator,
  joinGroup,
  heartbeat,
  leaveGroup,
  syncGroup,
  describeGroups,
  consumerGroupHeartbeat,
  consumerGroupDescribe,
  listGroups,
  apiVersions(() => servedApis),
  saslHandshake,
  saslAuthenticate,
  createTopics,
  createPartitions,
  deleteTopics,
  deleteRecords,
  initProducerId,
  describeConfigs,
  describeAcls,
  createAcls,
  deleteAcls,
  describeClientQuotas,
  alterClientQuotas,
  describeUserScramCredentials,
  alterUserScramCredentials,
  createDelegationToken,
  renewDelegationToken,
  expireDelegationToken,
  describeDelegationToken,
  alterConfigs,
  incrementalAlterConfigs,
  describeCluster,
  offsetForLeaderEpoch,
  describeLogDirs,
  deleteGroups,
  offsetDelete,
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
  describeShareGroupOffsets,
  shareGroupDescribe,
  shareGroupHeartbeat,
  describeQuorum,
  describeProducers,
  listConfigResources,
  describeTopicPartitions,
  shareFetch,
  shareAcknowledge,
  ...shareGroupStateApis,
  addRaftVoter,
  alterPartitionReassignments,
  alterReplicaLogDirs,
  electLeaders,
  listPartitionReassignments,
  removeRaftVoter,
  unregisterBroker,
  unregisterController,
  updateFeatures,
  txnOffsetCommit,
  addPartitionsToTxn,
  addOffsetsToTxn,
  endTxn,
  writeTxnMarkers,
  describeTransactions,
  listTransactions,
]
  .map(fencedByPromotion)
  .sort((left, right) => left.api.key - right.api.key)

/** The APIs of a node: those of `servedApis`, and the unlisted ones that are Rookery's own. */
export const nodeApis: readonly ServedApi[] = [...servedApis, replicate, relay, ...strayLogApis, ...jobChangeApis]
