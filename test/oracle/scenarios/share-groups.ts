import { apis, type MessageInput, resourceTypes } from '../../../src/foundation/protocol/index.ts'
import { until } from '../../support/condition.ts'
import { batchOf } from '../batches.ts'
import type { Recorder } from '../recorder.ts'
import type { Scenarios } from '../scenario.ts'
import { versionsOf } from '../versions.ts'

type HeartbeatFields = Partial<MessageInput<typeof apis.ShareGroupHeartbeat.request>>

function groupOf(broker: Recorder, name: string) {
  const groupId = broker.named(name)
  const heartbeat = (memberId: string, memberEpoch: number, fields: HeartbeatFields = {}) =>
    broker.ask(apis.ShareGroupHeartbeat, 1, { groupId, memberId, memberEpoch, ...fields })
  return {
    groupId,
    heartbeat,
    /** The number of heartbeats and epochs before the first partitions is a matter of each broker. */
    async join(memberId: string, topic: string) {
      const body = { groupId, memberId, memberEpoch: 0, subscribedTopicNames: [topic] }
      const beat = () => broker.unrecorded(apis.ShareGroupHeartbeat, 1, body)
      await until(async () => Boolean((await beat()).assignment?.topicPartitions.length), `${memberId} has partitions`)
      return (await heartbeat(memberId, 0, body)).memberEpoch
    },
    describe: (includeAuthorizedOperations = false) =>
      broker.ask(apis.ShareGroupDescribe, 1, { groupIds: [groupId], includeAuthorizedOperations }),
    async offsets(topics: { topicName: string; partitions: number[] }[] | null = null) {
      for (const version of versionsOf(apis.DescribeShareGroupOffsets)) {
        await broker.ask(apis.DescribeShareGroupOffsets, version, { groups: [{ groupId, topics }] })
      }
    },
    alter: (topicName: string, ...offsets: [partitionIndex: number, startOffset: number][]) => {
      const partitions = offsets.map(([partitionIndex, startOffset]) => ({ partitionIndex, startOffset }))
      return broker.ask(apis.AlterShareGroupOffsets, 0, { groupId, topics: [{ topicName, partitions }] })
    },
    deleteOffsets: (...names: string[]) =>
      broker.ask(apis.DeleteShareGroupOffsets, 0, { groupId, topics: names.map((topicName) => ({ topicName })) }),
    remove: () => broker.ask(apis.DeleteGroups, 3, { groupsNames: [groupId] }),
  }
}

async function topicOf(broker: Recorder, name: string, partitions = 1): Promise<string> {
  await broker.createTopic(broker.named(name), { partitions })
  return broker.named(name)
}

