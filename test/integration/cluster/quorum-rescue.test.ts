import { readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { beforeAll, expect, test, vi } from 'vitest'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { until } from '../../support/condition.ts'
import { rookeryInProcess, succeeds } from '../../support/in-process/rookery-in-process.ts'
import { readmeExample } from '../../support/manual/readme.ts'
import { ClusterProcesses, votersOf } from '../../support/processes/cluster-processes.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const epoch = 2 ** 24

// The command runs in this process, and would take the test run's own variables for settings.
beforeAll(() => {
  for (const name of Object.keys(process.env)) if (name.startsWith('ROOKERY_')) vi.stubEnv(name, undefined)
  return () => void vi.unstubAllEnvs()
})

function settingsOf(cluster: ClusterProcesses, id: number) {
  const { client, controller } = cluster.ports[id - 1]!
  return [
    'process.roles=broker,controller',
    `node.id=${id}`,
    `log.dirs=${join(cluster.folder, `node-${id}`)}`,
    `listeners=PLAINTEXT://127.0.0.1:${client},CONTROLLER://127.0.0.1:${controller}`,
    'controller.listener.names=CONTROLLER',
    `controller.quorum.voters=${votersOf(cluster.ports)}`,
  ]
}

function rescue(cluster: ClusterProcesses, id: number, ...args: string[]) {
  return rookeryInProcess('quorum', 'rescue', ...settingsOf(cluster, id).flatMap((setting) => ['-o', setting]), ...args)
}

function controllersOf(cluster: ClusterProcesses) {
  return cluster.ports.map(({ controller }) => `127.0.0.1:${controller}`).join()
}

function rescuedSettings(cluster: ClusterProcesses) {
  return { 'controller.quorum.voters': '', 'controller.quorum.bootstrap.servers': controllersOf(cluster) }
}

/** Each topic has one partition, on these brokers. */
async function createTopics(cluster: ClusterProcesses, replicas: Record<string, number[]>) {
  const topics = Object.entries(replicas).map(([name, brokerIds]) => ({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds }],
    configs: [],
  }))
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 }))
}

async function write(address: string, topic: string, value: string) {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry: { retries: 10 } })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic, messages: [{ value }] }).finally(() => producer.disconnect())
}

async function read(address: string, topic: string) {
  const text = await succeeds('consume', topic, '--from', 'beginning', '--exit', '-b', address)
  return [...new Set(text.trim().split('\n'))]
}

test('a stale voter is rescued, refuses the old majority, and grows back to three', { timeout: 240_000 }, async () => {
  // The rescued node takes a write alone.
  await using cluster = await ClusterProcesses.start({ config: { 'min.insync.replicas': 1 } })
  const [first, second] = [cluster.address(1), cluster.address(2)]
  await createTopics(cluster, { orders: [2, 3, 1], elsewhere: [2] })
  await cluster.untilInSync(['orders'])
  await write(first, 'orders', 'before')
  await write(first, 'elsewhere', 'kept by node 2')

  const whileRunning = await rescue(cluster, 1, '--execute')
  expect(whileRunning).toMatchObject({ code: 1, stderr: expect.stringContaining('in use') })

  await cluster.node(1).kill()
  await cluster.untilInSync(['orders'], [2, 3])
  await write(second, 'orders', 'missed by node 1')
  await Promise.all([2, 3].map((id) => cluster.node(id).kill()))

  expect((await rescue(cluster, 1)).stdout).toMatch(
    /no surviving replica: elsewhere-0\n\n.*pauses retention and compaction until .*\n\nNothing was changed/,
  )
  const withSurvivor = JSON.parse((await rescue(cluster, 1, '--survivor', '2', '--json')).stdout)
  expect(withSurvivor).toMatchObject({ voters: [1, 2, 3], lostNodes: [3], partitionsLost: [], executed: false })
  expect((await rescue(cluster, 1, '--survivor', '7')).stderr).toContain(
    '--survivor 7: expected one of the other voters, 2, 3',
  )
  const { stdout } = await rescue(cluster, 1, '--execute')
  expect(stdout).toContain(`Node 1 is the only voter now, in epoch ${epoch}`)
  expect(stdout).toContain('2. Start nodes 2 and 3 with the same settings and empty directories')
  expect((await rescue(cluster, 1, '--execute')).stderr).toContain('already the only voter')
  expect((await rescue(cluster, 1, '--rejoin', `${epoch}`, '--execute')).code).toBe(2)

  const rescued = rescuedSettings(cluster)
  await cluster.launch(1, rescued).whenServing()
  await write(first, 'orders', 'after')
  expect(await read(first, 'orders')).toEqual(['before', 'after'])

  const old = [2, 3].map((id) => cluster.launch(id))
  await Promise.all(old.map((node) => node.whenServing()))
  const remedy = `rookery quorum rescue --rejoin ${epoch}`
  await until(() => old.every((node) => node.program.stdout.includes(remedy)), 'the old voters log the refusal')
  const quorum = async () => JSON.parse(await succeeds('quorum', 'status', '--json', '-b', first))
  expect(await quorum()).toMatchObject({ leaderId: 1, voters: [{ id: 1 }], observers: [] })
  expect(await cluster.partitions(1, 'orders')).toEqual([{ leader: 1, isr: [1] }])
  await Promise.all(old.map((node) => node.kill()))

  expect((await rescue(cluster, 2, '--rejoin', `${epoch}`, '--execute')).stdout).toContain('Start node 2')
  await rm(join(cluster.folder, 'node-3'), { recursive: true })
  await Promise.all([2, 3].map((id) => cluster.launch(id, rescued).whenServing()))
  for (const id of ['2', '3']) {
    // A controller registers its address shortly after its broker serves.
    await until(async () => (await rookeryInProcess('quorum', 'add-voter', id, '-b', first)).code === 0, `${id} votes`)
  }
  await cluster.untilInSync(['orders'])
  await cluster.node(1).kill()
  await cluster.untilInSync(['orders'], [2, 3])
  await write(second, 'orders', 'without node 1')
  expect(await read(second, 'orders')).toEqual(['before', 'after', 'without node 1'])
  expect(await read(second, 'elsewhere')).toEqual(['kept by node 2'])
})

