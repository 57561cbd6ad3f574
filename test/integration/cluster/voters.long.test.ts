import { mkdir, writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { QuorumDescription } from '../../../src/client/engine/admin/cluster-description.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { until } from '../../support/condition.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { RookeryProcess, rookery } from '../../support/processes/rookery-process.ts'
import { ClusterWorkload } from '../../support/workloads/cluster-workload.ts'

const topic = 'orders'
const partitionCount = 3
const config = { 'group.initial.rebalance.delay.ms': 0 }

async function createTopic(cluster: ClusterProcesses, replicationFactor: number): Promise<void> {
  const { topics } = await cluster.with(1, (client) =>
    client.request(apis.CreateTopics, 7, {
      topics: [{ name: topic, numPartitions: partitionCount, replicationFactor, assignments: [], configs: [] }],
      timeoutMs: 10_000,
    }),
  )
  expect(topics.map(({ errorCode, errorMessage }) => [errorCode, errorMessage])).toEqual([[0, null]])
}

async function quorumOf(cluster: ClusterProcesses, id: number): Promise<QuorumDescription> {
  const { code, stdout, stderr } = await rookery(['quorum', 'status', '--json', '-b', cluster.address(id)])
  expect(code, stderr).toBe(0) // it may say that it waits for an election
  return JSON.parse(stdout) as QuorumDescription
}

async function votersAre(cluster: ClusterProcesses, by: number, ids: readonly number[]): Promise<void> {
  const areThey = async () => {
    const { voters, leaderId, highWatermark } = await quorumOf(cluster, by)
    const found = voters.map(({ id }) => id).sort((a, b) => a - b)
    return (
      `${found}` === `${ids}` &&
      ids.includes(leaderId) &&
      voters.every((each) => each.logEndOffset >= highWatermark - 1)
    )
  }
  await until(areThey, `the voters are ${ids}`)
}

async function changed(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await rookery(args)
  expect(code, stderr).toBe(0) // it may say that it waits for an election
  return stdout
}

describe('voters that change', () => {
  test('a node alone grows to three voters and shrinks to one of the others, under load', async () => {
    await using cluster = await ClusterProcesses.prepare({ bootstrapIds: [1], config })
    await cluster.launch(1).whenServing()
    await createTopic(cluster, 1)
    const workload = await ClusterWorkload.start({
      addresses: [cluster.address(1)],
      topic,
      partitionCount,
      groupId: 'followers',
    })
    for (const id of [2, 3]) {
      await cluster.launch(id).whenServing()
      await until(
        async () => (await quorumOf(cluster, 1)).observers.some((each) => each.id === id && each.address),
        'it follows',
      )
      const said = await changed('quorum', 'add-voter', `${id}`, '-b', cluster.address(1))
      expect(said).toContain(`Voter ${id} added`)
      await workload.untilAllProgress()
    }
    await votersAre(cluster, 1, [1, 2, 3])
    // Groups' state now is on all three of them.
    await cluster.untilInSync(['__consumer_offsets'])
    const described = await changed('topics', 'describe', '__consumer_offsets', '--json', '-b', cluster.address(2))
    expect(described).toContain('min.insync.replicas')

    // The leader first: it goes on as a broker that follows.
    const { leaderId } = await quorumOf(cluster, 1)
    await changed('quorum', 'remove-voter', `${leaderId}`, '-b', cluster.address(leaderId))
    const left = [1, 2, 3].filter((id) => id !== leaderId)
    await votersAre(cluster, leaderId, left)
    await workload.untilAllProgress()
    const last = left[1]!
    await changed('quorum', 'remove-voter', `${left[0]}`, '-b', cluster.address(last))
    await votersAre(cluster, last, [last])
    await workload.untilAllProgress()
    const refused = await rookery(['quorum', 'remove-voter', `${last}`, '-b', cluster.address(last)])
    expect(refused.code).toBe(1)
    expect(refused.stderr).toContain('The last voter cannot be removed')
    await workload.stop()
    await workload.verify()
  }, 180_000)

  test('three controllers that are all new form a cluster, and a wiped one votes again when it is added', async () => {
    await using cluster = await ClusterProcesses.start({ bootstrapIds: [1, 2, 3], config })
    await votersAre(cluster, 1, [1, 2, 3])
    const before = (await quorumOf(cluster, 1)).voters.find(({ id }) => id === 3)!.directoryId
    await cluster.node(3).kill()
    const empty = join(cluster.folder, 'empty')
    await mkdir(empty)
    await writeFile(join(empty, '.keep'), '')
    const wiped = cluster.launch(3, { 'log.dirs': empty })
    await wiped.whenServing()
    expect(wiped.program.stdout).toContain('this node is a voter under another directory id')
    await until(async () => (await quorumOf(cluster, 1)).observers.some(({ id }) => id === 3), 'it follows')
    const refused = await rookery(['quorum', 'add-voter', '3', '-b', cluster.address(1)])
    expect(refused.code).toBe(2)
    expect(refused.stderr).toContain(
      `Node 3 is already a voter with directory id ${before}: use --replace to remove that voter first`,
    )
    const [deadPort] = await freePorts(1)
    const elsewhere = ['--endpoint', `127.0.0.1:${deadPort}`, '--timeout', '2', '-b', cluster.address(1)]
    const unreached = await rookery(['quorum', 'add-voter', '3', '--replace', ...elsewhere])
    expect([unreached.code, unreached.stderr]).toEqual([1, expect.stringContaining('Node 3 does not respond')])
    const mistyped = ['--directory-id', 'q1Sh-9_ISia_zwGINzRvyQ', '--timeout', '2', '-b', cluster.address(1)]
    expect((await rookery(['quorum', 'add-voter', '3', '--replace', ...mistyped])).code).toBe(1)
    expect((await quorumOf(cluster, 1)).voters.find(({ id }) => id === 3)?.directoryId).toBe(before)
    await changed('quorum', 'add-voter', '3', '--replace', '-b', cluster.address(1))
    await votersAre(cluster, 1, [1, 2, 3])
    const after = (await quorumOf(cluster, 1)).voters.find(({ id }) => id === 3)!.directoryId
    expect(after).not.toBe(before)
    // Its vote counts: with it alone the other two can lose one.
    await cluster.node(1).kill()
    await until(async () => [2, 3].includes((await quorumOf(cluster, 2)).leaderId), 'one of the others leads')
  })

  test('add-voter waits for a node whose name still leads to an old address', async () => {
    await using cluster = await ClusterProcesses.prepare({ bootstrapIds: [1], config })
    await cluster.launch(1).whenServing()
    const [port] = await freePorts(1)
    const advertised = `PLAINTEXT://${cluster.address(2)},CONTROLLER://127.0.0.1:${port}`
    await cluster.launch(2, { 'advertised.listeners': advertised }).whenServing()
    const args = ['quorum', 'add-voter', '2', '-b', cluster.address(1)]
    const refused = await rookery([...args, '--timeout', '3'])
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('Node 2 does not respond')])

    const adding = new RookeryProcess(args)
    await adding.untilSays('Retrying for')
    const forwarder = createServer((socket) =>
      pipeline(socket, connect(cluster.ports[1]!.controller, '127.0.0.1'), socket, () => undefined),
    )
    onTestFinished(() => void forwarder.close())
    forwarder.listen(port, '127.0.0.1')
    expect(await adding.finished).toMatchObject({ code: 0, stdout: expect.stringContaining('Voter 2 added') })
  })

  test('joins by itself where it is to', async () => {
    const joining = { ...config, 'controller.quorum.auto.join.enable': 'true' }
    await using cluster = await ClusterProcesses.start({ bootstrapIds: [1], config: joining })
    await votersAre(cluster, 1, [1, 2, 3])
  })
})
