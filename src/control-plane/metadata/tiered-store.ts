/**
 * The cluster's notes about its tiered store. They are the settings of a broker resource whose name is no broker id. So both
 * coordination modes and earlier releases keep them, and no client can read or change them.
 *
 *     id                                  the name of the store's marker object, while the store is in use
 *     deleted.<topic id>-<generation>     the objects of that generation and of earlier ones are yet to be deleted
 */
import type { DeletedGeneration, Uuid } from '../../foundation/base/index.ts'
import type { MetadataImage } from './image.ts'

export const tieredStoreResource = { resourceType: 'broker', resourceName: 'tiered-store' } as const
export const storeIdKey = 'id'

const notesOf = ({ configs }: Pick<MetadataImage, 'configs'>) => configs.of('broker', tieredStoreResource.resourceName)

/** Undefined until a broker has marked the store. */
export function storeIdOf(image: Pick<MetadataImage, 'configs'>): string | undefined {
  return notesOf(image).get(storeIdKey)
}

export function deletionKeyOf({ topicId, generation }: DeletedGeneration): string {
  return `deleted.${topicId}-${generation}`
}

export function pendingDeletionsOf(image: Pick<MetadataImage, 'configs'>): DeletedGeneration[] {
  return [...notesOf(image).keys()].flatMap((key) => {
    const [, topicId, generation] = /^deleted\.(.{22})-(\d+)$/.exec(key) ?? []
    return topicId === undefined ? [] : { topicId: topicId as Uuid, generation: Number(generation) }
  })
}
