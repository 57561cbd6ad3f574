import { expect } from 'vitest'
import { connectOn } from '../../../../src/client/api/client.ts'
import { Cluster, createTopics } from '../../../../src/client/engine/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { collect } from '../../../support/collect.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

export type CutStage = Awaited<ReturnType<typeof openStage>>

/** Runs `script` in virtual time, on the nodes s1, s2 and s3. Node 1 leads the topic `orders`, and is the one to cut off. */
export async function onCutStage(
  script: (stage: CutStage) => Promise<void>,
  settings: readonly string[] = [],
): Promise<void> {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  await simulation.run(openStage(simulation, settings).then(script), { maxVirtualMs: 900_000 })
}

async function openStage(simulation: ReturnType<typeof createSimulation>, settings: readonly string[]) {
  const platformOf = (host: string) => simulation.host(host).platform
  const wait = (delayMs: number) => sleep(platformOf('admin').timers, delayMs)
  const until = async (condition: () => boolean | Promise<boolean>, maxMs = 30_000) => {
    for (const endMs = simulation.nowMs + maxMs; !(await condition()); await wait(50))
      expect(simulation.nowMs, `${condition}`).toBeLessThan(endMs)
  }
  const startSite = async (letter: string, nodeCount: 1 | 3) => {
    const all = ['group.initial.rebalance.delay.ms=0', 'auto.leader.rebalance.enable=false', ...settings]
    const site = new Site(simulation, new History([]), letter, nodeCount, all)
    for (const server of site.servers) server.start()
    await until(() => site.servers.every(({ isUp }) => isUp))
    await wait(2500)
    return site
  }
  /** The connection of a command. */
  const tool = (bootstrapServers = 's1,s2,s3', host = 'operator') =>
    Cluster.connect({ platform: platformOf(host), bootstrapServers, timeoutMs: 30_000 })
  const client = (bootstrapServers = 's1,s2,s3', host = 'app') => connectOn(platformOf(host), { bootstrapServers })
  const site = await startSite('s', 3)
  const admin = await tool('s2', 'admin')
  const create = async (name: string, replicas: readonly number[]) => {
    const topic = { name, partitions: -1, replicationFactor: -1, assignment: [replicas], configs: {} }
    expect(await createTopics(admin, [topic])).toMatchObject([{ error: undefined }])
    await wait(500)
  }
  /** For a topic with one partition on all nodes. */
  const elect = async (topic: string, id: number) => {
    const broker = await admin.any()
    const partitions = [{ partitionIndex: 0, replicas: [...new Set([id, 2, 3, 1])] }]
    await broker.call(apis.AlterPartitionReassignments, { timeoutMs: 5000, topics: [{ name: topic, partitions }] })
    await broker.call(apis.ElectLeaders, { electionType: 0, topicPartitions: [{ topic, partitions: [0] }] })
    await until(async () => (await admin.refresh([topic])).topics[0]!.partitions[0]!.leaderId === id)
  }
  const placeCoordinator = async (kind: 'group' | 'transaction', id: number) => {
    await admin.coordinatorOf('any', kind)
    await wait(1000)
    await elect(kind === 'group' ? '__consumer_offsets' : '__transaction_state', id)
    await wait(1000)
  }
  /** One record for each letter. */
  const write = async (letters: string, topic = 'orders', at = 's2') => {
    await using kafka = await client(at, 'admin')
    for (const value of letters) await kafka.send(topic, { value: Buffer.from(value) })
  }
  const read = async (topic = 'orders', at = 's2') => {
    await using kafka = await client(at, 'admin')
    return (await collect(kafka.read(topic, { until: 'end' }))).map(({ valueText }) => valueText).join('')
  }
  /** Waits until node 1 serves its old metadata and records again. */
  const cutOff = async () => {
    simulation.network.partition(['s1'], ['s2', 's3'])
    await wait(16_000)
  }
  await create('orders', [1, 2, 3])
  await placeCoordinator('group', 2)
  const { network } = simulation
  return {
    simulation,
    network,
    site,
    admin,
    platformOf,
    wait,
    until,
    startSite,
    tool,
    client,
    create,
    elect,
    placeCoordinator,
    write,
    read,
    cutOff,
  }
}
