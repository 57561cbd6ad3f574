/** How soon three nodes with default settings get over each fault, and that they then come to rest. In virtual time. */
import { describe, expect, test } from 'vitest'
import { connectOn } from '../../../../src/client/api/client.ts'
import { connectCluster } from '../../../../src/client/engine/index.ts'
import { controlPort, dataPort, ProbedCluster, voterIds } from '../../simulator/cluster/probed-cluster.ts'

const roles = ['a follower', 'the controller'] as const
const nodeIn = (cluster: ProbedCluster, role: (typeof roles)[number]) =>
  role === 'the controller' ? cluster.controller : cluster.followers[0]
const stalledMs = 600_000

describe('a silent node', () => {
  test.each(roles)('is replaced within 1.2 s when it is %s', async (role) => {
    const cluster = await ProbedCluster.start()
    const victim = nodeIn(cluster, role)
    cluster.host(victim).pause()
    expect(await cluster.longestGapIn(3000)).toBeLessThan(1200)
    expect(cluster.fencedIds).toEqual([victim])
    await cluster.expectRest()
  })

  test('is replaced within 1.2 s when it is a broker without a vote', async () => {
    const cluster = await ProbedCluster.start({ hasObserver: true })
    cluster.host(4).pause()
    expect(await cluster.longestGapIn(3000)).toBeLessThan(1200)
    expect(cluster.fencedIds).toEqual([4])
  })

  test('keeps its session if only the controller misses it', async () => {
    const cluster = await ProbedCluster.start()
    const [victim] = cluster.followers
    cluster.cut(victim, cluster.controller)
    await cluster.simulation.runFor(2400)
    expect(cluster.events).toEqual([])
    await cluster.simulation.runFor(900)
    expect(cluster.events).toEqual(['broker silent, fencing it'])
    await cluster.simulation.runFor(1000)
    await cluster.expectRest()
  })

  test.each(['crash.detection.enable=false', 'broker.session.timeout.ms=15000'])(
    'is not fenced within 2.4 s with %s',
    async (setting) => {
      const cluster = await ProbedCluster.start({ settings: [setting] })
      cluster.host(cluster.followers[0]).pause()
      await cluster.simulation.runFor(2400)
      expect(cluster.events).toEqual([])
    },
  )

  test('gets more time after a short pause', async () => {
    const cluster = await ProbedCluster.start()
    const host = cluster.host(cluster.followers[0])
    for (const pauseMs of [400, 700, 1600]) {
      host.pause()
      await cluster.simulation.runFor(pauseMs)
      host.resume()
      await cluster.simulation.runFor(500)
    }
    expect(cluster.events).toEqual([])
  })

  test.each([700, 5000])('nobody is fenced after the whole machine stood still for %i ms', async (pauseMs) => {
    const cluster = await ProbedCluster.start()
    const order = [cluster.controller, ...cluster.followers]
    for (const id of order) cluster.host(id).pause()
    await cluster.simulation.runFor(pauseMs)
    for (const id of order) {
      cluster.host(id).resume()
      await cluster.simulation.runFor(20)
    }
    await cluster.simulation.runFor(4000)
    expect(cluster.events).toEqual([])
  })
})

