import { globSync } from 'node:fs'
import { cp, rename, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { apis } from '../../src/foundation/protocol/index.ts'
import { produceBatch } from '../support/clients/producing.ts'
import { until } from '../support/condition.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { inlineCommand } from '../support/manual/readme.ts'
import { runRunbook } from '../support/manual/runbook.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { freePorts } from '../support/processes/free-ports.ts'

/** The runbooks for cut records and for a partition that waits, on one cluster of processes. */
let cluster: ClusterProcesses
let httpPorts: number[]

const patient = { timeout: 60_000, interval: 200 }
const folderOf = (id: number) => join(cluster.folder, `node-${id}`)
const filesLike = (pattern: string) => globSync(pattern, { cwd: cluster.folder })
const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', cluster.bootstrapServers)
const stop = (...ids: number[]) => Promise.all(ids.map((id) => cluster.node(id).stop()))
const kill = (...ids: number[]) => Promise.all(ids.map((id) => cluster.node(id).kill()))
const start = (...ids: number[]) =>
  Promise.all(ids.map((id) => cluster.launch(id, { 'http.port': httpPorts[id - 1]! }).whenServing()))

async function rookery(line: string): Promise<string> {
  const { code, stdout, stderr } = await run(line)
  expect(code, stdout + stderr).toBe(0)
  return stdout
}

const recordsOf = async (topic: string) =>
  (await rookery(`consume ${topic} --exit --format %o%v,`)).replaceAll('\n', '')
const partitionOf = async (topic: string, id: number) => (await cluster.partitions(id, topic))[0]!

async function create(name: string, brokerIds: number[]): Promise<void> {
  const topic = {
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds }],
    configs: [],
  }
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics: [topic], timeoutMs: 30_000 }))
}

async function write(topic: string, leaderId: number, values: string): Promise<void> {
  await expect.poll(async () => (await partitionOf(topic, leaderId))?.leader, patient).toBe(leaderId)
  for (const value of values) {
    const records = [{ key: null, value: Buffer.from(value), timestamp: Date.now() }]
    await cluster.with(leaderId, (client) => produceBatch(client, topic, 0, { records }))
  }
}

async function setAsideCount(id: number): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${httpPorts[id - 1]}/metrics`)).text()
  return Number(/^rookery_log_strays\S* (\d+)$/m.exec(metrics)![1])
}

beforeAll(async () => {
  httpPorts = await freePorts(3)
  // A node that a busy machine holds up must not count as down.
  const config = {
    'min.insync.replicas': 1,
    'auto.leader.rebalance.enable': 'false',
    'broker.session.timeout.ms': 15_000,
  }
  cluster = await ClusterProcesses.prepare({ bootstrapIds: [1, 2, 3], config })
  await start(1, 2, 3)
  const upCount = async () => (await rookery('brokers list')).match(/ up /g)?.length
  await until(async () => (await upCount()) === 3, 'all brokers are up', 60_000, 200)
})

afterAll(() => cluster[Symbol.asyncDispose]())

test('records that a follower cut for a restored leader are found, read and discarded', {
  timeout: 240_000,
}, async () => {
  await create('orders', [1, 2])
  await write('orders', 1, 'ab')
  // The snapshot is of the node's latest run, so nothing shows that it is old. The metadata log is on another volume.
  const [data, snapshot] = [folderOf(1), join(cluster.folder, 'snapshot')]
  // The node is running, so a temporary file may be renamed during the copy.
  const isCopied = (path: string) => basename(path) !== '__cluster_metadata-0' && !path.endsWith('.tmp')
  await cp(data, snapshot, { recursive: true, filter: isCopied })
  await write('orders', 1, 'cde')
  await stop(2)
  await kill(1)
  await rename(join(data, '__cluster_metadata-0'), join(snapshot, '__cluster_metadata-0'))
  await rm(data, { recursive: true })
  await rename(snapshot, data)
  await start(1)
  await write('orders', 1, 'X')
  await start(2)
  await expect.poll(async () => (await partitionOf('orders', 1)).isr, patient).toHaveLength(2)
  expect(await recordsOf('orders')).toBe('0a,1b,2X,')

  await expect.poll(() => setAsideCount(2), patient).toBe(1)
  expect((await run('doctor')).stdout).toMatch(/of broker 2 has set aside 1 log/)
  expect(JSON.parse(await rookery('strays list --json'))).toMatchObject([
    { brokerId: 2, topic: 'orders', kind: 'cut-records', reason: 'truncated', firstOffset: 2 },
  ])
  expect(await rookery('strays refill --execute')).toContain('rookery strays refill orders --into NEW-NAME')
  expect(await run('strays discard --execute')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/missing +kept/),
  })

  await runRunbook('cut-list', cluster.bootstrapServers)
  await runRunbook('cut-refill', cluster.bootstrapServers)
  await runRunbook('cut-discard', cluster.bootstrapServers)
  expect([await recordsOf('orders'), await recordsOf('orders-cut')]).toEqual(['0a,1b,2X,', '2c,3d,4e,'])
  expect(filesLike('node-*/cut-records/*')).toEqual([])
  await expect.poll(() => setAsideCount(2), patient).toBe(0)
})

test('an old replica does not lead while two others are unreadable, and nobody cuts a log', {
  timeout: 240_000,
}, async () => {
  await create('events', [1, 2, 3])
  await write('events', 1, 'a')
  await stop(3)
  await write('events', 1, 'bcd')
  await kill(1, 2)
  for (const id of [1, 2]) {
    await writeFile(join(folderOf(id), 'events-0', 'partition.metadata'), 'unreadable')
    await rm(join(folderOf(id), 'replication-offset-checkpoint'), { force: true })
  }
  await start(1, 2, 3)
  await expect
    .poll(async () => (await run('doctor')).stdout.replaceAll(/\s+/g, ' '), patient)
    .toMatch(
      /waits for an operator, .* brokers 1 and 2 .* unreadable on broker 1 .* sound on broker 3 \(ends at offset 1\)/,
    )
  expect((await partitionOf('events', 3)).leader).toBe(-1)
  expect(filesLike('node-*/cut-records/*/events-0')).toEqual([])

  const describe = inlineCommand('rookery kafka-topics --describe').split(' ').slice(1)
  const { stdout } = await rookeryInProcess(...describe, '--bootstrap-server', cluster.bootstrapServers)
  const topicId = /Topic: events\s+TopicId: (\S+)/.exec(stdout)![1]
  await stop(1, 2)
  for (const id of [1, 2]) {
    const repair = await rookeryInProcess('log', 'repair', folderOf(id), '--topic-id', `events=${topicId}`, '--execute')
    expect(repair.code, repair.stderr).toBe(0)
  }
  await start(1, 2)
  await cluster.untilInSync(['events'])
  expect(await recordsOf('events')).toBe('0a,1b,2c,3d,')
})
