import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { byTopic } from '../by-topic.ts'
import { errorMessageOf } from '../errors.ts'

/**
 * ListPartitionReassignments, 0.
 *
 * Lists running reassignments; null means all topics. Named partitions that are unknown or not being reassigned are left
 * out. Any broker forwards the request to the controller, so all brokers give the same response.
 */
export const listPartitionReassignments = defineApi({
  api: apis.ListPartitionReassignments,
  versions: { min: 0, max: 0 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics', failsWhole: true },
    cluster: 'describe',
  },
  async handle({ topics, timeoutMs }, context) {
    const asked =
      topics?.flatMap(({ name, partitionIndexes }) =>
        [...new Set(partitionIndexes)].map((partition) => ({ topic: name, partition })),
      ) ?? null
    const options = { timeoutMs: Math.max(0, timeoutMs) }
    const ongoing = await context.services.coordination.admin.listPartitionReassignments(asked, options)
    const responses = byTopic(
      ongoing,
      ({ topic }) => topic,
      ({ partition, replicas, addingReplicas, removingReplicas }) => ({
        partitionIndex: partition,
        replicas,
        addingReplicas,
        removingReplicas,
      }),
    )
    const topicResponses = [...responses].map(([name, partitions]) => ({ name, partitions }))
    return { body: { errorCode: ErrorCode.NONE, errorMessage: null, topics: topicResponses } }
  },
  errorResponse: ({ topics }, errorCode) => ({
    errorCode,
    errorMessage: errorMessageOf(errorCode),
    topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({
        partitionIndex,
        replicas: [],
        addingReplicas: [],
        removingReplicas: [],
      })),
    })),
  }),
})
