import { type Offset, zeroUuid } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorFieldsOf } from '../errors.ts'
import { refusalFields, shareGroupsOff } from '../groups/share-group-errors.ts'
import { withinGroupBudget } from '../limits/group-budget.ts'

/**
 * AlterShareGroupOffsets, 0.
 *
 * Sets the start offsets of a group without members, and creates the group if it is missing. The records from there on are
 * delivered again, with their delivery counts at 0. Offset -1 leaves the choice to `share.auto.offset.reset`. A group error
 * is top-level and comes without topics.
 */
export const alterShareGroupOffsets = defineApi({
  api: apis.AlterShareGroupOffsets,
  versions: { min: 0, max: 0 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'responses' },
    group: 'read',
    byHandler: 'read on each topic; an error of the group hides them all',
  },
  async handle({ groupId, topics }, context) {
    const { permissions, services } = context
    const off = shareGroupsOff(services)
    if (off !== undefined) return { body: { ...off, responses: [] } }
    const checked = topics.map(({ topicName, partitions }) => {
      const isAllowed = permissions.authorize('read', 'topic', topicName)
      const topic = services.coordination.image.topics.byName(topicName)
      const errorOf = ({ partitionIndex, startOffset }: (typeof partitions)[number]) => {
        if (!isAllowed) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
        if (topic?.partitions[partitionIndex] === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return Number.isSafeInteger(startOffset) && startOffset >= -1 ? undefined : ErrorCode.INVALID_REQUEST
      }
      const topicId = topic?.topicId ?? zeroUuid
      return { topicName, topicId, partitions: partitions.map((each) => ({ ...each, errorCode: errorOf(each) })) }
    })
    const offsets = checked.flatMap(({ topicId, partitions }) =>
      partitions
        .filter(({ errorCode }) => errorCode === undefined)
        .map(({ partitionIndex, startOffset }) => ({
          topicId,
          partition: partitionIndex,
          startOffset: startOffset as Offset,
        })),
    )
    const reset = await withinGroupBudget(context, groupId, () => services.shareGroups.resetOffsets(groupId, offsets))
    if (typeof reset === 'string')
      return { body: { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: reset, responses: [] } }
    if (!reset.ok) return { body: { ...refusalFields(reset), responses: [] } }
    const responses = checked.map(({ topicName, topicId, partitions }) => {
      // A topic is missing from the result if it was deleted meanwhile.
      const outcome = reset.topics.has(topicId) ? (reset.topics.get(topicId) ?? 'NONE') : 'UNKNOWN_TOPIC_OR_PARTITION'
      return {
        topicName,
        topicId,
        partitions: partitions.map(({ partitionIndex, errorCode }) => ({
          partitionIndex,
          ...errorFieldsOf(errorCode ?? ErrorCode[outcome]),
        })),
      }
    })
    return { body: { errorCode: ErrorCode.NONE, responses } }
  },
  errorResponse: (_request, errorCode) => ({ ...errorFieldsOf(errorCode), responses: [] }),
})
