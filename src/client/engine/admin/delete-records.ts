import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'
import { groupByLeader } from '../offsets.ts'
import { noFence, type WriteFence } from '../write-fence.ts'

/**
 * Deletes the records below an offset in each partition. Nothing is deleted unless every partition has a leader. Throws
 * `RequestRefusedError` for the first partition that is refused; others may be done by then.
 */
export async function deleteRecords(
  cluster: Cluster,
  cuts: readonly (TopicPartition & { readonly beforeOffset: number })[],
  fence: WriteFence = noFence,
): Promise<void> {
  const { timeoutMs } = cluster
  await cluster.retrying(async () => {
    for (const [leaderId, led] of await groupByLeader(cluster, cuts)) {
      const topics = [...Map.groupBy(led, ({ topic }) => topic)].map(([name, own]) => ({
        name,
        partitions: own.map(({ partition, beforeOffset }) => ({ partitionIndex: partition, offset: beforeOffset })),
      }))
      const leader = await cluster.watched(leaderId, { partitions: led })
      const mirrorFence = await fence(topics.map(({ name }) => name))
      const response = await leader.call(
        apis.DeleteRecords,
        { topics, timeoutMs, mirrorFence },
        { timeoutMs: timeoutMs + 1000 },
      )
      for (const { name: topic, partitions } of response.topics) {
        for (const { partitionIndex: partition, errorCode } of partitions) {
          const reason = errorCode === ErrorCode.POLICY_VIOLATION ? compactedText : undefined
          expectNoError(`Records of ${partitionName({ topic, partition })}`, errorCode, reason)
        }
      }
    }
  })
}

const compactedText = 'Records can be deleted only if cleanup.policy includes delete'
