import { expect, test } from 'vitest'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

const key = 'min.insync.replicas'
const limit = { timeoutMs: 20_000 }
const storedOf = ({ parts }: HandRunCluster) => parts.coordination.image.configs.of('broker', '').get(key)
const linesOf = ({ lines }: HandRunCluster) => lines.filter(({ message }) => message.includes(key))

/** Brokers 2 and 3 have a topic and no minimum. Node 1 is the controller. */
async function startWithoutMinimum(): Promise<HandRunCluster> {
  const cluster = await HandRunCluster.start({ brokerIds: [2, 3], voterIds: [1] })
  await cluster.createTopic('orders')
  return cluster
}

async function restartController(cluster: HandRunCluster): Promise<void> {
  await cluster.stop([1])
  await cluster.serve([1], [`${key}=2`])
  await cluster.simulation.runFor(20_000)
}

test.each(['stopped', 'just died'])(
  "a later controller's min.insync.replicas waits for a replica that has %s",
  async (how) => {
    const cluster = await startWithoutMinimum()
    if (how === 'stopped') await cluster.stop([3])
    else cluster.kill([3, 1])
    await restartController(cluster)
    expect(await cluster.produce('orders')).toBe(1)
    expect(linesOf(cluster)).toMatchObject([{ level: 'warn', fields: { value: 2, partition: 'orders-0' } }])

    await cluster.serve([3])
    await cluster.until(() => storedOf(cluster) === '2')
    expect(linesOf(cluster)).toMatchObject([{ level: 'warn' }, { level: 'info', fields: { value: 2 } }])
  },
)

test('enabling eligible leader replicas stops no writes either', async () => {
  const cluster = await startWithoutMinimum()
  const feature = 'eligible.leader.replicas.version'
  const update = async (level: number, upgradeType: 'upgrade' | 'safe-downgrade') => {
    const updated = cluster.parts.coordination.admin.updateFeatures([{ feature, level, upgradeType }], limit)
    expect(await cluster.simulation.run(updated)).toEqual({ ok: true })
  }
  await update(0, 'safe-downgrade')
  await cluster.stop([3])
  await restartController(cluster)
  await update(1, 'upgrade')
  expect(await cluster.produce('orders')).toBe(1)
  await cluster.serve([3])
  await cluster.until(() => storedOf(cluster) === '2')
})

test('a controller does not store its min.insync.replicas again after an operator has deleted it', async () => {
  const cluster = await startWithoutMinimum()
  await restartController(cluster)
  expect(storedOf(cluster)).toBe('2')
  const request = { resourceType: 'broker', resourceName: '', changes: new Map([[key, null]]) } as const
  await cluster.simulation.run(cluster.parts.coordination.admin.alterConfigs([request], limit))
  await cluster.simulation.runFor(10_000)
  expect(storedOf(cluster)).toBeUndefined()
})
