import { apis, type DescribeGroupsResponse, ErrorCode, type MessageInput } from '../../../foundation/protocol/index.ts'
import type { DescribeGroupResponse } from '../../coordinators/group/index.ts'
import { authorizedOperations, operationsNotAsked } from '../access/authorized-operations.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'
import { distinct } from '../limits/distinct.ts'
import { inTurns } from '../limits/in-turns.ts'

/**
 * DescribeGroups, 0 to 6.
 *
 *   3  authorized operations     4  static members     5  flexible     6  an unknown group is an error
 *
 * Trips clients: up to 5 an unknown group is no error but a group in state Dead.
 */
export const describeGroups = defineApi({
  api: apis.DescribeGroups,
  versions: { min: 0, max: 6 },
  access: { list: { kind: 'group', requestFields: ['groups'], responseField: 'groups' }, each: 'describe' },
  async handle(request, context) {
    const { apiVersion, permissions, services } = context
    const described = await inTurns(
      distinct(request.groups, (groupId) => groupId),
      context,
      async (groupId) => (await services.groups.describeGroups([groupId]))[0]!,
    )
    const operationsOf = ({ groupId }: DescribeGroupResponse) =>
      request.includeAuthorizedOperations ? authorizedOperations(permissions, 'group', groupId) : operationsNotAsked
    return { body: { groups: described.map((group) => groupResponse(group, operationsOf(group), apiVersion)) } }
  },
  errorResponse: (request, errorCode, apiVersion) => ({
    groups: request.groups.map((groupId) => refused(groupId, errorCode, '', apiVersion)),
  }),
})

type GroupResponse = MessageInput<typeof DescribeGroupsResponse>['groups'][number]

function groupResponse(group: DescribeGroupResponse, operations: number, apiVersion: number): GroupResponse {
  if (!group.ok) {
    if (group.reason !== 'group-id-not-found') return refused(group.groupId, errorCodeOf(group.reason), '', apiVersion)
    if (apiVersion >= 6) return refused(group.groupId, ErrorCode.GROUP_ID_NOT_FOUND, 'Dead', apiVersion)
    return { ...refused(group.groupId, ErrorCode.NONE, 'Dead', apiVersion), authorizedOperations: operations }
  }
  return {
    errorCode: ErrorCode.NONE,
    groupId: group.groupId,
    groupState: group.state,
    protocolType: group.protocolType,
    protocolData: group.protocolName,
    members: group.members.map(({ memberId, groupInstanceId, clientId, clientHost, metadata, assignment }) => ({
      memberId,
      groupInstanceId,
      clientId,
      clientHost,
      memberMetadata: metadata,
      memberAssignment: assignment,
    })),
    ...(apiVersion >= 3 ? { authorizedOperations: operations } : {}),
  }
}

function refused(groupId: string, errorCode: ErrorCode, groupState: string, apiVersion: number): GroupResponse {
  return {
    errorCode,
    groupId,
    groupState,
    protocolType: '',
    protocolData: '',
    members: [],
    ...(apiVersion >= 6 ? { errorMessage: errorMessageOf(errorCode) } : {}),
  }
}
