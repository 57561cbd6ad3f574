import { RookeryError } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'

/** A fenced broker is usually down, and must not hold up a listing for long. */
const timeoutMs = 2000

export interface FullDisk {
  readonly brokerId: number
  readonly path: string
}

/** The full log directories of fenced brokers. Such a broker is missing from the metadata, but it still responds. */
export async function findFencedFullDisks(cluster: Cluster): Promise<readonly FullDisk[]> {
  const connection = await cluster.any()
  if (!connection.serves(apis.DescribeCluster, 2)) return []
  const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: true }
  const { errorCode, brokers } = await connection.call(apis.DescribeCluster, request)
  const fenced = errorCode === ErrorCode.NONE ? brokers.filter(({ isFenced }) => isFenced) : []
  if (fenced.length === 0) return []
  const brief = cluster.sibling(timeoutMs)
  const ask = async ({ brokerId, host, port }: (typeof fenced)[number]): Promise<FullDisk[]> => {
    try {
      const { results } = await (await brief.at({ host, port })).call(apis.DescribeLogDirs, { topics: [] })
      return results.filter(({ isFull }) => isFull).map(({ logDir }) => ({ brokerId, path: logDir }))
    } catch (error) {
      if (error instanceof RookeryError) return []
      throw error
    }
  }
  return (await Promise.all(fenced.map(ask)).finally(() => brief.close())).flat()
}
