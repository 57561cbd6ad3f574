import { nodeTooOldMessage } from '../base/index.ts'
import { Cluster } from '../client/index.ts'
import type { Platform } from '../platform/index.ts'
import { queueErrorOf } from './errors.ts'
import { defaultTimeoutMs, securityOf } from './options.ts'
import type { ConnectOptions } from './types.ts'

export function checkNodeVersion(): void {
  const { node } = process.versions
  if (Number.parseInt(node, 10) < 22) throw new Error(nodeTooOldMessage(node))
}

/** Connects with checked options, and hands the connections to `start`. They are closed if it throws. */
export async function connect<T>(
  platform: Platform,
  options: ConnectOptions,
  start: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  let cluster: Cluster | undefined
  try {
    cluster = await Cluster.connect({
      platform,
      bootstrapServers: [options.bootstrapServers].flat().join(','),
      timeoutMs: options.timeoutMs ?? defaultTimeoutMs,
      isolation: 'read_committed',
      clientId: options.clientId ?? 'rookery-queue',
      security: await securityOf(options, platform),
    })
    return await start(cluster)
  } catch (error) {
    cluster?.close()
    throw queueErrorOf(error)
  }
}
