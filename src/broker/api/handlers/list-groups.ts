import { apis, ErrorCode, encodeArray, listedGroupFields } from '../../../foundation/protocol/index.ts'
import { textOf } from '../../coordinators/runtime/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { rememberedGroupsOf } from '../groups/remembered-groups.ts'

/**
 * ListGroups, 0 to 5.
 *
 *   3  flexible     4  states, and a filter on them     5  types, and a filter on them
 *
 * The groups that this broker coordinates: a client that wants all asks every broker. With the tagged field
 * `asksPartitions` it can tell whether a partition of `__consumer_offsets` had no coordinator meanwhile.
 * With the tagged field `topicFilter` it gets only the groups of that topic. If it also asks for the state Dead, which no
 * existing group has, it gets those of `groups/remembered-groups.ts`.
 */
export const listGroups = defineApi({
  api: apis.ListGroups,
  versions: { min: 0, max: 5 },
  access: { byHandler: 'filters all groups' },
  async handle(request, { apiVersion, permissions, services, connection }) {
    const { statesFilter: states, typesFilter: types, topicFilter, asksPartitions } = request
    const isShown = topicFilter !== null && permissions.has('describe', 'topic', topicFilter)
    const topic = isShown ? services.coordination.image.topics.byName(topicFilter) : undefined
    // This broker may not know a new topic yet. The client then has to check each group itself.
    const listed = await services.groups.listGroups(
      { states, types, topic, ...(asksPartitions && { asksPartitions }) },
      () => connection.loop.nextReadTurn(),
    )
    if (!listed.ok) return { body: { errorCode: errorCodeOf(listed.reason), groups: [] } }
    const remembered = topic && states.includes('Dead') ? await rememberedGroupsOf(topic, services) : []
    if (remembered === undefined) return { body: { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, groups: [] } }
    const seesAll = permissions.has('describe', 'cluster')
    const groups = await encodeArray(
      listedGroupFields,
      listed.groups.concat(remembered),
      ({ groupId: keptId, protocolType, state, type }) => {
        const groupId = textOf(keptId)
        const isVisible = seesAll || permissions.has('describe', 'group', groupId)
        return isVisible ? { groupId, protocolType, groupState: state, groupType: type } : undefined
      },
      () => connection.loop.nextReadTurn(),
      { version: apiVersion, isFlexible: apis.ListGroups.response.isFlexible(apiVersion) },
    )
    return { body: { errorCode: 0, groups, isOfTopic: topic !== undefined, ...listed.coverage } }
  },
  errorResponse: (_request, errorCode) => ({ errorCode, groups: [] }),
})
