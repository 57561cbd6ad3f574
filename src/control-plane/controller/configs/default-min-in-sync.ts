/**
 * Copies the controller's min.insync.replicas into the cluster defaults. The ELR relies on the high watermark stopping below
 * that value, so the controller and all leaders must read the same one from the metadata. If it is absent the controller
 * derives the value as the leaders do, or assumes 1 if one of them may not. A value of 1 is not stored, because it would override a later edit of the files.
 */
import { partitionName } from '../../../foundation/base/index.ts'
import type { MetadataImage, MetadataRecord } from '../../metadata/index.ts'
import type { ControllerSettings } from '../decision.ts'
import { minInSyncKey } from '../elections/partition-change.ts'

/** The state of a value that the cluster has lacked. `partition` would stop taking writes. */
export type MinInSyncOutcome =
  | { readonly kind: 'stored'; readonly value: number }
  | { readonly kind: 'held-back'; readonly value: number; readonly partition: string }

export function hasDefaultMinInSync(image: MetadataImage): boolean {
  return image.configs.of('broker', '').has(minInSyncKey)
}

/** Empty also while the value would stop writes: the brokers may have a lower one in their files. */
export function minInSyncRecords(image: MetadataImage, settings: ControllerSettings): MetadataRecord[] {
  const value = settings.defaultMinInSyncReplicas
  if (value === 1 || hasDefaultMinInSync(image) || partitionBelow(image, value) !== undefined) return []
  return [{ type: 'Config', resourceType: 'broker', resourceName: '', key: minInSyncKey, value: `${value}` }]
}

/** The name of a partition that would take no writes with `minInSync` as the default. */
export function partitionBelow(image: MetadataImage, minInSync: number): string | undefined {
  for (const { name, partitions } of image.topics.all()) {
    if (image.configs.of('topic', name).has(minInSyncKey)) continue
    for (const { partition, replicas, isr, addingReplicas } of partitions) {
      // Leaders require no more replicas than the partition has. One that is being added counts once it is in sync.
      const isMissed = replicas.some((id) => !isr.includes(id) && !addingReplicas.includes(id))
      if (isMissed && isr.length < minInSync) return partitionName(name, partition)
    }
  }
  return undefined
}
