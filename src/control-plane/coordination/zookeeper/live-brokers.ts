import type { BrokerId, Uuid } from '../../../foundation/base/index.ts'
import type { Watcher, ZooKeeperSession } from './client/session.ts'
import { parseBroker, paths, ZnodeError } from './znodes.ts'

/** The incarnation id of each broker that has a session. It reveals a restart that was too fast to see (KAFKA-7235). */
export type LiveBrokers = ReadonlyMap<BrokerId, Uuid>

/** Ignores znodes that no Rookery broker wrote. */
export async function readLiveBrokers(session: ZooKeeperSession, watch: Watcher): Promise<LiveBrokers> {
  const ids = (await session.getChildren(paths.brokers, watch)) ?? []
  const znodes = await Promise.all(ids.map((id) => session.getData(paths.broker(id))))
  const live = new Map<BrokerId, Uuid>()
  for (const [i, id] of ids.entries()) {
    try {
      const { rookery } = parseBroker(paths.broker(id), znodes[i])
      if (rookery !== undefined) live.set(Number(id) as BrokerId, rookery.incarnationId)
    } catch (error) {
      if (!(error instanceof ZnodeError)) throw error
    }
  }
  return live
}
