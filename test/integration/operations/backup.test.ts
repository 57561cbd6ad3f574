import { existsSync, globSync } from 'node:fs'
import { cp, readFile, rm, utimes, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import {
  deleteRecords,
  deleteTopics,
  describeTopic,
  listQuotas,
  setPassword,
} from '../../../src/client/engine/index.ts'
import { type Broker, startBroker, startCluster } from '../../../src/index.ts'
import { openQueue, work } from '../../../src/queue.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { until } from '../../support/condition.ts'
import { joinAndLeave } from '../../support/groups/join-and-leave.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { expectRestoreAfterLoss } from '../../support/storage/backups.ts'
import { clientOf } from '../../support/storage/mirrors.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const inTime = { timeoutMs: 60_000 }

async function setUp(options: Parameters<typeof startBroker>[0] = { topics: ['orders'] }) {
  const folder = await temporaryFolder()
  const [source, target] = [await startBroker(options), await startBroker()]
  onTestFinished(async () => {
    await Promise.all([source.stop(), target.stop()])
    await folder[Symbol.asyncDispose]()
  })
  const path = join(folder.path, 'new/backup')
  return {
    source,
    target,
    path,
    backUp: async (...args: string[]) => {
      const result = await rookeryInProcess('backup', '--to', path, '-b', source.bootstrapServers, ...args)
      expect(result.code, result.stderr).toBe(0)
      return result
    },
    restore: (...args: string[]) => rookeryInProcess('restore', '--from', path, '-b', target.bootstrapServers, ...args),
    files: (pattern: string) =>
      globSync(`**/${pattern}`, { cwd: path })
        .sort()
        .map((name) => join(path, name)),
  }
}

const contents = async (broker: Broker, topic = 'orders') =>
  (await broker.records(topic, inTime)).map(({ offset, valueText }) => `${offset} ${valueText}`)
const write = async (broker: Broker, value: string, topic = 'orders') =>
  broker.produce(topic, { key: 'k', value }, inTime)
const cut = async (broker: Broker, beforeOffset: number) =>
  deleteRecords(await clientOf(broker), [{ topic: 'orders', partition: 0, beforeOffset }])

test('a backup in a directory is taken under transactional load, and restores into one node and into three', async () => {
  await using folder = await temporaryFolder()
  await expectRestoreAfterLoss(folder.path)
})

test("a group's zero in a partition that was empty at its start survives a backup", async () => {
  const { source, target, backUp, restore } = await setUp({ topics: ['orders:2'] })
  const offsetsOf = async ({ bootstrapServers }: Broker) =>
    (await rookeryInProcess('groups', 'describe', 'billing', '-b', bootstrapServers)).stdout
  const client = await connect(source.bootstrapServers)
  await joinAndLeave(client, 'billing', ['orders'], async (commit) => {
    await commit('orders', 0)
    await expect.poll(() => offsetsOf(source)).toMatch(/orders +1 +0 /)
  }).finally(() => client.close())
  await source.produce('orders', { value: 'first', partition: 1 }, inTime)
  await backUp()
  expect(await restore()).toMatchObject({ code: 0 })
  expect(await offsetsOf(target)).toMatch(/orders +1 +0 +1 +1 /)
})

test('restore --until brings back a deleted topic as it was at that time', async () => {
  const { source, target, backUp, restore } = await setUp({ topics: ['orders', 'other'] })
  await write(source, 'a')
  const { timeMs } = JSON.parse((await backUp('--json')).stdout)
  await source.produce('orders', { value: 'b', timestamp: timeMs + 1 }, inTime)
  await source.produce('orders', { value: 'mistake', timestamp: timeMs + 2 }, inTime)
  await backUp()
  await deleteTopics(await clientOf(source), ['orders'])
  await backUp()
  expect(await restore('orders')).toMatchObject({ code: 2, stderr: expect.stringContaining('give an earlier --until') })
  expect(await restore('orders', '--until', new Date(timeMs + 1).toISOString())).toMatchObject({ code: 0 })
  expect(await contents(target)).toEqual(['0 a', '1 b'])
  await expect(target.records('other')).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC' })
})

test('restore --until believes the end offsets of snapshots before the clocks of producers', async () => {
  const { source, path, backUp, files } = await setUp()
  const aheadMs = Date.now() + 600_000
  const send = (value: string, timestamp = Date.now()) => source.produce('orders', { value, timestamp }, inTime)
  const snapshotTimes = async () => {
    await backUp()
    const { timeMs, finishedMs } = JSON.parse(await readFile(files('*.json').at(-1)!, 'utf8')).snapshot
    await until(() => Date.now() > finishedMs + 1, 'the clock has passed the snapshot')
    return { timeMs, finishedMs }
  }
  const restoreTo = async (timeMs: number) => {
    await using target = await startBroker()
    const args = ['--from', path, '-b', target.bootstrapServers, '--until', new Date(timeMs).toISOString()]
    const { code, stdout } = await rookeryInProcess('restore', ...args)
    expect(code).toBe(0)
    return [(await target.records('orders', inTime)).map(({ valueText }) => valueText).join(' '), stdout]
  }
  const remark = (text: string) => expect.stringContaining(text)
  await send('a')
  await send('ahead', aheadMs)
  await send('b')
  const first = await snapshotTimes()
  await send('behind', 1000)
  await send('mistake')
  const second = await snapshotTimes()
  await send('late', 1000)
  await backUp()

  const withLater = remark('Records with a timestamp after --until are restored in orders-0')
  expect(await restoreTo(first.timeMs)).toEqual(['a ahead b', withLater])
  expect(await restoreTo(first.finishedMs + 1)).toEqual(['a ahead b behind', withLater])
  expect((await restoreTo(second.timeMs - 1))[0]).not.toContain('late')
  // The first snapshot had not finished by then, so it may have records that were written later.
  expect(await restoreTo(first.timeMs + 1)).toEqual([
    'a',
    remark('Records from before --until may be missing in orders-0'),
  ])
})

test('restore --until says so if it takes a later snapshot', async () => {
  const { source, target, backUp, restore } = await setUp()
  await source.produce('orders', { value: 'a', timestamp: 1000 }, inTime)
  await write(source, 'b')
  await backUp()
  const restored = await restore('--until', new Date(2000).toISOString())
  expect(restored).toMatchObject({ code: 0, stderr: expect.stringContaining('No snapshot is as old as --until') })
  expect(await contents(target)).toEqual(['0 a'])
})

test('a repeated restore fails if it would end elsewhere than the first one', async () => {
  const { source, target, backUp, restore } = await setUp()
  for (const timestamp of [1000, 2000, 3000]) await source.produce('orders', { value: 'a', timestamp }, inTime)
  await backUp()
  const until = (timeMs: number) => restore('--until', new Date(timeMs).toISOString())
  expect([(await until(2000)).code, (await until(2500)).code]).toEqual([0, 0])
  const stderr = expect.stringContaining('orders-0 up to offset 2, and this restore would end at 3')
  for (const result of [await until(3000), await restore()]) expect(result).toMatchObject({ code: 1, stderr })
  expect([(await until(1000)).code, await contents(target)]).toEqual([1, ['0 a', '1 a']])
})

test('a restore changes nothing if the backup is missing, damaged, incomplete or newer, or the target has other data', async () => {
  const { source, target, path, backUp, restore, files } = await setUp({ topics: ['a', 'orders'] })
  const errorOf = async () => (await restore()).stderr
  expect(await errorOf()).toContain('has no finished backup')
  for (const value of 'abc') {
    await write(source, value)
    await backUp()
  }
  const [, slice = ''] = files('*.slice')
  const snapshot = files('*.json').at(-1)!
  for (const [file, change, message] of [
    [slice, (bytes) => bytes.fill(7, 7, 8), 'its checksum is wrong'],
    [slice, (bytes) => bytes.subarray(0, -3), 'may have been cut short'],
    [slice, (bytes) => bytes.fill(2, bytes.length - 5, bytes.length - 4), 'has slice format 2'],
    [snapshot, (bytes) => String(bytes).replace('"endOffset":3', '"endOffset":1'), 'its checksum is wrong'],
    [snapshot, (bytes) => String(bytes).replace('"version":2', '"version":3'), 'has backup format 3'],
    [slice, undefined, 'is incomplete: no slice in'],
  ] as const satisfies readonly [string, ((bytes: Buffer) => Buffer | string) | undefined, string][]) {
    const original = await readFile(file)
    await (change === undefined ? rm(file) : writeFile(file, change(Buffer.from(original))))
    expect(await errorOf()).toContain(message)
    expect((await rookeryInProcess('backup', 'verify', '--from', path)).code).toBe(1)
    await writeFile(file, original)
  }
  await write(target, 'own')
  expect(await errorOf()).toContain('Topic orders of the target has other data')
  await expect(target.records('a')).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC' })

  await deleteTopics(await clientOf(target), ['orders'])
  await rm(slice)
  await backUp() // fills the hole
  const reformatted = files('*.json').at(-1)!
  const text = JSON.stringify(JSON.parse(await readFile(reformatted, 'utf8')), null, 2)
  await writeFile(reformatted, `\ufeff${text.replaceAll('\n', '\r\n')}`)
  expect(await restore()).toMatchObject({ code: 0 })
  expect(await contents(target)).toEqual(['0 a', '1 b', '2 c'])
  expect(await errorOf()).toContain('Topic orders was restored before')
})

test("--keep removes expired slices and deleted topics, and leaves the user's files and unselected topics", async () => {
  const { source, target, backUp, restore, files } = await setUp({ topics: ['orders', 'gone', 'unselected'] })
  for (const topic of ['orders', 'gone', 'unselected']) await write(source, 'a', topic)
  await backUp()
  const foreign = files('*.slice').map((file) => join(dirname(file), 'notes.txt'))
  for (const file of foreign) await writeFile(file, 'mine')
  await write(source, 'b')
  await deleteTopics(await clientOf(source), ['gone'])
  await backUp()
  await cut(source, 1)
  await backUp('orders', '--keep', '0s', '--shorten-keep')
  expect([files('2*.json').length, files('*.slice').length]).toEqual([1, 2])
  expect(foreign.filter(existsSync)).toHaveLength(3)
  await restore()
  expect([await contents(target), await contents(target, 'unselected')]).toEqual([['1 b'], ['0 a']])
})

test('a topic that older metadata lacks does not expire while its logs are set aside', async () => {
  await using folder = await temporaryFolder()
  const [dataDir, copy, path] = ['data', 'copy', 'backup'].map((name) => join(folder.path, name)) as [
    string,
    string,
    string,
  ]
  const metadataLog = join(dataDir, '__cluster_metadata-0')
  const backUp = async (topics: string[], ...args: string[]) => {
    const source = await startBroker({ storage: dataDir, topics })
    onTestFinished(() => source.stop())
    for (const topic of topics) await write(source, 'a', topic)
    const result = await rookeryInProcess('backup', '--to', path, '-b', source.bootstrapServers, ...args)
    await source.stop()
    return result
  }
  await backUp(['older'])
  await cp(metadataLog, copy, { recursive: true })
  await backUp(['newer'])
  await rm(metadataLog, { recursive: true })
  await cp(copy, metadataLog, { recursive: true })
  expect(await backUp([], '--keep', '0s', '--shorten-keep')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('Topic newer is missing'),
  })
  expect(globSync('**/*.slice', { cwd: path })).toHaveLength(2)

  // A client creates the topic again.
  await backUp(['newer'], '--keep', '0s')
  const { stderr } = await backUp([], '--keep', '0s')
  expect(globSync('**/*.slice', { cwd: path })).toHaveLength(3)
  const until = /--until (\S+)/.exec(stderr)![1]!
  await using target = await startBroker()
  await rookeryInProcess('restore', '--from', path, '--until', until, 'newer', '-b', target.bootstrapServers)
  expect(await contents(target, 'newer')).toEqual(['0 a'])

  for (const stray of globSync('*-stray', { cwd: dataDir })) await rm(join(dataDir, stray), { recursive: true })
  await backUp([], '--keep', '0s')
  expect(globSync('**/*.slice', { cwd: path })).toHaveLength(2)
})

