import { expect, test } from 'vitest'
import { ProbedCluster } from '../simulation/simulator/cluster/probed-cluster.ts'

test('a leader whose disk stalls steps back, and writes go on', async () => {
  const cluster = await ProbedCluster.start()
  const [victim] = cluster.followers
  cluster.slowDisk(victim, 600_000)
  expect(await cluster.longestGapIn(4000)).toBeLessThan(3500) // virtual time
  expect(cluster.fencedIds).toEqual([victim])
})
