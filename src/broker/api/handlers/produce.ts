import { isInternalTopic } from '../../../foundation/config/index.ts'
import {
  apis,
  ErrorCode,
  isTransactionalBatch,
  type MessageInput,
  type ProduceRequest,
  type ProduceResponse,
} from '../../../foundation/protocol/index.ts'
import { type AppendOutcome, addingProduceVersion, type TopicBatches } from '../../replication/index.ts'
import { schedulesPastDeny } from '../access/indirect-writes.ts'
import { type DataContext, defineApi, type Reply } from '../api.ts'
import { errorCodeOf, type Refusal } from '../errors.ts'
import { heapClientOf } from '../limits/heap-client.ts'
import { charge, quotaOf } from '../quotas/throttling.ts'
import { LeaderHints } from '../routing/endpoints.ts'

/**
 * Produce, 3 to 13; advertised from 0, since older librdkafka compresses nothing when 0 isn't in the range. 0 to 2 close the
 * connection, as in Kafka.
 *
 *   5  log start offset        8  which records are at fault, with a message
 *   7  zstd                    9  flexible         10  the current leader (KIP-951)
 *  11  TRANSACTION_ABORTABLE  12  adds the partition to the transaction (KIP-890)     13  topics by id
 *
 * Trips clients: acks=0 has no response, and an error closes the connection so that the client notices. Errors are per
 * partition: the others are appended. Produce never creates a topic. Internal topics are refused but for Kafka's own tools.
 * A transactional batch without a transactional id fails its whole request with TRANSACTIONAL_ID_AUTHORIZATION_FAILED.
 * A client that floods the broker's memory with new producers gets NOT_ENOUGH_REPLICAS for their first batches.
 *
 * Rookery adds the tagged field `expectedEndOffset` from version 9 on. If the log ends elsewhere, the partition gets
 * OFFSET_OUT_OF_RANGE with the log's end in `baseOffset`. With the tagged field `mirrorSource` the records are batches of
 * another cluster, which keep their offsets. They need AlterConfigs on the topic too, since they can hold markers.
 */
export const produce = defineApi({
  api: apis.Produce,
  versions: { min: 3, max: 13, advertisedMin: 0 },
  access: {
    list: { kind: 'topic', requestFields: ['topicData'], responseField: 'responses', idsFromVersion: 13 },
    each: 'write',
    transactionalId: 'write',
  },
  brief: true,
  overlaps: true, // appends keep their order, and one sync covers all that wait
  handle(request, context: DataContext) {
    const { acks } = request
    const quota = quotaOf('produce', context)
    if (quota !== undefined) charge(quota, context.requestBytes, context)
    if (request.transactionalId === null && holdsTransaction(request)) {
      if (acks === 0)
        return { close: 'Produce with acks=0 was rejected: a transactional batch needs a transactional id' }
      return { body: errorResponse(request, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED) }
    }
    if (acks !== 0 && acks !== 1 && acks !== -1) {
      return { body: invalidAcks(request, context) }
    }
    return responseOf(request, acks, context)
  },
  errorResponse: errorResponse,
})

type PartitionResponse = MessageInput<typeof ProduceResponse>['responses'][number]['partitionResponses'][number]

function responseOf(
  request: ProduceRequest,
  acks: 0 | 1 | -1,
  context: DataContext,
): Promise<Reply<MessageInput<typeof ProduceResponse>>> {
  const { clientId, apiVersion, services } = context
  const topics = request.topicData.map((topic): TopicBatches | Refused => {
    const name = topicNameOf(topic, context)
    if (name === undefined) return refuseUnknownId(topic, context)
    if (isInternalTopic(name) && clientId !== '__admin_client') return { ok: false, reason: 'internal-topic' }
    if (isForbidden(name, topic, context)) return { ok: false, reason: 'topic-authorization-failed' }
    return { topic: name, batches: apiVersion >= 13 ? markedBatches(topic, context) : topic.partitionData }
  })
  const appended = services.replicas.appendAll({
    topics: topics.filter((topic) => 'batches' in topic),
    requiredAcks: acks,
    timeoutMs: Math.max(0, request.timeoutMs),
    origin: 'client',
    produceVersion: apiVersion,
    transactionalId: request.transactionalId ?? undefined,
    client: heapClientOf(context),
    account: context.connection.loop,
  })
  return appended.then((outcomes) => replyOf(request, topics, outcomes, context))
}