test('a partition begins a new generation when the source has deleted or lost records', async () => {
  const { source, target, path, backUp, restore } = await setUp()
  await write(source, 'a')
  await backUp()
  await source.reset() // keeps the topic's id
  for (const value of 'bc') await write(source, value)
  expect(await rookeryInProcess('backup', '--to', path, '-b', source.bootstrapServers)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^orders-0 is copied anew. .* different records.*\norders-0 has lost records/),
  })
  expect((await backUp('--accept-loss')).stderr).toBe('')
  for (const value of 'de') await write(source, value)
  await cut(source, 4)
  expect((await backUp()).stderr).toContain('orders-0 is copied anew. The source deleted offsets 2 to 3')
  expect((await backUp()).stderr).toBe('')
  await restore()
  const { partitions } = await describeTopic(await clientOf(target), 'orders', { allConfigs: false })
  expect(partitions).toMatchObject([{ firstOffset: 4, endOffset: 4 }])
})

test('a backup keeps the records of a compacted topic that was purged, says so, and succeeds', async () => {
  const { source, backUp } = await setUp({ topics: [{ name: 'orders', configs: { 'cleanup.policy': 'compact' } }] })
  const setPolicy = (policy: string) =>
    rookeryInProcess(
      'topics',
      'alter',
      'orders',
      '--config',
      `cleanup.policy=${policy}`,
      '--yes',
      '-b',
      source.bootstrapServers,
    )
  await source.produce('orders', { key: 'purged', value: 'a' })
  await backUp()
  await setPolicy('delete')
  await cut(source, 1)
  await setPolicy('compact')
  await write(source, 'b')
  expect((await backUp()).stderr).toContain(
    'orders-0 has lost records in the cluster, unless they were deleted on purpose',
  )
  expect((await backUp('--accept-loss')).stderr).toBe('')
})

