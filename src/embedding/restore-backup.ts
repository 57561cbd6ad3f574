import { Cluster } from '../client/engine/index.ts'
import { createRealPlatform, openObjectStore } from '../foundation/platform/index.ts'
import { restore } from '../operations/backup/index.ts'
import type { Broker, BrokerOptions } from './broker-types.ts'
import { loggerOf } from './logger.ts'

/** Fills a broker or cluster that has just started, and stops it if that fails. */
export async function restoreBackup(
  location: string | URL,
  target: Pick<Broker, 'bootstrapServers' | 'stop'>,
  logger: BrokerOptions['logger'],
): Promise<void> {
  try {
    await restoreInto(location, target.bootstrapServers, logger)
  } catch (error) {
    await target.stop()
    throw error
  }
}

/** A test's backup is usually older than its retention, so nothing expires. */
async function restoreInto(
  location: string | URL,
  bootstrapServers: string,
  logger: BrokerOptions['logger'],
): Promise<void> {
  const platform = createRealPlatform()
  const log = loggerOf(logger, platform)
  const store = await openObjectStore(platform, String(location))
  const target = await Cluster.connect({ platform, bootstrapServers, timeoutMs: 60_000 })
  try {
    const onNotice = (notice: string) => log.info({ notice }, 'restoring a backup')
    const restored = await restore({ store, target, topics: [], verifies: true, keepsRecords: true, onNotice })
    for (const notice of restored.leftOut) onNotice(notice)
    for (const topic of restored.pausedTopics) log.warn({ topic }, 'restored with schedule.paused=true')
  } finally {
    target.close()
    store.close()
  }
}