export const shareGroupScenarios: Scenarios = {
  'members join, are described and leave': async (broker) => {
    const topic = await topicOf(broker, 'jobs')
    const group = groupOf(broker, 'workers')
    await group.heartbeat('a', await group.join('a', topic))
    await group.heartbeat('b', 0, { subscribedTopicNames: [topic, broker.named('missing')], rackId: 'r1' })
    const epoch = await group.join('a', topic)
    await group.heartbeat('a', epoch + 5)
    await group.heartbeat('stranger', epoch)
    await group.heartbeat('stranger', -1)
    await group.heartbeat('b', -1)
    await group.join('a', topic)
    await group.describe(true)
    for (const typesFilter of [[], ['share'], ['classic']]) {
      await broker.ask(apis.ListGroups, 5, { statesFilter: [], typesFilter })
    }
    await group.remove()
    await group.alter(topic, [0, 0])
    await group.deleteOffsets(topic)
    await group.heartbeat('a', -1)
    await group.describe()
    await group.remove()
    await group.describe()
    await group.heartbeat('a', epoch)
  },

  'heartbeats that are refused': async (broker) => {
    const group = groupOf(broker, 'refusing')
    const subscribedTopicNames = [broker.named('missing')]
    for (const fields of [
      { memberId: '' },
      { memberId: 'm'.repeat(37) },
      { groupId: '' },
      { rackId: '' },
      { memberEpoch: -2 },
      { subscribedTopicNames: null },
      { subscribedTopicNames: [] },
    ]) {
      await group.heartbeat('a', 0, { subscribedTopicNames, ...fields })
    }
    for (const memberId of 'abcd') await group.heartbeat(memberId, 0, { subscribedTopicNames })
    for (const memberId of 'abc') await group.heartbeat(memberId, -1)
  },

  'share groups and classic groups refuse the requests of each other': async (broker) => {
    const topic = await topicOf(broker, 'jobs')
    const [shared, classic] = [groupOf(broker, 'shared'), groupOf(broker, 'classic')]
    // Kafka's group coordinator learns of a topic later than the partition's leader.
    const body = {
      groupId: shared.groupId,
      topics: [{ topicName: topic, partitions: [{ partitionIndex: 0, startOffset: 0 }] }],
    }
    const isKnown = async () =>
      (await broker.unrecorded(apis.AlterShareGroupOffsets, 0, body)).responses[0]?.partitions[0]?.errorCode === 0
    await until(isKnown, 'the coordinator knows the topic')
    await shared.alter(topic, [0, 0])
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] }]
    for (const { groupId } of [shared, classic]) {
      await broker.ask(apis.OffsetCommit, 9, { groupId, memberId: '', topics })
      await broker.ask(apis.OffsetFetch, 9, { groups: [{ groupId, topics: null }] })
    }
    const { groupId } = shared
    for (const version of [5, 6]) await broker.ask(apis.DescribeGroups, version, { groups: [groupId] })
    await broker.ask(apis.OffsetDelete, 0, { groupId, topics: [{ name: topic, partitions: [{ partitionIndex: 0 }] }] })
    await classic.heartbeat('a', 0, { subscribedTopicNames: [topic] })
    await classic.describe()
    await classic.alter(topic, [0, 0])
    await classic.deleteOffsets(topic)
  },

  'offsets are set, described with their lag and deleted': async (broker) => {
    const [topic, other, missing] = [
      await topicOf(broker, 'jobs', 2),
      await topicOf(broker, 'other'),
      broker.named('missing'),
    ]
    const topicData = [{ name: topic, partitionData: [{ index: 0, records: batchOf(10) }] }]
    await broker.ask(apis.Produce, 9, { acks: -1, timeoutMs: 20_000, topicData })
    const group = groupOf(broker, 'workers')
    await group.offsets()
    await group.deleteOffsets(topic)
    await group.alter(topic, [0, 4], [1, 0], [9, 0])
    await group.alter(missing, [0, 4])
    await group.offsets()
    await group.alter(topic, [0, 7])
    await group.offsets([topic, other, missing].map((topicName) => ({ topicName, partitions: [0] })))
    await group.offsets([])
    await group.deleteOffsets(topic, other, missing)
    await group.offsets()
    await broker.ask(apis.AlterShareGroupOffsets, 0, { groupId: '', topics: [] })
    await broker.ask(apis.DeleteShareGroupOffsets, 0, { groupId: '', topics: [] })
  },

  'settings of a group, every version': async (broker) => {
    const resource = { resourceType: resourceTypes.group, resourceName: broker.named('tuned') }
    const describing = { resources: [{ ...resource, configurationKeys: null }], includeSynonyms: true }
    const alter = (name: string, value: string | null, configOperation = 0) =>
      broker.ask(apis.IncrementalAlterConfigs, 1, {
        resources: [{ ...resource, configs: [{ name, value, configOperation }] }],
        validateOnly: false,
      })
    const untilSet = (count: number) =>
      until(async () => {
        const { results } = await broker.unrecorded(apis.DescribeConfigs, 4, describing)
        return results[0]!.configs.filter(({ configSource }) => configSource === 8).length === count
      }, 'the settings are applied')
    await alter('share.auto.offset.reset', 'by_duration:PT1H')
    await alter('share.record.lock.duration.ms', '20000')
    await alter('errors.deadletterqueue.topic.name', 'dlq.jobs')
    await alter('share.record.lock.duration.ms', '60001')
    await alter('share.delivery.count.limit', '1')
    await alter('share.auto.offset.reset', 'none')
    await alter('share.isolation.level', 'read_committed', 2)
    await alter('consumer.session.timeout.ms', '100')
    await alter('errors.deadletterqueue.topic.name', '__consumer_offsets')
    await untilSet(3)
    for (const version of versionsOf(apis.DescribeConfigs)) await broker.ask(apis.DescribeConfigs, version, describing)
    await broker.ask(apis.ListConfigResources, 1, { resourceTypes: [resourceTypes.group] })
    for (const version of versionsOf(apis.AlterConfigs)) {
      const configs = [{ name: 'consumer.session.timeout.ms', value: '50000' }]
      await broker.ask(apis.AlterConfigs, version, { resources: [{ ...resource, configs }], validateOnly: false })
    }
    await untilSet(1)
    await broker.ask(apis.DescribeConfigs, 4, describing)
    await alter('consumer.session.timeout.ms', null, 1)
    await untilSet(0)
  },
}
