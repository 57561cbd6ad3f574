import { askQuorum, type Cluster, clientSoftware, type UnconfirmedViewError } from '../../client/engine/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import { isTransient } from './errors.ts'

const quorumTimeoutMs = 2000

/** `tryConfirmView` for a copy that may never reach most brokers. */
export async function unconfirmedViewOf(
  cluster: Cluster,
  names: readonly string[] | null,
): Promise<UnconfirmedViewError | undefined> {
  const unconfirmed = await cluster.tryConfirmView(names)
  if (unconfirmed === undefined || !(await isInStepWithQuorum(cluster))) return unconfirmed
  await cluster.retrying(() => cluster.refresh(names)) // the broker may have caught up only now
  return undefined
}

/**
 * True if the broker that answers this client has all that the quorum's leader has committed. That needs Raft, and the
 * permission to describe the cluster.
 */
export async function isInStepWithQuorum(cluster: Cluster): Promise<boolean> {
  try {
    // A broker that is cut off holds this request, and all behind it on the connection.
    const { quorum } = await cluster.withTimeout(quorumTimeoutMs, askQuorum)
    if (quorum === null) return false
    const { finalizedFeaturesEpoch } = await (await cluster.any()).callVersion(apis.ApiVersions, 3, clientSoftware)
    return finalizedFeaturesEpoch >= quorum.highWatermark - 1
  } catch (error) {
    if (!isTransient(error)) throw error
    return false
  }
}
