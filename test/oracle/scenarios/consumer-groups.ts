import type { Uuid } from '../../../src/foundation/base/index.ts'
import {
  apis,
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
  encodeVersioned,
  type MessageInput,
} from '../../../src/foundation/protocol/index.ts'
import { until } from '../../support/condition.ts'
import { batchOf } from '../batches.ts'
import type { Recorder } from '../recorder.ts'
import type { Scenarios } from '../scenario.ts'
import { TransactionalClient } from '../transactional-client.ts'
import { versionsOf } from '../versions.ts'

type Heartbeat = Partial<MessageInput<typeof apis.ConsumerGroupHeartbeat.request>>

const versions = versionsOf(apis.ConsumerGroupHeartbeat)

/** Members ask for the range assignor, whose choice is the same on both brokers. */
export const consumerGroupScenarios: Scenarios = {
  'two members hand partitions over, every version': async (broker) => {
    for (const version of versions) {
      const group = await ConsumerGroup.create(broker, `g${version}`, version)
      await group.describe()
      await group.join('a')
      await group.describe()
      await group.beat('a', group.owning(0, 1, 2, 3))
      await group.beat('a')
      await group.join('b')
      await group.describe()
      await group.list()
      await group.beat('a')
      await group.beat('b')
      await group.beat('a', group.owning(0, 1, 2, 3))
      await group.describe()
      await group.beat('a', group.owning(0, 1))
      await group.beat('b')
      await group.beat('b', { ...group.joining, ...group.owning(2, 3) })
      await group.describe()
      await group.list()
      await broker.ask(apis.DescribeGroups, 5, { groups: [group.groupId] })
      await broker.ask(apis.DescribeGroups, 6, { groups: [group.groupId] })
      await broker.ask(apis.DeleteGroups, 2, { groupsNames: [group.groupId] })
      await group.beat('a', { memberEpoch: -1 })
      await group.describe()
      await group.beat('b')
      await group.beat('b', { subscribedTopicNames: [] })
      await group.beat('b', { topicPartitions: [] })
      await group.beat('b', { memberEpoch: -1 })
      await group.describe()
      await group.list()
      await broker.ask(apis.DeleteGroups, 2, { groupsNames: [group.groupId] })
      await group.describe()
    }
  },

  'heartbeats that are refused, every version': async (broker) => {
    for (const version of versions) {
      const group = await ConsumerGroup.create(broker, `g${version}`, version)
      await group.beat('a', { memberEpoch: 1 })
      await group.beat('a', { memberEpoch: -1 })
      const faults: Heartbeat[] = [
        { groupId: '' },
        { groupId: ' ' },
        { instanceId: '' },
        { rackId: '' },
        { rebalanceTimeoutMs: -1 },
        { topicPartitions: null },
        group.owning(0),
        { subscribedTopicNames: null },
        { serverAssignor: 'sticky' },
        { memberEpoch: -2 },
        { memberEpoch: -3 },
        { memberEpoch: 1, memberId: '' },
        ...(version >= 1 ? [{ memberId: '' }, { subscribedTopicRegex: '(' }, { subscribedTopicRegex: '(?=a)' }] : []),
      ]
      for (const fault of faults) await group.join('a', fault)
      await group.join('a')
      await group.beat('a', { memberEpoch: 99 })
      await group.beat('stranger', { memberEpoch: 1 })
      await group.beat('stranger', { memberEpoch: -1 })
      for (const memberId of ['b', 'c', 'one too many', 'c']) await group.join(memberId)
      await broker.ask(apis.ConsumerGroupDescribe, version, { groupIds: [''], includeAuthorizedOperations: false })
    }
  },

  'version 0 gives a member its id': async (broker) => {
    const group = await ConsumerGroup.create(broker, 'g', 0)
    const { memberId } = await group.join('')
    // Each broker has its own form of id.
    Object.assign(broker.exchanges.at(-1)!.answer as object, { memberId: (memberId?.length ?? 0) > 10 })
  },

  'a member that has missed a response, or joins again': async (broker) => {
    const group = await ConsumerGroup.create(broker, 'g')
    const { memberEpoch } = await group.join('a')
    await group.beat('a', group.owning(0, 1, 2, 3))
    await group.join('b')
    await group.beat('a')
    await group.beat('a', group.owning(0, 1))
    await group.beat('a', { ...group.joining, memberEpoch, ...group.owning(0, 1) })
    await group.beat('a', { ...group.joining, memberEpoch, ...group.owning(0, 1, 2) })
    await group.beat('a', { memberEpoch })
    await group.join('a')
    await group.describe()
  },

  'a static member restarts, every version': async (broker) => {
    for (const version of versions) {
      const group = await ConsumerGroup.create(broker, `g${version}`, version)
      const instance = { instanceId: 'one', rackId: 'left' }
      await group.join('a', instance)
      await group.join('b', instance)
      await group.beat('b', { ...instance, memberEpoch: 1 })
      await group.beat('a', { instanceId: 'two' })
      await group.beat('a', { ...instance, memberEpoch: -2 })
      await group.describe()
      await group.join('b', instance)
      await group.describe()
      await group.beat('a', { ...instance, memberEpoch: -2 })
      const members = ['one', 'two'].map((groupInstanceId) => ({ memberId: '', groupInstanceId }))
      await broker.ask(apis.LeaveGroup, 5, { groupId: group.groupId, members })
      await group.beat('b', instance)
    }
  },

  'a pattern matches whole names': async (broker) => {
    const group = await ConsumerGroup.create(broker, 'g')
    await broker.createTopic(`${group.topic}-more`)
    const joining = { groupId: group.groupId, memberId: 'a', memberEpoch: 0, ...group.joining, topicPartitions: [] }
    const request = { ...joining, subscribedTopicNames: [], subscribedTopicRegex: `${broker.prefix}.-topic` }
    // Kafka resolves a pattern in the background.
    const isAssigned = async () =>
      (await broker.unrecorded(apis.ConsumerGroupHeartbeat, 1, request)).assignment?.topicPartitions.length === 1
    await until(isAssigned, 'the pattern is resolved')
    await group.describe()
  },

  'commits and fetches name a member epoch, every version': async (broker) => {
    const group = await ConsumerGroup.create(broker, 'g')
    const { groupId, topic: name, topicId } = group
    // Rookery would give the group the offset 0 in partitions that are empty when it joins.
    const partitionData = [0, 1, 2, 3].map((index) => ({ index, records: batchOf(1) }))
    await broker.ask(apis.Produce, 9, { acks: -1, timeoutMs: 5000, topicData: [{ name, partitionData }] })
    const { memberEpoch: first } = await group.join('a')
    await group.beat('a', group.owning(0, 1, 2, 3))
    await group.join('b')
    await group.beat('a')
    const { memberEpoch: second } = await group.beat('a', group.owning(0, 1))
    const members = [
      ['a', second],
      ['a', first],
      ['a', first - 1],
      ['a', second + 1],
      ['b', first],
      ['stranger', second],
      ['', -1],
    ] as const
    for (const version of versionsOf(apis.OffsetCommit)) {
      for (const [memberId, generationIdOrMemberEpoch] of members) {
        for (const indexes of [[0], [0, 3]]) {
          const partitions = indexes.map((partitionIndex) => ({
            partitionIndex,
            committedOffset: 1,
            committedMetadata: '',
          }))
          const topics = [{ name, topicId, partitions }]
          await broker.ask(apis.OffsetCommit, version, { groupId, memberId, generationIdOrMemberEpoch, topics })
        }
      }
    }
    for (const version of versionsOf(apis.OffsetFetch, 8)) {
      for (const [memberId, memberEpoch] of members) {
        const groups = [{ groupId, memberId: memberId || null, memberEpoch, topics: null }]
        await broker.ask(apis.OffsetFetch, version, { groups })
      }
    }
    const producer = await new TransactionalClient(broker, 'g', name).init()
    await producer.addOffsets()
    for (const version of versionsOf(apis.TxnOffsetCommit)) {
      for (const [memberId, generationIdOrMemberEpoch] of members) {
        await producer.commitOffset(version, 2, { memberId, generationIdOrMemberEpoch })
      }
    }
    await producer.end(3, true)
    await broker.ask(apis.OffsetDelete, 0, { groupId, topics: [{ name, partitions: [{ partitionIndex: 0 }] }] })
  },

  'a classic group becomes a consumer group, and classic again': async (broker) => {
    const group = await ConsumerGroup.create(broker, 'g')
    const { groupId } = group
    const classic = await group.classicMember()
    await group.describe()
    await group.join('z')
    await group.describe()
    await classic.heartbeat()
    await classic.join({ protocolType: 'connect' })
    await classic.join()
    await classic.sync()
    await classic.heartbeat()
    await classic.heartbeat({ generationId: 99 })
    await classic.heartbeat({ memberId: 'stranger' })
    await group.beat('z')
    await group.describe()
    await group.beat('z', { memberEpoch: -1 })
    await classic.heartbeat()
    await group.describe()
    await classic.join()
    await broker.ask(apis.DescribeGroups, 6, { groups: [groupId] })
  },

  'a classic group whose assignor sends user data is not converted': async (broker) => {
    const group = await ConsumerGroup.create(broker, 'g')
    const classic = await group.classicMember(Buffer.from('state'))
    await group.join('a')
    await classic.heartbeat()
  },
}