test('a compacted partition is copied anew when its slices have twice its size', async () => {
  const configs = {
    'cleanup.policy': 'compact',
    'segment.ms': 1,
    'min.cleanable.dirty.ratio': 0,
    'min.compaction.lag.ms': 60_000,
  }
  const { source, backUp, files } = await setUp({
    topics: [{ name: 'orders', configs }],
    config: { 'log.cleaner.backoff.ms': 10 },
  })
  for (let i = 0; i < 4; i++) await write(source, 'x'.repeat(500_000))
  await backUp()
  await rookeryInProcess(
    'topics',
    'alter',
    'orders',
    '--config',
    'min.compaction.lag.ms=0',
    '--yes',
    '-b',
    source.bootstrapServers,
  )
  await until(
    async () => (await write(source, 'new')) && (await contents(source)).every(({ length }) => length < 99),
    'compaction',
  )
  await backUp('--keep', '0s', '--shorten-keep')
  expect(files('*.slice')).toEqual([expect.stringMatching(/\/0\/1\/[^/]+$/)])
})

test('a restore brings quotas and names the users that are missing', async () => {
  const { source, target, backUp, restore } = await setUp()
  const at = ['-b', source.bootstrapServers]
  await rookeryInProcess('quotas', 'set', '--user', 'shop', '--produce', '1000', ...at)
  await setPassword(await clientOf(source), {
    name: 'shop',
    mechanism: 'SCRAM-SHA-256',
    password: 'secret',
    iterations: 4096,
  })
  await backUp()
  expect((await restore()).stdout).toContain('Users to create, since a backup has no passwords: shop')
  expect(await listQuotas(await clientOf(target), {}, { strict: false })).toMatchObject([{ entity: { user: 'shop' } }])
})

