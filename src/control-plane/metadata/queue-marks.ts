/**
 * The topics that a client has opened as job queues. Before its first worker, a queue has no share group that would tell
 * retention of its unfinished jobs.
 *
 * As in `tiered-store.ts`, the marks are the settings of a broker resource whose name is no broker id. Each key is a topic id,
 * so a new topic of the same name has no mark. Its value is `true`, or a JSON list of the groups that were given limits for the
 * topic. Such a group need not exist yet, and then nothing else ties it to the topic.
 */
import type { Uuid } from '../../foundation/base/index.ts'
import type { MetadataImage } from './image.ts'

export const queuesResource = { resourceType: 'broker', resourceName: 'queues' } as const

/** Beyond this the oldest are forgotten, so that groups which come and go cannot enlarge the metadata. */
const maxLimitedGroups = 10

const marksOf = ({ configs }: MetadataImage) => configs.of('broker', queuesResource.resourceName)

export function isMarkedQueue(image: MetadataImage, topicId: Uuid): boolean {
  return marksOf(image).has(topicId)
}

export function limitedGroupsOf(image: MetadataImage, topicId: Uuid): string[] {
  const mark: string[] | true = JSON.parse(marksOf(image).get(topicId) ?? 'true')
  return mark === true ? [] : mark
}

/** The changes that mark these topics, and drop the marks of deleted ones. Empty if all have their marks. */
export function queueMarkChanges(
  image: MetadataImage,
  topicIds: readonly Uuid[],
  limitedGroup: string | null = null,
): Map<string, string | null> {
  const isMarked = (topicId: Uuid) =>
    limitedGroup === null ? isMarkedQueue(image, topicId) : limitedGroupsOf(image, topicId).includes(limitedGroup)
  const markOf = (topicId: Uuid) =>
    JSON.stringify(limitedGroup === null || [...limitedGroupsOf(image, topicId), limitedGroup].slice(-maxLimitedGroups))
  const added = topicIds.filter((topicId) => !isMarked(topicId))
  if (added.length === 0) return new Map()
  const deleted = [...marksOf(image).keys()].filter((topicId) => image.topics.byId(topicId as Uuid) === undefined)
  return new Map([
    ...added.map((topicId) => [topicId, markOf(topicId)] as const),
    ...deleted.map((topicId) => [topicId, null] as const),
  ])
}
