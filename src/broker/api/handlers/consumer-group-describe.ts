import type { Permissions } from '../../../control-plane/security/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { DescribeConsumerGroupResponse } from '../../coordinators/group/index.ts'
import { authorizedOperations, operationsNotAsked } from '../access/authorized-operations.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { distinct } from '../limits/distinct.ts'
import { inTurns } from '../limits/in-turns.ts'

/**
 * ConsumerGroupDescribe, 0 to 1.
 *
 *   1  the protocol of each member (KIP-1099)
 *
 * Trips clients: a classic group is GROUP_ID_NOT_FOUND here, and DescribeGroups has it. A group is refused whole if it has a
 * topic that the client may not describe.
 */
export const consumerGroupDescribe = defineApi({
  api: apis.ConsumerGroupDescribe,
  versions: { min: 0, max: 1 },
  access: {
    list: { kind: 'group', requestFields: ['groupIds'], responseField: 'groups' },
    each: 'describe',
    byHandler: 'checks the assigned topics',
  },
  async handle({ groupIds, includeAuthorizedOperations }, context) {
    const { permissions, services } = context
    const groups = await inTurns(
      distinct(groupIds, (groupId) => groupId),
      context,
      async (groupId) =>
        groupResponse(await services.groups.describeConsumerGroup(groupId), permissions, includeAuthorizedOperations),
    )
    return { body: { groups } }
  },
  errorResponse: ({ groupIds }, errorCode) => ({ groups: groupIds.map((groupId) => refused(groupId, errorCode)) }),
})

function groupResponse(group: DescribeConsumerGroupResponse, permissions: Permissions, hasOperations: boolean) {
  if (!group.ok) return refused(group.groupId, errorCodeOf(group.reason), group.message)
  const { groupId, state, groupEpoch, assignmentEpoch, assignorName, members } = group
  const topics = new Set(
    members.flatMap((member) => [...member.assignment, ...member.targetAssignment].map(({ topicName }) => topicName)),
  )
  if (![...topics].every((topic) => permissions.authorize('describe', 'topic', topic))) {
    return refused(
      groupId,
      ErrorCode.TOPIC_AUTHORIZATION_FAILED,
      'The group has topics that the client may not describe',
    )
  }
  return {
    errorCode: ErrorCode.NONE,
    groupId,
    groupState: state,
    groupEpoch,
    assignmentEpoch,
    assignorName,
    members: members.map((member) => ({
      ...member,
      assignment: { topicPartitions: member.assignment },
      targetAssignment: { topicPartitions: member.targetAssignment },
      memberType: member.isClassic ? 0 : 1,
    })),
    authorizedOperations: hasOperations ? authorizedOperations(permissions, 'group', groupId) : operationsNotAsked,
  }
}

function refused(groupId: string, errorCode: ErrorCode, errorMessage: string | null = null) {
  return {
    errorCode,
    errorMessage,
    groupId,
    groupState: '',
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: '',
    members: [],
  }
}
