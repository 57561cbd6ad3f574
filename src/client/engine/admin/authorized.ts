/** The operations that a broker says this user may do. */
import { type Acl, aclCodes, apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { RequestRefusedError } from '../errors.ts'

/** A broker lists only the groups that the user may describe, unless that user may describe the cluster. */
export async function seesAllGroups(cluster: Cluster): Promise<boolean> {
  const request = { includeClusterAuthorizedOperations: true }
  const response = await cluster.retrying(async () => await (await cluster.any()).call(apis.DescribeCluster, request))
  return allows(response.clusterAuthorizedOperations, 'describe')
}

/** A broker that does not tell the operations sends a negative number. */
function allows(operations: number, operation: Acl['operation']): boolean {
  return operations < 0 || (operations & (1 << aclCodes.operation[operation])) !== 0
}

/** Throws if the broker says that this user lacks the operation on one of the topics. A missing topic passes. */
export async function requireOperation(
  cluster: Cluster,
  names: readonly string[],
  operation: Acl['operation'],
): Promise<void> {
  const request = {
    topics: names.map((name) => ({ name })),
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true,
  }
  const { topics } = await cluster.retrying(async () => await (await cluster.any()).call(apis.Metadata, request))
  const denied = topics.find(
    (topic) => topic.errorCode === ErrorCode.NONE && !allows(topic.topicAuthorizedOperations, operation),
  )
  if (denied === undefined) return
  const message = `This call needs ${operation.toUpperCase()} on it`
  throw new RequestRefusedError(`Topic ${denied.name}`, ErrorCode.TOPIC_AUTHORIZATION_FAILED, message)
}
