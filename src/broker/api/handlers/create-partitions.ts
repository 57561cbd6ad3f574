import type { CreatePartitionsRequest as Asked } from '../../../control-plane/coordination/index.ts'
import type { BrokerId } from '../../../foundation/base/index.ts'
import {
  apis,
  type CreatePartitionsRequest,
  type CreatePartitionsResponse,
  ErrorCode,
  type MessageInput,
} from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'
import { mutationQuotaMessage, withinMutationQuota } from '../quotas/mutation-quota.ts'

/**
 * CreatePartitions, 0 to 3.
 *
 *   2  flexible
 *
 * Any broker takes it. `count` is the new total. Every requested topic is in the response. Duplicates are refused, and listed
 * once at the front. Unlike in Kafka, __consumer_offsets cannot grow: groups are placed by the partition count, and would
 * no longer find their offsets.
 */
export const createPartitions = defineApi({
  api: apis.CreatePartitions,
  versions: { min: 0, max: 3 },
  access: { list: { kind: 'topic', requestFields: ['topics'], responseField: 'results' }, each: 'alter' },
  async handle(request, context) {
    const times = new Map<string, number>()
    for (const { name } of request.topics) times.set(name, (times.get(name) ?? 0) + 1)
    const responses: TopicResponse[] = []
    for (const [name, count] of times) if (count > 1) responses.push(twice(name))
    const wanted = request.topics.filter(({ name }) => times.get(name) === 1).map(askedOf)
    const options = { timeoutMs: Math.max(0, request.timeoutMs), validateOnly: request.validateOnly }
    const { admin, image } = context.services.coordination
    const results = await withinMutationQuota(wanted, context, {
      mayRefuse: context.apiVersion >= 3,
      validateOnly: request.validateOnly,
      partitionCountOf: ({ name, totalCount }) => totalCount - (image.topics.byName(name)?.partitions.length ?? 0),
      apply: (topics) => admin.createPartitions(topics, options),
    })
    for (const [i, result] of results.entries()) {
      const { name } = wanted[i]!
      if (result === undefined)
        responses.push({ name, errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED, errorMessage: mutationQuotaMessage })
      else if (result.ok) responses.push({ name, errorCode: ErrorCode.NONE, errorMessage: null })
      else responses.push({ name, errorCode: errorCodeOf(result.reason), errorMessage: result.message })
    }
    return { body: { results: responses } }
  },
  errorResponse: (request, errorCode) => ({
    results: request.topics.map(({ name }) => ({ name, errorCode, errorMessage: errorMessageOf(errorCode) })),
  }),
})

type TopicResponse = MessageInput<typeof CreatePartitionsResponse>['results'][number]

function askedOf({ name, count, assignments }: CreatePartitionsRequest['topics'][number]): Asked {
  if (assignments === null) return { name, totalCount: count }
  return {
    name,
    totalCount: count,
    assignments: assignments.map(({ brokerIds }) => brokerIds as readonly BrokerId[]),
  }
}

function twice(name: string): TopicResponse {
  return { name, errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'Duplicate topic in the request' }
}
