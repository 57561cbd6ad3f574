import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { TransactionalProducer, TransactionHistory, writerTimeoutMs } from '../../../../jepsen/transactions/index.ts'
import { simulatedTransport } from '../../../broker/coordinators/transaction/workload.ts'
import type { Workload } from '../../cluster/workloads.ts'
import { Client } from '../../node/client.ts'
import { KeptRecords } from './kept-records.ts'
import { type Stage, setOnce, writeOnce } from './stage.ts'

const maxTopics = 6
const retentionMs = 7000
/** A broker may go by its old settings for one session. */
const noticeMs = 4000

/**
 * An admin deletes a topic while groups commit offsets for it, creates it again, and lifts its retention. The groups
 * must have no offset for the new topic, and its records must stay. A step without a confirmation ends the episode.
 */
export function recreationWorkload(stage: Stage): Workload {
  const { world, random, name } = stage
  const client = new Client(world, name, 2000)
  const kept = new KeptRecords(world)
  const formerReaders: { readonly topic: string; readonly group: string }[] = []
  let recreatedTopics = 0

  async function recreate(admin: Client, topic: string): Promise<void> {
    if (!(await create(admin, topic))) return
    const groups = [0, 1, 2].map((index) => `${topic}-reader${index}`)
    const committers = await Promise.all(groups.map((group, index) => committerOf(topic, group, index > 0)))
    const jitterMs = random.pick([2, 4, 10])
    const soon = <T>(work: () => Promise<T>) => client.sleep(20 + random.float() * jitterMs).then(work)
    const [deletion, ...areOver] = await Promise.all([
      soon(() => admin.request(apis.DeleteTopics, 5, { topicNames: [topic], timeoutMs: 5000 })),
      ...committers.map(soon),
    ])
    if (deletion?.responses[0]?.errorCode !== ErrorCode.NONE || !(await create(admin, topic))) return
    recreatedTopics++
    formerReaders.push(...groups.filter((_, index) => areOver[index]).map((group) => ({ topic, group })))
    await liftRetention(admin, topic)
  }

  /** The result commits an offset. It resolves with false if a request may still be on its way. */
  async function committerOf(topic: string, group: string, isTransactional: boolean): Promise<() => Promise<boolean>> {
    if (!isTransactional) {
      const topics = [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] }]
      return async () =>
        (await client.request(apis.OffsetCommit, 8, { groupId: group, memberId: '', topics }, { group })) !== undefined
    }
    const history = new TransactionHistory()
    const hasFailed = (pattern: RegExp) => history.failures.some(({ reason }) => pattern.test(reason))
    const transport = { ...simulatedTransport(world, name, 4), isOver: () => hasFailed(/UNKNOWN_TOPIC/) }
    const options = {
      transactionalId: group,
      version: random.pick([1, 2, 2] as const),
      timeoutMs: writerTimeoutMs,
      topic,
    }
    const producer = new TransactionalProducer(transport, history, options)
    await producer.init()
    await client.connection({ group })
    return async () => {
      const transaction = producer.begin()
      await producer.endOnce(transaction, (await producer.commitOffset(transaction, group)) ? 'commit' : 'abort')
      return !hasFailed(/without a response/)
    }
  }

  async function liftRetention(admin: Client, topic: string): Promise<void> {
    const dueMs = world.simulation.nowMs + retentionMs
    let offset = random.chance(0.3) ? await writeOnce(client, topic, 0) : undefined
    if (offset !== undefined) await client.sleep(random.int(retentionMs - noticeMs))
    if (!(await setOnce(admin, 'topic', topic, 'retention.ms', '-1'))) return
    if (offset === undefined || world.simulation.nowMs + noticeMs > dueMs) offset = await writeOnce(client, topic, 0)
    if (offset !== undefined) kept.add({ topic, partition: 0, offset, untilMs: Number.POSITIVE_INFINITY })
  }

  async function episode(number: number): Promise<void> {
    if (recreatedTopics < maxTopics && number < 2 * maxTopics)
      await stage.command((admin) => recreate(admin, `tenant${number}`))
  }

  return {
    create: async () => ({
      clients: [{ name, run: () => stage.repeat(1500, 2, episode) }],
    }),
    async verify() {
      for (const { topic, group } of formerReaders) {
        const offset = await stableOffset(client, group, topic)
        if (offset >= 0) stage.fail('offsets go with their topic', `${group} has offset ${offset} for the new ${topic}`)
      }
      kept.clear()
      return { recreatedTopics }
    },
  }
}

async function create(admin: Client, name: string): Promise<boolean> {
  const configs = [{ name: 'retention.ms', value: `${retentionMs}` }]
  const topics = [{ name, numPartitions: 1, replicationFactor: 3, assignments: [], configs }]
  return (
    (await admin.request(apis.CreateTopics, 7, { topics, timeoutMs: 5000 }))?.topics[0]?.errorCode === ErrorCode.NONE
  )
}

async function stableOffset(client: Client, group: string, topic: string): Promise<number> {
  const request = { groupId: group, requireStable: true, topics: [{ name: topic, partitionIndexes: [0] }] }
  for (; ; await client.sleep(200)) {
    const response = await client.request(apis.OffsetFetch, 7, request, { group })
    const found = response?.topics[0]?.partitions[0]
    if (response?.errorCode === ErrorCode.NONE && found?.errorCode === ErrorCode.NONE) return found.committedOffset
    client.onRefused({ group })
  }
}
