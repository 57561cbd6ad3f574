/**
 * The topics that a client has opened as job queues. Before its first worker, a queue has no share group that would tell
 * retention of its unfinished jobs.
 *
 * As in `tiered-store.ts`, the marks are the settings of a broker resource whose name is no broker id, so 0.14 keeps and
 * ignores them. Each key is a topic id, so a new topic of the same name has no mark.
 */
import type { Uuid } from '../../foundation/base/index.ts'
import type { MetadataImage } from './image.ts'

export const queuesResource = { resourceType: 'broker', resourceName: 'queues' } as const

const marksOf = ({ configs }: MetadataImage) => configs.of('broker', queuesResource.resourceName)

export function isMarkedQueue(image: MetadataImage, topicId: Uuid): boolean {
  return marksOf(image).has(topicId)
}

/** The changes that mark these topics, and drop the marks of deleted ones. Empty if all are marked. */
export function queueMarkChanges(image: MetadataImage, topicIds: readonly Uuid[]): Map<string, string | null> {
  const added = topicIds.filter((topicId) => !isMarkedQueue(image, topicId))
  if (added.length === 0) return new Map()
  const deleted = [...marksOf(image).keys()].filter((topicId) => image.topics.byId(topicId as Uuid) === undefined)
  return new Map([
    ...added.map((topicId) => [topicId, 'true'] as const),
    ...deleted.map((topicId) => [topicId, null] as const),
  ])
}
