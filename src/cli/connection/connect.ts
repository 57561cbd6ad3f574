import { Cluster, type ClusterOptions } from '../../client/engine/index.ts'
import { endWithReader, note, type OutputOptions } from '../terminal/output.ts'
import { type Target, type TargetOptions, targetOf } from './client-settings.ts'

/** The options of every command that asks a broker. */
export interface ClusterCommandOptions extends OutputOptions, TargetOptions, Pick<ClusterOptions, 'isolation'> {
  /** In seconds. */
  readonly timeout: number
}

/** Runs `work` with a cluster that is closed afterwards. */
export async function withCluster<T>(
  options: ClusterCommandOptions,
  work: (cluster: Cluster, target: Target) => Promise<T>,
): Promise<T> {
  endWithReader()
  const target = await targetOf(options)
  const cluster = await Cluster.connect({
    ...target,
    timeoutMs: options.timeout * 1000,
    isolation: options.isolation,
    onWaiting: (reason) => note(`rookery: ${reason}`),
  })
  try {
    return await work(cluster, target)
  } finally {
    cluster.close()
  }
}
