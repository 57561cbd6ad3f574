import { partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import type { Cluster } from './cluster.ts'
import { expectNoError } from './errors.ts'

/**
 * Appends one batch with acks=all if the partition's log ends at `expectedEndOffset`. It tries once: after an exception
 * the batch may have been appended. Other brokers than Rookery's ignore the condition, so check `metadata.version` first.
 */
export async function appendIfEndsAt(
  cluster: Cluster,
  topicPartition: TopicPartition,
  expectedEndOffset: number,
  records: Buffer,
): Promise<{ readonly ok: true } | { readonly ok: false; readonly logEndOffset: number }> {
  const connection = await cluster.leaderOf(topicPartition.topic, topicPartition.partition)
  const topicData = [
    { name: topicPartition.topic, partitionData: [{ index: topicPartition.partition, records, expectedEndOffset }] },
  ]
  // The broker's wait ends first, so that a slow follower does not cost the connection.
  const timeoutMs = Math.floor(cluster.timeoutMs * 0.8)
  const { responses } = await connection.call(apis.Produce, { acks: -1, timeoutMs, topicData })
  const response = responses[0]?.partitionResponses[0]
  if (response?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return { ok: false, logEndOffset: response.baseOffset }
  expectNoError(`Records to ${partitionName(topicPartition)}`, response?.errorCode ?? -1, response?.errorMessage)
  return { ok: true }
}
