import { advisedErrorText, Cluster, ClusterUnreachableError, SecurityError } from '../../client/engine/index.ts'
import { UsageError } from '../exit.ts'
import { readProperties } from '../settings.ts'
import { note } from '../terminal/output.ts'
import { targetOf } from './client-settings.ts'

/** A cluster beside the one of --bootstrap-server. */
export interface OtherCluster {
  /** `--from`. Its settings are in the option with `-config` appended. */
  readonly flag: string
  readonly servers: string | undefined
  readonly configFile: string | undefined
  /** In seconds. */
  readonly timeout: number
}

/** Runs `work` with a cluster that is closed afterwards. Errors about its address name its own options. */
export async function withOtherCluster<T>(other: OtherCluster, work: (cluster: Cluster) => Promise<T>): Promise<T> {
  const { flag, servers, configFile, timeout } = other
  const names = { address: flag, security: `${flag}-config`, isRemote: true }
  const clientProperties = await readProperties(configFile)
  if (servers === undefined && !clientProperties.has('bootstrap.servers')) {
    throw new UsageError(`${flag} is missing: expected host:port, such as old:9092`)
  }
  let cluster: Cluster
  try {
    cluster = await Cluster.connect({
      ...(await targetOf({ bootstrapServer: servers, commandConfig: configFile, clientProperties })),
      timeoutMs: timeout * 1000,
      onWaiting: (reason) => note(`rookery: ${reason}`),
    })
  } catch (error) {
    if (error instanceof SecurityError) error.message = error.message.replaceAll('--command-config', names.security)
    if (!(error instanceof ClusterUnreachableError)) throw error
    throw new ClusterUnreachableError(advisedErrorText(error, names), { retriable: error.retriable })
  }
  try {
    return await work(cluster)
  } finally {
    cluster.close()
  }
}
