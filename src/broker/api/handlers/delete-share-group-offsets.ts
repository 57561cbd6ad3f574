import { type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorFieldsOf } from '../errors.ts'
import { type ErrorFields, refusalFields, shareGroupsOff } from '../groups/share-group-errors.ts'
import { distinct } from '../limits/distinct.ts'

/**
 * DeleteShareGroupOffsets, 0.
 *
 * Deletes the state that a group without members has for whole topics. Its next member starts by
 * `share.auto.offset.reset`. A group error is top-level and comes without topics.
 */
export const deleteShareGroupOffsets = defineApi({
  api: apis.DeleteShareGroupOffsets,
  versions: { min: 0, max: 0 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'responses' },
    group: 'delete',
    byHandler: 'read on each topic; an error of the group hides them all',
  },
  async handle({ groupId, topics }, { permissions, services }) {
    const off = shareGroupsOff(services)
    if (off !== undefined) return { body: { ...off, responses: [] } }
    const checked = distinct(topics, ({ topicName }) => topicName).map(({ topicName }) => {
      const isAllowed = permissions.authorize('read', 'topic', topicName)
      const topicId = isAllowed ? services.coordination.image.topics.byName(topicName)?.topicId : undefined
      return { topicName, isAllowed, topicId }
    })
    const deleted = await services.shareGroups.deleteOffsets(
      groupId,
      checked.flatMap(({ topicId }) => topicId ?? []),
    )
    if (!deleted.ok) return { body: { ...refusalFields(deleted), responses: [] } }
    const errorOf = (topicId: Uuid | undefined): ErrorFields => {
      if (topicId === undefined) return errorFieldsOf(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      if (deleted.topics.has(topicId)) return errorFieldsOf(ErrorCode[deleted.topics.get(topicId) ?? 'NONE'])
      return {
        errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        errorMessage: 'The group has no offsets for this topic',
      }
    }
    const responses = checked.map(({ topicName, isAllowed, topicId }) => ({
      topicName,
      topicId: topicId !== undefined && deleted.topics.has(topicId) ? topicId : zeroUuid,
      ...(isAllowed ? errorOf(topicId) : errorFieldsOf(ErrorCode.TOPIC_AUTHORIZATION_FAILED)),
    }))
    return { body: { errorCode: ErrorCode.NONE, responses } }
  },
  errorResponse: (_request, errorCode) => ({ ...errorFieldsOf(errorCode), responses: [] }),
})
