/** The runbook "A majority is lost for good", and the slips that an operator can make in it. */
import { expect, test } from 'vitest'
import { NodePeers } from '../../../../src/control-plane/coordination/peers/node-peers.ts'
import { rescueNoteOf } from '../../../../src/control-plane/metadata/index.ts'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { replaceFile } from '../../../../src/foundation/platform/index.ts'
import { HandRunCluster, type HandRunOptions } from '../../simulator/cluster/hand-run-cluster.ts'
import { simulatedNode } from '../../simulator/node/server.ts'
import { contentOf } from '../bad-disks/damage.ts'

const epoch = 2 ** 24
const limit = { timeoutMs: 20_000 }
const fixedVoters = ['controller.quorum.bootstrap.servers=', 'controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093']
const writesAlone = ['min.insync.replicas=1']

async function started(options: HandRunOptions = {}): Promise<HandRunCluster> {
  const cluster = await HandRunCluster.start(options)
  await cluster.createTopic('orders', [2, 3, 1])
  return cluster
}

function lose(cluster: HandRunCluster, ids: readonly number[]): void {
  cluster.kill(ids)
  for (const id of ids) cluster.host(id).disk.wipe()
}

const adminOf = (cluster: HandRunCluster) => cluster.parts.coordination.admin
const noteOf = (cluster: HandRunCluster) => rescueNoteOf(cluster.parts.coordination.image)!
const keptLogs = (cluster: HandRunCluster, id: number) =>
  (cluster.host(id).disk.list('/data/cut-records') ?? []).map(({ name }) => name.replace(/^\w+-/, ''))

async function votersOf(cluster: HandRunCluster) {
  return (await cluster.simulation.run(adminOf(cluster).describeQuorum(limit))).voters.toSorted((a, b) => a.id - b.id)
}

async function expectHealed(cluster: HandRunCluster, recordCount: number): Promise<void> {
  await cluster.until(() => noteOf(cluster).formerVoters.size === 0 && cluster.partition('orders').isr.length === 3)
  expect(await votersOf(cluster)).toMatchObject([{ id: 1 }, { id: 2 }, { id: 3 }])
  expect(await cluster.produce('orders')).toBe(recordCount)
}

test.for([
  { name: 'fixed voters', settings: fixedVoters },
  { name: 'bootstrap servers', settings: [] },
])('with $name, one command heals a cluster whose empty replacements run already', async ({ settings }) => {
  const cluster = await started({ settings: [...settings, 'unclean.leader.election.enable=true'] })
  await cluster.stop([1])
  await cluster.produce('orders')
  lose(cluster, [2, 3])
  cluster.launch([1, 2, 3])
  await cluster.simulation.runFor(10_000)
  cluster.kill([1])
  const result = await cluster.rescue(1)
  expect(result).toMatchObject({ epoch, lostNodes: [2, 3], nodesToRejoin: [], lastRecordTimestamp: expect.any(Number) })
  expect(keptLogs(cluster, 1)).toEqual(['rescued'])
  await cluster.serve([1])
  await expectHealed(cluster, 1)
})

test('replacements that have copied the old metadata count as lost, and are named for a rejoin', async () => {
  const cluster = await started({ settings: fixedVoters })
  const { leaderId } = await cluster.simulation.run(adminOf(cluster).describeQuorum(limit))
  const others = [1, 2, 3].filter((id) => id !== leaderId)
  lose(cluster, others)
  cluster.launch(others)
  await cluster.simulation.runFor(10_000)
  cluster.kill([leaderId])
  expect(await cluster.rescue(leaderId)).toMatchObject({ lostNodes: others, nodesToRejoin: others })
  await cluster.serve([leaderId])
  cluster.kill(others)
  for (const id of others) await cluster.rejoin(id, epoch)
  await cluster.serve(others)
  await expectHealed(cluster, 1)
})