test('the runbook needs no other settings, and doctor tells what is left', { tags: 'long' }, async () => {
  await using cluster = await ClusterProcesses.start()
  const first = cluster.address(1)
  await createTopics(cluster, { orders: [2, 3, 1] })
  await cluster.untilInSync(['orders'])
  await write(first, 'orders', 'before')
  await Promise.all([1, 2, 3].map((id) => cluster.node(id).kill()))
  for (const id of [2, 3]) await rm(join(cluster.folder, `node-${id}`), { recursive: true })
  const file = join(cluster.folder, 'server.properties')
  await writeFile(file, settingsOf(cluster, 1).join('\n'))
  await succeeds(
    ...readmeExample('runbook-rescue', '')
      .trim()
      .replace(/\S+node.properties/, file)
      .split(' ')
      .slice(2),
  )

  await Promise.all([1, 2].map((id) => cluster.launch(id).whenServing()))
  const doctor = async () => (await rookeryInProcess('doctor', '-b', first)).stdout
  await expect.poll(async () => (await doctor()).match(/Node \d has had no vote/g)).toEqual(['Node 3 has had no vote'])
  expect(await succeeds('quorum', 'add-voter', '2', '-b', first)).toBe('Node 2 is a voter already\n')
  expect(await rookeryInProcess('quorum', 'add-voter', '2', '--replace', '-b', first)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('has no observer with another directory id'),
  })
  expect(await succeeds('quorum', 'remove-voter', '3', '-b', first)).toBe('Node 3 will not get its vote back\n')
  await expect.poll(doctor).not.toContain('has had no vote')
  expect(await doctor()).toContain('paused retention')
  expect(await read(first, 'orders')).toEqual(['before'])
})

test.for(['an unclean election', 'the start of a replacement'])(
  'after a rescue and %s, the survivor with the longest log leads, though it started late',
  { tags: 'long' },
  async (step) => {
    await using cluster = await ClusterProcesses.start({ nodeCount: 5, config: { 'min.insync.replicas': 1 } })
    const [first, third] = [cluster.address(1), cluster.address(3)]
    const partitionAt = async (id: number) => (await cluster.partitions(id, 'orders'))[0]!
    await createTopics(cluster, { orders: [3, 1, 2] })
    await expect.poll(() => partitionAt(3)).toMatchObject({ leader: 3, isr: [1, 2, 3] })
    await write(third, 'orders', 'on all')
    for (const [id, value] of [
      [1, 'on 2 and 3'],
      [2, 'only on 3'],
    ] as const) {
      await cluster.node(id).kill()
      await until(async () => !(await partitionAt(3)).isr.includes(id), `node ${id} has left the ISR`)
      await write(third, 'orders', value)
    }
    // Node 1 gets the newest metadata, but its replica stays the shortest.
    await cluster.node(3).kill()
    await cluster.launch(1).whenServing()
    await until(async () => (await partitionAt(1)).leader === -1, 'the partition is offline')
    await Promise.all([1, 4, 5].map((id) => cluster.node(id).kill()))

    await rescue(cluster, 1, '--survivor', '2', '--execute')
    const rescued = rescuedSettings(cluster)
    await cluster.launch(1, rescued).whenServing()
    const listed = async () => {
      const { nodes } = JSON.parse((await rookeryInProcess('cluster', '--json', '-b', first)).stdout)
      return nodes.map(({ id }: { id: number }) => id)
    }
    expect(await listed()).toEqual([1])

    await rescue(cluster, 2, '--rejoin', `${epoch}`, '--execute')
    cluster.launch(2, rescued)
    await expect.poll(listed).toEqual([1, 2])
    expect((await partitionAt(1)).leader).toBe(-1)
    if (step === 'an unclean election') {
      await succeeds('leaders', 'elect', '--unclean', '-b', first)
    } else {
      await rm(join(cluster.folder, 'node-3'), { recursive: true })
      await cluster.launch(3, rescued).whenServing()
    }
    await expect.poll(() => partitionAt(1)).toMatchObject({ leader: 2 })
    expect(await read(first, 'orders')).toEqual(['on all', 'on 2 and 3'])
  },
)

test('a folder without a metadata log is named, and stays empty', async () => {
  await using folder = await temporaryFolder()
  const { code, stderr } = await rookeryInProcess('quorum', 'rescue', '-o', `log.dirs=${folder.path}`, '--execute')
  expect([code, stderr]).toEqual([2, expect.stringContaining(`${folder.path} has no metadata log`)])
  expect(await readdir(folder.path)).toEqual([])
})
