import { type Coordination, CoordinationError } from '../../../control-plane/coordination/index.ts'
import { maxTimerMs, suggested } from '../../../foundation/base/index.ts'
import type { ParsedConfig } from '../../../foundation/config/index.ts'

/** Throws `CoordinationError` if a node without the broker role still has replicas, which nobody would serve. */
export async function checkNoReplicas({ nodeId, logDirs }: ParsedConfig, coordination: Coordination): Promise<void> {
  // Any response of the controller waits until this node's metadata is up to date.
  await coordination.admin.listPartitionReassignments([], { timeoutMs: maxTimerMs })
  const [topic] = coordination.image.topics.onBroker(nodeId)
  if (topic === undefined) return
  throw new CoordinationError(
    'wrong-cluster',
    `process.roles has no broker, but node ${nodeId} holds replicas in ${logDirs.join(', ')}, such as those of ${topic.name}. ` +
      `Add broker to process.roles again. To make this node a controller only, first run ${suggested`rookery brokers drain ${nodeId}`}`,
  )
}
