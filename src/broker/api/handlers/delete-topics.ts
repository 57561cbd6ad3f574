import type { DeleteTopicRequest, DeleteTopicResult } from '../../../control-plane/coordination/index.ts'
import { type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import {
  apis,
  type DeleteTopicsRequest,
  type DeleteTopicsResponse,
  ErrorCode,
  type MessageInput,
} from '../../../foundation/protocol/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'
import { mutationQuotaMessage, withinMutationQuota } from '../quotas/mutation-quota.ts'

/**
 * DeleteTopics, 1 to 6.
 *
 *   4  flexible     5  error messages     6  by name or by id
 *
 * Any broker takes it. A topic that is named twice, or both by name and by id, is refused, in one response,
 * and the others are deleted.
 */
export const deleteTopics = defineApi({
  api: apis.DeleteTopics,
  versions: { min: 1, max: 6 },
  access: {
    list: { kind: 'topic', requestFields: ['topics', 'topicNames'], responseField: 'responses' },
    byHandler: 'delete on the cluster, or describe and delete on each topic',
  },
  async handle(request, context) {
    const { coordination } = context.services
    const named = askedTopics(request, context.apiVersion)
    const denials = named.map((topic) => denialOf(topic, context))
    const asked = named.filter((_, i) => denials[i] === undefined)
    const names = asked.map(({ name, topicId }) => name ?? coordination.image.topics.byId(topicId)?.name ?? topicId)
    const namings = Map.groupBy(asked, (_, i) => names[i]!)
    const isRefused = asked.map(
      ({ name, topicId }, i) => (name === null) === (topicId === zeroUuid) || namings.get(names[i]!)!.length > 1,
    )
    const wanted = asked.filter((_, i) => !isRefused[i]).map(deleteRequest)
    const options = { timeoutMs: Math.max(0, request.timeoutMs) }
    const known = coordination.image.topics
    const results = await withinMutationQuota(wanted, context, {
      mayRefuse: context.apiVersion >= 5,
      partitionCountOf: (topic) =>
        ('name' in topic ? known.byName(topic.name) : known.byId(topic.topicId))?.partitions.length ?? 0,
      apply: (topics) => coordination.admin.deleteTopics(topics, options),
    })
    let next = 0
    const responses = asked.flatMap((topic, i) => {
      if (!isRefused[i]) return topicResponse(topic, results[next++], context.apiVersion)
      const all = namings.get(names[i]!)!
      if (all[0] !== topic) return [] // reported at its first occurrence
      const name = all.find((each) => each.name !== null)?.name ?? null
      const topicId = all.find((each) => each.topicId !== zeroUuid)?.topicId ?? zeroUuid
      const message = 'Each topic must be given once, by either name or id'
      return refusedTopic({ name, topicId }, ErrorCode.INVALID_REQUEST, message)
    })
    return { body: { responses: [...responses, ...denials.filter((each) => each !== undefined)] } }
  },
  errorResponse: (request, errorCode, apiVersion) => ({
    responses: askedTopics(request, apiVersion).map((topic) =>
      refusedTopic(topic, errorCode, errorMessageOf(errorCode)),
    ),
  }),
})

interface AskedTopic {
  readonly name: string | null
  readonly topicId: Uuid
}
type TopicResponse = MessageInput<typeof DeleteTopicsResponse>['responses'][number]

function askedTopics(request: DeleteTopicsRequest, apiVersion: number): readonly AskedTopic[] {
  return apiVersion >= 6 ? request.topics : request.topicNames.map((name) => ({ name, topicId: zeroUuid }))
}

/** The response for a topic that the client may not delete. It tells only what the client may describe. */
function denialOf(asked: AskedTopic, { permissions, services }: RequestContext): TopicResponse | undefined {
  if (permissions.has('delete', 'cluster')) return undefined
  const { topics } = services.coordination.image
  const refused = (topic: AskedTopic, errorCode: ErrorCode) => refusedTopic(topic, errorCode, errorMessageOf(errorCode))
  const name = asked.name ?? topics.byId(asked.topicId)?.name
  // The controller may know an id that this broker does not know yet, so the id must not reach it unchecked.
  if (name === undefined) return refused(asked, ErrorCode.UNKNOWN_TOPIC_ID)
  const mayDelete = permissions.authorize('delete', 'topic', name)
  if (mayDelete && asked.name === null) return undefined
  if (!permissions.authorize('describe', 'topic', name)) return refused(asked, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  if (mayDelete) return undefined
  const isMissing = topics.byName(name) === undefined
  return refused(
    { ...asked, name },
    isMissing ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  )
}

function deleteRequest({ name, topicId }: AskedTopic): DeleteTopicRequest {
  return name === null ? { topicId } : { name }
}

function topicResponse(asked: AskedTopic, result: DeleteTopicResult | undefined, apiVersion: number): TopicResponse {
  if (result === undefined) return refusedTopic(asked, ErrorCode.THROTTLING_QUOTA_EXCEEDED, mutationQuotaMessage)
  if (result.ok) return { name: result.name, topicId: result.topicId, errorCode: ErrorCode.NONE }
  const errorCode = errorCodeOf(result.reason)
  // Clients of this version do not know the code.
  const isTooNew = errorCode === ErrorCode.TOPIC_DELETION_DISABLED && apiVersion < 3
  return refusedTopic(asked, isTooNew ? ErrorCode.INVALID_REQUEST : errorCode, result.message)
}

function refusedTopic({ name, topicId }: AskedTopic, errorCode: ErrorCode, errorMessage: string | null): TopicResponse {
  return { name, topicId, errorCode, errorMessage }
}