function replyOf(
  { acks, topicData }: ProduceRequest,
  topics: readonly (TopicBatches | Refused)[],
  outcomes: readonly AppendOutcome[],
  context: DataContext,
): Reply<MessageInput<typeof ProduceResponse>> {
  const { apiVersion } = context
  const hints = new LeaderHints(context)
  const responses: MessageInput<typeof ProduceResponse>['responses'][number][] = []
  let next = 0
  for (let t = 0; t < topics.length; t++) {
    const { name, topicId, partitionData } = topicData[t]!
    const topic = topics[t]!
    const partitionResponses: PartitionResponse[] = []
    for (const { index } of partitionData) {
      const outcome = 'batches' in topic ? outcomes[next++]! : topic
      if (acks !== 0) {
        partitionResponses.push(
          partitionResponse('topic' in topic ? topic.topic : name, index, outcome, hints, apiVersion),
        )
      } else if (!outcome.ok) return { close: `Produce with acks=0 was rejected: ${outcome.reason}` }
    }
    if (partitionResponses.length > 0) responses.push({ name, topicId, partitionResponses })
  }
  if (acks === 0) return 'none'
  return { body: apiVersion >= 10 ? { responses, nodeEndpoints: hints.nodeEndpoints } : { responses } }
}

/** The replicas never see these batches, so they cannot keep the next ones from overtaking. */
function refuseUnknownId(
  { topicId, partitionData }: ProduceRequest['topicData'][number],
  context: DataContext,
): Refused {
  const client = heapClientOf(context)
  for (const { index: partition, records } of partitionData)
    context.services.batchesOfUnknownIds.onRefused({ topic: topicId, partition, records, client })
  return { ok: false, reason: 'unknown-topic-id' }
}

/** Marks the batches that follow such a refused one. Only the log knows whether another leader has taken that one since. */
function markedBatches(
  { topicId, partitionData }: ProduceRequest['topicData'][number],
  context: DataContext,
): TopicBatches['batches'] {
  const { batchesOfUnknownIds: refused } = context.services
  if (refused.isEmpty) return partitionData
  const client = heapClientOf(context)
  return partitionData.map((batch) =>
    refused.mustWait({ topic: topicId, partition: batch.index, records: batch.records, client })
      ? { ...batch, followsRefused: true }
      : batch,
  )
}

/** Undefined if the request names the topic by an unknown id. */
function topicNameOf(
  { name, topicId }: Omit<ProduceRequest['topicData'][number], 'partitionData'>,
  { apiVersion, services }: DataContext,
): string | undefined {
  return apiVersion >= 13 ? services.coordination.image.topics.byId(topicId)?.name : name
}

/** True if Write on the topics is not enough for some part of the request. */
export function needsMoreThanWrite({ topicData }: ProduceRequest, context: DataContext): boolean {
  return topicData.some((topic) => isForbidden(topicNameOf(topic, context) ?? '', topic, context))
}

function isForbidden(name: string, topic: ProduceRequest['topicData'][number], context: DataContext): boolean {
  if (schedulesPastDeny(name, context)) return true
  const isCopy = topic.partitionData.some(({ mirrorSource }) => mirrorSource !== null)
  return isCopy && !context.permissions.authorize('alterConfigs', 'topic', name)
}

function holdsTransaction({ topicData }: ProduceRequest): boolean {
  return topicData.some(({ partitionData }) =>
    partitionData.some(
      ({ records, mirrorSource }) => mirrorSource === null && records !== null && isTransactionalBatch(records),
    ),
  )
}

