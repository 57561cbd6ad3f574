import { apis } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { distinct } from '../limits/distinct.ts'

/**
 * DeleteGroups, 0 to 3.
 *
 *   2  flexible     3  error messages
 *
 * Deletes groups without members, with all that they committed; one that has members is NON_EMPTY_GROUP.
 */
export const deleteGroups = defineApi({
  api: apis.DeleteGroups,
  versions: { min: 0, max: 3 },
  access: { list: { kind: 'group', requestFields: ['groupsNames'], responseField: 'results' }, each: 'delete' },
  async handle({ groupsNames }, { services, connection }) {
    const deleted = await services.groups.deleteGroups(
      distinct(groupsNames, (groupId) => groupId),
      () => connection.loop.nextTurn(),
    )
    const results = deleted.map(({ groupId, reason }) => ({
      groupId,
      errorCode: reason === null ? 0 : errorCodeOf(reason),
    }))
    return { body: { results } }
  },
  errorResponse: ({ groupsNames }, errorCode) => ({ results: groupsNames.map((groupId) => ({ groupId, errorCode })) }),
})
