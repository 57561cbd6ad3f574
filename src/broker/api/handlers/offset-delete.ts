import { apis, ErrorCode, type MessageInput, type OffsetDeleteResponse } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'

/**
 * OffsetDelete, 0.
 *
 * Deletes a group's offsets for some partitions. A topic that a member still reads gets GROUP_SUBSCRIBED_TO_TOPIC, and a
 * missing one UNKNOWN_TOPIC_OR_PARTITION. A group error is top-level and comes without topics.
 */
export const offsetDelete = defineApi({
  api: apis.OffsetDelete,
  versions: { min: 0, max: 0 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics' },
    group: 'delete',
    byHandler: 'read on each topic; an error of the group hides them all',
  },
  async handle({ groupId, topics }, { permissions, services }) {
    const { topics: known } = services.coordination.image
    const isKnown = (topic: string, partition: number) => known.byName(topic)?.partitions[partition] !== undefined
    const denied = new Set(
      topics.map(({ name }) => name).filter((name) => !permissions.authorize('read', 'topic', name)),
    )
    const wanted = topics.flatMap(({ name: topic, partitions }) => {
      const there = partitions.map((each) => each.partitionIndex).filter((partition) => isKnown(topic, partition))
      return there.length === 0 || denied.has(topic) ? [] : [{ topic, partitions: there }]
    })
    if (groupId === '') return { body: refused(ErrorCode.INVALID_GROUP_ID) }
    const deleted = await services.groups.offsetDelete({ groupId, topics: wanted })
    if (!deleted.ok) return { body: refused(errorCodeOf(deleted.reason)) }
    const reasons = deleted.topics.flatMap(({ partitions }) => partitions.map(({ reason }) => reason))
    let next = 0
    const named = topics.filter(({ partitions }) => partitions.length > 0)
    const responses = named.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => {
        if (denied.has(name)) return { partitionIndex, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
        const reason = isKnown(name, partitionIndex) ? reasons[next++]! : 'unknown-topic-or-partition'
        return { partitionIndex, errorCode: reason === null ? ErrorCode.NONE : errorCodeOf(reason) }
      }),
    }))
    return { body: { errorCode: ErrorCode.NONE, topics: responses } }
  },
  errorResponse: (_request, errorCode) => refused(errorCode),
})

function refused(errorCode: ErrorCode): MessageInput<typeof OffsetDeleteResponse> {
  return { errorCode, topics: [] }
}
