import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { fetchCommitted } from '../../../src/client/engine/admin/groups.ts'
import { Cluster } from '../../../src/client/engine/index.ts'
import type { ZooKeeperSession } from '../../../src/control-plane/coordination/zookeeper/client/session.ts'
import { openZooKeeperSession } from '../../../src/control-plane/coordination/zookeeper/client/zookeeper-client.ts'
import { partitionName } from '../../../src/foundation/base/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { type Broker, startBroker } from '../../../src/index.ts'
import { ClassicMember } from '../../support/groups/classic-member.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { type MemoryEnsemble, startMemoryEnsemble } from '../../support/zookeeper/memory-ensemble.ts'

const platform = createRealPlatform()
let broker: Broker
let cluster: Cluster
let ensemble: MemoryEnsemble
let zk: ZooKeeperSession

/** orders-0 holds offsets 2 to 9. The other five partitions are empty. */
beforeAll(async () => {
  broker = await startBroker()
  const { bootstrapServers } = broker
  cluster = await Cluster.connect({ platform, bootstrapServers, timeoutMs: 60_000 })
  await rookeryInProcess('topics', 'create', 'orders', '--partitions', '6', '-b', bootstrapServers)
  await using folder = await temporaryFolder()
  const file = join(folder.path, 'orders.txt')
  await writeFile(file, 'record\n'.repeat(10))
  await rookeryInProcess('produce', 'orders', '--partition', '0', '--file', file, '-b', bootstrapServers)
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 2 }] }]
  await (await cluster.any()).call(apis.DeleteRecords, { topics, timeoutMs: 60_000 })
  ensemble = await startMemoryEnsemble({ platform })
  zk = await openZooKeeperSession({
    platform,
    servers: ensemble.servers,
    sessionTimeoutMs: 100_000,
    logger: silentLogger,
    onState: () => undefined,
  })
})

afterAll(async () => {
  cluster.close()
  await zk.close()
  await Promise.all([ensemble.stop(), broker.stop()])
})

/** Writes znodes below `base`, with their parents. */
async function store(base: string, znodes: Record<string, string | null>): Promise<void> {
  for (const [name, text] of Object.entries(znodes)) {
    let path = ''
    for (const part of `${base}/${name}`.split('/').slice(1)) {
      path += `/${part}`
      if ((await zk.exists(path)) === undefined) await zk.create(path, null)
    }
    await zk.setData(path, text === null ? null : Buffer.from(text))
  }
}

const command = (group: string, connect: string) => [
  'groups',
  'import-zookeeper',
  group,
  '--zookeeper',
  connect,
  '-b',
  broker.bootstrapServers,
]
const runImport = (group: string, ...flags: string[]) =>
  rookeryInProcess(...command(group, ensemble.connectString), ...flags)

async function committed(group: string): Promise<Record<string, number>> {
  return Object.fromEntries(
    (await fetchCommitted(cluster, group)).map((each) => [partitionName(each), each.committedOffset]),
  )
}

test('previews the offsets, and commits them with --execute', async () => {
  await store('/consumers/billing/offsets', { 'orders/0': '7', 'orders/1': ' 0\r\n' })
  const before = ensemble.znodes()
  const preview = await runImport('billing')
  expect(preview).toMatchObject({ code: 0, stderr: 'Nothing was changed; --execute sets these offsets\n' })
  expect(preview.stdout).toMatch(/ZOOKEEPER +COMMITTED +WOULD BE +LAG\norders +0 +7 +- +7 +3\n/)
  expect(await committed('billing')).toEqual({})

  const done = await rookeryInProcess(...command('billing', ensemble.connectString), '--execute', '--json')
  expect(done).toMatchObject({ code: 0, stderr: '' })
  expect(JSON.parse(done.stdout)).toEqual({
    groupId: 'billing',
    executed: true,
    offsets: [
      { topic: 'orders', partition: 0, zookeeperOffset: 7, committedOffset: null, newOffset: 7, lag: 3 },
      { topic: 'orders', partition: 1, zookeeperOffset: 0, committedOffset: null, newOffset: 0, lag: 0 },
    ],
    skipped: [],
  })
  expect(await committed('billing')).toEqual({ 'orders-0': 7, 'orders-1': 0 })
  expect(ensemble.znodes()).toEqual(before)
  expect(ensemble.sessionIds()).toEqual([zk.id])
})

