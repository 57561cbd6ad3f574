import type { Coordination } from '../../control-plane/coordination/index.ts'
import { jobIdsFault, type MetadataImage, scheduleVersion } from '../../control-plane/metadata/index.ts'
import { RookeryError } from '../../foundation/base/index.ts'
import type { ParsedConfig } from '../../foundation/config/index.ts'

const timeoutMs = 10_000

/** Such a node raises its own feature levels. In a cluster the operator does, because that ends the way back for all nodes. */
export function isOnlyNode({ nodeId, roles }: ParsedConfig, { cluster }: MetadataImage): boolean {
  return (
    roles.controller && cluster.size <= 1 && [...cluster.controllers()].every((each) => each.controllerId === nodeId)
  )
}

/**
 * Resolves with the reason why `scheduleVersion.jobIds` is off, if it is. A single node and ZooKeeper mode raise the level here,
 * at its first use. Until then their data can go back to a release without it.
 */
export async function ensureJobIds(parts: {
  readonly config: ParsedConfig
  readonly coordination: Coordination
}): Promise<string | undefined> {
  const { config, coordination } = parts
  if (jobIdsFault(coordination.image) === undefined) return undefined
  if (config.zookeeper !== undefined || isOnlyNode(config, coordination.image)) {
    const update = { feature: scheduleVersion.feature, level: scheduleVersion.jobIds, upgradeType: 'upgrade' } as const
    const result = await coordination.admin
      .updateFeatures([update], { timeoutMs })
      .catch((error: unknown) =>
        error instanceof RookeryError ? ({ ok: false, message: error.message } as const) : Promise.reject(error),
      )
    return result.ok ? undefined : `${jobIdsFault(coordination.image)}. ${result.message}`
  }
  // The operator may have raised it a moment ago.
  await coordination.catchUp()
  return jobIdsFault(coordination.image)
}
