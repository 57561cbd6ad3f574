/** Situations from public reports about reassignments and voters, and the lines that an operator needs afterwards. */
import { expect, test } from 'vitest'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

const limit = { timeoutMs: 20_000 }

/** Node 1 is a separate controller, so that any broker may die. */
const startBrokers = () => HandRunCluster.start({ brokerIds: [2, 3, 4], voterIds: [1] })

/** Sends Kafka's request, and resolves with the partition's error code. */
async function reassign(cluster: HandRunCluster, via: number, replicas: number[] | null): Promise<number> {
  const request = { timeoutMs: 20_000, topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, replicas }] }] }
  const { responses } = await cluster.withClient(via, (client) =>
    client.request(apis.AlterPartitionReassignments, 0, request),
  )
  await cluster.simulation.runFor(3000)
  return responses[0]!.partitions[0]!.errorCode
}

async function kill(cluster: HandRunCluster, id: number): Promise<void> {
  cluster.kill([id])
  await cluster.simulation.runFor(15_000)
}

test('a cancel is refused while the original replica is dead, and works once it is back (KAFKA-14424)', async () => {
  const cluster = await startBrokers()
  await cluster.createTopic('orders', [2])
  await kill(cluster, 4)
  await reassign(cluster, 3, [3, 4])
  await kill(cluster, 2)
  expect(await reassign(cluster, 3, null)).not.toBe(0)
  expect(await cluster.produce('orders')).toBe(1)
  await cluster.serve([2])
  await cluster.until(() => cluster.partition('orders').isr.length === 2)
  expect(await reassign(cluster, 3, null)).toBe(0)
  expect(await cluster.produce('orders')).toBe(2)
})

test('a cancel restores all original replicas, also a dead one (linkedin/kafka#442 and #445)', async () => {
  const cluster = await startBrokers()
  await cluster.createTopic('orders', [2, 3])
  await kill(cluster, 3)
  await reassign(cluster, 2, [4, 3])
  expect(await reassign(cluster, 2, null)).toBe(0)
  expect(cluster.partition('orders').replicas.toSorted()).toEqual([2, 3])
  expect(await cluster.produce('orders')).toBe(1)
  // KAFKA-13972: the added replica stayed on its broker.
  expect(cluster.entries(4, /^orders-0$/)).toEqual([])
})

test('a move to a broker that is then unregistered can be repeated and replaced (cruise-control#664, redpanda#8697)', async () => {
  const cluster = await startBrokers()
  await cluster.createTopic('orders', [2])
  await kill(cluster, 4)
  for (let i = 0; i < 2; i++) expect(await reassign(cluster, 2, [3, 4])).toBe(0)
  const { admin } = cluster.parts.coordination
  expect(await cluster.simulation.run(admin.unregisterBroker(4 as BrokerId, limit))).toEqual({ ok: true })
  expect(await reassign(cluster, 2, [3])).toBe(0)
  expect(cluster.partition('orders')).toMatchObject({ replicas: [3], addingReplicas: [], removingReplicas: [] })
  expect(await cluster.produce('orders')).toBe(1)
})

test('a live voter is not removed while the quorum needs it in place of a dead one (etcd#6420)', async () => {
  const cluster = await HandRunCluster.start()
  await kill(cluster, 3)
  const { admin } = cluster.parts.coordination
  const { voters } = await cluster.simulation.run(admin.describeQuorum(limit))
  const remove = (index: number) => {
    const { id, directoryId } = voters[index]!
    return cluster.simulation.run(admin.removeVoter({ id, directoryId }, limit))
  }
  expect(await remove(1)).toMatchObject({ ok: false })
  expect(await remove(2)).toEqual({ ok: true })
  await cluster.createTopic('orders', [1, 2])
})

test('a replica that gives up committed records says where they are kept', async () => {
  const cluster = await startBrokers()
  await cluster.createTopic('orders', [2, 3])
  await cluster.stop([3])
  await cluster.produce('orders')
  await cluster.stop([2])
  await cluster.serve([3])
  const partitions = [{ topic: 'orders', partitions: [0] }]
  const request = { electionType: 1, topicPartitions: partitions, timeoutMs: 20_000 }
  await cluster.withClient(3, (client) => client.request(apis.ElectLeaders, 2, request))
  await cluster.until(() => cluster.partition('orders').leader === 3)
  await cluster.serve([2])
  const lines = cluster.lines.filter(({ message }) => message.startsWith('committed records truncated'))
  expect(lines).toMatchObject([{ level: 'warn', fields: { node: 2, partition: 'orders-0', offset: 1 } }])
  const kept = cluster.host(2).disk.list(String(lines[0]!.fields.keptIn))
  expect(kept).toMatchObject([{ name: expect.stringMatching(/\.log$/) }, { name: 'partition.metadata' }])
})

test('with data threads, each change has one audit line with its sender', async () => {
  const cluster = await HandRunCluster.start({ brokerIds: [2], voterIds: [1], threadCount: 3 })
  await cluster.createTopic('orders')
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1 }] }]
  // New connections go to the threads in turn.
  for (let i = 0; i < 3; i++) {
    await cluster.withClient(2, (client) => client.request(apis.DeleteRecords, 2, { topics, timeoutMs: 20_000 }))
  }
  const line = {
    by: 'ANONYMOUS',
    address: expect.stringMatching(/./),
    clientId: 'test',
    resource: 'partition orders-0',
  }
  const lines = cluster.lines.map(({ fields }) => fields).filter(({ part }) => part === 'audit')
  expect(lines).toMatchObject([line, line, line])
})

test('a follower keeps a copy of the records that the restored volume of the last replica in sync lacks', async () => {
  const cluster = await startBrokers()
  await cluster.createTopic('orders', [2, 3])
  await cluster.simulation.runFor(10_000)
  const volume = cluster.host(2).disk.snapshot()
  expect(await cluster.produce('orders')).toBe(1)
  // The follower dies before it has stored the high watermark.
  await kill(cluster, 3)
  await kill(cluster, 2)
  cluster.host(2).disk.rollBack(volume)
  await cluster.serve([2])
  await cluster.serve([3])
  await cluster.until(() => cluster.partition('orders').isr.length === 2)
  const line = cluster.lines.find(({ fields }) => fields.keptIn !== undefined)
  expect(line).toMatchObject({ level: 'warn', fields: { node: 3, partition: 'orders-0', offset: 1, highWatermark: 1 } })
  const copy = cluster.host(3).platform.files.readFile(`${line!.fields.keptIn}/00000000000000000001.log`, 1024)
  expect((await cluster.simulation.run(copy))?.toString()).toContain('tea')
})
