import { expect, onTestFinished, test } from 'vitest'
import { probeService } from '../../../src/cli/deploy/agent/service-probe.ts'
import { Cluster, createTopics } from '../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { startBroker, startCluster } from '../../../src/index.ts'

test.each([
  [2000, 'passes', {}],
  [900, 'passes with a warning', { warning: expect.stringContaining('message.max.bytes') }],
  [100, 'fails', { failedAt: 'write', reason: expect.stringContaining('MESSAGE_TOO_LARGE') }],
])("with message.max.bytes=%i, a deploy's probe %s", async (maxBytes, _, result) => {
  await using broker = await startBroker({ config: { 'message.max.bytes': maxBytes } })
  const options = { platform: createRealPlatform(), bootstrapServers: broker.bootstrapServers, timeoutMs: 30_000 }
  expect(await probeService(() => Cluster.connect(options), 1)).toEqual(result)
})

test('a probe passes after a drain has moved its topic, which cannot be deleted, to another node', async () => {
  await using nodes = await startCluster({ nodes: 2, config: { 'delete.topic.enable': false } })
  const options = { platform: createRealPlatform(), bootstrapServers: nodes.bootstrapServers, timeoutMs: 30_000 }
  const cluster = await Cluster.connect(options)
  onTestFinished(() => cluster.close())
  const moved = { name: 'rookery-deploy-2-000000000000', partitions: -1, replicationFactor: -1, assignment: [[1]] }
  await createTopics(cluster, [{ ...moved, configs: {} }])
  for (let run = 0; run < 2; run++) expect(await probeService(() => Cluster.connect(options), 2)).toEqual({})
  expect((await cluster.allTopics()).filter(({ isInternal }) => !isInternal)).toHaveLength(2)
})
