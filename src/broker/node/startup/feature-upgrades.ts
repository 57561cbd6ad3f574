import type { Coordination } from '../../../control-plane/coordination/index.ts'
import {
  groupVersion,
  hasTransactions,
  metadataVersion,
  scheduleVersion,
  shareVersion,
  transactionVersion,
} from '../../../control-plane/metadata/index.ts'
import { messageOf } from '../../../foundation/base/index.ts'
import type { ParsedConfig } from '../../../foundation/config/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { isOnlyNode } from '../../api/index.ts'

/** Turns new features on for a single node with data from an older release. In a cluster the operator does that. */
export async function maybeUpgradeFeatures(
  config: ParsedConfig,
  coordination: Coordination,
  logger: Logger,
): Promise<void> {
  const { image } = coordination
  if (!isOnlyNode(config, image) || config.zookeeper !== undefined) return
  const upgrade = async (subject: string, { feature, latest: level }: { feature: string; latest: number }) => {
    const result = await coordination.admin
      .updateFeatures([{ feature, level, upgradeType: 'upgrade' }], { timeoutMs: 10_000 })
      .catch((error: unknown) => ({ ok: false, message: messageOf(error) }) as const)
    if (result.ok) logger.info({ feature, featureLevel: level }, `${subject} enabled`)
    else logger.warn({ feature, reason: result.message }, `${subject} not enabled`)
  }
  const levelOf = ({ feature }: { feature: string }) => image.features.get(feature) ?? 0
  if (!hasTransactions(image)) await upgrade('transactions', transactionVersion)
  if (levelOf(metadataVersion) < metadataVersion.latest) {
    await upgrade(firstGainAbove(levelOf(metadataVersion)), metadataVersion)
  }
  if (levelOf(groupVersion) === 0) await upgrade('consumer groups', groupVersion)
  if (levelOf(shareVersion) === 0) await upgrade('share groups', shareVersion)
  // The next level waits for its first use: see `ensureJobIds`.
  const deliveries = { ...scheduleVersion, latest: scheduleVersion.deliveries }
  if (levelOf(scheduleVersion) === 0) await upgrade('schedule topics', deliveries)
}

/** Names an upgrade of metadata.version in the log. */
function firstGainAbove(level: number): string {
  if (level < metadataVersion.security) return 'users, acls and quotas'
  return level < metadataVersion.groupSettings ? 'group settings' : 'replica reports'
}
