/** The runbook for an older copy of the metadata, and the counters that logs, coordinators and clients remember. */
import { expect, test } from 'vitest'
import { type Cluster, createPartitions, createTopics, expectNoError } from '../../../../src/client/engine/index.ts'
import { metadataLogDirectory } from '../../../../src/foundation/config/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { SimulatedZooKeeper } from '../../simulator/cluster/zookeeper.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import { History } from '../../simulator/node/history.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

async function countersOf(cluster: Cluster) {
  const request = { transactionalId: null, transactionTimeoutMs: 0 }
  const { errorCode, producerId } = await (await cluster.any()).call(apis.InitProducerId, request)
  expectNoError('InitProducerId', errorCode)
  const { partitions } = (await cluster.refresh(['orders'])).topics[0]!
  return { producerId, epochs: partitions.map(({ leaderEpoch }) => leaderEpoch) }
}

test.each([
  ['one node', 1, false],
  ['three nodes', 3, false],
  ['ZooKeeper mode', 3, true],
] as const)('%s: no producer id or leader epoch returns when one copy is put back twice', async (_, count, isZk) => {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform } = simulation.host('client')
  const zookeeper = isZk ? await SimulatedZooKeeper.start(simulation) : undefined
  const site = new Site(simulation, new History([]), 's', count, [], { zookeeper })
  const { servers } = site
  const start = async () => {
    for (const server of servers) server.start()
    await simulation.runUntil(() => servers.every(({ isUp }) => isUp))
    await simulation.runFor(1000)
  }
  const ask = async <T>(work: (cluster: Cluster) => Promise<T>) => {
    const cluster = await simulation.run(site.connect(platform))
    return await simulation.run(cluster.retrying(() => work(cluster)).finally(() => cluster.close()))
  }
  await start()
  await ask((cluster) => createTopics(cluster, [{ name: 'orders', partitions: 1, replicationFactor: -1, configs: {} }]))
  await simulation.runFor(1000)
  // The copy is taken while the nodes run, so only a producer id tells the first restore from a restart.
  const disks = servers.map(({ host }) => host.disk.snapshot())
  const restoreZnodes = zookeeper?.ensemble.backUp()

  let before = await ask(countersOf)
  for (const _ of ['once', 'twice']) {
    await simulation.runFor(1000)
    for (const server of servers) server.end(false)
    restoreZnodes?.()
    for (const [index, { host }] of isZk ? [] : servers.entries())
      host.disk.restore(disks[index]!, `${logDirectory}/${metadataLogDirectory}`)
    await start()
    await ask((cluster) => createPartitions(cluster, ['orders'], 2))
    await simulation.runFor(1000)
    const after = await ask(countersOf)
    expect(after.producerId).toBeGreaterThan(before.producerId + 1e6)
    expect(after.epochs).toHaveLength(2)
    expect(Math.min(...after.epochs)).toBeGreaterThan(Math.max(...before.epochs) + 1000)
    before = after
  }
})
