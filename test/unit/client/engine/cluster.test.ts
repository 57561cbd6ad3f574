import { expect, test } from 'vitest'
import { Cluster } from '../../../../src/client/engine/cluster.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { startBroker } from '../../../../src/index.ts'

test('a closed cluster makes no connection for what is still under way, which would keep the command from ending', async () => {
  await using broker = await startBroker()
  const { bootstrapServers } = broker
  const cluster = await Cluster.connect({ bootstrapServers, platform: createRealPlatform(), timeoutMs: 60_000 })
  cluster.close()
  await expect(cluster.any()).rejects.toThrow('The client is closed')
  await expect(cluster.retrying(() => cluster.refresh([]))).rejects.toThrow('The client is closed')
})
