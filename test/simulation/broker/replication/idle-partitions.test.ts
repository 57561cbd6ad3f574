import { describe, expect, test } from 'vitest'
import { Partition } from '../../../../src/broker/replication/index.ts'
import { SessionPartition } from '../../../../src/broker/replication/reads/fetch-session.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { type QuietCluster, SessionConsumer, startQuietCluster } from '../../simulator/cluster/quiet-cluster.ts'

const oneThread = [1, 1, 1]
const manyThreads = [3, 2, 1]
const threadCounts = [{ threads: oneThread }, { threads: manyThreads }]

/** Counts, by topic, the calls of every method and getter of the objects that stand for a partition. */
function countCalls(): { readonly byTopic: Record<string, number> } & Disposable {
  const byTopic: Record<string, number> = { busy: 0, idle: 0 }
  const originals = [Partition, LocalLog, SessionPartition].flatMap(({ prototype }) =>
    Object.entries(Object.getOwnPropertyDescriptors(prototype))
      .filter(([name]) => name !== 'constructor')
      .map(([name, descriptor]) => ({ prototype, name, descriptor: descriptor as PropertyDescriptor })),
  )
  for (const { prototype, name, descriptor } of originals) {
    const kind = descriptor.get === undefined ? 'value' : 'get'
    function counted(this: { topic: string }, ...args: unknown[]): unknown {
      byTopic[this.topic] = (byTopic[this.topic] ?? 0) + 1
      return descriptor[kind].apply(this, args)
    }
    Object.defineProperty(prototype, name, { ...descriptor, [kind]: counted })
  }
  return {
    byTopic,
    [Symbol.dispose]() {
      for (const { prototype, name, descriptor } of originals) Object.defineProperty(prototype, name, descriptor)
    },
  }
}

/** The calls that 20 records cause, each produced alone and read by a consumer that has all partitions in its session. */
async function workOf(idleCount: number, threads: readonly number[]) {
  const replicas = [1, 2, 3]
  // The checkpoint of the high watermarks visits every log, by the clock and not by the record.
  const settingsOf = () => ['replica.high.watermark.checkpoint.interval.ms=600000']
  const { simulation, connect, createTopic, produce, sleep } = await startQuietCluster({ threads, settingsOf })
  const work = async () => {
    await createTopic('busy', 3, replicas)
    await createTopic('idle', idleCount, replicas)
    const consumer = new SessionConsumer(await connect(), { busy: 3, idle: idleCount })
    const send = async (count: number) => {
      for (let i = 0; i < count; i++) {
        const [read] = await Promise.all([consumer.poll(5000), sleep(40).then(() => produce('busy', i % 3))])
        expect([...read.keys()]).toEqual([`busy-${i % 3}`])
      }
    }
    await consumer.poll(0)
    await send(3)
    using calls = countCalls()
    await send(20)
    return { ...calls.byTopic }
  }
  return await simulation.run(work())
}

test.each(threadCounts)(
  'the work for a record does not grow with the idle partitions of its consumer and its followers (threads: $threads)',
  async ({ threads }) => {
    const few = await workOf(1, threads)
    const many = await workOf(200, threads)
    expect(many.idle).toBe(0)
    expect(few.busy).toBeGreaterThan(20)
    expect(many.busy).toBeLessThan(few.busy! * 1.1)
  },
)

describe.each(threadCounts)('an idle partition of a fetch session (threads: $threads)', ({ threads }) => {
  async function withIdleSession(
    work: (cluster: QuietCluster, consumer: SessionConsumer) => Promise<void>,
  ): Promise<void> {
    const cluster = await startQuietCluster({ threads, threadDelayMs: 1 })
    const run = async () => {
      await cluster.createTopic('orders', 12, [1])
      const consumer = new SessionConsumer(await cluster.connect(), { orders: 12 })
      await consumer.poll(0)
      expect((await consumer.poll(0)).size).toBe(0)
      await work(cluster, consumer)
    }
    await cluster.simulation.run(run())
  }

  test('is in the first response after its record was acknowledged', () =>
    withIdleSession(async ({ produce }, consumer) => {
      for (let partition = 0; partition < 12; partition++) {
        await produce('orders', partition)
        expect([...(await consumer.poll(0)).keys()]).toEqual([`orders-${partition}`])
      }
    }))

  test('counts for fetch.min.bytes together with the others', () =>
    withIdleSession(async ({ simulation, produce }, consumer) => {
      const startedMs = simulation.nowMs
      const polled = consumer.poll(20_000, 11_500)
      for (let partition = 11; partition >= 0; partition--) await produce('orders', partition, Buffer.alloc(900))
      expect([...(await polled).keys()]).toEqual(Array.from({ length: 12 }, (_, partition) => `orders-${partition}`))
      expect(simulation.nowMs - startedMs).toBeLessThan(5000)
    }))

  test('reports a new log start, and the deletion of its topic to a waiting fetch', () =>
    withIdleSession(async ({ client, produce, simulation }, consumer) => {
      await produce('orders', 5)
      for (let i = 0; i < 3; i++) await consumer.poll(0)
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 5, offset: 1 }] }]
      await client.request(apis.DeleteRecords, 2, { topics, timeoutMs: 5000 })
      expect([...(await consumer.poll(0))]).toMatchObject([['orders-5', { logStartOffset: 1 }]])
      const startedMs = simulation.nowMs
      const polled = consumer.poll(20_000)
      await client.request(apis.DeleteTopics, 5, { topicNames: ['orders'], timeoutMs: 5000 })
      const codes = new Set([...(await polled).values()].map(({ errorCode }) => errorCode))
      expect(codes).toEqual(new Set([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]))
      expect(simulation.nowMs - startedMs).toBeLessThan(5000)
    }))
})
