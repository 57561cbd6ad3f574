import { apis, type DescribeLogDirsResponse } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'

export type TieringDescription = Pick<DescribeLogDirsResponse, 'tieredReplicas' | 'store'>

/** The tiered replicas of a broker. With `listsStore`, the broker also lists its store. Throws `RequestRefusedError`. */
export async function describeTiering(
  cluster: Cluster,
  brokerId: number,
  listsStore: boolean,
): Promise<TieringDescription> {
  const response = await (await cluster.whileListed(brokerId)).call(apis.DescribeLogDirs, { topics: null, listsStore })
  expectNoError(`Log directories of broker ${brokerId}`, response.errorCode)
  return response
}
