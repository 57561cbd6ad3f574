/** The operations that a broker says this user may do. */
import { type Acl, aclCodes, apis } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'

/** A broker lists only the groups that the user may describe, unless that user may describe the cluster. */
export async function seesAllGroups(cluster: Cluster): Promise<boolean> {
  const request = { includeClusterAuthorizedOperations: true }
  const answer = await cluster.retrying(async () => await (await cluster.any()).call(apis.DescribeCluster, request))
  return allows(answer.clusterAuthorizedOperations, 'describe')
}

/** A broker that does not tell the operations sends a negative number. */
export function allows(operations: number, operation: Acl['operation']): boolean {
  return operations < 0 || (operations & (1 << aclCodes.operation[operation])) !== 0
}