test('reads below a chroot, and suggests one if it finds nothing', async () => {
  await store('/prod/kafka/consumers/rooted/offsets', { 'orders/0': '4' })
  expect(await runImport('rooted')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/no offsets under \/consumers\/rooted\/offsets.*chroot/),
  })
  await rookeryInProcess(
    ...command('rooted', `${ensemble.connectString.replaceAll(',', ', ')}/prod/kafka/`),
    '--execute',
  )
  expect(await committed('rooted')).toEqual({ 'orders-0': 4 })
})

test('starts at the first record that is left, and never moves the group back', async () => {
  await store('/consumers/again/offsets', { 'orders/0': '1' })
  expect((await runImport('again', '--execute')).stderr).toBe('rookery: orders-0 has no records before offset 2\n')
  expect(await committed('again')).toEqual({ 'orders-0': 2 })
  for (const offset of ['8', '5']) {
    await store('/consumers/again/offsets', { 'orders/0': offset })
    expect((await runImport('again', '--execute')).code).toBe(0)
    expect(await committed('again')).toEqual({ 'orders-0': 8 })
  }
})

test('skips unusable offsets with a reason, and imports the rest', async () => {
  await store('/consumers/messy/offsets', { 'gone/0': '1' })
  expect(await runImport('messy', '--execute')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Skipped gone-0'),
  })
  await store('/consumers/messy/offsets/orders', {
    0: '10',
    1: '-1',
    '1-0': '0',
    2: null,
    3: '0x0',
    4: '9223372036854775807',
    6: '0',
  })
  const { code, stderr } = await runImport('messy', '--execute')
  expect(stderr.replaceAll('rookery: Skipped ', '').trim().split('\n')).toEqual([
    'gone-0: the cluster has no such topic',
    'orders-1: "-1" is not an offset',
    'orders-1-0: the topic has no such partition',
    'orders-2: "" is not an offset',
    'orders-3: "0x0" is not an offset',
    "orders-4: offset 9223372036854775807 is beyond the partition's end, 0",
    'orders-6: the topic has no such partition',
  ])
  expect(code).toBe(1)
  expect(await committed('messy')).toEqual({ 'orders-0': 10 })
})

test('refuses a group that is running, in ZooKeeper or in the cluster', async () => {
  await store('/consumers/busy', { 'offsets/orders/0': '3', 'ids/busy_host-1': '{}' })
  const stderr = expect.stringContaining('Group busy has 1 consumer in ZooKeeper.')
  expect(await runImport('busy')).toMatchObject({ code: 0, stderr })
  expect(await runImport('busy', '--execute')).toMatchObject({ code: 1, stderr })
  await zk.delete('/consumers/busy/ids/busy_host-1')
  using member = new ClassicMember(cluster, 'busy', ['orders'])
  await member.join()
  expect(await runImport('busy', '--execute')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('1 member in the cluster'),
  })
  expect(await committed('busy')).toEqual({})
})

test.each(['', '/kafka', '127.0.0.1:port', '127.0.0.1:1/kafka,127.0.0.1:2/kafka', 'zk://127.0.0.1:1'])(
  'refuses the connect string "%s"',
  async (connect) => {
    expect(await rookeryInProcess(...command('billing', connect))).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('expected a list of host:port'),
    })
  },
)

test('gives up after --timeout if the ensemble has no quorum', async () => {
  await using broken = await startMemoryEnsemble({ platform, size: 1 })
  broken.loseQuorum()
  const { code, stderr } = await rookeryInProcess(...command('billing', broken.connectString), '--timeout', '3')
  expect(stderr).toContain(`Cannot open a ZooKeeper session: ${broken.connectString} closed the connection`)
  expect(code).toBe(1)
})
