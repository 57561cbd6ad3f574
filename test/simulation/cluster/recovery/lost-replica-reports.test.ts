/** Situations from public reports about elections after damage, lost replicas and truncation. */
import { expect, test } from 'vitest'
import { noLeader } from '../../../../src/control-plane/metadata/index.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

const segment = '/data/orders-0/00000000000000000000.log'

/** Brokers 2, 3 and 4 have one record. Node 1 is a separate controller, so that any broker may die. */
async function started(settings: string[] = []): Promise<HandRunCluster> {
  // As in the reports, which are of Kafka, a leader takes writes alone.
  const all = ['min.insync.replicas=1', ...settings]
  const cluster = await HandRunCluster.start({ brokerIds: [2, 3, 4], voterIds: [1], settings: all })
  await cluster.createTopic('orders')
  return cluster
}

async function kill(cluster: HandRunCluster, ...ids: number[]): Promise<void> {
  cluster.kill(ids)
  await cluster.simulation.runFor(15_000)
}

/** Kills all brokers, after broker 2 alone has taken a second record. */
async function afterLastReplica(): Promise<HandRunCluster> {
  const cluster = await started()
  await cluster.stop([3, 4])
  expect(await cluster.produce('orders')).toBe(1)
  await kill(cluster, 2)
  return cluster
}

async function expectRecords(cluster: HandRunCluster, count: number): Promise<void> {
  await cluster.until(() => cluster.partition('orders').isr.length === 3)
  expect(await cluster.produce('orders')).toBe(count)
}

test('the last replica in sync returns with an empty disk, and does not empty the others (KAFKA-3924)', async () => {
  const cluster = await afterLastReplica()
  cluster.host(2).disk.wipe()
  await cluster.serve([2])
  expect(cluster.partition('orders').leader).toBe(noLeader)
  await cluster.serve([3, 4])
  await expectRecords(cluster, 1)
})

test('after a power loss, a shorter log that returns first does not lead (KAFKA-3919)', async () => {
  const cluster = await started()
  const { sizeBytes } = cluster.host(2).disk.file('read', segment, false)
  expect(await cluster.produce('orders')).toBe(1)
  await cluster.stop([2])
  await kill(cluster, 3, 4)
  cluster.host(2).disk.cutFile(segment, sizeBytes)
  await cluster.serve([2])
  expect(cluster.partition('orders').leader).toBe(noLeader)
  await cluster.serve([3, 4])
  await expectRecords(cluster, 2)
})

test('a leader that has lost its end gives way to its followers (Yolean/kubernetes-kafka#98)', async () => {
  const cluster = await started()
  const { sizeBytes } = cluster.host(2).disk.file('read', segment, false)
  expect(await cluster.produce('orders')).toBe(1)
  await cluster.stop([3, 4])
  await cluster.stop([2])
  cluster.host(2).disk.cutFile(segment, sizeBytes)
  await cluster.serve([2, 3, 4])
  await expectRecords(cluster, 2)
})

test('the last replica in sync leads again although its index is damaged (KAFKA-1554)', async () => {
  const cluster = await afterLastReplica()
  const { disk } = cluster.host(2)
  const index = segment.replace('.log', '.index')
  disk.write(disk.file('write', index, true), index, [Buffer.alloc(21, 0xff)], 0)
  await cluster.serve([2, 3, 4])
  await expectRecords(cluster, 2)
})

test('replicas agree after several elections without a write (KAFKA-10706)', async () => {
  const cluster = await started()
  for (const id of [2, 3, 4]) {
    await kill(cluster, id)
    await cluster.serve([id])
  }
  await expectRecords(cluster, 1)
})

test('after an unclean election, the former leader keeps a copy of the lost record (KAFKA-10751)', async () => {
  const cluster = await started(['unclean.leader.election.enable=true'])
  await cluster.stop([3])
  expect(await cluster.produce('orders')).toBe(1)
  await cluster.stop([4])
  expect(await cluster.produce('orders')).toBe(2)
  await cluster.stop([2])
  await cluster.serve([4])
  await cluster.serve([3, 2])
  await expectRecords(cluster, 2)
  expect(cluster.host(2).disk.filesUnder('/data/cut-records')).toContainEqual(expect.stringMatching(/02\.log$/))
})

test('a node that is restored twice from one backup catches up (etcd#13509)', async () => {
  const cluster = await started()
  const backup = cluster.host(2).disk.snapshot()
  for (const count of [1, 3]) {
    await kill(cluster, 2)
    expect(await cluster.produce('orders')).toBe(count)
    cluster.host(2).disk.rollBack(backup)
    await cluster.serve([2])
    await expectRecords(cluster, count + 1)
  }
})

test('a leader that returns at once with an empty disk catches up (etcd#10817)', async () => {
  const cluster = await started()
  cluster.kill([2])
  cluster.host(2).disk.wipe()
  await cluster.serve([2])
  await expectRecords(cluster, 1)
})

test('a voter whose metadata log is deleted rejoins after another was down (redpanda#4950)', async () => {
  const cluster = await HandRunCluster.start()
  await cluster.createTopic('orders')
  await kill(cluster, 2, 3)
  const { disk } = cluster.host(3)
  for (const path of disk.filesUnder('/data/__cluster_metadata-0')) disk.loseFile(path)
  await cluster.serve([3, 2])
  await expectRecords(cluster, 1)
})

test('old replicas do not roll back a record that only a damaged log has (NuRaft#185)', async () => {
  const cluster = await afterLastReplica()
  await cluster.serve([2])
  await cluster.stop([2])
  cluster.host(2).disk.loseFile('/data/orders-0/partition.metadata')
  await cluster.serve([2, 3, 4])
  await cluster.simulation.runFor(15_000)
  expect(cluster.partition('orders').leader).toBe(noLeader)
  expect(cluster.host(2).disk.filesUnder('/data/orders-0')).toContain(segment)
})
