/** The rules that 0.15 lacks, in a cluster in which it still runs. `upgrade.test.ts` has the upgrade under load. */
import { expect, test } from 'vitest'
import { apis, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { readPartition } from '../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../support/clients/producing.ts'
import { until } from '../../support/condition.ts'
import { joinAndLeave } from '../../support/groups/join-and-leave.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { releasedCheckout } from '../../support/processes/released.ts'

const timeoutMs = 60_000
const record = (timestamp: number) => ({ records: [{ timestamp, value: Buffer.from('event') }] })

test('a half-upgraded cluster keeps imported records and the start of a group', { timeout: 600_000 }, async () => {
  await using cluster = await ClusterProcesses.start({
    checkout: await releasedCheckout('0.15'),
    config: {
      'group.initial.rebalance.delay.ms': 0,
      'log.initial.task.delay.ms': 0,
      'log.retention.check.interval.ms': 100,
      'auto.leader.rebalance.enable': 'false',
    },
  })
  await cluster.upgrade(1)
  const create = async (name: string, replicas: number[][], configs: { name: string; value: string }[] = []) => {
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
    await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs }))
    await cluster.untilInSync([name])
  }
  const [ledByNew, ledByOld] = [
    [1, 2, 3],
    [2, 3, 1],
  ]
  for (const name of ['__consumer_offsets', 'imported']) await create(name, [ledByNew])
  await create('orders', [ledByNew, ledByOld])
  await create('expiring', [ledByNew, ledByOld, [3, 1, 2]], [{ name: 'retention.ms', value: '1' }])
  const offsetsOn = (id: number) =>
    cluster.with(id, async (client) => {
      const topics = [{ name: 'orders', partitionIndexes: [0, 1] }]
      const response = await client.request(apis.OffsetFetch, 7, { groupId: 'billing', topics })
      return response.topics[0]?.partitions.map(({ committedOffset }) => committedOffset)
    })
  const patient = { timeout: timeoutMs }

  // A leader of 0.15 tells the new coordinator that its partition is empty.
  await cluster.with(1, (client) =>
    joinAndLeave(client, 'billing', ['orders'], async (commit) => {
      await commit('orders', 0, 30 * 86_400_000)
      await expect.poll(() => offsetsOn(1), patient).toEqual([0, 0])
    }),
  )
  await cluster.with(2, (client) => produceBatch(client, 'orders', 1, record(Date.now())))

  // Followers of 0.15 leave retention to their leader.
  await cluster.with(1, (client) => produceBatch(client, 'imported', 0, record(Date.now() - 30 * 86_400_000)))
  for (const [partition, id] of cluster.ids.entries()) {
    await cluster.with(id, async (client) => {
      await produceBatch(client, 'expiring', partition, record(Date.now()))
      const topics = [{ name: 'expiring', partitions: [{ partitionIndex: partition, timestamp: -2n }] }]
      const start = async () => (await client.request(apis.ListOffsets, 5, { replicaId: -1, topics })).topics[0]!
      await until(async () => (await start()).partitions[0]!.offset === 1, `node ${id} has run retention`, timeoutMs)
    })
  }

  // Node 2 takes over with the files that 0.15 has written, and node 3 with that release itself.
  await cluster.upgrade(2)
  await cluster.untilInSync(['imported', '__consumer_offsets'])
  await cluster.node(1).stop()
  await expect.poll(() => offsetsOn(2), patient).toEqual([0, 0])
  await expect.poll(() => cluster.with(2, (client) => readPartition(client, 'imported', 0)), patient).toHaveLength(1)
  await cluster.launch(1).whenServing()
  await cluster.untilInSync(['__consumer_offsets'])
  const moved = [{ name: '__consumer_offsets', partitions: [{ partitionIndex: 0, replicas: [3] }] }]
  const { errorCode } = await cluster.with(3, (client) =>
    client.request(apis.AlterPartitionReassignments, 0, { topics: moved, timeoutMs }),
  )
  expect(errorCode).toBe(ErrorCode.NONE)
  await expect.poll(() => offsetsOn(3), patient).toEqual([0, -1])
  await cluster.upgrade(3)
  await expect.poll(() => offsetsOn(3), patient).toEqual([0, 0])
})
