import { expect, test } from 'vitest'
import { describeCluster } from '../../../../src/client/engine/admin/cluster-description.ts'
import { deleteRecords } from '../../../../src/client/engine/admin/delete-records.ts'
import { createTopics } from '../../../../src/client/engine/admin/topics.ts'
import { Cluster } from '../../../../src/client/engine/cluster.ts'
import type { Client } from '../../../../src/client.ts'
import type { Network } from '../../../../src/foundation/platform/index.ts'
import { startScene, topic } from './producer-scene.ts'

test.for([1, 2, 3])('calls on groups and topics follow the cluster when node %i goes silent', async (nodeId) => {
  const { connect, run, silence, sleep } = await startScene(3)
  let topicCount = 0
  const calls = [
    (kafka: Client) => kafka.resetOffsets('billing', { topics: topic, to: 'latest' }),
    (kafka: Client) => kafka.groupOffsets('billing'),
    (kafka: Client) => kafka.listGroups(),
    (kafka: Client) => kafka.createTopic(`new-${topicCount++}`, { partitions: 1, replicationFactor: 2 }),
  ]
  // Each call has its own client, so that none learns of the failover from another.
  const clients: Client[] = []
  const before: unknown[] = []
  for (const call of calls) {
    clients.push(await connect())
    before.push(await run<unknown>(call(clients.at(-1)!)))
  }
  await run(sleep(1000))
  silence(nodeId)
  const overdue = sleep(8000).then(() => 'overdue')
  const after = calls.map((call, index) => Promise.race([call(clients[index]!), overdue]))
  expect(await run(Promise.all(after))).toEqual(before)
})

test.for([1, 2, 3])('commands pass the silent node %i, also behind one bootstrap name', async (nodeId) => {
  const { simulation, run, silence, sleep } = await startScene(3)
  const { platform } = simulation.host('client')
  const network: Network = {
    listen: (...args) => platform.network.listen(...args),
    addressesOf: async () => ['n1', 'n2', 'n3'],
    connect: ({ host, ipAddress = `n${nodeId}`, ...options }) =>
      platform.network.connect({ ...options, host: host === 'kafka' ? ipAddress : host }),
  }
  const commands: ((cluster: Cluster) => Promise<unknown>)[] = [
    async (cluster) => {
      const created = await createTopics(cluster, [{ name: 'new', partitions: 1, replicationFactor: 2, configs: {} }])
      expect(created).toMatchObject([{ error: undefined }])
    },
    (cluster) =>
      deleteRecords(
        cluster,
        [0, 1, 2].map((partition) => ({ topic, partition, beforeOffset: 0 })),
      ),
    async (cluster) => expect(await cluster.brokers()).toHaveLength(2),
    describeCluster,
  ]
  silence(nodeId)
  const overdue = sleep(10_000).then(() => 'overdue')
  const connect = (bootstrapServers: string) =>
    Cluster.connect({ platform: { ...platform, network }, bootstrapServers, timeoutMs: 30_000 })
  const runs = [connect('kafka:9092'), ...commands.map((command) => connect(`n${(nodeId % 3) + 1}:9092`).then(command))]
  const ends = runs.map((each) => Promise.race([each.then(() => 'done'), overdue]))
  expect(await run(Promise.all(ends))).toEqual(ends.map(() => 'done'))
})
