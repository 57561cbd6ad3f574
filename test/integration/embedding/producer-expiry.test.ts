import { expect, onTestFinished, test } from 'vitest'
import { connectOn } from '../../../src/client/api/client.ts'
import { Cluster } from '../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../src/index.ts'

test('under a manual clock, a producer expires as soon as its time has passed', async () => {
  const config = { 'producer.id.expiration.ms': 60_000, 'producer.id.expiration.check.interval.ms': 10_000 }
  await using broker = await startBroker({ topics: ['orders'], clock: 'manual', config })
  const [platform, bootstrapServers] = [createRealPlatform(), broker.brokers.join()]
  await using kafka = await connectOn(platform, { bootstrapServers })
  const cluster = await Cluster.connect({ platform, bootstrapServers, timeoutMs: 30_000 })
  onTestFinished(() => cluster.close())
  const producers = async () => {
    const request = { topics: [{ name: 'orders', partitionIndexes: [0] }] }
    const { topics } = await (await cluster.any()).call(apis.DescribeProducers, request)
    return topics[0]!.partitions[0]!.activeProducers
  }
  await kafka.send('orders', { value: 'tea', timestamp: broker.clock.now() })
  await broker.clock.advance(59_999)
  expect(await producers()).toHaveLength(1)
  await broker.clock.advance(1)
  expect(await producers()).toEqual([])
})
