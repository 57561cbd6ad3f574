import { isLegalTopicName } from '../../../foundation/base/index.ts'
import {
  apis,
  type DescribeProducersResponse,
  ErrorCode,
  type MessageInput,
} from '../../../foundation/protocol/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'
import { distinct } from '../limits/distinct.ts'
import { groupsInTurns, inTurns } from '../limits/in-turns.ts'

/**
 * DescribeProducers, 0.
 *
 * The producers that a partition's log remembers, with their open transactions. Any replica answers.
 */
export const describeProducers = defineApi({
  api: apis.DescribeProducers,
  versions: { min: 0, max: 0 },
  access: { list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics' }, each: 'read' },
  async handle(request, context) {
    const asked = distinct(request.topics, ({ name }) => name)
    const responses = await groupsInTurns(
      inTurns,
      asked,
      ({ partitionIndexes }) => [...new Set(partitionIndexes)],
      context,
      ({ name }, partition) => describe(name, partition, context),
    )
    return { body: { topics: asked.map(({ name }, index) => ({ name, partitions: responses[index]! })) } }
  },
  errorResponse: (request, errorCode) => ({
    topics: request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partition) => refused(partition, errorCode)),
    })),
  }),
})

type PartitionResponse = MessageInput<typeof DescribeProducersResponse>['topics'][number]['partitions'][number]

async function describe(topic: string, partition: number, { services }: RequestContext): Promise<PartitionResponse> {
  if (!isLegalTopicName(topic)) return refused(partition, ErrorCode.INVALID_TOPIC_EXCEPTION)
  const found = await services.replicas.activeProducers({ topic, partition })
  if (!found.ok) {
    const response = refused(partition, errorCodeOf(found.reason))
    // As in Kafka, only topic errors have a message.
    return services.coordination.image.topics.byName(topic) === undefined
      ? response
      : { ...response, errorMessage: null }
  }
  return { partitionIndex: partition, errorCode: ErrorCode.NONE, activeProducers: found.producers }
}

function refused(partitionIndex: number, errorCode: ErrorCode): PartitionResponse {
  return { partitionIndex, errorCode, errorMessage: errorMessageOf(errorCode), activeProducers: [] }
}
