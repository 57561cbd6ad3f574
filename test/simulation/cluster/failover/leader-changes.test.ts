/** Each fault is logged with its own cause, in both coordination modes. In virtual time. */
import { describe, expect, test } from 'vitest'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { dataPort, ProbedCluster, voterIds } from '../../simulator/cluster/probed-cluster.ts'
import { ensembleHost } from '../../simulator/cluster/zookeeper.ts'

const limit = { timeoutMs: 5000 }
const quickSession = ['zookeeper.session.timeout.ms=4000']

/** The causes with which node `id` has lost its partition of 'orders'. */
function causesOfLoss({ lines }: ProbedCluster, id: number): unknown[] {
  const isOfNode = (text: string) => text.startsWith(`orders-${id - 1}: ${id} -> `)
  return lines.flatMap(({ message, fields }) =>
    message === 'partition leaders changed' && (fields.partitions as string[]).some(isOfNode) ? [fields.cause] : [],
  )
}

function fieldsOf({ lines }: ProbedCluster, message: string) {
  return lines.filter((line) => line.message === message).map(({ fields }) => fields)
}

type Fault = (cluster: ProbedCluster, id: number) => unknown

const kill: Fault = (cluster, id) => cluster.host(id).kill()
const pause: Fault = (cluster, id) => cluster.host(id).pause()
const stop: Fault = (cluster, id) => cluster.stop(id)
const stall: Fault = (cluster, id) => cluster.slowDisk(id, 600_000)

const fill: Fault = (cluster, id) => {
  const { disk } = cluster.host(id)
  disk.roomyFolder = '/data/__cluster_metadata'
  disk.capacityBytes = 0
}

describe.each([
  { mode: 'Raft', usesZooKeeper: false },
  { mode: 'ZooKeeper', usesZooKeeper: true },
])('in $mode mode', ({ usesZooKeeper }) => {
  const start = (settings: string[] = []) =>
    ProbedCluster.start({ usesZooKeeper, settings: [...(usesZooKeeper ? quickSession : []), ...settings] })

  test.each<[string, Fault]>([
    ['broker-crashed', kill],
    ['broker-silent', pause],
    ['broker-stopped', stop],
    ['stalled-disk', stall],
    ['full-disk', fill],
    ['broker-unreachable', (cluster, id) => cluster.block(id, dataPort)],
  ])('a leader that is not the controller is replaced with the cause %s', async (cause, fault) => {
    const cluster = await start()
    const [victim] = cluster.followers
    await fault(cluster, victim)
    await cluster.simulation.runUntil(() => causesOfLoss(cluster, victim).length > 0, { maxVirtualMs: 20_000 })
    expect(causesOfLoss(cluster, victim)).toEqual([cause])
  })

  // The new process asks to register every 500 ms. Either that or the controller's own check finds the session expired.
  test.each([0, 250])('a leader that restarts unnoticed after %i ms has crashed', async (downMs) => {
    const cluster = await start(['crash.detection.enable=false'])
    const [victim] = cluster.followers
    cluster.host(victim).kill()
    await cluster.simulation.runFor(downMs)
    await cluster.restart(victim)
    expect(causesOfLoss(cluster, victim)).toEqual(['broker-crashed'])
  })

  test.each<[string, string, Fault]>([
    ['leader-crashed', 'broker-crashed', kill],
    ['leader-silent', 'broker-silent', pause],
    ['leadership-transfer', 'broker-stopped', stop],
  ])('the controller is replaced with the cause %s, and its partition moves with %s', async (own, cause, fault) => {
    const cluster = await start()
    const victim = cluster.controller
    await fault(cluster, victim)
    await cluster.simulation.runFor(7000)
    expect(fieldsOf(cluster, 'became the controller')).toMatchObject([{ cause: own, previousId: victim }])
    expect(causesOfLoss(cluster, victim)).toEqual([cause])
  })

  test('a stop of all nodes at once is neither a crash nor silence', async () => {
    // With this seed, the last leader exits before its fence.
    const cluster = await ProbedCluster.start({ usesZooKeeper, seed: usesZooKeeper ? 31 : 2 })
    await cluster.stop(...voterIds)
    const lines = cluster.lines.filter(({ message }) => message.includes('partition leaders'))
    expect(new Set(lines.map(({ fields }) => fields.cause))).toEqual(new Set(['broker-stopped']))
  })

  test('a controller that is cut off says why it steps down', async () => {
    const cluster = await start()
    const victim = cluster.controller
    cluster.simulation.network.partition([`n${victim}`], [...cluster.followers.map((id) => `n${id}`), ensembleHost])
    await cluster.simulation.runFor(7000)
    const cause = usesZooKeeper ? 'session-ended' : 'no-quorum'
    expect(fieldsOf(cluster, 'no longer the controller')).toMatchObject([{ node: victim, cause }])
  })

  test("a move, an operator's election and the automatic one have their causes", async () => {
    const cluster = await start(['leader.imbalance.check.interval.seconds=5'])
    const { admin, simulation } = cluster
    const first = { topic: 'orders', partition: 0 }
    const move = (...replicas: number[]) => {
      const requests = [{ ...first, replicas: replicas as BrokerId[] }]
      return simulation.run(admin.alterPartitionReassignments({ requests, allowReplicationFactorChange: true }, limit))
    }
    await move(2, 3)
    await move(3, 2)
    await simulation.run(admin.electLeaders({ electionType: 'preferred', partitions: [first] }, limit))
    await move(2, 3)
    await simulation.runFor(5000)
    expect(fieldsOf(cluster, 'partition leaders changed')).toMatchObject([
      { cause: 'reassignment', count: 1, partitions: ['orders-0: 1 -> 2'] },
      { cause: 'operator', count: 1, partitions: ['orders-0: 2 -> 3'] },
      { cause: 'preferred-election', count: 1, partitions: ['orders-0: 3 -> 2'] },
    ])
  })
})