/** A group and its topic of four partitions. */
class ConsumerGroup {
  readonly groupId: string
  readonly topic: string
  readonly #broker: Recorder
  readonly #version: number
  readonly #epochs = new Map<string, number>()

  private constructor(broker: Recorder, name: string, version: number) {
    this.#broker = broker
    this.groupId = broker.named(name)
    this.topic = `${this.groupId}-topic`
    this.#version = version
  }

  static async create(broker: Recorder, name: string, version = 1): Promise<ConsumerGroup> {
    const group = new ConsumerGroup(broker, name, version)
    await broker.createTopic(group.topic, { partitions: 4 })
    // Kafka's coordinator hears of a topic later than its replicas do.
    const probe = {
      ...group.joining,
      groupId: `probe-${group.groupId}`,
      memberId: 'probe',
      memberEpoch: 0,
      topicPartitions: [],
    }
    const isKnown = async () =>
      (await broker.unrecorded(apis.ConsumerGroupHeartbeat, 1, probe)).assignment?.topicPartitions.length === 1
    await until(isKnown, `the coordinator knows ${group.topic}`)
    return group
  }

  get topicId(): Uuid {
    return this.#broker.topicIds.get(this.topic)!
  }

  get joining() {
    return { rebalanceTimeoutMs: 300_000, subscribedTopicNames: [this.topic], serverAssignor: 'range' }
  }

