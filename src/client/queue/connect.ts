import type { ConnectOptions } from '../../foundation/base/index.ts'
import type { ClientPlatform } from '../../foundation/platform/index.ts'
import { type Cluster, connectCluster } from '../engine/index.ts'
import { queueErrorOf } from './errors.ts'

/** Connects with checked options, and hands the connections to `start`. They are closed if it throws. */
export async function connect<T>(
  platform: ClientPlatform,
  options: ConnectOptions,
  start: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  let cluster: Cluster | undefined
  try {
    cluster = await connectCluster(platform, options, 'rookery-queue')
    return await start(cluster)
  } catch (error) {
    cluster?.close()
    throw queueErrorOf(error)
  }
}
