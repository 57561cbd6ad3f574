/**
 * client: the engine of `rookery/client`, the queue, the command and the console. It works with any Kafka cluster.
 *
 *   cluster.ts     `Cluster` holds the connections and retries; the producer and the consumers use it
 *                  first-response.ts asks a second broker when one is silent; known-topics.ts caches the metadata
 *                  cluster-view.ts asks for metadata: metadata-brokers.ts chooses the broker, and broker-views.ts compares all
 *                  awake-time.ts and silence.ts keep blocking, quotas and slow links out of the timeouts
 *                  request-limits.ts says when a change needs several requests
 *   connect-options.ts, option-checks.ts, client-error.ts   options and errors of `rookery/client` and the queue
 *   admin/         functions that describe or change a cluster, one subject a file. Their results are the JSON that
 *                  `rookery ... --json` prints and the console's pages read
 *   producer/      the producer and its transactions, with a face of its own
 *   consumer/      fetching, and the consumer of consumer groups; fetcher.ts and group-reader.ts adapt it for the tools
 *   share/         the consumer of share groups, with a face of its own
 *
 * It imports no broker code, so that a command that only talks to a cluster starts fast.
 */

export { requireOperation, seesAllGroups } from './admin/authorized.ts'
export { findBrokerConditions, type ReportedCondition } from './admin/broker-conditions.ts'
export {
  type ChangeWarning,
  offlinePartitions,
  reassignmentWarnings,
  settingsWarnings,
} from './admin/change-warnings.ts'
export {
  askQuorum,
  type ClusterDescription,
  describeCluster,
  describeHealth,
  describeQuorum,
  downNodesText,
  findDownNodes,
  findFullNodes,
  findNodesWithoutVote,
  missingVoteText,
  type NodeDescription,
  type QuorumDescription,
  type QuorumMember,
  registeredBrokers,
} from './admin/cluster-description.ts'
export { type ClusterLoad, describeLoad } from './admin/cluster-load.ts'
export {
  alterConfigs,
  alterTopicSettings,
  type ConfigChange,
  type ConfigEntry,
  type ConfigEntrySource,
  type ConfigResource,
  describeConfigs,
  describeTopicSettings,
  groupsWithConfigs,
  readBrokerSettings,
  type TopicResult,
  titleOf,
  topicsPerRequest,
} from './admin/configs.ts'
export { alterConfigsUnlessOpeningCopy } from './admin/copy-settings.ts'
export { deleteRecords } from './admin/delete-records.ts'
export {
  diskAdvice,
  diskSpaceOf,
  findIncompletePartitions,
  quorumAdvice,
  takesWrites,
} from './admin/diagnosis.ts'
export { featuresOf, highestKnownLevel, listFeatures, upgradeFeature } from './admin/features.ts'
export { type GroupLag, groupLags, lagProblemsOf, listGroupLags, summarizeGroups } from './admin/group-lags.ts'
export type { CommittedOffset, GroupListing } from './admin/groups.ts'
export {
  allPartitionsOf,
  deleteGroup,
  describeGroup,
  describeOffsets,
  fetchCommitted,
  fetchCommittedOfMany,
  type GroupDescription,
  type GroupOffset,
  listAllGroups,
  listGroups,
} from './admin/groups.ts'
export {
  describeProducers,
  endHanging,
  findHanging,
  type HangingTransaction,
  type OpenTransaction,
  openTransactions,
} from './admin/hanging-transactions.ts'
export { findOverloadedLeader, overloadedLeaderAdvice, overloadedLeaderText } from './admin/leader-spread.ts'
export { describeLogDirs, type LogDir } from './admin/log-dirs.ts'
export { planImport } from './admin/offset-import.ts'
export {
  applyReset,
  checkResetEnds,
  type OffsetReset,
  parseResetTarget,
  planCopy,
  planReset,
  shiftedReset,
} from './admin/offset-reset.ts'
export { addVoter, removeVoter, unregisterController } from './admin/quorum-voters.ts'
export { alterQuotas, type EntityQuotas, listQuotas, type QuotaEntity } from './admin/quotas.ts'
export {
  alterReassignments,
  electLeaders,
  findUnderReplicated,
  listReassignments,
  type OngoingReassignment,
  type PartitionOutcome,
  type Placement,
  type ReassignmentChange,
} from './admin/reassignments.ts'
export { moveToDirectories, notInDirectories, type ReplicaDirectory } from './admin/replica-directories.ts'
export { copiedBytes, type ReplicaSizes, replicaSizes, sizesForListing, totalBytes } from './admin/replica-sizes.ts'
export { describeRescue, findRescueWarnings } from './admin/rescue.ts'
export { findRetentionHolders } from './admin/retention-holders.ts'
export { alterShareOffsets, fetchShareOffsets, type ShareOffset } from './admin/share-offsets.ts'
export { describeTiering, type TieringDescription } from './admin/tiering.ts'
export { groupsOfTopic, listedShareGroupsOf, rememberedGroupsOf, shareGroupsOf } from './admin/topic-groups.ts'
export { readersOf } from './admin/topic-readers.ts'
export {
  createPartitions,
  createTopics,
  deleteTopics,
  describeTopic,
  matchingTopics,
  type TopicDescription,
  type TopicOutcome,
  topicMatcher,
} from './admin/topics.ts'
export {
  describeTransaction,
  fenceProducer,
  listTransactions,
  summarizeOpenTransactions,
  type TransactionDescription,
} from './admin/transactions.ts'
export {
  type Cause,
  causesOf,
  downVoterCause,
  type Fault,
  offlineTopics,
  type UnhealthyPartition,
  unreadableAdvice,
} from './admin/trouble.ts'
export { deleteCredential, deleteUser, listUsers, type ScramName, type ScramUser, setPassword } from './admin/users.ts'
export { findWaits, type Wait, type WaitingPartition } from './admin/waiting-partitions.ts'
export { backoffLimits, backoffMs } from './backoff.ts'
export { ClientError, clientErrorOf, closedError, describeForPrograms, refusalOf } from './client-error.ts'
export {
  type Address,
  Cluster,
  type ClusterOptions,
  parseBootstrapServers,
  type TopicMetadata,
} from './cluster.ts'
export { appendIfEndsAt } from './conditional-append.ts'
export {
  checkNodeVersion,
  connectCluster,
  connectProblems,
  defaultTimeoutMs,
} from './connect-options.ts'
export { BrokerConnection, clientSoftware } from './connection.ts'
export { batchesOf, type FetchedRecord, slicesOf } from './consumer/batches.ts'
export { statusOf } from './consumer-status.ts'
export { deadLetterOf, deadLetterTopicOf, type Failure, failureOf, type Letter, withoutCopy } from './dead-letter.ts'
export {
  advertisedErrorText,
  advisedErrorText,
  ClusterUnreachableError,
  connectionErrorText,
  expectNoError,
  isMissingApi,
  isPermissionError,
  RequestRefusedError,
  UnconfirmedViewError,
  UnknownBrokerError,
  UnknownTopicError,
} from './errors.ts'
export { fetchRaw, type RawPartition } from './fetch-request.ts'
export type { RawPosition } from './fetch-session.ts'
export { Fetcher, type FetcherHandlers } from './fetcher.ts'
export { GroupReader } from './group-reader.ts'
export { type StartOptions, startsOf } from './group-starts.ts'
export { handlerChannel, inPresentContext } from './handler-calls.ts'
export type { DescribedMember } from './membership.ts'
export { describeMembership, isShareGroup } from './membership.ts'
export { type Commit, commitOffsets } from './offset-commit.ts'
export {
  byTopicAndPartition,
  earliest,
  groupByLeader,
  groupByTopic,
  latest,
  listOffsets,
  type OffsetResult,
  tryListOffsets,
} from './offsets.ts'
export {
  check,
  integerProblems,
  isName,
  problemsText,
  requireValid,
  retryProblems,
  unknownNames,
} from './option-checks.ts'
export {
  knownOrCreated,
  type OutgoingRecord,
  Producer,
  partitionOfKey,
  TopicWriter,
  Transactor,
  wrappedPartition,
} from './producer/index.ts'
export {
  deadLetterPrefix,
  deadLetterTopicKey,
  ensureScheduleTopic,
  ensureTopic,
  groupSettingsOf,
  scheduleTargetProblem,
} from './queue-topics.ts'
export { badField, headerTexts, type RecordJson, recordContentOf, recordJson } from './record-json.ts'
export { idsPerRequest, maxChangesPerRequest } from './request-limits.ts'
export { isConnectionError } from './retry-state.ts'
export { SecurityError } from './security-errors.ts'
export {
  beyondEndText,
  type From,
  type Froms,
  fromOf,
  missingPartition,
  missingText,
  parseFrom,
  parseFroms,
  type Range,
  rangesFromEnd,
  startingOffsets,
  startingOffsetsEach,
} from './starting-offsets.ts'
export { tailReader } from './tail-reader.ts'
export { noFence, type WriteFence } from './write-fence.ts'
