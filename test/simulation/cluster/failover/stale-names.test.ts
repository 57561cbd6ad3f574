/** A restarted pod has a new address, and a DNS cache gives its peers the old one for up to 30 s. */
import { expect, test } from 'vitest'
import { ProbedCluster, voterIds } from '../../simulator/cluster/probed-cluster.ts'

/** Returns the time of the start. The peers' lookups lead to `oldAddress`: a node, or 'nowhere', which drops packets. */
async function restartAtNewAddress(cluster: ProbedCluster, id: number, oldAddress: string): Promise<number> {
  const { simulation } = cluster
  await cluster.stop(id)
  await simulation.runFor(1000)
  const peers = voterIds.filter((each) => each !== id).map((each) => `n${each}`)
  simulation.network.partition([simulation.host('nowhere').name], peers)
  for (const peer of peers) simulation.network.misdirect(peer, `n${id}`, oldAddress)
  const startMs = simulation.nowMs
  await cluster.restart(id)
  return startMs
}

const isrSizes = ({ image }: ProbedCluster) => image.topics.byName('orders')!.partitions.map(({ isr }) => isr.length)

test.each(['nowhere', 'another node'])(
  'a restarted node is in sync within 1 s while its name leads to %s',
  async (to) => {
    const cluster = await ProbedCluster.start()
    const startMs = await restartAtNewAddress(
      cluster,
      cluster.controller,
      to === 'nowhere' ? to : `n${cluster.followers[0]}`,
    )
    await cluster.simulation.runUntil(() => isrSizes(cluster).every((size) => size === 3))
    expect(cluster.simulation.nowMs - startMs).toBeLessThan(1000)
    expect(await cluster.longestGapIn(3000)).toBeLessThan(500)
    expect(isrSizes(cluster)).toEqual([3, 3, 3])
  },
)

test('the next controller does not fence a restarted node for the end of its previous run', async () => {
  const cluster = await ProbedCluster.start()
  const { controller } = cluster
  const [restarted, next] = cluster.followers
  await restartAtNewAddress(cluster, restarted, 'nowhere')
  await cluster.simulation.runFor(1000)
  cluster.lines.length = 0
  // The voter with the longest log succeeds.
  cluster.slowDisk(restarted, 100)
  await cluster.stop(controller)
  await cluster.simulation.runFor(1000)
  expect(cluster.controller).toBe(next)
  expect(cluster.events).toEqual(['became the controller'])
})
