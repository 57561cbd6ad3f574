/** Unique and tracked jobs, and the limits of a group, need `schedule.version` 2. An older broker would ignore their headers. */
import { RookeryError, suggested } from '../../foundation/base/index.ts'
import type { Cluster } from '../engine/index.ts'
import { featuresOf } from '../engine/index.ts'

const feature = 'schedule.version'
const level = 2

export class JobIdsOffError extends RookeryError {
  override readonly code = 'SCHEDULE_VERSION_TOO_LOW'

  /** `isRookery` is false for a cluster without the feature at any level. */
  constructor(isRookery: boolean) {
    const remedy = isRookery
      ? `Upgrade every node to Rookery 0.13 or later, then run ${suggested`rookery features upgrade ${feature}`}`
      : 'This cluster has no such feature: only Rookery has it, from 0.13 on'
    super(`Unique and tracked jobs, and the pause and limits of a group, need ${feature} ${level}. ${remedy}`)
  }
}

/** Returns false if a broker supports the level, but the cluster has not raised it. Throws `JobIdsOffError` if it doesn't. */
export async function hasJobIds(cluster: Cluster): Promise<boolean> {
  const { finalized, supported } = await cluster.retrying(async () => await featuresOf(await cluster.any()))
  if ((supported.get(feature) ?? 0) < level) throw new JobIdsOffError(supported.has(feature))
  return (finalized.get(feature) ?? 0) >= level
}
