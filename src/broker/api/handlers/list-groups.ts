import { apis, encodeArray, listedGroupFields } from '../../../foundation/protocol/index.ts'
import { textOf } from '../../coordinators/runtime/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'

/**
 * ListGroups, 0 to 5.
 *
 *   3  flexible     4  states, and a filter on them     5  types, and a filter on them
 *
 * The groups that this broker coordinates: a client that wants all asks every broker. With the tagged field
 * `asksPartitions` it can tell whether a partition of `__consumer_offsets` had no coordinator meanwhile.
 */
export const listGroups = defineApi({
  api: apis.ListGroups,
  versions: { min: 0, max: 5 },
  access: { byHandler: 'filters all groups' },
  async handle({ statesFilter, typesFilter, asksPartitions }, { apiVersion, permissions, services, connection }) {
    const listed = await services.groups.listGroups(
      { states: statesFilter, types: typesFilter, ...(asksPartitions && { asksPartitions }) },
      () => connection.loop.nextReadTurn(),
    )
    if (!listed.ok) return { body: { errorCode: errorCodeOf(listed.reason), groups: [] } }
    const seesAll = permissions.has('describe', 'cluster')
    const groups = await encodeArray(
      listedGroupFields,
      listed.groups,
      ({ groupId: keptId, protocolType, state, type }) => {
        const groupId = textOf(keptId)
        const isVisible = seesAll || permissions.has('describe', 'group', groupId)
        return isVisible ? { groupId, protocolType, groupState: state, groupType: type } : undefined
      },
      () => connection.loop.nextReadTurn(),
      { version: apiVersion, isFlexible: apis.ListGroups.response.isFlexible(apiVersion) },
    )
    return { body: { errorCode: 0, groups, ...listed.coverage } }
  },
  errorResponse: (_request, errorCode) => ({ errorCode, groups: [] }),
})
