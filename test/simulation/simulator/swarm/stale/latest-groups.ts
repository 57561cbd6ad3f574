import {
  apis,
  ConsumerProtocolSubscription,
  ErrorCode,
  encodeVersioned,
} from '../../../../../src/foundation/protocol/index.ts'
import type { Workload } from '../../cluster/workloads.ts'
import { createTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import { planOf, type Stage, writeOnce } from './stage.ts'

const property = 'a group reads a partition that was empty at its start'
const topic = 'quiet'
const groupCount = 3
/** The groups commit in partition 0. Partition 1 has a record before they come, and each has one of the others for itself. */
const [committed, older, firstOwn] = [0, 1, 2]
const sessionTimeoutMs = 6000
/** The longest wait between two questions to a leader, and the time for them. */
const maxLearningMs = 45_000
const metadata = encodeVersioned(ConsumerProtocolSubscription, 0, { topics: [topic], userData: null })

/**
 * Groups that start at `latest` and commit only one partition, as kafkajs does. Each joins while its own partition is empty,
 * and stops. The partition then gets a record, and the group restarts. It must be at 0 there, and nowhere in the older partition.
 */
export function latestGroupsWorkload(stage: Stage): Workload {
  const { world, name } = stage
  const restarted: Member[] = []

  async function live(index: number): Promise<void> {
    await stage.rest(1500 * index + 1)
    const member = new Member(new Client(world, name, 2 * sessionTimeoutMs), `latest${index}`, firstOwn + index)
    // The coordinator asks the leaders in the background, so the promise begins when it shows the zero. It stores that by the
    // next commit at the latest.
    let calmSinceMs = Number.POSITIVE_INFINITY
    for (let seenCount = 0; seenCount < 2; await member.client.sleep(100)) {
      await member.commit()
      seenCount = (await member.offsets()).own === 0 ? seenCount + 1 : 0
      if (world.isDraining) calmSinceMs = Math.min(calmSinceMs, world.simulation.nowMs)
      if (world.simulation.nowMs > calmSinceMs + maxLearningMs)
        return stage.fail(property, `${member.group} has no offset`)
    }
    await member.leave()
    await writeOnce(member.client, topic, member.partition)
    restarted.push(member)
    for (let run = 0; run < 3 && !world.isDraining; run++) {
      await stage.rest(2000)
      await member.commit()
      await check(member)
      await member.leave()
    }
  }

  async function check(member: Member): Promise<void> {
    const offsets = await member.offsets()
    if (offsets.own !== 0) stage.fail(property, `${member.group} has ${offsets.own} in ${topic}-${member.partition}`)
    if (offsets.older !== -1)
      stage.fail('a group at latest skips older records', `${member.group} has ${offsets.older} in ${topic}-${older}`)
  }

  return {
    async create(admin) {
      await createTopic(admin, planOf(topic, firstOwn + groupCount))
      while ((await writeOnce(admin, topic, older)) === undefined) await admin.sleep(50)
      const run = async () => void (await Promise.all(Array.from({ length: groupCount }, (_, index) => live(index))))
      return { clients: [{ name, run }] }
    },
    async verify() {
      for (const member of restarted) await check(member)
      return { latestGroups: restarted.length }
    },
  }
}

/** The only member of a classic group. Its commits are its heartbeats. */
class Member {
  readonly client: Client
  readonly group: string
  readonly partition: number
  #memberId = ''
  #generationId = -1

  constructor(client: Client, group: string, partition: number) {
    this.client = client
    this.group = group
    this.partition = partition
  }

  /** Joins if necessary. Resolves once a commit is acknowledged. */
  async commit(): Promise<void> {
    const { client, group } = this
    const partitions = [{ partitionIndex: committed, committedOffset: 0, committedMetadata: '' }]
    for (; ; await client.sleep(100)) {
      if (this.#generationId >= 0 || (await this.#join())) {
        const member = { memberId: this.#memberId, generationIdOrMemberEpoch: this.#generationId }
        const request = { groupId: group, ...member, topics: [{ name: topic, partitions }] }
        const response = await client.request(apis.OffsetCommit, 8, request, { group })
        if (response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE) return
      }
      this.#generationId = -1
      client.onRefused({ group })
    }
  }

  async #join(): Promise<boolean> {
    const { client, group } = this
    const timeouts = { sessionTimeoutMs, rebalanceTimeoutMs: 1000 }
    const protocol = { protocolType: 'consumer', protocols: [{ name: 'range', metadata }] }
    const request = { groupId: group, memberId: this.#memberId, ...timeouts, ...protocol }
    const joined = await client.request(apis.JoinGroup, 3, request, { group })
    if (joined?.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#memberId = ''
    if (joined?.errorCode !== ErrorCode.NONE) return false
    const { memberId, generationId } = joined
    this.#memberId = memberId
    this.#generationId = generationId
    const sync = { groupId: group, memberId, generationId, assignments: [] }
    return (await client.request(apis.SyncGroup, 2, sync, { group }))?.errorCode === ErrorCode.NONE
  }

  async leave(): Promise<void> {
    const { group } = this
    await this.client.request(apis.LeaveGroup, 2, { groupId: group, memberId: this.#memberId }, { group })
    this.#memberId = ''
    this.#generationId = -1
  }

  async offsets(): Promise<{ readonly own: number; readonly older: number }> {
    const { client, group } = this
    const request = { groupId: group, topics: [{ name: topic, partitionIndexes: [this.partition, older] }] }
    for (; ; await client.sleep(100)) {
      const response = await client.request(apis.OffsetFetch, 7, request, { group })
      const [own, other] = response?.errorCode === ErrorCode.NONE ? response.topics[0]!.partitions : []
      if (own !== undefined) return { own: own.committedOffset, older: other!.committedOffset }
      client.onRefused({ group })
    }
  }
}