  owning(...partitions: number[]) {
    return { topicPartitions: [{ topicId: this.topicId, partitions }] }
  }

  join(memberId: string, changes: Heartbeat = {}) {
    return this.beat(memberId, { ...this.joining, memberEpoch: 0, topicPartitions: [], ...changes })
  }

  /** In the epoch of the member's last response. */
  async beat(memberId: string, changes: Heartbeat = {}) {
    const request = { groupId: this.groupId, memberId, memberEpoch: this.#epochs.get(memberId) ?? 0, ...changes }
    const answer = await this.#broker.ask(apis.ConsumerGroupHeartbeat, this.#version, request as never)
    if (answer.errorCode === 0) this.#epochs.set(memberId, answer.memberEpoch)
    return answer
  }

  async describe(): Promise<void> {
    const request = { groupIds: [this.groupId], includeAuthorizedOperations: this.#version === 1 }
    await this.#broker.ask(apis.ConsumerGroupDescribe, this.#version, request)
  }

  async list(): Promise<void> {
    await this.#broker.ask(apis.ListGroups, 5, { statesFilter: [], typesFilter: ['Consumer'] })
    await this.#broker.ask(apis.ListGroups, 4, { statesFilter: ['reconciling'] })
  }

  /** Joins as the leader of a classic group, and assigns itself all partitions. */
  async classicMember(userData: Buffer | null = null) {
    const broker = this.#broker
    const { groupId, topic } = this
    const metadata = encodeVersioned(ConsumerProtocolSubscription, 1, { topics: [topic], ownedPartitions: [] })
    const assignedPartitions = [{ topic, partitions: [0, 1, 2, 3] }]
    const assignment = encodeVersioned(ConsumerProtocolAssignment, 1, { assignedPartitions, userData })
    let self = { groupId, memberId: '', generationId: -1 }
    const join = async (changes = {}) => {
      const timeouts = { sessionTimeoutMs: 300_000, rebalanceTimeoutMs: 300_000 }
      const request = {
        ...self,
        ...timeouts,
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata }],
        ...changes,
      }
      const { errorCode, memberId, generationId } = await broker.ask(apis.JoinGroup, 9, request)
      if (errorCode === 0 || self.memberId === '') self = { groupId, memberId, generationId }
    }
    const sync = () =>
      broker.ask(apis.SyncGroup, 4, { ...self, assignments: [{ memberId: self.memberId, assignment }] })
    await join()
    await join()
    await sync()
    return { join, sync, heartbeat: (changes = {}) => broker.ask(apis.Heartbeat, 4, { ...self, ...changes }) }
  }
}
