/** Unique and tracked jobs, and the limits of a group, need `schedule.version` 2. Kafka would ignore their headers. */
import { RookeryError } from '../../foundation/base/index.ts'
import type { Cluster } from '../engine/index.ts'
import { featuresOf } from '../engine/index.ts'

const feature = 'schedule.version'
const level = 2

export class JobIdsOffError extends RookeryError {
  override readonly code = 'SCHEDULE_VERSION_TOO_LOW'

  constructor() {
    const needs = `Unique and tracked jobs, and the pause and limits of a group, need ${feature} ${level}`
    super(`${needs}. This cluster has no such feature: only Rookery has it`)
  }
}

/** Returns false if a broker supports the level, but the cluster has not raised it. Throws `JobIdsOffError` if it doesn't. */
export async function hasJobIds(cluster: Cluster): Promise<boolean> {
  const { finalized, supported } = await cluster.retrying(async () => await featuresOf(await cluster.any()))
  if ((supported.get(feature) ?? 0) < level) throw new JobIdsOffError()
  return (finalized.get(feature) ?? 0) >= level
}
