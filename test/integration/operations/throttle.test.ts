import { expect, onTestFinished, test } from 'vitest'
import { Cluster, describeConfigs } from '../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { startCluster } from '../../../src/index.ts'
import { BatchThrottle } from '../../../src/operations/rebalance/batch-throttle.ts'
import { rateKeys } from '../../../src/operations/rebalance/throttle-settings.ts'

test('a move is throttled although a broker that takes no part in it is paused', async () => {
  await using nodes = await startCluster({ nodes: 3, topics: ['orders'] })
  const controller = nodes.controllerId!
  const [other, paused] = nodes.nodes.filter(({ id }) => id !== controller)
  const bootstrapServers = `localhost:${other!.port}`
  const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs: 20_000 })
  onTestFinished(() => cluster.close())
  await cluster.refresh([])
  await paused!.pause()
  expect([...cluster.addresses.keys()]).toContain(paused!.id)

  const moves = [{ topic: 'orders', partition: 0, from: [controller], to: [other!.id] }]
  const throttle = await BatchThrottle.read(cluster, moves)
  expect(await throttle.add(moves, 1000)).toBe(1)
  const settings = () => describeConfigs(cluster, { kind: 'broker', name: String(other!.id) })
  await expect.poll(async () => (await settings()).find(({ key }) => key === rateKeys[0])?.value).toBe('1000')
  await paused!.resume()
})