test('in ZooKeeper mode, the last node to stop has not crashed when it starts again', async () => {
  const cluster = await ProbedCluster.start({ usesZooKeeper: true, hasProbe: false })
  for (const id of voterIds) await cluster.stop(id)
  await cluster.restart(3)
  expect(causesOfLoss(cluster, 3)).toEqual(['broker-stopped'])
})

test('a controller with a stalled disk says why it resigns', async () => {
  const cluster = await ProbedCluster.start()
  const victim = cluster.controller
  stall(cluster, victim)
  await cluster.simulation.runFor(7000)
  expect(fieldsOf(cluster, 'controller resigns')[0]).toMatchObject({ node: victim, cause: 'stalled-disk' })
  expect(fieldsOf(cluster, 'became the controller')).toMatchObject([{ cause: 'leadership-transfer' }])
  expect(causesOfLoss(cluster, victim)).toEqual(['stalled-disk'])
})

test('a change that its controller does not see stored is reported by the next one', async () => {
  const cluster = await ProbedCluster.start()
  const { controller, followers, simulation } = cluster
  const partition = followers[0] - 1
  const replicas = [followers[1], controller] as BrokerId[]
  for (const id of followers) cluster.slowDisk(id, 100)
  const request = { requests: [{ topic: 'orders', partition, replicas }], allowReplicationFactorChange: true }
  cluster.admin.alterPartitionReassignments(request, limit).catch(() => undefined)
  await simulation.runFor(50)
  for (const id of followers) cluster.cut(controller, id)
  await simulation.runFor(5000)
  const partitions = [`orders-${partition}: ${followers[0]} -> ${followers[1]}`]
  const [abandoned] = fieldsOf(cluster, 'change of partition leaders is left to the next controller')
  expect(abandoned).toMatchObject({ node: controller, cause: 'reassignment', partitions })
  expect(fieldsOf(cluster, 'partition leaders changed')[0]).toMatchObject({ cause: 'previous-controller', partitions })
})

test('a node that cannot reach the leader logs its pre-votes once a minute, and so does the voter that refuses them', async () => {
  const cluster = await ProbedCluster.start({ hasProbe: false })
  const [candidateId, node] = cluster.followers
  cluster.cut(candidateId, cluster.controller)
  await cluster.simulation.runFor(20_000)
  expect(fieldsOf(cluster, 'raft pre-vote refused')).toMatchObject([{ node, candidateId, cause: 'has-leader' }])
  expect(fieldsOf(cluster, 'raft role changed').length).toBeLessThan(3)
})
