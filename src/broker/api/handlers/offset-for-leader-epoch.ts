import type { LeaderEpoch } from '../../../foundation/base/index.ts'
import {
  apis,
  ErrorCode,
  type MessageInput,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponse,
} from '../../../foundation/protocol/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { groupsInTurns, inTurns } from '../limits/in-turns.ts'

/**
 * OffsetForLeaderEpoch, 2 to 4.
 *
 *   3  replica id     4  flexible
 *
 * Returns the end offset of the largest epoch up to the requested one. Clients use it to detect truncation (KIP-320). An
 * epoch that is newer than all known is no error: epoch and offset are -1.
 */
export const offsetForLeaderEpoch = defineApi({
  api: apis.OffsetForLeaderEpoch,
  versions: { min: 2, max: 4 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics' },
    each: 'describe',
    orCluster: 'clusterAction',
  },
  async handle({ topics }, context) {
    const responses = await groupsInTurns(
      inTurns,
      topics,
      ({ partitions }) => partitions,
      context,
      ({ topic }, partition) => endOffset(topic, partition, context),
    )
    return { body: { topics: topics.map(({ topic }, index) => ({ topic, partitions: responses[index]! })) } }
  },
  errorResponse: (request, errorCode) => ({
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
    })),
  }),
})

type PartitionResponse = MessageInput<typeof OffsetForLeaderEpochResponse>['topics'][number]['partitions'][number]

async function endOffset(
  topic: string,
  asked: OffsetForLeaderEpochRequest['topics'][number]['partitions'][number],
  { services }: RequestContext,
): Promise<PartitionResponse> {
  const { partition, currentLeaderEpoch, leaderEpoch } = asked
  const found = await services.replicas.endOffsetForEpoch(
    { topic, partition },
    currentLeaderEpoch as LeaderEpoch | -1,
    leaderEpoch as LeaderEpoch,
  )
  if (!found.ok) return { partition, errorCode: errorCodeOf(found.reason) }
  // The next leader may have begun that epoch. A consumer would take -1 for lost records, and reset its position.
  if (found.endOffset < 0 && services.isCutOff?.()) return { partition, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
  return { partition, errorCode: ErrorCode.NONE, leaderEpoch: found.leaderEpoch, endOffset: found.endOffset }
}
