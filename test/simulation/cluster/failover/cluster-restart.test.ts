import { expect, test } from 'vitest'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { type Platform, pause } from '../../../../src/foundation/platform/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { startQuietCluster } from '../../simulator/cluster/quiet-cluster.ts'

const ids = [1, 2, 3]

/** Tries every node until one acknowledges a record with acks=all. Returns its offset. */
async function produce(platform: Platform): Promise<number> {
  for (let attempt = 0; ; attempt++) {
    const client = await KafkaClient.connect({
      platform,
      host: `n${ids[attempt % 3]}`,
      port: 9092,
      clientId: 'test',
      timeoutMs: 30_000,
    })
    const offset = await produceBatch(client, 'orders', 0, {
      records: [{ key: null, value: Buffer.from('tea'), timestamp: platform.clock.now() }],
    }).catch(() => -1)
    client.close()
    if (offset >= 0) return offset
    await pause(platform.timers, 10)
  }
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'three nodes that were killed at once wait for no timeout when they start (seed %i)',
  async (seed) => {
    const { simulation, start, createTopic } = await startQuietCluster({
      seed,
      settingsOf: () => ['min.insync.replicas=2'],
    })
    const hosts = ids.map((id) => simulation.host(`n${id}`))
    const client = simulation.host('client').platform
    await simulation.run(createTopic('orders', 1, ids))
    await simulation.run(produce(client))
    for (const host of hosts) host.kill()

    const startMs = simulation.nowMs
    await simulation.run(Promise.all(ids.map(start)))
    expect(await simulation.run(produce(client))).toBe(1)
    expect(simulation.nowMs - startMs).toBeLessThan(1000) // virtual time; the shortest election timeout
  },
)
