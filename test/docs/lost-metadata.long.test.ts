import { globSync } from 'node:fs'
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { until } from '../support/condition.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { readmeExample } from '../support/manual/readme.ts'
import { runRunbook } from '../support/manual/runbook.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { TransactionalLoad } from '../support/workloads/transactional-load.ts'

/** The runbooks for lost metadata and for set-aside logs, on one cluster of processes. The tests build on each other. */
let cluster: ClusterProcesses

const patient = { timeout: 60_000, interval: 200 }
const runbook = 'Metadata that is lost or older than the logs'
const folderOf = (id: number) => join(cluster.folder, `node-${id}`)
const metadataLogOf = (id: number) => join(folderOf(id), '__cluster_metadata-0')
const startAll = () => Promise.all(cluster.ids.map((id) => cluster.launch(id).whenServing()))
const stopAll = () => Promise.all(cluster.ids.map((id) => cluster.node(id).stop()))
const strays = () => globSync('node-*/*-stray', { cwd: cluster.folder })

async function rookery(line: string): Promise<string> {
  const { code, stdout, stderr } = await rookeryInProcess(...line.split(' '), '-b', cluster.bootstrapServers)
  expect(code, stderr).toBe(0)
  return stdout
}

/** The committed records, as `partition:offset:value`. */
async function recordsOf(topic: string): Promise<string[]> {
  return (await rookery(`consume ${topic} --exit --isolation read_committed --format %p:%o:%v`))
    .trim()
    .split('\n')
    .sort()
}

async function offsetsOf(group: string): Promise<string[]> {
  const [{ offsets }] = JSON.parse(await rookery(`groups describe ${group} --json`))
  return offsets.map((each: Record<string, unknown>) => `${each.topic}-${each.partition}: ${each.committedOffset}`)
}

/** Creates a topic with committed and aborted transactions, and a group that has read some. */
async function fill(topic: string): Promise<{ records: string[]; offsets: string[] }> {
  await rookery(`topics create ${topic} --partitions 3`)
  await using load = await TransactionalLoad.start(cluster.bootstrapServers, topic)
  while (load.committed.length < 7) await load.untilProgress()
  await load.stop()
  await expect.poll(() => recordsOf(topic), patient).toHaveLength(3 * load.committed.length)
  await rookery(`consume ${topic} -g ${topic}-readers --from beginning -n 5`)
  return { records: await recordsOf(topic), offsets: await offsetsOf(`${topic}-readers`) }
}

beforeAll(async () => {
  const config = {
    'default.replication.factor': 3,
    'min.insync.replicas': 2,
    'offsets.topic.num.partitions': 3,
    'transaction.state.log.num.partitions': 3,
    'group.initial.rebalance.delay.ms': 0,
    // A node that a busy machine holds up must not count as down.
    'broker.session.timeout.ms': 15_000,
  }
  cluster = await ClusterProcesses.start({ bootstrapIds: [1, 2, 3], config })
  const states = async () => (await rookery('brokers list')).match(/ up /g)
  await until(async () => (await states())?.length === 3, 'all brokers are up', 60_000, 200)
})

afterAll(() => cluster[Symbol.asyncDispose]())

test('three nodes lose all their metadata, and every record comes back at its offset', {
  timeout: 240_000,
}, async () => {
  const { records, offsets } = await fill('orders')
  await Promise.all(cluster.ids.map((id) => cluster.node(id).kill()))
  for (const id of cluster.ids) await rm(metadataLogOf(id), { recursive: true })

  for (const id of cluster.ids) cluster.launch(id)
  await expect.poll(() => JSON.stringify(cluster.node(1).logLines()), patient).toContain(runbook)
  await Promise.all(cluster.ids.map((id) => cluster.node(id).kill()))
  for (const id of cluster.ids) {
    for (const line of readmeExample('runbook-form-anew', '').trim().split('\n')) {
      const words = line
        .replace(/--config \S+/, `--override log.dirs=${folderOf(id)}`)
        .split(' ')
        .slice(2)
      const { code, stderr } = await rookeryInProcess(...words, '--override', `node.id=${id}`)
      expect(code, stderr).toBe(0)
    }
  }
  await startAll()
  await runRunbook('check', cluster.bootstrapServers)
  expect((await rookeryInProcess('doctor', '-b', cluster.bootstrapServers)).stdout).toContain('rookery strays')

  expect(await runRunbook('strays-list', cluster.bootstrapServers)).toMatch(/^orders-2 +3 .* formed-anew +log +0$/m)
  await runRunbook('strays-refill', cluster.bootstrapServers)
  await runRunbook('strays-confirm', cluster.bootstrapServers)
  expect(await recordsOf('orders')).toEqual(records)
  expect(await offsetsOf('orders-readers')).toEqual(offsets)
  await runRunbook('strays-discard', cluster.bootstrapServers)
  expect(strays()).toEqual([])
  await runRunbook('check', cluster.bootstrapServers)
})

test('a topic that restored metadata does not know comes back too', { timeout: 240_000 }, async () => {
  const copyOf = (id: number) => join(cluster.folder, `metadata-${id}`)
  await stopAll()
  for (const id of cluster.ids) await cp(metadataLogOf(id), copyOf(id), { recursive: true })
  await startAll()
  await runRunbook('check', cluster.bootstrapServers)
  const earlier = await recordsOf('orders')
  const { records, offsets } = await fill('payments')
  await stopAll()
  for (const id of cluster.ids) {
    await rm(metadataLogOf(id), { recursive: true })
    await cp(copyOf(id), metadataLogOf(id), { recursive: true })
  }
  await startAll()
  await runRunbook('check', cluster.bootstrapServers)
  await expect.poll(() => strays().filter((path) => path.includes('payments')), patient).toHaveLength(9)

  await runRunbook('strays-refill', cluster.bootstrapServers)
  expect([await recordsOf('orders'), await recordsOf('payments')]).toEqual([earlier, records])
  expect(await offsetsOf('payments-readers')).toEqual(offsets)
})