test('backup --follow serves its age and lag as metrics, and ends at SIGINT', async () => {
  const { source, backUp } = await setUp()
  await write(source, 'a')
  const [port] = await freePorts(1)
  const running = backUp('--follow', '--metrics', `127.0.0.1:${port}`)
  const scrape = () => fetch(`http://127.0.0.1:${port}/metrics`).then((response) => response.text(), String)
  await until(async () => /copied_bytes_total [1-9]/.test(await scrape()), 'bytes are copied', 60_000, 50)
  expect(await scrape()).toMatch(
    /^rookery_backup_lag_records\{topic="orders"\} 0\n[\s\S]*^rookery_backup_age_seconds \d/m,
  )
  const rules = await readFile(join(import.meta.dirname, '../../../docker/prometheus/rules/alerts.yml'), 'utf8')
  const alerted = rules.match(/(?<=rookery_(?:mirror|backup)_)\w+/g)!
  for (const name of alerted) expect(await scrape()).toContain(`\nrookery_backup_${name}`)
  process.listeners('SIGINT').at(-1)!('SIGINT')
  await running
})

test('startCluster({ restore }) opens a backup too', async () => {
  await using cluster = await startCluster({ restore: new URL('../../fixtures/backup-1', import.meta.url) })
  const records = await cluster.records('orders', { timeoutMs: 60_000 })
  expect(records.map(({ offset, value }) => `${offset} ${value}`)).toEqual(['1 latte', '2 tea'])
})

