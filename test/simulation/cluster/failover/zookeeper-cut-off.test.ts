// A broker hears nothing from the controller and from one follower. Either the controller has died, and it was that follower, or
// the broker itself is cut off. A broker that still reaches ZooKeeper keeps its session, so it cannot have been replaced.
import { describe, expect, test } from 'vitest'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'
import { ensembleHost } from '../../simulator/cluster/zookeeper.ts'

const sessionMs = 18_000

/** Three brokers. The controller is the first follower of the only partition. */
async function startBrokers(replicaCount: number) {
  const settings = [`zookeeper.session.timeout.ms=${sessionMs}`]
  const cluster = await HandRunCluster.start({ usesZooKeeper: true, settings })
  const { simulation } = cluster
  const controller: number = cluster.zookeeper!.json('/controller').brokerid
  const [leader, third] = cluster.ids.filter((id) => id !== controller) as [number, number]
  await cluster.createTopic('orders', [leader, controller, third].slice(0, replicaCount))
  await simulation.runFor(3000)
  const isCutOffAfter = async (ms: number) => {
    await simulation.runFor(ms)
    return cluster.lines.some(
      ({ fields, message }) => fields.node === leader && message === 'broker is cut off from the cluster',
    )
  }
  const cut = (ids: number[], others: number[]) =>
    simulation.network.partition(ids.map(hostOf), [...others.map(hostOf), ensembleHost])
  return { cluster, controller, leader, third, isCutOffAfter, cut }
}

const hostOf = (id: number) => `n${id}`

describe('in ZooKeeper mode, a leader', () => {
  test.for([2, 3])("keeps its clients while a dead controller's session runs out, with %i replicas", async (count) => {
    const { cluster, controller, isCutOffAfter } = await startBrokers(count)
    cluster.kill([controller])
    expect(await isCutOffAfter(2 * sessionMs)).toBe(false)
  })

  test.for([2, 3])('turns its clients away within 2 s when it is alone, with %i replicas', async (count) => {
    const { controller, leader, third, isCutOffAfter, cut } = await startBrokers(count)
    cut([leader], [controller, third])
    expect(await isCutOffAfter(2000)).toBe(true)
  })

  test('is not replaced while it keeps its clients, if it reaches ZooKeeper but no broker', async () => {
    const { cluster, controller, leader, third, isCutOffAfter } = await startBrokers(2)
    cluster.simulation.network.partition([hostOf(leader)], [controller, third].map(hostOf))
    expect(await isCutOffAfter(1.5 * sessionMs)).toBe(false)
    const { image } = cluster.partsOf(controller)!.coordination
    expect(image.topics.byName('orders')!.partitions[0]!.leader).toBe(leader)
  })

  test('turns its clients away within 5 s when it is cut off together with a follower', async () => {
    const { controller, leader, third, isCutOffAfter, cut } = await startBrokers(3)
    cut([leader, third], [controller])
    expect(await isCutOffAfter(5000)).toBe(true)
  })

  test("turns its clients away when it loses ZooKeeper during the wait for the controller's successor", async () => {
    const { cluster, controller, leader, third, isCutOffAfter, cut } = await startBrokers(2)
    cluster.kill([controller])
    expect(await isCutOffAfter(5000)).toBe(false)
    cut([leader], [third])
    expect(await isCutOffAfter(2000)).toBe(true)
  })
})
