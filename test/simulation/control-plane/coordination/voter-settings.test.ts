import { expect, test } from 'vitest'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

const limit = { timeoutMs: 20_000 }
const votersOf = async ({ simulation, parts }: HandRunCluster) =>
  (await simulation.run(parts.coordination.admin.describeQuorum(limit))).voters
const rollingProblems = async (cluster: HandRunCluster, id: number) =>
  (await cluster.simulation.run(cluster.node(id)!.health('rolling'))).problems
const warningsOf = ({ lines }: HandRunCluster) =>
  lines.filter(({ level }) => level === 'warn').map(({ message }) => message)

test.each([
  ['where nothing listens', 'n3:9999'],
  ['of another node', 'n2:9093'],
])("a voter's address %s is not stored, and fails the rolling check", async (_, address) => {
  const cluster = await HandRunCluster.start()
  await cluster.stop([3])
  await cluster.serve([3], [`advertised.listeners=PLAINTEXT://n3:9092,CONTROLLER://${address}`])
  await cluster.until(() => warningsOf(cluster).includes('voter endpoint update rejected'))
  expect((await votersOf(cluster))[2]).toMatchObject({ endpoint: 'n3:9093' })
  expect(await rollingProblems(cluster, 3)).toEqual([
    expect.stringContaining(`has not reached this node at ${address}`),
  ])
})

test("a voter's new address is stored once it responds there", async () => {
  const cluster = await HandRunCluster.start()
  await cluster.stop([3])
  await cluster.serve([3], ['listeners=PLAINTEXT://n3:9092,CONTROLLER://n3:9094'])
  await cluster.simulation.runFor(5000)
  expect((await votersOf(cluster))[2]).toMatchObject({ endpoint: 'n3:9094' })
  expect(await rollingProblems(cluster, 3)).toEqual([])
})

test('a running node does not become a voter with an address where it does not respond', async () => {
  const cluster = await HandRunCluster.start()
  const { admin } = cluster.parts.coordination
  const { id, directoryId } = (await votersOf(cluster))[2]!
  await cluster.simulation.run(admin.removeVoter({ id, directoryId }, limit))
  await cluster.simulation.runFor(5000)
  const add = (endpoint: string) => cluster.simulation.run(admin.addVoter({ id, directoryId, endpoint }, limit))
  expect(await add('n3:9999')).toMatchObject({ ok: false, message: expect.stringContaining('nothing is listening') })
  expect(await add('n3:9093')).toEqual({ ok: true })
})

test('a voter that is restarted as a broker says so, and fails the rolling check', async () => {
  const cluster = await HandRunCluster.start()
  await cluster.stop([3])
  await cluster.serve([3], ['process.roles=broker', 'listeners=PLAINTEXT://n3:9092'])
  expect(warningsOf(cluster)).toContainEqual(expect.stringContaining('has no controller role'))
  expect(await rollingProblems(cluster, 3)).toEqual([expect.stringContaining('quorum remove-voter 3')])
})

test('nodes with controller.quorum.voters restart after a dead voter was removed', async () => {
  const settings = ['controller.quorum.bootstrap.servers=', 'controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093']
  const cluster = await HandRunCluster.start({ settings })
  await cluster.createTopic('orders', [1, 2])
  const { directoryId } = (await votersOf(cluster))[2]!
  cluster.kill([3])
  await cluster.simulation.runFor(10_000)
  const removal = cluster.parts.coordination.admin.removeVoter({ id: 3 as BrokerId, directoryId }, limit)
  expect(await cluster.simulation.run(removal)).toEqual({ ok: true })
  await cluster.stop([1, 2])
  await cluster.serve([1, 2])
  expect(warningsOf(cluster)).toContainEqual(expect.stringContaining('controller.quorum.voters is out of date'))
  expect(await cluster.produce('orders')).toBe(1)
})

test('a voter that was removed while it was down finds the quorum after all its voters were replaced', async () => {
  const cluster = await HandRunCluster.start({ brokerIds: [1, 2, 3, 4], voterIds: [1, 2, 3] })
  const { simulation } = cluster
  await cluster.stop([4])
  await cluster.serve([4], ['process.roles=broker,controller', 'listeners=PLAINTEXT://n4:9092,CONTROLLER://n4:9093'])
  const { admin } = cluster.partsOf(4)!.coordination
  const { voters, observers } = await simulation.run(admin.describeQuorum(limit))
  const keyOf = (id: number) => ({
    id: id as BrokerId,
    directoryId: [...voters, ...observers].find((each) => each.id === id)!.directoryId,
  })
  const change = async (result: Promise<unknown>) => {
    expect(await simulation.run(result)).toEqual({ ok: true })
    await simulation.runFor(3000)
  }
  await cluster.stop([3])
  await change(admin.removeVoter(keyOf(3), limit))
  await change(admin.addVoter({ ...keyOf(4), endpoint: 'n4:9093' }, limit))
  for (const id of [1, 2]) await change(admin.removeVoter(keyOf(id), limit))
  await cluster.stop([1, 2])

  await cluster.serve([3], ['controller.quorum.bootstrap.servers=n4:9093'])
  const quorum = await simulation.run(admin.describeQuorum(limit))
  expect([quorum.voters.map(({ id }) => id), quorum.observers.map(({ id }) => id)]).toEqual([
    [4],
    expect.arrayContaining([3]),
  ])
})
