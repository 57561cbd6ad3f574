import { expect, test } from 'vitest'
import { createAcls } from '../../../../src/client/engine/admin/acls/index.ts'
import {
  alterReassignments,
  Cluster,
  electLeaders,
  expectNoError,
  findHanging,
  openTransactions,
} from '../../../../src/client/engine/index.ts'
import { transactionsTopic } from '../../../../src/foundation/config/index.ts'
import { apis, buildBatch } from '../../../../src/foundation/protocol/index.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

const topicPartitions = [{ topic: 'orders', partition: 0 }]
const transactionalId = 'billing'

/** Node 1 is the coordinator, node 3 has the topic, and node 4 is the controller. */
async function setUp(settings: readonly string[] = []) {
  const nodes = await HandRunCluster.start({
    voterIds: [4],
    settings: ['transaction.state.log.num.partitions=1', ...settings],
  })
  const { simulation } = nodes
  const { platform } = simulation.host('client')
  const connect = (id: number) =>
    simulation.run(Cluster.connect({ platform, bootstrapServers: `n${id}:9092`, timeoutMs: 30_000 }))
  await nodes.createTopic('orders', [3])
  const client = await connect(3)
  // Any other broker may be the one whose link is slow.
  client.controller = () => client.any()
  const moveCoordinator = async (replicas: number[]) => {
    const topicPartition = { topic: transactionsTopic, partition: 0 }
    await simulation.run(alterReassignments(client, [{ ...topicPartition, replicas }]))
    await simulation.run(electLeaders(client, 'preferred', [topicPartition]))
    await nodes.until(() => nodes.partition(transactionsTopic).leader === replicas[0])
  }
  await simulation.run(client.retrying(() => client.coordinatorOf(transactionalId, 'transaction')))
  await moveCoordinator([1, 2, 3])
  return { simulation, connect, moveCoordinator }
}

async function beginTransaction(client: Cluster): Promise<void> {
  await client.retrying(async () => {
    const coordinator = await client.coordinatorOf(transactionalId, 'transaction')
    const producer = await coordinator.call(apis.InitProducerId, { transactionalId, transactionTimeoutMs: 600_000 })
    expectNoError('Producer', producer.errorCode)
    await coordinator.call(apis.AddPartitionsToTxn, {
      transactions: [
        { ...producer, transactionalId, verifyOnly: false, topics: [{ name: 'orders', partitions: [0] }] },
      ],
    })
    const content = [{ timestamp: client.platform.clock.now(), value: Buffer.from('tea') }]
    const records = buildBatch({ ...producer, baseSequence: 0, transactional: true, records: content })
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
    const leader = await client.leaderOf('orders', 0)
    await leader.call(apis.Produce, { transactionalId, acks: -1, timeoutMs: 5000, topicData })
  })
  expect(await openTransactions(client, topicPartitions)).toHaveLength(1)
}

test('a running transaction does not count as hanging while its new coordinator gets its metadata late', async () => {
  const { simulation, connect, moveCoordinator } = await setUp()
  const client = await connect(3)
  await simulation.run(beginTransaction(client))
  expect(await simulation.run(findHanging(client, topicPartitions, 0))).toEqual([])
  simulation.network.delay('n4', 'n2', 500)
  await moveCoordinator([2, 1, 3])
  expect(await simulation.run(findHanging(client, topicPartitions, 0))).toEqual([])
})

test('a running transaction does not count as hanging because a cut-off coordinator lacks it', async () => {
  const { simulation, connect } = await setUp()
  simulation.network.partition(['n1'], ['n2', 'n3', 'n4'])
  await simulation.runFor(15_000)
  await simulation.run(beginTransaction(await connect(3)))
  const search = findHanging(await connect(1), topicPartitions, 0)
  await simulation.runFor(5000)
  simulation.network.healAll()
  expect(await simulation.run(search)).toEqual([])
})

test('the outcome of a running transaction is unknown to a user who may not describe its id', async () => {
  const { simulation, connect } = await setUp([
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found=true',
  ])
  const client = await connect(3)
  await simulation.run(beginTransaction(client))
  const ids = { resourceType: 'transactionalId', patternType: 'literal', resourceName: '*' } as const
  await simulation.run(
    createAcls(client, [{ ...ids, permission: 'allow', principal: 'User:app', host: '*', operation: 'write' }]),
  )
  await simulation.runFor(1000)
  expect(await simulation.run(findHanging(client, topicPartitions, 0))).toMatchObject([{ outcome: 'unknown' }])
})
