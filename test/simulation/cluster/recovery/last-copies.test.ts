/** A replica that returns may have the last copy of acknowledged records. */
import { describe, expect, test } from 'vitest'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { HandRunCluster, type HandRunOptions } from '../../simulator/cluster/hand-run-cluster.ts'
import { contentOf } from '../bad-disks/damage.ts'

const settings = [
  'metadata.log.dir=/metadata',
  'min.insync.replicas=1',
  'replica.high.watermark.checkpoint.interval.ms=600000',
]
const withRetention = [...settings, 'log.initial.task.delay.ms=0', 'log.retention.check.interval.ms=1000']
const modes: readonly (readonly [string, HandRunOptions])[] = [
  ['Raft mode', { settings, voterIds: [4], threadCount: 2 }],
  ['ZooKeeper mode', { settings, usesZooKeeper: true }],
]

const inSync = (cluster: HandRunCluster, ...ids: number[]) =>
  cluster.until(
    () => cluster.partition('orders').leader >= 0 && cluster.partition('orders').isr.toSorted().join() === ids.join(),
  )

const keptOn = (cluster: HandRunCluster, id: number) =>
  cluster
    .host(id)
    .disk.filesUnder('/data')
    .filter((path) => /(cut-records|-stray)\/.*\.log$/.test(path))

/** Broker 1 alone has offset 1, and crashes or is cut off. The others go on without it. */
async function afterUncleanElection(options: HandRunOptions, isCutOff = false): Promise<HandRunCluster> {
  const cluster = await HandRunCluster.start(options)
  await cluster.createTopic('orders', [1, 2, 3])
  await cluster.stop([2, 3])
  await inSync(cluster, 1)
  expect(await cluster.produce('orders')).toBe(1)
  if (isCutOff) cluster.simulation.network.partition(['n1'], ['n2', 'n3', 'n4'])
  else cluster.kill([1])
  await cluster.serve([2, 3])
  await cluster.until(() => cluster.partition('orders').leader < 0)
  await cluster.simulation.runFor(1000)
  await cluster.withClient(2, (client) =>
    client.request(apis.ElectLeaders, 2, { electionType: 1, topicPartitions: null, timeoutMs: 5000 }),
  )
  await inSync(cluster, 2, 3)
  return cluster
}

async function dropFirstReplica(cluster: HandRunCluster): Promise<void> {
  const requests = [{ topic: 'orders', partition: 0, replicas: [2, 3] as BrokerId[] }]
  const { admin } = cluster.parts.coordination
  await cluster.simulation.run(
    admin.alterPartitionReassignments({ requests, allowReplicationFactorChange: true }, { timeoutMs: 20_000 }),
  )
}

/** Broker 1 leads, and crashes with a record that was never committed. */
async function crashWithTail(cluster: HandRunCluster): Promise<void> {
  cluster.simulation.network.partition(['n1'], ['n2', 'n3'])
  const records = [{ key: null, value: Buffer.from('tail'), timestamp: 1 }]
  await cluster.withClient(1, async (client) => {
    produceBatch(client, 'orders', 0, { records }).catch(() => {})
    await new Promise<void>((resolve) => cluster.simulation.host('client').platform.timers.set(100, resolve))
  })
  expect(
    cluster
      .host(1)
      .disk.filesUnder('/data/orders-0')
      .some((path) => contentOf(cluster.host(1).disk, path).includes('tail')),
  ).toBe(true)
  cluster.kill([1])
  await inSync(cluster, 2, 3)
  cluster.simulation.network.healAll()
}

async function retain(cluster: HandRunCluster, ms: number): Promise<void> {
  const changes = new Map([['retention.ms', String(ms)]])
  const request = { resourceType: 'topic', resourceName: 'orders', changes, replaces: false } as const
  await cluster.simulation.run(cluster.parts.coordination.admin.alterConfigs([request], { timeoutMs: 20_000 }))
  await cluster.simulation.runFor(500)
}

test('a node without peers pauses the shorter retention of restored metadata', async () => {
  const cluster = await HandRunCluster.start({
    brokerIds: [1],
    settings: [...withRetention, 'controller.quorum.bootstrap.servers='],
  })
  await cluster.createTopic('orders')
  expect(cluster.entries(1, /runs/)).toEqual([])
  await retain(cluster, 30_000)
  const restore = cluster.copyMetadata()
  await retain(cluster, -1)
  await cluster.stop([1])
  await cluster.simulation.runFor(30_000)
  restore()
  await cluster.serve([1])
  expect(cluster.parts.logs.get('orders', 0)!.logStartOffset).toBe(0)
})

test('a broker that was cut off during an unclean election and a move sets its replica aside', async () => {
  // The test reads the metadata of the broker that is listed first.
  const cluster = await afterUncleanElection({ settings, voterIds: [4], brokerIds: [2, 3, 1] }, true)
  await dropFirstReplica(cluster)
  cluster.simulation.network.healAll()
  await cluster.until(() => cluster.entries(1, /^orders-0$/).length === 0)
  expect(keptOn(cluster, 1)).toEqual([expect.stringContaining('-stray/')])
})

