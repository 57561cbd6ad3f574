/** The consumer group and the share group of a data fixture, for releases that have them. */
import type { Uuid } from '../../../src/foundation/base/index.ts'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { apis, ErrorCode, jobOutcomes, resourceTypes } from '../../../src/foundation/protocol/index.ts'
import { until } from '../condition.ts'
import { batchesFor, ShareMember } from '../groups/share-member.ts'

const consumerGroup = 'shipping'
const shareGroup = 'packers'
const settingsResource = { resourceType: resourceTypes.group, resourceName: shareGroup }
const subscribedTopicNames = ['orders']
export const fixtureRetryDelayMs = 60_000

/**
 * Each group gets a member. The share group has a setting, and records that are accepted, released and rejected.
 * From 0.5 on, the released record is stored as a retry.
 */
export async function writeNewGroups(client: KafkaClient): Promise<void> {
  const configs = [{ name: 'share.auto.offset.reset', configOperation: 0, value: 'earliest' }]
  await client.request(apis.IncrementalAlterConfigs, 1, {
    resources: [{ ...settingsResource, configs }],
    validateOnly: false,
  })
  const member = { memberId: 'first', memberEpoch: 0, subscribedTopicNames }
  const consumer = { ...member, groupId: consumerGroup, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  await client.request(apis.ConsumerGroupHeartbeat, 1, consumer)
  const assigned = async () =>
    (await client.request(apis.ShareGroupHeartbeat, 1, { ...member, groupId: shareGroup })).assignment
      ?.topicPartitions[0]
  await until(async () => (await assigned()) !== undefined, 'the share group has partitions')
  const { topicId } = (await assigned())!
  const worker = new ShareMember(client, shareGroup, member.memberId, topicId)
  await worker.fetch({ maxWaitMs: 20_000 })
  const job = { outcome: jobOutcomes.retry.id, delayMs: fixtureRetryDelayMs }
  const acknowledgementBatches = [
    ...batchesFor([[0, 'accept']]),
    ...batchesFor([[1, 'release']]).map((batch) => ({ ...batch, job })),
    ...batchesFor([[2, 'reject']]),
  ]
  await client.request(apis.ShareAcknowledge, 2, {
    groupId: shareGroup,
    memberId: member.memberId,
    shareSessionEpoch: -1,
    topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
  })
}

/** The retries that the share group has stored. Call it once the share state is loaded. It fences the partition's leader. */
export async function storedRetriesOf(client: KafkaClient, topicId: Uuid) {
  const topics = [{ topicId, partitions: [{ partition: 0, leaderEpoch: 1000 }] }]
  const { results } = await client.request(apis.ReadShareGroupState, 0, { groupId: shareGroup, topics })
  return results[0]!.partitions[0]!.stateBatches.flatMap(({ retry }) => retry ?? [])
}

/** Empty if the broker has no such groups. Call it once the group coordinator is loaded. */
export async function newGroupsOf(client: KafkaClient): Promise<{ newGroups?: object }> {
  const { groups } = await client.request(apis.ListGroups, 5, { statesFilter: [], typesFilter: ['consumer', 'share'] })
  if (groups.length === 0) return {}
  const offsets = async () =>
    (await client.request(apis.DescribeShareGroupOffsets, 1, { groups: [{ groupId: shareGroup, topics: null }] }))
      .groups[0]!
  await until(
    async () => (await offsets()).topics[0]!.partitions.every(({ errorCode }) => errorCode === ErrorCode.NONE),
    'the share state is loaded',
  )
  const describing = (groupId: string) => ({ groupIds: [groupId], includeAuthorizedOperations: false })
  const resources = [{ ...settingsResource, configurationKeys: ['share.auto.offset.reset'] }]
  const newGroups = {
    consumer: (await client.request(apis.ConsumerGroupDescribe, 1, describing(consumerGroup))).groups,
    share: (await client.request(apis.ShareGroupDescribe, 1, describing(shareGroup))).groups,
    // These fields are no stored state, and are newer than the fixtures.
    shareOffsets: (await offsets()).topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map(
        ({ acquired: _, jobs: __, progress: ___, deletedEndOffset: ____, deletedStartOffset: _____, ...stored }) =>
          stored,
      ),
    })),
    shareStart: (await client.request(apis.DescribeConfigs, 4, { resources })).results[0]!.configs[0]!.value,
  }
  return { newGroups }
}