describe('a node with a sick disk', () => {
  test.each([
    ...roles.map((role) => ({ role, syncMs: stalledMs, hasThreads: false })),
    ...roles.map((role) => ({ role, syncMs: 2100, hasThreads: false })),
    { role: roles[0], syncMs: stalledMs, hasThreads: true },
  ])('steps back within 3.5 s: $role, syncs of $syncMs ms, data threads $hasThreads', async (fault) => {
    const cluster = await ProbedCluster.start(fault)
    const victim = nodeIn(cluster, fault.role)
    cluster.slowDisk(victim, fault.syncMs)
    expect(await cluster.longestGapIn(5000)).toBeLessThan(3500)
    expect(cluster.fencedIds).toEqual([victim])
    expect(cluster.brokerStateOf(victim).steppedBackFor).toBe('disk')
    await cluster.expectRest()
  })

  test.each(roles)('steps back in ZooKeeper mode too when it is %s', async (role) => {
    const cluster = await ProbedCluster.start({ usesZooKeeper: true })
    const victim = nodeIn(cluster, role)
    cluster.slowDisk(victim, stalledMs)
    expect(await cluster.longestGapIn(5000)).toBeLessThan(3500)
    expect(cluster.brokerStateOf(victim).steppedBackFor).toBe('disk')
    await cluster.expectRest()
  })

  test('returns after 5 s without trouble, and its leaderships do not', async () => {
    const cluster = await ProbedCluster.start({ settings: ['leader.imbalance.check.interval.seconds=1'] })
    const [victim] = cluster.followers
    cluster.slowDisk(victim, 4000)
    await cluster.simulation.runUntil(() => cluster.fencedIds.length > 0)
    cluster.slowDisk(victim, 1)
    await cluster.simulation.runUntil(() => cluster.brokerStateOf(victim).trouble === undefined)
    await cluster.simulation.runFor(4000)
    expect(cluster.brokerStateOf(victim).steppedBackFor).toBe('disk')
    await cluster.simulation.runFor(6000)
    expect(cluster.brokerStateOf(victim)).toMatchObject({ steppedBackFor: undefined, trouble: undefined })
    expect(cluster.image.topics.byName('orders')!.partitions.map(({ isr }) => isr.length)).toEqual([3, 3, 3])
    expect(cluster.leaderOf('orders', victim - 1)).not.toBe(victim)
  })

  test('stays if all disks stall', async () => {
    const cluster = await ProbedCluster.start()
    for (const id of voterIds) cluster.slowDisk(id, 6000)
    await cluster.simulation.runFor(5000)
    expect(voterIds.map((id) => cluster.brokerStateOf(id).trouble)).toEqual(['disk', 'disk', 'disk'])
    for (const id of voterIds) cluster.slowDisk(id, 1)
    await cluster.simulation.runFor(4000)
    expect(cluster.events).toEqual([])
  })

  test('that holds the only replica of a partition hands over the others first', async () => {
    const cluster = await ProbedCluster.start()
    const [victim] = cluster.followers
    await cluster.createTopic('single', [[victim]])
    cluster.slowDisk(victim, stalledMs)
    expect(await cluster.longestGapIn(4500)).toBeLessThan(3500)
    expect(cluster.leaderOf('single', 0)).toBe(victim)
    await cluster.simulation.runFor(3000)
    expect(cluster.brokerStateOf(victim).steppedBackFor).toBe('disk')
    await cluster.expectRest()
  })
})

describe('a leader that no other node can connect to', () => {
  describe.each(roles)('%s', (role) => {
    test.each([[[dataPort]], [[dataPort, controlPort]]])(
      'steps back within 3.5 s, and returns as a follower: ports %j',
      { tags: role === 'the controller' ? ['long'] : [] },
      async (ports) => {
        const cluster = await ProbedCluster.start()
        const victim = nodeIn(cluster, role)
        cluster.block(victim, ...ports)
        expect(await cluster.longestGapIn(4000)).toBeLessThan(3500)
        expect(cluster.brokerStateOf(victim).steppedBackFor).toBe('unreachable')
        await cluster.simulation.runFor(15_000)
        expect(cluster.fencedIds).toEqual([])
        expect(cluster.events.filter((event) => !event.includes('controller'))).toEqual(['broker stepped back'])
        await cluster.expectRest()
      },
    )
  })

  test('passes the quorum on if only its controller port is blocked', async () => {
    const cluster = await ProbedCluster.start()
    cluster.block(cluster.controller, controlPort)
    expect(await cluster.longestGapIn(6000)).toBeLessThan(1500)
    expect(cluster.events).toEqual(['became the controller'])
    await cluster.expectRest()
  })
})

describe('a transaction coordinator that can connect to no other broker', { tags: 'long' }, () => {
  test.each(roles)('steps back, so that transactions go on within 4 s: %s', async (role) => {
    const cluster = await ProbedCluster.start()
    const { simulation } = cluster
    const victim = nodeIn(cluster, role)
    const { platform } = simulation.host('shop')
    const options = { bootstrapServers: `n${victim}:${dataPort}` }
    const kafka = await simulation.run(connectOn(platform, options))
    const admin = await simulation.run(connectCluster(platform, options, 'admin'))
    await simulation.run(kafka.createTopic('orders', { partitions: 3, replicationFactor: 3 }))
    let id = 'a'
    while ((await simulation.run(admin.coordinatorIdOf(id, 'transaction'))) !== victim) id += 'a'
    const transact = () =>
      simulation.run(
        kafka.transaction(({ send }) => [0, 1, 2].map((partition) => send('orders', { partition, value: 1 })), { id }),
      )
    await transact()
    for (const other of [1, 2, 3]) if (other !== victim) cluster.blockFor(victim, other, dataPort)
    const startMs = simulation.nowMs
    // A commit is acknowledged before its markers are written. The next transaction waits for them.
    await transact()
    await transact()
    expect(simulation.nowMs - startMs).toBeLessThan(4000)
    await simulation.runFor(25_000)
    expect(cluster.fencedIds).toEqual([])
    expect(cluster.events.filter((event) => !event.includes('controller'))).toEqual(['broker stepped back'])
  })
})
