import type { Reply, RequestContext, ServedApi } from '../broker/api/index.ts'
import { type Fields, joinResponses, type Split, type TopicNames, topicOf } from '../broker/api/index.ts'
import { type Uuid, zeroUuid } from '../foundation/base/index.ts'
import {
  type ApiMessage,
  decodeElement,
  type EncodedElement,
  ErrorCode,
  type ErrorName,
  errorName,
  type MessageInput,
  MetadataResponse,
} from '../foundation/protocol/index.ts'

/** An injected error and the part of the request it affects. `topic` limits it to one topic. */
export interface InjectedError {
  readonly part: Fields
  readonly errorCode: ErrorCode
  readonly topic: string | undefined
  /** Inserts the error into the real response. Undefined if the part gets a separate response. */
  readonly put: PutError | undefined
}

type PutError = (body: Fields, error: InjectedError, context: RequestContext, topicName: TopicNames) => Fields

/** The error for a part of a request, and what of the request is still carried out; undefined for nothing. */
export function injectedError(
  api: string,
  { part, rest }: Split,
  errorCode: ErrorCode,
  topic: string | undefined,
  apiVersion: number,
): { readonly error: InjectedError; readonly rest: Fields | undefined } {
  const put = putterOf(api, errorCode, topic, apiVersion)
  const error = { part, errorCode, topic, put }
  if (put === undefined) return { error, rest }
  const whole = rest === undefined ? part : joined(part, rest)
  return { error, rest: api === 'Fetch' || api === 'ShareFetch' ? { ...whole, maxWaitMs: 0 } : whole }
}

/**
 * Some read-only APIs need a complete response despite an error: the broker list, the fetch session, or a group's other
 * topics. They are carried out, and the error is put into their response.
 */
function putterOf(
  api: string,
  errorCode: ErrorCode,
  topic: string | undefined,
  apiVersion: number,
): PutError | undefined {
  switch (api) {
    case 'Fetch':
      return sessionErrors.has(errorCode) && apiVersion >= 7 ? undefined : fetchResponse
    case 'ShareFetch':
    case 'ShareAcknowledge':
      return shareRequestErrors.has(errorCode) ? undefined : setByHandler
    case 'OffsetFetch':
      return topic === undefined ? undefined : offsetFetchResponse
    case 'Metadata':
      return metadataResponse
    case 'DescribeTopicPartitions':
      return topicListResponse
    default:
      return undefined
  }
}

/** Top-level errors of ShareFetch and ShareAcknowledge. Clients expect all others on the partitions. */
const shareRequestErrors: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.SHARE_SESSION_NOT_FOUND,
  ErrorCode.INVALID_SHARE_SESSION_EPOCH,
  ErrorCode.SHARE_SESSION_LIMIT_REACHED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.UNSUPPORTED_VERSION,
])

/** A share session must advance, while the failed topics neither give nor take records. Only the handler can do that. */
const setByHandler: PutError = (body) => body

/** The context that tells the handler about the errors that it has to set. */
export function contextWithErrors(context: RequestContext, errors: readonly InjectedError[]): RequestContext {
  const own = errors.filter(({ put }) => put === setByHandler)
  if (own.length === 0) return context
  const injectedError = (name: string) => {
    const error = own.find(({ topic = name }) => topic === name)
    return error && (errorName(error.errorCode) as ErrorName)
  }
  return { ...context, injectedError }
}

/** Rejoins a split request. Both parts have all its fields, and each has a share of one list. */
function joined(part: Fields, rest: Fields): Fields {
  const whole: Record<string, unknown> = { ...rest }
  for (const [field, value] of Object.entries(part)) {
    const other = rest[field]
    if (value !== other && Array.isArray(value) && Array.isArray(other)) whole[field] = [...value, ...other]
  }
  return whole
}

/** Merges the injected errors into `reply`, which is undefined if no part of the request was handled. */
export function respondWithErrors(
  reply: Reply<MessageInput<ApiMessage>> | undefined,
  errors: readonly InjectedError[],
  served: ServedApi,
  context: RequestContext,
  topicName: TopicNames,
): Reply<MessageInput<ApiMessage>> {
  if (reply !== undefined && (reply === 'none' || 'close' in reply)) return reply
  const { name } = served.api
  const responses: Fields[] = reply === undefined ? [] : [reply.body]
  for (const error of errors) {
    const { put, part, errorCode } = error
    if (put !== undefined) responses[0] = put(responses[0]!, error, context, topicName)
    else responses.push(partResponse(name, error) ?? served.errorResponse(part as never, errorCode, context.apiVersion))
  }
  const body = joinResponses(served, responses)
  return reply === undefined ? { body } : { ...reply, body }
}

