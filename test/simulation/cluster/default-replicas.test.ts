/** Three nodes without `default.replication.factor`. */
import { expect, test } from 'vitest'
import { createDeclaredTopics, topicRequests } from '../../../src/broker/node/index.ts'
import { createTopics, describeConfigs, readBrokerSettings } from '../../../src/client/engine/index.ts'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { Site } from '../simulator/cluster/site.ts'
import { History } from '../simulator/node/history.ts'
import { createSimulation } from '../simulator/platform/index.ts'
import { SlowCalls } from '../simulator/platform/slow-calls.ts'

function launchNodes(seed: number) {
  const simulation = createSimulation({ seed, tracing: 'none' })
  const site = new Site(simulation, new History([]), 's', 3, [], { setsReplication: false })
  for (const server of site.servers) server.start()
  return { simulation, site }
}

async function startNodes() {
  const { simulation, site } = launchNodes(1)
  await simulation.runUntil(() => site.servers.every(({ isUp }) => isUp))
  const run = <T>(work: Promise<T>) => simulation.run(work, { maxVirtualMs: 200_000 })
  const cluster = await run(site.connect(simulation.host('admin').platform))
  const create = async (name: string, replicationFactor = -1, configs: Record<string, string> = {}) =>
    (await createTopics(cluster, [{ name, partitions: -1, replicationFactor, configs }]))[0]?.error?.message
  const replicaCount = async (name: string) => {
    const find = () => site.servers[0]!.image!.topics.byName(name)
    await simulation.runUntil(() => find() !== undefined)
    return find()!.partitions[0]!.replicas.length
  }
  return { simulation, site, cluster, run, create, replicaCount }
}

test('a topic gets three replicas while a broker is down, and tools see that factor', async () => {
  const { simulation, site, cluster, run, create, replicaCount } = await startNodes()
  site.servers[2]!.end(false)
  await simulation.runFor(10_000)
  await run(create('orders'))
  expect(await replicaCount('orders')).toBe(3)
  expect((await run(readBrokerSettings(cluster)))?.get('default.replication.factor')).toBe('3')
})

test.each([
  { replicationFactor: -1, minimum: '2' },
  { replicationFactor: 3, minimum: '2' },
  { replicationFactor: 2, minimum: '1' },
])('a topic with the factor $replicationFactor has min.insync.replicas=$minimum, and stores none', async (each) => {
  const { site, cluster, run, create, replicaCount } = await startNodes()
  await run(create('orders', each.replicationFactor))
  await replicaCount('orders')
  const described = await run(describeConfigs(cluster, { kind: 'topic', name: 'orders' }))
  expect(described.find(({ key }) => key === 'min.insync.replicas')).toMatchObject({
    value: each.minimum,
    source: 'default',
  })
  expect(site.servers[0]!.image!.configs.of('topic', 'orders').size).toBe(0)
})

test('a topic that the first node declares gets three replicas, although the others register later', async () => {
  let earlyCount = 0
  for (let seed = 1; seed <= 10; seed++) {
    const { simulation, site } = launchNodes(seed)
    site.servers[2]!.host.disk.slowCalls = new SlowCalls(seed)
    await simulation.runUntil(() => site.servers.some(({ isUp }) => isUp))
    const first = site.servers.find(({ isUp }) => isUp)!
    if (first.image!.cluster.size < 3) earlyCount++
    await simulation.run(createDeclaredTopics(first.admin!, topicRequests(['orders'], 'topics'), silentLogger))
    expect(first.image!.topics.byName('orders')?.partitions[0]?.replicas, `seed ${seed}`).toHaveLength(3)
  }
  expect(earlyCount).toBeGreaterThan(0)
})

test("a schedule topic takes its target's replicas and limits", async () => {
  const { site, run, create, replicaCount } = await startNodes()
  const limits = { 'max.message.bytes': '5000000', 'min.insync.replicas': '2' }
  await run(create('jobs', 2, limits))
  await run(create('jobs.scheduled', -1, { 'schedule.target': 'jobs' }))
  expect(await replicaCount('jobs.scheduled')).toBe(2)
  expect(Object.fromEntries(site.servers[0]!.image!.configs.of('topic', 'jobs.scheduled'))).toMatchObject(limits)
})

test('a schedule topic also takes them from a target that is declared with it', async () => {
  const { site, run, replicaCount } = await startNodes()
  const { admin } = site.servers[0]!
  const declarations = [
    { name: 'later', configs: { 'schedule.target': 'jobs' } },
    { name: 'jobs', replicationFactor: 2, configs: { 'max.message.bytes': 5_000_000 } },
  ]
  await run(createDeclaredTopics(admin!, topicRequests(declarations, 'topics'), silentLogger))
  expect(await replicaCount('later')).toBe(2)
  expect(site.servers[0]!.image!.configs.of('topic', 'later').get('max.message.bytes')).toBe('5000000')
})
