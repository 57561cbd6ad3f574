import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { fetchCommitted } from '../../src/client/engine/admin/groups.ts'
import { Cluster, latest, listOffsets } from '../../src/client/engine/index.ts'
import { commitTopicsOf } from '../../src/client/engine/offset-commit.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { apis } from '../../src/foundation/protocol/index.ts'
import { startBroker } from '../../src/index.ts'
import { ClassicMember } from '../../test/support/groups/classic-member.ts'
import type { Group, Groups, Member } from './group.ts'

const heartbeatMs = 50

/** The requests of one member. The topic has the name of the group. */
interface Protocol {
  /** Sends a heartbeat, and passes on each change of the assignment. */
  heartbeat(assign: (partitions: number[]) => void): Promise<void>
  remove(): Promise<void>
  commit(offset: number): Promise<unknown>
}

/** Groups of an embedded broker's coordinator. */
export async function coordinatedGroups(protocol: 'classic' | 'consumer'): Promise<Groups> {
  const broker = await startBroker({ config: { 'offsets.topic.num.partitions': 1 } })
  const { bootstrapServers } = broker
  const connect = (clientId: string) =>
    Cluster.connect({ platform: createRealPlatform(), bootstrapServers, clientId, timeoutMs: 60_000 })
  let count = 0
  return {
    async create(partitionCount) {
      const groupId = `group-${count++}`
      return createGroup(connect, protocol === 'classic' ? classicProtocol : consumerProtocol, groupId, partitionCount)
    },
    [Symbol.asyncDispose]: () => broker.stop(),
  }
}

async function createGroup(
  connect: (clientId: string) => Promise<Cluster>,
  protocolOf: (cluster: Cluster, groupId: string) => Protocol,
  groupId: string,
  partitionCount: number,
): Promise<Group> {
  const admin = await connect('admin')
  const topics = [{ name: groupId, numPartitions: partitionCount, replicationFactor: 1, assignments: [], configs: [] }]
  await (await admin.coordinatorOf(groupId)).call(apis.CreateTopics, { topics, timeoutMs: 60_000 })
  const clusters = [admin]
  const members = new Set<Member>()
  return {
    partitionCount,
    get members() {
      return [...members]
    },
    async join() {
      const clientId = `consumer-${clusters.length}`
      const cluster = await connect(clientId)
      clusters.push(cluster)
      return new CoordinatedMember(protocolOf(cluster, groupId), members)
    },
    async writeCount() {
      const ends = await listOffsets(admin, [{ topic: '__consumer_offsets', partition: 0 }], latest)
      return [...ends.values()][0]!
    },
    committedOffset: async () => (await fetchCommitted(admin, groupId))[0]!.committedOffset,
    async [Symbol.asyncDispose]() {
      await Promise.all([...members].map((member) => member.pause()))
      for (const cluster of clusters) cluster.close()
    },
  }
}

class CoordinatedMember implements Member {
  partitions: readonly number[] = []
  revokedCount = 0
  readonly #protocol: Protocol
  readonly #members: Set<Member>
  #isPaused = false
  #running = Promise.resolve()

  constructor(protocol: Protocol, members: Set<Member>) {
    this.#protocol = protocol
    this.#members = members.add(this)
    this.resume()
  }

  pause(): Promise<void> {
    this.#isPaused = true
    return this.#running
  }

  resume(): void {
    this.#isPaused = false
    this.#running = this.#run()
  }

  async leave(): Promise<void> {
    await this.pause()
    await this.expire()
  }

  expire(): Promise<void> {
    this.#members.delete(this)
    return this.#protocol.remove()
  }

  async commit(offset: number): Promise<void> {
    await this.#protocol.commit(offset)
  }

  async #run(): Promise<void> {
    for (; !this.#isPaused; await sleep(heartbeatMs)) {
      await this.#protocol.heartbeat((partitions) => {
        if (this.partitions.some((partition) => !partitions.includes(partition))) this.revokedCount++
        this.partitions = partitions
      })
    }
  }
}

/** With the range assignor, as Kafka 0.8's consumer had. It gives up all partitions in each rebalance. */
function classicProtocol(cluster: Cluster, groupId: string): Protocol {
  const member = new ClassicMember(cluster, groupId, [groupId])
  let hasJoined = false
  return {
    async heartbeat(assign) {
      if (hasJoined && (await member.heartbeat()) === 'ok') return
      assign([])
      assign((await member.join()).map(({ partition }) => partition))
      hasJoined = true
    },
    remove: () => member.leave(),
    commit: (offset) => member.commit({ topic: groupId, partition: 0 }, offset),
  }
}

/** KIP-848, in which the coordinator computes the assignment. */
function consumerProtocol(cluster: Cluster, groupId: string): Protocol {
  const memberId = randomUUID()
  let memberEpoch = 0
  let unsent: object = { subscribedTopicNames: [groupId], rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  const send = async (fields: { readonly memberEpoch: number }) =>
    (await cluster.coordinatorOf(groupId)).call(apis.ConsumerGroupHeartbeat, { groupId, memberId, ...fields })
  return {
    async heartbeat(assign) {
      const response = await send({ memberEpoch, ...unsent })
      if (response.errorCode !== 0) return // the coordinator is still loading
      memberEpoch = response.memberEpoch
      unsent = response.assignment ?? {}
      if (response.assignment !== null) assign(response.assignment.topicPartitions.flatMap((each) => each.partitions))
    },
    remove: async () => void (await send({ memberEpoch: -1 })),
    async commit(offset) {
      const topics = commitTopicsOf([{ topic: groupId, partition: 0, offset, metadata: null }])
      const request = { groupId, memberId, generationIdOrMemberEpoch: memberEpoch, topics }
      return (await cluster.coordinatorOf(groupId)).call(apis.OffsetCommit, request)
    },
  }
}