/** An unknown partition takes precedence over invalid acks. */
function invalidAcks(request: ProduceRequest, context: DataContext): MessageInput<typeof ProduceResponse> {
  const { topics } = context.services.coordination.image
  const responses = request.topicData.map(({ name, topicId, partitionData }) => ({
    name,
    topicId,
    partitionResponses: partitionData.map(({ index }) => {
      const topic = topicNameOf({ name, topicId }, context)
      if (topic === undefined) return refusedPartition(index, ErrorCode.UNKNOWN_TOPIC_ID)
      const isThere = topics.byName(topic)?.partitions[index] !== undefined
      const { INVALID_REQUIRED_ACKS, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode
      return refusedPartition(index, isThere ? INVALID_REQUIRED_ACKS : UNKNOWN_TOPIC_OR_PARTITION)
    }),
  }))
  return { responses }
}

type Refused = {
  readonly ok: false
  readonly reason: 'internal-topic' | 'unknown-topic-id' | 'topic-authorization-failed'
  readonly message?: undefined
}

function partitionResponse(
  topic: string,
  index: number,
  outcome: AppendOutcome | Refused,
  hints: LeaderHints,
  apiVersion: number,
): PartitionResponse {
  if (outcome.ok) {
    const { baseOffset, logAppendTimeMs, logStartOffset } = outcome
    return { index, errorCode: ErrorCode.NONE, baseOffset, logAppendTimeMs, logStartOffset }
  }
  if (outcome.reason === 'internal-topic') return refusedPartition(index, ErrorCode.INVALID_TOPIC_EXCEPTION)
  const errorCode = errorCodeOf(reasonFor(apiVersion, outcome.reason))
  const currentLeader =
    apiVersion >= 10 && errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER ? hints.leaderOf(topic, index) : undefined
  return {
    ...refusedPartition(index, errorCode),
    ...('logStartOffset' in outcome && tellsLogStart(outcome.reason) ? { logStartOffset: outcome.logStartOffset } : {}),
    ...('logEndOffset' in outcome ? { baseOffset: outcome.logEndOffset } : {}),
    errorMessage: outcome.message ?? null,
    ...('recordErrors' in outcome && outcome.recordErrors !== undefined
      ? {
          recordErrors: outcome.recordErrors.map(({ batchIndex, message }) => ({
            batchIndex,
            batchIndexErrorMessage: message,
          })),
        }
      : {}),
    ...(currentLeader === undefined ? {} : { currentLeader }),
  }
}

/** Replaces a reason that a client of this version doesn't expect from Produce with one that it handles in the right way. */
function reasonFor(apiVersion: number, reason: Refusal): Refusal {
  switch (reason) {
    case 'storage-error':
      return apiVersion <= 3 ? 'not-leader-or-follower' : reason
    case 'not-coordinator':
    case 'coordinator-not-available':
    case 'coordinator-load-in-progress':
      return 'not-enough-replicas'
    case 'concurrent-transactions':
      return apiVersion < addingProduceVersion ? 'not-enough-replicas' : reason
    case 'transaction-abortable':
      return apiVersion <= 10 ? 'invalid-txn-state' : reason
    case 'producer-fenced':
      return 'invalid-producer-epoch'
    default:
      return reason
  }
}

const unseen: ReadonlySet<string> = new Set<Refusal>([
  'not-one-batch',
  'corrupt-message',
  'message-too-large',
  'record-list-too-large',
  'unsupported-compression-type',
])

/** Refusals carry the log start offset, except for batches that Kafka rejects before they reach the log. */
function tellsLogStart(reason: string): boolean {
  return !unseen.has(reason)
}

function refusedPartition(index: number, errorCode: ErrorCode): PartitionResponse {
  return { index, errorCode, baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 }
}

function errorResponse(request: ProduceRequest, errorCode: ErrorCode): MessageInput<typeof ProduceResponse> {
  const responses = request.topicData.map(({ name, topicId, partitionData }) => ({
    name,
    topicId,
    partitionResponses: partitionData.map(({ index }) => refusedPartition(index, errorCode)),
  }))
  return { responses }
}
