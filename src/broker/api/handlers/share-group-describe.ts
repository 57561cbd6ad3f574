import { apis, ErrorCode, type MessageInput } from '../../../foundation/protocol/index.ts'
import { authorizedOperations, operationsNotAsked } from '../access/authorized-operations.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorFieldsOf } from '../errors.ts'
import { type ErrorFields, refusalFields, shareGroupsOff } from '../groups/share-group-errors.ts'
import { distinct } from '../limits/distinct.ts'
import { inTurns } from '../limits/in-turns.ts'

/**
 * ShareGroupDescribe, 1.
 *
 * A group of another type gets GROUP_ID_NOT_FOUND. A group that is assigned a topic which the client may not describe gets
 * TOPIC_AUTHORIZATION_FAILED.
 */
export const shareGroupDescribe = defineApi({
  api: apis.ShareGroupDescribe,
  versions: { min: 1, max: 1 },
  access: { list: { kind: 'group', requestFields: ['groupIds'], responseField: 'groups' }, each: 'describe' },
  async handle({ groupIds, includeAuthorizedOperations }, context) {
    const groups = await inTurns(
      distinct(groupIds, (groupId) => groupId),
      context,
      (groupId) => describe(groupId, includeAuthorizedOperations, context),
    )
    return { body: { groups } }
  },
  errorResponse: ({ groupIds }, errorCode) => ({
    groups: groupIds.map((groupId) => refused(groupId, errorFieldsOf(errorCode))),
  }),
})

type DescribedGroup = MessageInput<typeof apis.ShareGroupDescribe.response>['groups'][number]

async function describe(
  groupId: string,
  includesOperations: boolean,
  { permissions, services }: RequestContext,
): Promise<DescribedGroup> {
  const off = shareGroupsOff(services)
  if (off !== undefined) return refused(groupId, off)
  const group = await services.shareGroups.describe(groupId)
  if (!group.ok) return refused(groupId, refusalFields(group))
  const { topics } = services.coordination.image
  const assigned = new Set<string>()
  const members = group.members.map(({ assignment, ...member }) => {
    const topicPartitions = assignment.flatMap((each) => {
      const topicName = topics.byId(each.topicId)?.name
      if (topicName === undefined) return []
      assigned.add(topicName)
      return { ...each, topicName }
    })
    return { ...member, assignment: { topicPartitions } }
  })
  if (![...assigned].every((topic) => permissions.authorize('describe', 'topic', topic))) {
    return refused(groupId, errorFieldsOf(ErrorCode.TOPIC_AUTHORIZATION_FAILED))
  }
  return {
    errorCode: ErrorCode.NONE,
    groupId,
    groupState: group.state,
    groupEpoch: group.groupEpoch,
    assignmentEpoch: group.assignmentEpoch,
    assignorName: 'simple',
    members,
    authorizedOperations: includesOperations ? authorizedOperations(permissions, 'group', groupId) : operationsNotAsked,
  }
}

function refused(groupId: string, error: ErrorFields): DescribedGroup {
  return { ...error, groupId, groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '', members: [] }
}
