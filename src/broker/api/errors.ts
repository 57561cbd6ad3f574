import {
  type AlterConfigResult,
  type AlterCredentialResult,
  type ChangeVotersResult,
  CoordinationError,
  type CreatePartitionsResult,
  type CreateTopicRefusal,
  type DeleteTopicResult,
  type ElectLeaderResult,
  type ReassignmentResult,
  type UnregisterBrokerResult,
  type UnregisterControllerResult,
  type UpdateFeaturesResult,
} from '../../control-plane/coordination/index.ts'
import { ErrorCode, errorByCode } from '../../foundation/protocol/index.ts'
import type {
  ConsumerHeartbeatRefusal,
  CoordinatorRefusal,
  DeleteGroupResponse,
  JoinRefusal,
  OffsetCommitResponse,
  OffsetDeleteResponse,
  ShareRefusal,
} from '../coordinators/group/index.ts'
import type { AppendOutcome, DeleteRecordsOutcome, FetchSessionRefusal, ReplicaRefusal } from '../replication/index.ts'

type ReasonOf<Outcome> = Outcome extends { readonly ok: false; readonly reason: infer Reason } ? Reason : never
/** Why a service did not do what was asked. */
export type Refusal =
  | ReasonOf<AppendOutcome>
  | ReplicaRefusal
  | FetchSessionRefusal
  | ReasonOf<DeleteRecordsOutcome>
  | CreateTopicRefusal
  | ReasonOf<DeleteTopicResult>
  | ReasonOf<CreatePartitionsResult>
  | ReasonOf<AlterConfigResult>
  | ReasonOf<AlterCredentialResult>
  | ReasonOf<ElectLeaderResult>
  | ReasonOf<ReassignmentResult>
  | ReasonOf<UpdateFeaturesResult>
  | ReasonOf<UnregisterBrokerResult>
  | ReasonOf<UnregisterControllerResult>
  | ReasonOf<ChangeVotersResult>
  | CoordinatorRefusal
  | JoinRefusal
  | ShareRefusal
  | ConsumerHeartbeatRefusal
  | ReasonOf<OffsetCommitResponse>
  | NonNullable<DeleteGroupResponse['reason']>
  | ReasonOf<OffsetDeleteResponse>
  | 'group-subscribed-to-topic'
  | 'offset-metadata-too-large'
  | 'invalid-transaction-timeout'

