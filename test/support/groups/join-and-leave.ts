import assert from 'node:assert/strict'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import {
  apis,
  ConsumerProtocolSubscription,
  ErrorCode,
  encodeVersioned,
} from '../../../src/foundation/protocol/index.ts'
import { until } from '../condition.ts'

/** Commits the offset 0. A retention needs an old version of the request, as sarama sends it. */
type Commit = (topic: string, partition: number, retentionTimeMs?: number) => Promise<void>

/** Runs `work` as the only member of a classic group that reads `topics`. `client` is connected to its coordinator. */
export async function joinAndLeave(
  client: KafkaClient,
  groupId: string,
  topics: readonly string[],
  work: (commit: Commit) => Promise<void>,
): Promise<void> {
  const metadata = encodeVersioned(ConsumerProtocolSubscription, 0, { topics, userData: null })
  const protocol = { protocolType: 'consumer', protocols: [{ name: 'range', metadata }] }
  const join = { groupId, memberId: '', sessionTimeoutMs: 300_000, rebalanceTimeoutMs: 60_000, ...protocol }
  let member = { memberId: '', generationId: -1 }
  await until(async () => {
    await client.request(apis.FindCoordinator, 3, { key: groupId })
    const { errorCode, memberId, generationId } = await client.request(apis.JoinGroup, 3, join)
    member = { memberId, generationId }
    return errorCode === ErrorCode.NONE
  }, `${groupId} has a member`)
  const { memberId, generationId } = member
  await client.request(apis.SyncGroup, 3, { groupId, ...member, assignments: [] })
  await work(async (name, partitionIndex, retentionTimeMs = -1) => {
    const topics = [{ name, partitions: [{ partitionIndex, committedOffset: 0, committedMetadata: '' }] }]
    const request = { groupId, memberId, generationIdOrMemberEpoch: generationId, retentionTimeMs, topics }
    const response = await client.request(apis.OffsetCommit, 4, request)
    assert.equal(response.topics[0]!.partitions[0]!.errorCode, ErrorCode.NONE)
  })
  await client.request(apis.LeaveGroup, 2, { groupId, memberId })
}
