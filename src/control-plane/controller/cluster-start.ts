import {
  eligibleLeaderReplicas,
  groupVersion,
  type MetadataImage,
  type MetadataRecord,
  metadataVersion,
  scheduleVersion,
  shareVersion,
  transactionVersion,
} from '../metadata/index.ts'
import type { ControllerSettings } from './decision.ts'
import { eligibilityRecords } from './features.ts'

/** The first records of a new cluster: the metadata version, other feature levels and cluster id. Empty if it has them. */
export function clusterStart(image: MetadataImage, clusterId: string, settings: ControllerSettings): MetadataRecord[] {
  if (image.features.has(metadataVersion.feature)) return []
  const levels = new Map<string, number>([
    [metadataVersion.feature, metadataVersion.latest],
    [eligibleLeaderReplicas.feature, eligibleLeaderReplicas.latest],
    [transactionVersion.feature, transactionVersion.latest],
    [groupVersion.feature, groupVersion.latest],
    [shareVersion.feature, shareVersion.latest],
    [scheduleVersion.feature, scheduleVersion.latest],
  ])
  return [
    ...[...levels].map(([name, level]): MetadataRecord => ({ type: 'FeatureLevel', name, level })),
    { type: 'ClusterId', clusterId },
    ...eligibilityRecords(image, levels, settings),
  ]
}