test('startBroker({ restore }) opens a backup of format 1, however old its records are', async () => {
  const fixture = new URL('../../fixtures/backup-1', import.meta.url)
  await using broker = await startBroker({ restore: fixture })
  expect(await contents(broker)).toEqual(['1 latte', '2 tea'])
  expect(await write(broker, 'new')).toMatchObject([{ offset: 3 }])
  await expect(startBroker({ restore: join(import.meta.dirname, 'none') })).rejects.toThrow('has no finished backup')
  await expect(startBroker({ restore: fixture, security: {} })).rejects.toThrow('restore cannot be used with')
})

/** A checkout gives files its own time, and a restore reads when they were stored. */
async function copyOfFixture(name: string, storedAt: Date) {
  const folder = await temporaryFolder()
  await cp(new URL(`../../fixtures/${name}`, import.meta.url), folder.path, { recursive: true })
  for (const file of globSync('**/*.{json,slice}', { cwd: folder.path }))
    await utimes(join(folder.path, file), storedAt, storedAt)
  return folder
}

test.for([
  ['0.14', '2027-01-08T01:10:01Z'],
  ['0.15', '2027-01-09T06:09:54Z'],
] as const)(
  'a backup of %s restores its records, its offsets, and its done, failed and waiting jobs',
  async ([release, storedAt]) => {
    await using folder = await copyOfFixture(`backup-${release}`, new Date(storedAt))
    await using target = await startBroker()
    const address = target.bootstrapServers
    // The backup may be older than its retention by now.
    const restored = await rookeryInProcess('restore', '--from', folder.path, '--keep-records', '-b', address)
    expect(restored).toMatchObject({ code: 0 })
    expect(await contents(target)).toEqual(['0 tea', '1 latte'])
    expect((await rookeryInProcess('groups', 'describe', 'billing', '-b', address)).stdout).toMatch(/orders +0 +1 /)
    const values: string[] = []
    const emails = { bootstrapServers: address, topic: 'emails' }
    await using _worker = await work({ ...emails, group: 'mailers' }, (job) => void values.push(job.json()))
    await target.waitForQueue('mailers', 'emails', inTime)
    await using queue = await openQueue(emails)
    const { jobs: failed } = await queue.list('failed', { group: 'mailers' })
    expect([values, failed.map((job) => job.json())]).toEqual([['waiting'], ['failed']])
  },
)

test('a backup of 0.13 restores with all its keys, and still has the records that its cluster lost', async () => {
  await using folder = await copyOfFixture('backup-0.13', new Date('2027-01-04T12:42:08Z'))
  await using latest = await startBroker()
  const restored = await rookeryInProcess('restore', '--from', folder.path, '-b', latest.bootstrapServers)
  const output = restored.stdout + restored.stderr
  expect(output).toContain('--until 2027-01-04T12:42:07.505Z')
  expect(output).not.toContain('Keys may be missing')
  expect(await contents(latest)).toEqual(['0 latte', '1 tea'])
  expect(await contents(latest, 'prices')).toEqual(['1 3', '2 4', '3 5'])

  await using earlier = await startBroker()
  const beforeLoss = ['--until', '2027-01-04T12:42:07.505Z']
  await rookeryInProcess('restore', '--from', folder.path, ...beforeLoss, '-b', earlier.bootstrapServers)
  expect(await contents(earlier)).toEqual(['0 lost'])
})

test('a backup of 0.12 restores, with a warning for the compacted partition in which it met a gap', async () => {
  await using folder = await copyOfFixture('backup-0.12', new Date('2027-01-04T10:01:09Z'))
  await using target = await startBroker()
  const { code, stdout } = await rookeryInProcess('restore', '--from', folder.path, '-b', target.bootstrapServers)
  expect([code, stdout.match(/^Keys may be missing in \S+/gm)]).toEqual([0, ['Keys may be missing in prices-0']])
  const valuesOf = async (topic: string) =>
    (await target.records(topic, { isolationLevel: 'read_committed' })).map(({ valueText }) => valueText).join()
  expect(await Promise.all(['orders', 'prices', 'emails.scheduled'].map(valuesOf))).toEqual([
    'latte,tea',
    '3,4,5',
    'hello',
  ])
})
