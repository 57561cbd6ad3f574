import { expect, test } from 'vitest'
import { probeService } from '../../../src/cli/deploy/agent/service-probe.ts'
import { Cluster } from '../../../src/client/index.ts'
import { startBroker } from '../../../src/index.ts'
import { createRealPlatform } from '../../../src/platform/index.ts'

test.each([
  [2000, 'passes', {}],
  [900, 'passes with a warning', { warning: expect.stringContaining('message.max.bytes') }],
  [100, 'fails', { failedAt: 'write', reason: expect.stringContaining('MESSAGE_TOO_LARGE') }],
])("with message.max.bytes=%i, a deploy's probe %s", async (maxBytes, _, result) => {
  await using broker = await startBroker({ config: { 'message.max.bytes': maxBytes } })
  const options = { platform: createRealPlatform(), bootstrapServers: broker.bootstrapServers, timeoutMs: 30_000 }
  expect(await probeService(() => Cluster.connect(options), 1)).toEqual(result)
})
