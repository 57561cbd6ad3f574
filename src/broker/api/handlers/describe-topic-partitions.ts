import type { TopicImage } from '../../../control-plane/metadata/index.ts'
import { isLegalTopicName, zeroUuid } from '../../../foundation/base/index.ts'
import { isInternalTopic } from '../../../foundation/config/index.ts'
import {
  apis,
  type DescribeTopicPartitionsRequest,
  type DescribeTopicPartitionsResponse,
  ErrorCode,
  type MessageInput,
} from '../../../foundation/protocol/index.ts'
import { authorizedOperations } from '../access/authorized-operations.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { liveEndpoints } from '../routing/endpoints.ts'
import { partitionResponse } from '../routing/partition-response.ts'

/**
 * DescribeTopicPartitions, 0.
 *
 * Metadata in pieces: topics sorted by name, at most as many partitions as the client and `max.request.partition.size.limit`
 * allow, and a cursor where to go on. No topics asked is all of them; then those that went meanwhile are left out, while one
 * that was named and isn't there is an error. A cursor is at one of the topics that were named.
 *
 * Eligible leader replicas are those that left the ISR with all that was acknowledged; the last known one is the last leader of
 * a partition that has none. An ISR here is never empty, where Kafka's last member moves to them.
 */
export const describeTopicPartitions = defineApi({
  api: apis.DescribeTopicPartitions,
  versions: { min: 0, max: 0 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics' },
    byHandler: 'filters all topics',
  },
  handle(request, context) {
    if (!isCursorValid(request)) return { body: refused(request, ErrorCode.INVALID_REQUEST) }
    const { permissions } = context
    const isNamed = request.topics.length > 0
    const { visible = [], hidden = [] } = Object.groupBy(askedNames(request, context), (name) =>
      permissions[isNamed ? 'authorize' : 'has']('describe', 'topic', name) ? 'visible' : 'hidden',
    )
    const body = responseOf(request, visible, context)
    const denied = isNamed ? hidden.map((name) => refusedTopic(name, ErrorCode.TOPIC_AUTHORIZATION_FAILED)) : []
    return { body: { ...body, topics: [...body.topics, ...denied] } }
  },
  errorResponse: refused,
})

function isCursorValid({ cursor, topics }: DescribeTopicPartitionsRequest): boolean {
  if (cursor === null) return true
  return cursor.partitionIndex >= 0 && (topics.length === 0 || topics.some(({ name }) => name === cursor.topicName))
}

type Body = MessageInput<typeof DescribeTopicPartitionsResponse>
type TopicResponse = Body['topics'][number]

function responseOf(request: DescribeTopicPartitionsRequest, names: readonly string[], context: RequestContext): Body {
  const { coordination, config } = context.services
  const { cursor } = request
  const reachable = new Set(liveEndpoints(context).map(({ nodeId }) => nodeId))
  const isNamed = request.topics.length > 0
  const topics: TopicResponse[] = []
  let left = Math.max(1, Math.min(request.responsePartitionLimit, config.values.maxRequestPartitionSizeLimit))
  for (const name of names) {
    if (left === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } }
    const topic = coordination.image.topics.byName(name)
    const first = cursor !== null && name === cursor.topicName ? cursor.partitionIndex : 0
    if (topic === undefined) {
      if (isNamed) topics.push(missingTopic(name, context))
      continue
    }
    const end = Math.min(topic.partitions.length, first + left)
    topics.push({
      ...topicResponse(topic, ErrorCode.NONE, context),
      partitions: topic.partitions.slice(first, end).map((partition) => ({
        ...partitionResponse(partition, reachable, context, true),
        eligibleLeaderReplicas: partition.elr,
        lastKnownElr: partition.lastKnownElr,
      })),
    })
    if (end < topic.partitions.length) return { topics, nextCursor: { topicName: name, partitionIndex: end } }
    left -= Math.max(0, end - first)
  }
  return { topics }
}

/** Sorted, each once, from the cursor's topic on. */
function askedNames({ topics, cursor }: DescribeTopicPartitionsRequest, context: RequestContext): readonly string[] {
  const { image } = context.services.coordination
  const named = topics.length > 0 ? topics : image.topics.all()
  const names = new Set<string>()
  for (const { name } of named) if (cursor === null || name >= cursor.topicName) names.add(name)
  return [...names].sort()
}

function topicResponse(
  { name, topicId }: Pick<TopicImage, 'name' | 'topicId'>,
  errorCode: ErrorCode,
  { permissions }: RequestContext,
): TopicResponse {
  return {
    errorCode,
    name,
    topicId,
    isInternal: isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: authorizedOperations(permissions, 'topic', name),
  }
}

function missingTopic(name: string, context: RequestContext): TopicResponse {
  const errorCode = isLegalTopicName(name) ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION
  return topicResponse({ name, topicId: zeroUuid }, errorCode, context)
}

function refused(request: DescribeTopicPartitionsRequest, errorCode: ErrorCode): Body {
  return { topics: request.topics.map(({ name }) => refusedTopic(name, errorCode)) }
}

function refusedTopic(name: string, errorCode: ErrorCode): TopicResponse {
  return { errorCode, name, topicId: zeroUuid, partitions: [] }
}
