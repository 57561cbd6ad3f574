import { expect, onTestFinished, test } from 'vitest'
import { raftStorageOnDisk } from '../../../src/broker/node/index.ts'
import { Cluster, latest, listOffsets, tryListOffsets } from '../../../src/client/engine/index.ts'
import { createHaltingPlatform } from '../../../src/embedding/halting-platform.ts'
import { parseConfig } from '../../../src/foundation/config/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { openConsole } from '../../../src/http/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../support/clients/producing.ts'
import { commitOffset } from '../../support/groups/raw-group.ts'
import { Scraped } from '../../support/http/scraped.ts'
import { startNode } from '../../support/in-process/start-node.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const eventually = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 60_000 })
const batch = { records: [{ timestamp: Date.now(), value: Buffer.from('v') }] }

/** A broker that can be frozen, and then stays in the ISR. Node 1 is also the only controller. */
async function freezableNode(id: number, controllerPort: number) {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]() as Promise<void>)
  const overrides = {
    'node.id': id,
    'process.roles': id === 1 ? 'broker,controller' : 'broker',
    'controller.quorum.voters': `1@127.0.0.1:${controllerPort}`,
    'controller.listener.names': 'CONTROLLER',
    listeners: `PLAINTEXT://127.0.0.1:0${id === 1 ? `,CONTROLLER://127.0.0.1:${controllerPort}` : ''}`,
    'log.dirs': folder.path,
    'broker.session.timeout.ms': 300_000,
    'replica.lag.time.max.ms': 300_000,
    'controlled.shutdown.enable': 'false',
    'offsets.topic.num.partitions': 1,
    'offsets.topic.replication.factor': 1,
  }
  const { platform, pause, resume } = createHaltingPlatform(createRealPlatform())
  let httpAddress = ''
  const node = await startNode({
    config: parseConfig({ overrides }),
    platform,
    logger: silentLogger,
    openRaftStorage: raftStorageOnDisk,
    openConsole: async (view) => {
      const listener = await openConsole({ node: view, host: '127.0.0.1', port: 0, logger: silentLogger })
      httpAddress = listener.address
      return listener
    },
  })
  const client = await connect(node.bootstrapServers)
  onTestFinished(async () => {
    resume()
    client.close()
    await node.stop()
  })
  return { id, address: node.bootstrapServers, client, pause, resume, scrape: () => Scraped.from(httpAddress) }
}

test('a new leader reports no latest offset to clients or metrics until its paused follower resumes', async () => {
  const controllerPort = (await freePorts(1))[0]!
  const first = await freezableNode(1, controllerPort)
  const nodes = [first, ...(await Promise.all([2, 3].map((id) => freezableNode(id, controllerPort))))]
  const findCoordinator = () => first.client.request(apis.FindCoordinator, 3, { key: 'app', keyType: 0 })
  await eventually(findCoordinator).toMatchObject({ errorCode: ErrorCode.NONE })
  const near = nodes[(await findCoordinator()).nodeId - 1]!
  const frozen = nodes.findLast((node) => node !== near)!
  const far = nodes.find((node) => node !== near && node !== frozen)!

  // The group's coordinator will lead one topic itself, and has to ask for the end of the other.
  const topics = [
    { name: 'local', from: far, to: near },
    { name: 'remote', from: near, to: far },
  ]
  for (const { name, from, to } of topics) {
    const assignments = [{ partitionIndex: 0, brokerIds: [from.id, to.id, frozen.id] }]
    await first.client.request(apis.CreateTopics, 7, {
      topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }],
    })
    await eventually(() => produceBatch(from.client, name, 0, batch)).toBe(0)
    await eventually(() => commitOffset(near.client, 'app', name, 0)).toBeUndefined()
  }
  frozen.pause()
  for (const { name, from, to } of topics) {
    await produceBatch(from.client, name, 0, batch, 1)
    await eventually(async () => (await to.scrape()).sum('kafka_log_log_logendoffset', { topic: name })).toBe(2)
    const reordered = [{ name, partitions: [{ partitionIndex: 0, replicas: [to.id, from.id, frozen.id] }] }]
    await first.client.request(apis.AlterPartitionReassignments, 0, { timeoutMs: 30_000, topics: reordered })
    const topicPartitions = [{ topic: name, partitions: [0] }]
    await first.client.request(apis.ElectLeaders, 2, { electionType: 0, topicPartitions, timeoutMs: 30_000 })
    for (const { client } of [near, far]) {
      await eventually(() => client.request(apis.Metadata, 12, { topics: [{ name }] })).toMatchObject({
        topics: [{ partitions: [{ leaderId: to.id }] }],
      })
    }
  }

  const listEnd = async (version: number) => {
    const body = { replicaId: -1, topics: [{ name: 'local', partitions: [{ partitionIndex: 0, timestamp: latest }] }] }
    return (await near.client.request(apis.ListOffsets, version, body)).topics[0]?.partitions[0]
  }
  await eventually(() => listEnd(7)).toMatchObject({ errorCode: ErrorCode.OFFSET_NOT_AVAILABLE })
  expect(await listEnd(4)).toMatchObject({ errorCode: ErrorCode.LEADER_NOT_AVAILABLE })
  expect((await near.scrape()).all('kafka_topic_partition_current_offset', { topic: 'local' })).toEqual([])
  await eventually(async () => (await near.scrape()).sum('rookery_consumergroup_unknown_lags')).toBe(2)

  const waiting = Promise.withResolvers<string>()
  const options = { platform: createRealPlatform(), bootstrapServers: near.address, timeoutMs: 60_000 }
  const cluster = await Cluster.connect({ ...options, onWaiting: waiting.resolve })
  onTestFinished(() => cluster.close())
  const topicPartitions = topics.map(({ name }) => ({ topic: name, partition: 0 }))
  const ends = listOffsets(cluster, topicPartitions, latest)
  // The console probes, which gives an error for each partition after a while.
  const notAvailable = { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE }
  expect([...(await tryListOffsets(cluster, topicPartitions, latest)).values()]).toMatchObject([
    notAvailable,
    notAvailable,
  ])
  expect(await waiting.promise).toMatch(/high watermark/)
  frozen.resume()
  expect([...(await ends).values()]).toEqual([2, 2])
  await eventually(async () => (await near.scrape()).all('kafka_consumergroup_lag')).toEqual([2, 2])
}, 180_000)
