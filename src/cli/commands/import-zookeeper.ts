import { applyReset, describeGroup, planImport } from '../../client/engine/index.ts'
import { readZooKeeperGroup } from '../../control-plane/coordination/index.ts'
import { counted, maxTimerMs, RookeryError } from '../../foundation/base/index.ts'
import { parseZooKeeperConnect } from '../../foundation/config/index.ts'
import { silentLogger } from '../../foundation/telemetry/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { note, show, table } from '../terminal/output.ts'

export interface ImportOptions extends ClusterCommandOptions {
  readonly zookeeper: string
  readonly execute?: boolean
}

class ImportError extends RookeryError {
  override readonly code = 'IMPORT_REFUSED'
}

/** Shows the offsets that old consumers left in ZooKeeper, and commits them only on request. */
export async function importZooKeeper(groupId: string, options: ImportOptions): Promise<void> {
  const connect = parseZooKeeperConnect(options.zookeeper.trim())
  if (connect === undefined) {
    const allowed = 'a list of host:port with at most one chroot at its end, such as zk1:2181,zk2:2181/kafka'
    throw new UsageError(`--zookeeper ${options.zookeeper}: expected ${allowed}`)
  }
  const { servers, chroot } = connect
  const path = `${chroot}/consumers/${groupId}`
  const isExecuted = options.execute === true
  await withCluster(options, async (cluster) => {
    const sessionTimeoutMs = Math.min(Math.ceil(cluster.timeoutMs), maxTimerMs)
    const signal = AbortSignal.timeout(sessionTimeoutMs)
    const stored = await readZooKeeperGroup(
      { platform: cluster.platform, servers, sessionTimeoutMs, logger: silentLogger, signal },
      path,
    )
    if (stored.offsets.length === 0) {
      const advice = "Check the group's name, and the chroot at the end of --zookeeper, as in zk1:2181/kafka"
      throw new ImportError(`ZooKeeper has no offsets under ${path}/offsets. ${advice}`)
    }
    const { members } = await describeGroup(cluster, groupId)
    const active = activeText(groupId, stored.consumerIds.length, members.length)
    if (active !== undefined && isExecuted) throw new ImportError(active)

    const { offsets, skipped } = await planImport(cluster, groupId, stored.offsets)
    // An unchanged offset keeps the metadata that its consumer committed with it.
    const changes = offsets.filter((each) => each.newOffset !== each.committedOffset)
    if (isExecuted && changes.length > 0) await applyReset(cluster, groupId, changes)
    await show(options, { groupId, executed: isExecuted, offsets, skipped }, () =>
      table(
        [
          { title: 'TOPIC', value: (each) => each.topic },
          { title: 'PARTITION', value: (each) => each.partition },
          { title: 'ZOOKEEPER', value: (each) => each.zookeeperOffset },
          { title: 'COMMITTED', value: (each) => each.committedOffset },
          { title: isExecuted ? 'NEW OFFSET' : 'WOULD BE', value: (each) => each.newOffset },
          { title: 'LAG', value: (each) => each.lag },
        ],
        offsets,
      ),
    )
    for (const { topic, partition, newOffset, zookeeperOffset } of changes) {
      if (newOffset > zookeeperOffset) note(`rookery: ${topic}-${partition} has no records before offset ${newOffset}`)
    }
    for (const { topic, partition, reason } of skipped) note(`rookery: Skipped ${topic}-${partition}: ${reason}`)
    if (skipped.length > 0) process.exitCode = exitCodes.error
    if (active !== undefined) note(`rookery: ${active}`)
    if (!isExecuted) note('Nothing was changed; --execute sets these offsets')
  })
}

function activeText(groupId: string, oldConsumerCount: number, memberCount: number): string | undefined {
  const running: string[] = []
  if (oldConsumerCount > 0) running.push(`${counted(oldConsumerCount, 'consumer')} in ZooKeeper`)
  if (memberCount > 0) running.push(`${counted(memberCount, 'member')} in the cluster`)
  return running.length === 0
    ? undefined
    : `Group ${groupId} has ${running.join(' and ')}. Stop the group before the import`
}
