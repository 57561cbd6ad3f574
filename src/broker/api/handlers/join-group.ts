import { apis, ErrorCode, type JoinGroupResponse, type MessageInput } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { awaitsPromotion } from '../groups/promoting-groups.ts'
import { withinGroupBudget } from '../limits/group-budget.ts'

/**
 * JoinGroup, 0 to 9.
 *
 *   1  rebalance timeout (in 0 it is the session timeout)     6  flexible
 *   2  throttle time                                          7  the type of protocol in the response
 *   4  a new member is given its id first (KIP-394)           8  why it joins
 *   5  static members                                         9  a leader may keep its assignment
 *
 * Trips clients: the response waits until the whole group has joined, with everything behind it on the connection. Only the
 * leader's response has members. With an error the protocol's name is null from 7 on, and '' before.
 */
export const joinGroup = defineApi({
  api: apis.JoinGroup,
  versions: { min: 0, max: 9 },
  access: { group: 'read' },
  brief: true,
  async handle(request, context) {
    const { apiVersion, clientId, connection, services } = context
    const { groupId, memberId, groupInstanceId, sessionTimeoutMs, rebalanceTimeoutMs, protocolType, protocols } =
      request
    const waits = memberId === '' ? awaitsPromotion(groupId, services) : undefined
    if (waits !== undefined && (await waits))
      return { body: refused(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, '', apiVersion) }
    const joined = await withinGroupBudget(context, groupId, () =>
      services.groups.joinGroup(
        {
          groupId,
          memberId,
          groupInstanceId,
          clientId: clientId ?? '',
          clientHost: `/${connection.remoteAddress}`,
          sessionTimeoutMs,
          rebalanceTimeoutMs,
          protocolType,
          protocols,
          requireKnownMemberId: apiVersion >= 4,
          supportsSkippingAssignment: apiVersion >= 9,
          reason: request.reason,
        },
        connection,
      ),
    )
    if (typeof joined === 'string') return { body: refused(ErrorCode.POLICY_VIOLATION, memberId, apiVersion) }
    if (!joined.ok) return { body: refused(errorCodeOf(joined.reason), joined.memberId, apiVersion) }
    const { generationId, protocolName, leader, members, skipAssignment } = joined
    return {
      body: {
        errorCode: 0,
        generationId,
        protocolType: joined.protocolType,
        protocolName,
        leader,
        memberId: joined.memberId,
        members,
        ...(apiVersion >= 9 ? { skipAssignment } : {}),
      },
    }
  },
  errorResponse: (request, errorCode, apiVersion) =>
    refused(errorCode, errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED ? '' : request.memberId, apiVersion),
})

function refused(errorCode: ErrorCode, memberId: string, apiVersion: number): MessageInput<typeof JoinGroupResponse> {
  return { errorCode, protocolName: apiVersion >= 7 ? null : '', leader: '', memberId, members: [] }
}
