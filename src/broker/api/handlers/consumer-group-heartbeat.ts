import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { awaitsPromotion } from '../groups/promoting-groups.ts'
import { withinGroupBudget } from '../limits/group-budget.ts'

/**
 * ConsumerGroupHeartbeat, 0 to 1: the only request of a member of a consumer group (KIP-848).
 *
 *   1  patterns; the client chooses its member id (KIP-1082)
 *
 * Trips clients: null fields mean "unchanged" in both directions. Each response names the next interval, which is short while
 * the group rebalances. Kafka always names the configured one.
 */
export const consumerGroupHeartbeat = defineApi({
  api: apis.ConsumerGroupHeartbeat,
  versions: { min: 0, max: 1 },
  access: { group: 'read', byHandler: 'checks the subscribed topics' },
  brief: true,
  async handle(request, context) {
    const { apiVersion, clientId, connection, permissions, session, services } = context
    if (request.subscribedTopicNames?.every((topic) => permissions.authorize('describe', 'topic', topic)) === false) {
      return { body: refused(ErrorCode.TOPIC_AUTHORIZATION_FAILED) }
    }
    const waits = request.memberEpoch === 0 ? awaitsPromotion(request.groupId, services) : undefined
    if (waits !== undefined && (await waits)) return { body: refused(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) }
    const { principal, isLibrdkafka } = session
    const heartbeat = () =>
      services.groups.consumerGroupHeartbeat(
        { ...request, clientId: clientId ?? '', clientHost: `/${connection.remoteAddress}` },
        {
          viewerId: `${connection.remoteAddress} ${principal.type}:${principal.name}`,
          permissions,
          isLibrdkafka,
          connection,
        },
        apiVersion === 0,
      )
    const mayGrow = request.memberEpoch === 0 || (request.memberEpoch > 0 && request.subscribedTopicRegex !== null)
    const result = await (mayGrow ? withinGroupBudget(context, request.groupId, heartbeat) : heartbeat())
    if (typeof result === 'string') return { body: refused(ErrorCode.POLICY_VIOLATION, result) }
    if (!result.ok) return { body: refused(errorCodeOf(result.reason), result.message) }
    const { memberId, memberEpoch, assignment } = result
    const heartbeatIntervalMs = services.groups.heartbeatIntervalOf(request.groupId, result.heartbeatIntervalMs)
    return {
      body: {
        errorCode: ErrorCode.NONE,
        memberId,
        memberEpoch,
        heartbeatIntervalMs,
        assignment: assignment === null ? null : { topicPartitions: assignment },
      },
    }
  },
  errorResponse: (_request, errorCode) => refused(errorCode),
})

function refused(errorCode: ErrorCode, errorMessage: string | null = null) {
  return { errorCode, errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 }
}
