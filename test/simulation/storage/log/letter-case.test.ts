/** Topics whose names differ only by case, on disks that ignore it. */
import { expect, test } from 'vitest'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { readPartition } from '../../../support/clients/kafka-connection.ts'
import { type QuietCluster, startQuietCluster } from '../../simulator/cluster/quiet-cluster.ts'

async function create({ connect }: QuietCluster, brokerId: number, ...names: string[]) {
  const assignments = [{ partitionIndex: 0, brokerIds: [2] }]
  const topics = names.map((name) => ({ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }))
  const response = await (await connect(brokerId)).request(apis.CreateTopics, 7, { topics, timeoutMs: 5000 })
  return response.topics.map(({ errorCode, errorMessage }) => (errorCode === ErrorCode.NONE ? 'created' : errorMessage))
}

async function valuesOf({ connect }: QuietCluster, topic: string): Promise<string[]> {
  const batches = await readPartition(await connect(2), topic, 0)
  return batches.flatMap(({ records }) => records.map(({ value }) => String(value)))
}

test('a broker whose disk ignores case refuses the second name, also in one request or in two at once', async () => {
  const cluster = await startQuietCluster({ ignoringCase: [2] })
  const refusal = expect.stringMatching(/^Topic \w+ differs from \w+ only by case, and this broker's disk ignores case/)
  const run = async () => {
    expect(await create(cluster, 2, 'orders', 'Orders')).toEqual(['created', refusal])
    expect(await create(cluster, 2, 'ORDERS')).toEqual([refusal])
    const raced = await Promise.all([create(cluster, 2, 'bills'), create(cluster, 2, 'Bills')])
    expect(raced.flat().sort()).toEqual([refusal, 'created'])
  }
  await cluster.simulation.run(run())
})

test.each([1, 3])('two names that another broker accepts never share a directory (threads: %i)', async (count) => {
  const cluster = await startQuietCluster({ ignoringCase: [2], threads: [1, count, 1] })
  const { simulation, client, connect, sleep } = cluster
  const write = async (topic: string) => cluster.produce(topic, 0, Buffer.from(topic), await connect(2))
  const twins = ['Orders', 'ORDERS', 'orderS']
  const run = async () => {
    for (const name of ['orders', ...twins]) expect(await create(cluster, 1, name)).toEqual(['created'])
    await sleep(1000)
    for (const twin of twins) await expect(write(twin)).rejects.toThrow()
    await write('orders')
    simulation.host('n2').kill()
    await cluster.start(2)
    await sleep(1000)
    for (const twin of twins) await expect(write(twin)).rejects.toThrow()
    await client.request(apis.DeleteTopics, 5, { topicNames: twins, timeoutMs: 5000 })
    await sleep(1000)
    expect(await valuesOf(cluster, 'orders')).toEqual(['orders'])

    await client.request(apis.DeleteTopics, 5, { topicNames: ['orders'], timeoutMs: 5000 })
    expect(await create(cluster, 2, 'Orders')).toEqual(['created'])
    await write('Orders')
    await sleep(1000)
    expect(await valuesOf(cluster, 'Orders')).toEqual(['Orders'])
  }
  await simulation.run(run())
})