describe.each(modes)('in %s', (_name, options) => {
  test('a crashed leader keeps what an unclean election gave up, but not its tail after an ordinary failover', async () => {
    const cluster = await afterUncleanElection(options)
    await cluster.serve([1])
    await inSync(cluster, 1, 2, 3)
    const kept = keptOn(cluster, 1)
    expect(kept).toEqual([expect.stringMatching(/truncated\/orders-0\/0+1\.log$/)])

    await cluster.withClient(2, (client) =>
      client.request(apis.ElectLeaders, 2, { electionType: 0, topicPartitions: null, timeoutMs: 5000 }),
    )
    await cluster.simulation.runFor(500)
    await crashWithTail(cluster)
    await cluster.serve([1])
    await inSync(cluster, 1, 2, 3)
    expect([await cluster.produce('orders'), keptOn(cluster, 1)]).toEqual([1, kept])
  })

  test('a replica that was moved away after an unclean election is set aside', async () => {
    const cluster = await afterUncleanElection(options)
    await dropFirstReplica(cluster)
    await cluster.serve([1])
    expect(keptOn(cluster, 1)).toEqual([expect.stringContaining('-stray/')])
  })

  test.each(['stop', 'kill'] as const)(
    'the longest log leads after older metadata is restored, although a stale broker starts first after its %s',
    async (end) => {
      const cluster = await HandRunCluster.start(options)
      await cluster.createTopic('orders')
      const restore = cluster.copyMetadata()
      await cluster[end]([3])
      await inSync(cluster, 1, 2)
      expect(await cluster.produce('orders')).toBe(1)
      await cluster.simulation.runFor(100)
      await cluster[end](cluster.ids.filter((id) => id !== 3))
      restore()
      for (const ids of [cluster.ids.filter((id) => id >= 3), [2], [1]]) {
        await cluster.serve(ids)
        await cluster.simulation.runFor(20_000)
      }
      await inSync(cluster, 1, 2, 3)
      expect(await cluster.produce('orders')).toBe(2)
      expect(cluster.ids.flatMap((id) => keptOn(cluster, id))).toEqual([])
    },
  )

  test.each([
    ['first', [1, 2, 3]],
    ['last', [3, 2, 1]],
  ])(
    "after older metadata is restored, a crashed leader's tail loses if that broker starts %s",
    { tags: 'long' },
    async (_, order) => {
      const cluster = await HandRunCluster.start(options)
      await cluster.createTopic('orders')
      const restore = cluster.copyMetadata()
      if (order[0] !== 1) await cluster.createTopic('later')
      await crashWithTail(cluster)
      expect([await cluster.produce('orders'), await cluster.produce('orders')]).toEqual([1, 2])
      await cluster.simulation.runFor(100)
      cluster.kill(cluster.ids.filter((id) => id !== 1))
      restore()
      for (const id of [...cluster.ids.filter((id) => id > 3), ...order]) await cluster.serve([id])
      await inSync(cluster, 1, 2, 3)
      expect(await cluster.produce('orders')).toBe(3)
    },
  )

  test("a crashed leader's tail loses, although that broker saw most before an earlier restore", {
    tags: 'long',
  }, async () => {
    const cluster = await HandRunCluster.start(options)
    const restartWith = async (restore: () => void) => {
      await cluster.simulation.runFor(100)
      cluster.kill(cluster.ids.filter((id) => cluster.node(id)))
      restore()
      for (const id of [...cluster.ids.filter((id) => id > 3), 1, 2, 3]) await cluster.serve([id])
    }
    await cluster.createTopic('orders')
    const first = cluster.copyMetadata()
    for (let i = 0; i < 12; i++) await retain(cluster, 1e15 + i)
    await restartWith(first)
    await inSync(cluster, 1, 2, 3)
    await cluster.simulation.runFor(1000)
    expect(cluster.partition('orders').leader).toBe(1)
    const second = cluster.copyMetadata()
    await crashWithTail(cluster)
    expect([await cluster.produce('orders'), await cluster.produce('orders')]).toEqual([1, 2])
    await restartWith(second)
    await inSync(cluster, 1, 2, 3)
    expect(await cluster.produce('orders')).toBe(3)
  })

  test.each(['no', 'a'])(
    'restored metadata pauses its shorter retention, if %s stale broker starts first',
    { tags: 'long' },
    async (stale) => {
      const cluster = await HandRunCluster.start({ ...options, settings: withRetention })
      await cluster.createTopic('orders')
      await retain(cluster, 30_000)
      const restore = cluster.copyMetadata()
      if (stale === 'a') cluster.kill([1])
      await retain(cluster, -1)
      cluster.kill(cluster.ids.filter((id) => cluster.node(id)))
      await cluster.simulation.runFor(30_000)
      restore()
      await cluster.serve(cluster.ids.filter((id) => id === 1 || id > 3))
      await cluster.simulation.runFor(15_000)
      await cluster.serve([2, 3])
      await inSync(cluster, 1, 2, 3)
      await cluster.simulation.runFor(3000)
      const hasRecord = (id: number) => {
        const { disk } = cluster.host(id)
        return disk
          .filesUnder('/data/orders-0')
          .some((path) => /log$/.test(path) && contentOf(disk, path).includes('tea'))
      }
      expect([1, 2, 3].filter(hasRecord)).toEqual([1, 2, 3])
      const { rescues } = await cluster.withClient(2, (client) =>
        client.request(apis.DescribeCluster, 1, { includeClusterAuthorizedOperations: false }),
      )
      const hoursLeft = (rescues[0]!.retentionResumesTimestamp - cluster.host(2).platform.clock.now()) / 3_600_000
      expect(hoursLeft).toBeCloseTo(24, 1)
    },
  )
})
