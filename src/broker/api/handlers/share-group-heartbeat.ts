import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorFieldsOf } from '../errors.ts'
import { isBeingPromoted } from '../groups/promoting-groups.ts'
import { type ErrorFields, refusalFields, shareGroupsOff } from '../groups/share-group-errors.ts'
import { withinGroupBudget } from '../limits/group-budget.ts'

/**
 * ShareGroupHeartbeat, 1.
 *
 * Epoch 0 joins, -1 leaves, and any other renews the session. The assignment is null unless it changed or the request has
 * all fields. The first assignment of a topic is empty: its partitions follow once their state is stored.
 *
 * That state holds the topic's records, so only a member with Read on the topic starts it. Another member can join, as in
 * Kafka, but its next heartbeat gets the TOPIC_AUTHORIZATION_FAILED that Kafka gives to its first fetch.
 *
 * A member that is not in the group gets FENCED_MEMBER_EPOCH and joins again. Kafka responds with UNKNOWN_MEMBER_ID, or with
 * GROUP_ID_NOT_FOUND if the group is gone, which stops a client for good.
 */
export const shareGroupHeartbeat = defineApi({
  api: apis.ShareGroupHeartbeat,
  versions: { min: 1, max: 1 },
  access: { group: 'read', byHandler: 'describe on each subscribed topic' },
  brief: true,
  async handle(request, context) {
    const { clientId, connection, permissions, services, session } = context
    const off = shareGroupsOff(services)
    if (off !== undefined) return { body: refused(off) }
    if (request.subscribedTopicNames?.every((topic) => permissions.authorize('describe', 'topic', topic)) === false) {
      return { body: refused(errorFieldsOf(ErrorCode.TOPIC_AUTHORIZATION_FAILED)) }
    }
    if (request.memberEpoch === 0 && isBeingPromoted(request.subscribedTopicNames ?? [], services)) {
      return { body: refused(errorFieldsOf(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)) }
    }
    const client = { clientId: clientId ?? '', clientHost: `/${connection.remoteAddress}` }
    const mayRead = (topic: string) => permissions.authorize('read', 'topic', topic)
    const heartbeat = () => services.shareGroups.heartbeat({ ...request, ...client, mayRead }, connection)
    const response = await (request.memberEpoch === 0
      ? withinGroupBudget(context, request.groupId, heartbeat)
      : heartbeat())
    if (typeof response === 'string')
      return { body: refused({ errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: response }) }
    if (!response.ok) return { body: refused(refusalFields(response)) }
    const { memberEpoch, assignment } = response
    // librdkafka also takes the interval as a timeout, so it never gets the short one of a pending assignment.
    const intervalMs =
      session.isLibrdkafka && memberEpoch > 0
        ? services.groupSettings(request.groupId).shareHeartbeatIntervalMs
        : response.heartbeatIntervalMs
    return {
      body: {
        errorCode: ErrorCode.NONE,
        memberId: request.memberId,
        memberEpoch,
        heartbeatIntervalMs: services.groups.heartbeatIntervalOf(request.groupId, intervalMs),
        assignment: assignment && { topicPartitions: assignment },
      },
    }
  },
  errorResponse: (_request, errorCode) => refused(errorFieldsOf(errorCode)),
})

function refused(error: ErrorFields) {
  return { ...error, memberEpoch: 0, heartbeatIntervalMs: 0 }
}
