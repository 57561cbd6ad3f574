import { expect, test } from 'vitest'
import { createTopic } from '../../../../src/client/api/topics.ts'
import { Cluster, ensureTopic, UnconfirmedViewError } from '../../../../src/client/engine/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { intercept } from '../../client/api/producer-scene.ts'
import { onStage } from './stage.ts'

test('of two halves of a cluster, only the one with the controller confirms its view', () =>
  onStage({ brokerIds: [1, 2, 3, 4], voterIds: [5] }, async (s) => {
    const confirmAt = async (host: string) => {
      const { platform } = s.cluster.simulation.host(host)
      await (await Cluster.connect({ platform, bootstrapServers: host, timeoutMs: 10_000 })).confirmView()
    }
    s.network.partition(['n1', 'n2'], ['n3', 'n4', 'n5'])
    await s.wait(20_000)
    await expect(confirmAt('n1')).rejects.toThrow(UnconfirmedViewError)
    await confirmAt('n3')
  }))

test.for([
  ['createTopic', (cluster: Cluster) => createTopic(cluster, 'new')],
  ['a queue', (cluster: Cluster) => ensureTopic(cluster, 'new', {})],
] as const)('%s finds its new topic, although the broker that it asks is cut off', ([, create]) =>
  onStage({}, async (s) => {
    // It names broker 1 as the controller, so the creation itself succeeds.
    s.cutOff(2)
    await s.wait(20_000)
    await create(
      await Cluster.connect({ platform: s.platform, bootstrapServers: 'n2', timeoutMs: 8000, isService: true }),
    )
    expect(s.topic('new')).toBeDefined()
  }),
)

test('a queue finds its new topic, although the broker that it asks was fenced and then cut off', () =>
  onStage({}, async (s) => {
    s.cutOff(2)
    await s.wait(20_000)
    intercept(apis.Metadata, async (_, pass) => {
      const metadata = await pass()
      return { ...metadata, brokers: metadata.brokers.filter(({ nodeId }) => nodeId !== 2) }
    })
    const options = { platform: s.platform, bootstrapServers: 'n2', timeoutMs: 8000, isService: true }
    expect((await ensureTopic(await Cluster.connect(options), 'new', {})).get('cleanup.policy')).toBe('delete')
  }))