test('a vote returns once, adding it again succeeds, and a removed node gets none', async () => {
  const cluster = await started()
  lose(cluster, [2, 3])
  cluster.kill([1])
  await cluster.rescue(1)
  await cluster.serve([1, 2])
  const { simulation } = cluster
  const { id, directoryId } = (await votersOf(cluster))[1]!
  const admin = adminOf(cluster)
  expect(await simulation.run(admin.addVoter({ id, directoryId, endpoint: 'n2:9093' }, limit))).toEqual({ ok: true })
  for (const removed of [id, 3 as BrokerId]) {
    expect(await simulation.run(admin.removeVoter({ id: removed, directoryId }, limit))).toEqual({ ok: true })
  }
  await cluster.serve([3])
  expect(await votersOf(cluster)).toMatchObject([{ id: 1 }])
})

test.for(['cluster.i', 'cluster.id=A'])(
  'the last node gets its meta.properties back after damage in "%s"',
  async (start) => {
    const cluster = await started()
    lose(cluster, [2, 3])
    cluster.kill([1])
    const { disk } = cluster.host(1)
    const path = '/data/meta.properties'
    disk.flipBit(path, contentOf(disk, path).indexOf('cluster.id') + start.length, 0)
    const refusal = await cluster.rescue(1).then(String, ({ message }: Error) => message)
    expect(refusal).toContain('write these lines')
    const lines = Buffer.from(refusal.slice(refusal.indexOf('version=')))
    await cluster.simulation.run(replaceFile(cluster.host(1).platform.files, '/data', 'meta.properties', lines))
    await cluster.rescue(1)
    await cluster.serve([1, 2, 3])
    await expectHealed(cluster, 1)
  },
)

test('a rescue and a rejoin are refused while a majority has its data', async () => {
  const cluster = await started()
  await cluster.stop([1])
  await cluster.simulation.runFor(5000)
  await expect(cluster.rescue(1)).rejects.toThrow(/^Node \d leads a majority of the voters/)
  await expect(cluster.rejoin(1, epoch)).rejects.toThrow('needs no rescue')
  lose(cluster, [3])
  await cluster.simulation.runFor(10_000)
  expect((await cluster.rescue(1, { execute: false })).refusal).toMatch(/^Nodes 1 and 2 have their data/)
  expect(keptLogs(cluster, 1)).toEqual([])
})

test('a voter that is still opening its log does not count as lost', async () => {
  const cluster = await started()
  cluster.kill([1, 2, 3])
  const node = simulatedNode(cluster.host(2).restart(), cluster.settingsOf(2))
  const { messages, network } = await node.loadPeerServices()
  const run = { incarnationId: node.platform.random.uuid() }
  await cluster.simulation.run(
    new NodePeers(node.config, node.platform, node.logger, { messages, network }, run).listen(),
  )
  await expect(cluster.rescue(1)).rejects.toThrow('The node at n2:9093 is still starting')
})

test.for([9093, 9092])(
  'a voter that closes each connection to its port %i, as after a failed handshake, is not lost',
  async (port) => {
    const cluster = await started()
    cluster.kill([1, 2, 3])
    const { network } = cluster.host(2).restart()
    await cluster.simulation.run(network.listen({ host: 'n2', port }, (socket) => socket.destroy()))
    const address = `n2:${port}`
    await expect(cluster.rescue(1)).rejects.toThrow(`The node at ${address} accepts connections`)
    await expect(cluster.rejoin(1, epoch)).rejects.toThrow(`--ignore-address ${address}`)
    expect(keptLogs(cluster, 1)).toEqual([])
    expect(await cluster.rescue(1, { ignoredAddresses: [address] })).toMatchObject({ epoch, lostNodes: [2, 3] })
  },
)

test('a broker tells of a majority whose controllers have all moved', async () => {
  const cluster = await started()
  await cluster.stop([1, 2, 3])
  for (const id of [2, 3]) {
    const moved = [`listeners=PLAINTEXT://n${id}:9092,CONTROLLER://n${id}:9193`]
    cluster.launch([id], [...moved, 'controller.quorum.bootstrap.servers=n2:9193,n3:9193'])
  }
  await cluster.until(() => cluster.node(2) !== undefined)
  const plan = await cluster.rescue(1, { execute: false })
  expect(plan).toMatchObject({ unreached: [{}, {}], refusal: expect.stringContaining('leads a majority') })
})

