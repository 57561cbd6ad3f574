import { expect, test } from 'vitest'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

test('in ZooKeeper mode, the last in-sync replica does not lead if it returns with a new disk', async () => {
  const cluster = await HandRunCluster.start({ usesZooKeeper: true })
  await cluster.createTopic('orders')
  cluster.kill([1, 2, 3])
  cluster.host(3).disk.wipe()
  await cluster.simulation.runFor(10_000)
  await cluster.serve([1, 2])
  expect(cluster.parts.coordination.image.topics.byName('orders')!.partitions[0]).toMatchObject({
    isr: [3],
    leader: -1,
  })
  await cluster.serve([3])
  expect(await cluster.produce('orders')).toBe(1)
})

test('a change that is requested in a znode has an audit line', async () => {
  const cluster = await HandRunCluster.start({ usesZooKeeper: true })
  await cluster.createTopic('orders', [1, 2])
  const topicPartition = { topic: 'orders', partition: 0 }
  const request = async (address: string, partition: object) => {
    const content = Buffer.from(JSON.stringify({ version: 1, partitions: [partition] }))
    await cluster.simulation.run(cluster.zookeeper!.withSession((session) => session.create(address, content)))
    await cluster.until(() => !cluster.zookeeper!.json(address))
    return cluster.lines.map(({ fields }) => fields).filter((fields) => fields.address === address)
  }
  const line = { part: 'audit', by: 'zookeeper', resource: 'partition orders-0' }
  expect(await request('/admin/reassign_partitions', { ...topicPartition, replicas: [2, 1] })).toMatchObject([
    { ...line, value: { replicas: [2, 1] } },
  ])
  expect(await request('/admin/preferred_replica_election', topicPartition)).toMatchObject([
    { ...line, value: { election: 'preferred' } },
  ])
})