/** The only map from outcomes to error codes. Codes that depend on the API version are handled in the API's file. */
const codes: Readonly<Record<Refusal, ErrorCode>> = {
  'corrupt-message': ErrorCode.CORRUPT_MESSAGE,
  'not-one-batch': ErrorCode.INVALID_RECORD,
  'invalid-record': ErrorCode.INVALID_RECORD,
  'message-too-large': ErrorCode.MESSAGE_TOO_LARGE,
  'record-list-too-large': ErrorCode.RECORD_LIST_TOO_LARGE,
  'invalid-timestamp': ErrorCode.INVALID_TIMESTAMP,
  'unsupported-compression-type': ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
  'out-of-order-sequence': ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  'invalid-producer-epoch': ErrorCode.INVALID_PRODUCER_EPOCH,
  'invalid-transaction-timeout': ErrorCode.INVALID_TRANSACTION_TIMEOUT,
  'invalid-txn-state': ErrorCode.INVALID_TXN_STATE,
  'transaction-coordinator-fenced': ErrorCode.TRANSACTION_COORDINATOR_FENCED,
  'concurrent-transactions': ErrorCode.CONCURRENT_TRANSACTIONS,
  'invalid-producer-id-mapping': ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  'producer-fenced': ErrorCode.PRODUCER_FENCED,
  'transaction-abortable': ErrorCode.TRANSACTION_ABORTABLE,
  'transactional-id-authorization-failed': ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  'unexpected-end-offset': ErrorCode.OFFSET_OUT_OF_RANGE,
  'topic-promoting': ErrorCode.NOT_ENOUGH_REPLICAS,
  'too-many-producers': ErrorCode.NOT_ENOUGH_REPLICAS,
  'schemas-unavailable': ErrorCode.NOT_ENOUGH_REPLICAS, // every producer retries it
  'fenced-leader-epoch': ErrorCode.FENCED_LEADER_EPOCH,
  'unknown-leader-epoch': ErrorCode.UNKNOWN_LEADER_EPOCH,
  'unknown-topic-or-partition': ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  'inconsistent-topic-id': ErrorCode.INCONSISTENT_TOPIC_ID,
  'not-leader-or-follower': ErrorCode.NOT_LEADER_OR_FOLLOWER,
  'storage-error': ErrorCode.KAFKA_STORAGE_ERROR,
  'offset-out-of-range': ErrorCode.OFFSET_OUT_OF_RANGE,
  'ineligible-replica': ErrorCode.INELIGIBLE_REPLICA,
  'offset-moved-to-tiered-storage': ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE,
  'offset-not-available': ErrorCode.OFFSET_NOT_AVAILABLE,
  'unsupported-version': ErrorCode.UNSUPPORTED_VERSION,
  'fetch-session-id-not-found': ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
  'invalid-fetch-session-epoch': ErrorCode.INVALID_FETCH_SESSION_EPOCH,
  'fetch-session-topic-id-error': ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
  'not-enough-replicas': ErrorCode.NOT_ENOUGH_REPLICAS,
  'not-enough-replicas-after-append': ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  'request-timed-out': ErrorCode.REQUEST_TIMED_OUT,
  'topic-exists': ErrorCode.TOPIC_ALREADY_EXISTS,
  'invalid-topic': ErrorCode.INVALID_TOPIC_EXCEPTION,
  'invalid-partitions': ErrorCode.INVALID_PARTITIONS,
  'invalid-replication-factor': ErrorCode.INVALID_REPLICATION_FACTOR,
  'invalid-replica-assignment': ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  'invalid-config': ErrorCode.INVALID_CONFIG,
  'invalid-request': ErrorCode.INVALID_REQUEST,
  'unknown-topic': ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  'unknown-topic-id': ErrorCode.UNKNOWN_TOPIC_ID,
  'topic-deletion-disabled': ErrorCode.TOPIC_DELETION_DISABLED,
  'policy-violation': ErrorCode.POLICY_VIOLATION,
  'unknown-partition': ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  'election-not-needed': ErrorCode.ELECTION_NOT_NEEDED,
  'preferred-leader-not-available': ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
  'eligible-leaders-not-available': ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
  'no-reassignment-in-progress': ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
  'invalid-update-version': ErrorCode.INVALID_UPDATE_VERSION,
  'topic-authorization-failed': ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  'broker-not-registered': ErrorCode.BROKER_ID_NOT_REGISTERED,
  'controller-not-registered': ErrorCode.CONTROLLER_ID_NOT_REGISTERED,
  'unsupported-sasl-mechanism': ErrorCode.UNSUPPORTED_SASL_MECHANISM,
  'unacceptable-credential': ErrorCode.UNACCEPTABLE_CREDENTIAL,
  'duplicate-resource': ErrorCode.DUPLICATE_RESOURCE,
  'resource-not-found': ErrorCode.RESOURCE_NOT_FOUND,
  busy: ErrorCode.REQUEST_TIMED_OUT,
  timeout: ErrorCode.REQUEST_TIMED_OUT,
  'duplicate-voter': ErrorCode.DUPLICATE_VOTER,
  'voter-not-found': ErrorCode.VOTER_NOT_FOUND,
  'last-voter': ErrorCode.INVALID_REQUEST,
  'too-many': ErrorCode.INVALID_REQUEST,
  'no-transport': ErrorCode.UNSUPPORTED_VERSION,
  'too-few-heard': ErrorCode.INVALID_REQUEST,
  'not-coordinator': ErrorCode.NOT_COORDINATOR,
  'coordinator-load-in-progress': ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  'coordinator-not-available': ErrorCode.COORDINATOR_NOT_AVAILABLE,
  'unknown-member-id': ErrorCode.UNKNOWN_MEMBER_ID,
  'illegal-generation': ErrorCode.ILLEGAL_GENERATION,
  'rebalance-in-progress': ErrorCode.REBALANCE_IN_PROGRESS,
  'inconsistent-group-protocol': ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
  'fenced-instance-id': ErrorCode.FENCED_INSTANCE_ID,
  'unreleased-instance-id': ErrorCode.UNRELEASED_INSTANCE_ID,
  'stale-member-epoch': ErrorCode.STALE_MEMBER_EPOCH,
  'unsupported-assignor': ErrorCode.UNSUPPORTED_ASSIGNOR,
  'invalid-regular-expression': ErrorCode.INVALID_REGULAR_EXPRESSION,
  'invalid-group-id': ErrorCode.INVALID_GROUP_ID,
  'invalid-session-timeout': ErrorCode.INVALID_SESSION_TIMEOUT,
  'member-id-required': ErrorCode.MEMBER_ID_REQUIRED,
  'group-max-size-reached': ErrorCode.GROUP_MAX_SIZE_REACHED,
  'group-id-not-found': ErrorCode.GROUP_ID_NOT_FOUND,
  'fenced-member-epoch': ErrorCode.FENCED_MEMBER_EPOCH,
  'non-empty-group': ErrorCode.NON_EMPTY_GROUP,
  'group-subscribed-to-topic': ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC,
  'offset-metadata-too-large': ErrorCode.OFFSET_METADATA_TOO_LARGE,
  'unknown-server-error': ErrorCode.UNKNOWN_SERVER_ERROR,
}

export function errorCodeOf(refusal: Refusal): ErrorCode {
  return codes[refusal]
}

/** The code for a response of the transaction coordinator. API versions from before KIP-588 do not know PRODUCER_FENCED. */
export function transactionErrorCode(
  result: { readonly ok: true } | { readonly ok: false; readonly reason: Refusal },
  knowsFenced: boolean,
): ErrorCode {
  if (result.ok) return ErrorCode.NONE
  return result.reason === 'producer-fenced' && !knowsFenced ? ErrorCode.INVALID_PRODUCER_EPOCH : codes[result.reason]
}

/** The error code for an exception. */
export function errorCodeOfThrown(error: unknown): ErrorCode {
  // No controller answered in time: the same request may succeed later, and may also have been carried out.
  return error instanceof CoordinationError ? ErrorCode.REQUEST_TIMED_OUT : ErrorCode.UNKNOWN_SERVER_ERROR
}

/** A sentence for a response that has room for one. */
export function errorMessageOf(errorCode: ErrorCode): string | null {
  return errorCode === ErrorCode.NONE ? null : (errorByCode(errorCode)?.message ?? null)
}

/** An error code with its standard message, as the two fields of a response. */
export function errorFieldsOf(errorCode: ErrorCode): { errorCode: ErrorCode; errorMessage: string | null } {
  return { errorCode, errorMessage: errorMessageOf(errorCode) }
}

/** The outcome of a change, as the two fields of a response. */
export function outcomeFieldsOf(
  result: { readonly ok: true } | { readonly ok: false; readonly reason: Refusal; readonly message: string },
): { errorCode: ErrorCode; errorMessage: string | null } {
  return result.ok ? errorFieldsOf(ErrorCode.NONE) : { errorCode: codes[result.reason], errorMessage: result.message }
}