test('a rejoin before the rescue loses nothing', async () => {
  const cluster = await started()
  lose(cluster, [2, 3])
  cluster.kill([1])
  await cluster.rejoin(1, epoch)
  expect(await cluster.rescue(1)).toMatchObject({ topics: ['orders'] })
  await cluster.serve([1, 2, 3])
  await expectHealed(cluster, 1)
})

test('a second rescue is refused beside the first, and otherwise has other leader epochs and can rejoin', async () => {
  const cluster = await started({ settings: writesAlone })
  cluster.kill([1, 2])
  lose(cluster, [3])
  await cluster.rescue(1)
  await cluster.serve([1])
  await expect(cluster.rescue(2)).rejects.toThrow(
    `rescued already. To join it, run this command with --rejoin ${epoch}`,
  )
  await cluster.produce('orders')
  const { leaderEpoch } = cluster.partition('orders')
  await cluster.stop([1])

  await cluster.rescue(2)
  await cluster.serve([2])
  await cluster.produce('orders')
  expect(cluster.partition('orders').leaderEpoch - leaderEpoch).toBeGreaterThan(400_000)
  await cluster.stop([2])
  await cluster.serve([1])
  cluster.launch([2])
  await cluster.until(() => cluster.refusalOf(2) !== undefined)
  expect(cluster.refusalOf(2)).toContain('Nodes 2 and 1 were both rescued')
  cluster.kill([2])
  await cluster.rejoin(2, epoch)
  await cluster.serve([2, 3])
  await expectHealed(cluster, 2)
  expect(keptLogs(cluster, 2)).toContain('truncated')
})

test('after an undo, the old quorum passes the leader epochs of the rescue in a few entries', async () => {
  const cluster = await started({ settings: writesAlone })
  cluster.kill([1, 2, 3])
  await cluster.rescue(1)
  await cluster.serve([1])
  await cluster.produce('orders')
  cluster.kill([1])
  cluster.host(1).disk.removeTree('/data/__cluster_metadata-0')
  await cluster.serve([2, 3])
  const { index } = cluster.parts.coordination.image
  await cluster.serve([1])
  await cluster.until(() => cluster.partition('orders').isr.length === 3)
  expect(cluster.parts.coordination.image.index - index).toBeLessThan(30)
  expect(await cluster.produce('orders')).toBe(1)
  expect(keptLogs(cluster, 1)).toContain('truncated')
})

test.for(['its time is up', 'the disk of a follower is nearly full'])('retention pauses until %s', async (end) => {
  const settings = ['log.retention.ms=60000', 'log.initial.task.delay.ms=0', 'log.retention.check.interval.ms=1000']
  const cluster = await started({ settings })
  lose(cluster, [2, 3])
  cluster.kill([1])
  await cluster.simulation.runFor(60_000)
  await cluster.rescue(1, end === 'its time is up' ? { retentionPauseHours: 1 / 120 } : {})
  await cluster.serve([1, 2, 3])
  await cluster.simulation.runFor(10_000)
  const logStart = () => cluster.parts.logs.get('orders', 0)!.logStartOffset
  expect(logStart()).toBe(0)
  const { disk } = cluster.host(3)
  if (end !== 'its time is up') disk.capacityBytes = Math.round(disk.usedBytes * 1.04)
  await cluster.until(() => logStart() === 1)
})

test('a rescue or a rejoin of a running node says to stop the node', async () => {
  const cluster = await started()
  const refusal = { code: 'DIRECTORY_LOCKED', message: expect.stringMatching(/in use by .*: stop the node first$/) }
  await expect(cluster.rescue(1)).rejects.toMatchObject(refusal)
  await expect(cluster.rejoin(1, epoch)).rejects.toMatchObject(refusal)
})
