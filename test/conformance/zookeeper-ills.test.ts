import { describe, expect, onTestFinished, test } from 'vitest'
import { fetchCommitted } from '../../src/client/engine/admin/groups.ts'
import { Cluster, describeGroup, latest, listOffsets } from '../../src/client/engine/index.ts'
import { openZooKeeperSession } from '../../src/control-plane/coordination/zookeeper/client/zookeeper-client.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { apis } from '../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../src/foundation/telemetry/index.ts'
import { startBroker } from '../../src/index.ts'
import { createSimulation } from '../simulation/simulator/platform/index.ts'
import { until } from '../support/condition.ts'
import { ClassicMember } from '../support/groups/classic-member.ts'
import { startMemoryEnsemble } from '../support/zookeeper/memory-ensemble.ts'
import { OldConsumer } from '../support/zookeeper/old-consumer.ts'

// Split brain and the herd effect are why Kafka moved consumer groups from ZooKeeper to a coordinator. Each is shown
// with old-style consumers on the in-memory ensemble, and then with members of Rookery's group coordinator.

/** Old-style consumers in virtual time. `join` returns when every rebalance has succeeded or given up. */
async function zooKeeperGroup(partitionCount: number) {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const ensemble = await simulation.run(startMemoryEnsemble({ platform: simulation.host('zk').platform, host: 'zk' }))
  const settle = () => simulation.runFor(10_000)
  const join = async (id: string, server: number) => {
    const { platform } = simulation.host(id)
    const options = { platform, servers: [ensemble.servers[server]!], logger: silentLogger, onState: () => undefined }
    const session = await simulation.run(openZooKeeperSession({ ...options, sessionTimeoutMs: 30_000 }))
    const consumer = new OldConsumer(session, platform.timers, id, partitionCount)
    await simulation.run(consumer.start())
    await settle()
    return consumer
  }
  return { simulation, ensemble, join, settle }
}

async function coordinatedGroup(partitionCount: number) {
  const broker = await startBroker({ config: { 'num.partitions': partitionCount } })
  onTestFinished(() => broker.stop())
  const connect = async () => {
    const { bootstrapServers } = broker
    const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs: 60_000 })
    onTestFinished(() => cluster.close())
    return cluster
  }
  const admin = await connect()
  await admin.topic('orders', { create: true })
  return {
    admin,
    newMember: async () => new ClassicMember(await connect(), 'billing', ['orders']),
    untilMembers: (count: number) =>
      until(async () => (await describeGroup(admin, 'billing')).members.length === count, `${count} members`),
  }
}

const shareOf = async (member: ClassicMember) => (await member.join()).map(({ partition }) => partition)

describe('split brain', () => {
  test('two consumers with different views of ZooKeeper claim the same partition', async () => {
    const { ensemble, join, settle } = await zooKeeperGroup(2)
    const a = await join('a', 0)
    ensemble.lag(0)
    const b = await join('b', 1)
    expect([a.claimed, b.claimed]).toEqual([[0, 1], [1]])
    // The owner znode keeps b out, but nothing tells a to let go.
    expect(a).toMatchObject({ owned: [0, 1], wakeUpCount: 0 })
    expect(b).toMatchObject({ owned: [], hasGivenUp: true })

    // When the views agree again, nobody reads partition 1.
    ensemble.catchUp(0)
    await settle()
    expect([a.owned, b.owned]).toEqual([[0], []])
  })

  test('the same consumers share the partitions if their views agree', async () => {
    const { join } = await zooKeeperGroup(2)
    const [a, b] = [await join('a', 0), await join('b', 1)]
    expect([a.owned, b.owned]).toEqual([[0], [1]])
  })

  test('a coordinator assigns nothing until the member with the old view has rejoined', async () => {
    const { admin, newMember, untilMembers } = await coordinatedGroup(2)
    const [a, b] = [await newMember(), await newMember()]
    expect(await shareOf(a)).toEqual([0, 1])
    const joining = shareOf(b)
    await untilMembers(2)
    expect((await describeGroup(admin, 'billing')).state).toBe('PreparingRebalance')
    expect(await a.heartbeat()).toBe('rejoin')
    expect(await Promise.race([joining, 'waiting'])).toBe('waiting')
    expect((await Promise.all([shareOf(a), joining])).sort()).toEqual([[0], [1]])
  })

  test('a coordinator refuses the commit of a member that has lost its partition', async () => {
    const { admin, newMember } = await coordinatedGroup(1)
    const [a, b] = [await newMember(), await newMember()]
    expect(await shareOf(a)).toEqual([0])
    // Removes a without its knowledge, as its session timeout would.
    const { memberId } = (await describeGroup(admin, 'billing')).members[0]!
    await (await admin.coordinatorOf('billing')).call(apis.LeaveGroup, { groupId: 'billing', memberId })
    expect(await shareOf(b)).toEqual([0])
    expect(await b.commit({ topic: 'orders', partition: 0 }, 9)).toBe('ok')
    expect(await a.commit({ topic: 'orders', partition: 0 }, 3)).toBe('rejoin')
    expect(await fetchCommitted(admin, 'billing')).toMatchObject([{ committedOffset: 9 }])
  })
})

describe('the herd effect', () => {
  const count = 20

  test('every change of members wakes all consumers, and each rewrites its owner znodes', async () => {
    const { simulation, ensemble, join, settle } = await zooKeeperGroup(count)
    const consumers: OldConsumer[] = []
    for (let i = 0; i < count; i++) consumers.push(await join(`consumer-${i}`, i % 3))
    expect(ensemble.notificationCount).toBe((count * (count - 1)) / 2)

    for (const consumer of consumers) consumer.wakeUpCount = 0
    let writeCount = 0
    ensemble.onWrite(() => writeCount++)
    await simulation.run(consumers.pop()!.session.close())
    await settle()
    expect(consumers.map(({ wakeUpCount }) => wakeUpCount)).toEqual(new Array(count - 1).fill(1))
    expect(consumers.flatMap(({ owned }) => owned)).toHaveLength(count)
    // One partition needed a new owner. All others were released and claimed again.
    expect(writeCount).toBeGreaterThanOrEqual(2 * count - 1)
  })

  test('a coordinator admits many members in one rebalance, and stores a rebalance with one write', async () => {
    const { admin, newMember, untilMembers } = await coordinatedGroup(count)
    const storedCount = async () => {
      const { name: topic, partitions } = await admin.topic('__consumer_offsets')
      const ends = await listOffsets(
        admin,
        partitions.map(({ partition }) => ({ topic, partition })),
        latest,
      )
      return [...ends.values()].reduce((sum, end) => sum + end, 0)
    }
    const first = await newMember()
    const others = await Promise.all(Array.from({ length: count - 1 }, newMember))
    await first.join()
    const before = await storedCount()
    const joining = others.map(shareOf)
    await untilMembers(count)
    expect(new Set((await Promise.all([shareOf(first), ...joining])).flat()).size).toBe(count)
    expect(await storedCount()).toBe(before + 1)

    // The classic protocol still asks every member to rejoin, but once, and without a race for partitions.
    await first.leave()
    for (const member of others) expect(await member.heartbeat()).toBe('rejoin')
    expect((await Promise.all(others.map(shareOf))).flat()).toHaveLength(count)
    for (const member of others) expect(await member.heartbeat()).toBe('ok')
    expect(await storedCount()).toBe(before + 2)
  })
})