/** Builds the errors of one topic for the APIs whose default error response applies to the whole group. */
function partResponse(api: string, { part, errorCode, topic }: InjectedError): Fields | undefined {
  if (topic === undefined) return undefined
  if (api === 'AlterShareGroupOffsets' || api === 'DeleteShareGroupOffsets') {
    // The first has errors of partitions, and the second of topics.
    const responses = (part.topics as readonly { partitions?: readonly object[] }[]).map(({ partitions = [] }) => ({
      topicName: topic,
      topicId: zeroUuid,
      errorCode,
      partitions: partitions.map((partition) => ({ ...partition, errorCode })),
    }))
    return { errorCode: ErrorCode.NONE, responses }
  }
  if (api !== 'OffsetDelete') return undefined
  const topics = part.topics as readonly { name: string; partitions: readonly { partitionIndex: number }[] }[]
  return {
    errorCode: ErrorCode.NONE,
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  }
}

/** Top-level errors of a fetch. Clients expect all others on the partitions. */
const sessionErrors: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
  ErrorCode.INVALID_FETCH_SESSION_EPOCH,
  ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
])

interface TopicOfResponse {
  readonly topic: string
  readonly topicId: Uuid
  readonly partitions: readonly { readonly partitionIndex: number }[]
}

/** Also adds the error to session partitions that the incremental response omitted. */
function fetchResponse(
  body: Fields,
  error: InjectedError,
  { services }: RequestContext,
  topicName: TopicNames,
): Fields {
  const { errorCode, topic } = error
  const isHit = (each: object) => topic === undefined || topicOf(each, topicName) === topic
  const told = body.responses as readonly TopicOfResponse[]
  const responses = told.map((each) =>
    isHit(each)
      ? { ...each, partitions: each.partitions.map(({ partitionIndex }) => refusedFetch(partitionIndex, errorCode)) }
      : each,
  )
  const keyOf = (name: string, topicId: Uuid, partition: number) =>
    `${topicId}/${partition}/${topicId === zeroUuid ? name : ''}`
  const seen = new Set(
    told.flatMap((each) => each.partitions.map((one) => keyOf(each.topic, each.topicId, one.partitionIndex))),
  )
  for (const each of services.fetchSessions.partitionsOf(body.sessionId as number)) {
    const { topicId = zeroUuid, partition } = each
    if (!isHit(each) || seen.has(keyOf(each.topic, topicId, partition))) continue
    responses.push({ topic: each.topic, topicId, partitions: [refusedFetch(partition, errorCode)] })
  }
  return { ...body, responses }
}

function refusedFetch(partitionIndex: number, errorCode: ErrorCode) {
  const unknown = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1 }
  return { partitionIndex, errorCode, ...unknown, abortedTransactions: null, records: [] }
}

interface OffsetsOfResponse {
  readonly topics: readonly (object & { readonly partitions: readonly object[] })[]
}

function offsetFetchResponse(
  body: Fields,
  error: InjectedError,
  _context: RequestContext,
  topicName: TopicNames,
): Fields {
  const { errorCode, topic, part } = error
  const refuse = ({ topics }: OffsetsOfResponse) =>
    topics.map((each) =>
      topicOf(each, topicName) === topic
        ? {
            ...each,
            partitions: each.partitions.map((one) => ({ ...one, committedOffset: -1, metadata: '', errorCode })),
          }
        : each,
    )
  if (body.groups === undefined) return { ...body, topics: refuse(body as unknown as OffsetsOfResponse) }
  const hit = new Set((part.groups as readonly { groupId: string }[]).map(({ groupId }) => groupId))
  const groups = body.groups as readonly (OffsetsOfResponse & { readonly groupId: string })[]
  return { ...body, groups: groups.map((each) => (hit.has(each.groupId) ? { ...each, topics: refuse(each) } : each)) }
}

/** The handler takes the topics that exist from a cache, as bytes. */
function metadataResponse(body: Fields, error: InjectedError, context: RequestContext, topicName: TopicNames): Fields {
  const encoding = { version: context.apiVersion, isFlexible: MetadataResponse.isFlexible(context.apiVersion) }
  const topics = (body.topics as readonly object[]).map((each) =>
    'encoded' in each ? decodeElement(MetadataResponse.fields.topics.fields, each as EncodedElement, encoding) : each,
  )
  return topicListResponse({ ...body, topics }, error, context, topicName)
}

/** A failed topic has no partitions. Without a topic filter all topics fail, or the response itself if it has none. */
function topicListResponse(
  body: Fields,
  error: InjectedError,
  _context: RequestContext,
  topicName: TopicNames,
): Fields {
  const { errorCode, topic } = error
  const topics = body.topics as readonly object[]
  if (topics.length === 0) return { ...body, errorCode }
  return {
    ...body,
    topics: topics.map((each) =>
      topic === undefined || topicOf(each, topicName) === topic ? { ...each, errorCode, partitions: [] } : each,
    ),
  }
}
