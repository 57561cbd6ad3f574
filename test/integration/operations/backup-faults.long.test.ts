import { createHash } from 'node:crypto'
/** A backup never deletes on a guess, names what it leaves out, and outlasts a damaged object or a failed request. */
import { globSync } from 'node:fs'
import { cp, mkdir, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, expect, onTestFinished, test } from 'vitest'
import { deleteTopics, describeTopic } from '../../../src/client/engine/index.ts'
import { DirectoryStore } from '../../../src/foundation/platform/directory-store.ts'
import {
  createRealPlatform,
  FileError,
  type ObjectStore,
  ObjectStoreError,
  openObjectStore,
} from '../../../src/foundation/platform/index.ts'
import { type Broker, type BrokerOptions, startBroker } from '../../../src/index.ts'
import { Backup, type BackupResult, restore, verifyBackup } from '../../../src/operations/backup/index.ts'
import { ownSettingsOf } from '../../../src/operations/copy/group-settings.ts'
import { until } from '../../support/condition.ts'
import { startWorker, workOff } from '../../support/groups/jobs.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { runProgram } from '../../support/processes/programs.ts'
import { releasedCheckout } from '../../support/processes/released.ts'
import { clientOf } from '../../support/storage/mirrors.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const inTime = { timeoutMs: 60_000 }
const platform = createRealPlatform()

async function start(options: BrokerOptions = {}): Promise<Broker> {
  const broker = await startBroker(options)
  onTestFinished(() => broker.stop())
  return broker
}

const values = async (broker: Broker, topic: string) =>
  (await broker.records(topic, inTime)).map((each) => each.valueText)
const write = (broker: Broker, topic: string, value: string) => broker.produce(topic, { value }, inTime)
const on = (broker: Broker, line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)

async function setUp(options: BrokerOptions) {
  const directory = await temporaryFolder()
  onTestFinished(() => directory[Symbol.asyncDispose]())
  const { path } = directory
  const source = await start(options)
  const real = await openObjectStore(platform, path)
  const storeWith = (changes: Partial<ObjectStore>): ObjectStore => ({
    url: path,
    put: (key, chunks) => real.put(key, chunks),
    get: (key, range) => real.get(key, range),
    list: (prefix) => real.list(prefix),
    listTop: () => real.listTop(),
    delete: (key) => real.delete(key),
    close: () => {},
    ...changes,
  })
  const notices: string[] = []
  const open = async (more: Partial<Parameters<typeof Backup.open>[0]> = {}) =>
    Backup.open({
      source: await clientOf(source),
      store: real,
      topics: [],
      onNotice: (text) => notices.push(text),
      ...more,
    })
  const follow = async (more: Parameters<typeof open>[0] = {}, intervalMs = 50) => {
    const backup = await open(more)
    const results: BackupResult[] = []
    const ended = backup.follow(intervalMs, (result) => results.push(result))
    const stop = () => Promise.allSettled([ended, backup.follower.stop()])
    onTestFinished(async () => void (await stop()))
    const snapshots = (count = 2) => {
      const wanted = results.length + count
      return until(() => results.length >= wanted, 'snapshots are taken')
    }
    return { backup, results, ended, stop, snapshots }
  }
  return {
    ...{ source, path, real, storeWith, notices, open, follow },
    backUp: (args = '', from = source) => on(from, `backup --to ${path} ${args}`.trim()),
    verify: (...args: string[]) => rookeryInProcess('backup', 'verify', '--from', path, ...args),
    restored: async (args = '') => {
      const target = await start()
      return { target, ...(await on(target, `restore --from ${path} ${args}`.trim())) }
    },
    files: (pattern: string) =>
      globSync(`**/${pattern}`, { cwd: path })
        .sort()
        .map((name) => join(path, name)),
  }
}

describe('a backup deletes nothing on a guess', () => {
  test('two jobs with different topics share a location, and only a deleted topic expires', async () => {
    const { source, follow, backUp, restored, files } = await setUp({ topics: ['a', 'b', 'gone'] })
    for (const topic of ['a', 'b', 'gone']) await write(source, topic, topic)
    const job = await follow({ topics: ['a'], keepMs: 0 })
    await job.snapshots(1)
    expect(await backUp('b gone --keep 0s')).toMatchObject({ code: 0 })
    await deleteTopics(await clientOf(source), ['gone'])
    await job.snapshots(4)
    await job.stop()
    expect(files('*.slice')).toHaveLength(2)
    const { target, code, stdout } = await restored()
    expect([code, stdout]).toEqual([0, expect.stringMatching(/Last backed up at .*: b\n/)])
    expect([await values(target, 'a'), await values(target, 'b')]).toEqual([['a'], ['b']])
  })

  test('a snapshot that is written late hides no topic and is not hidden', async () => {
    const { source, open, real, storeWith, backUp, restored } = await setUp({ topics: ['a', 'b'] })
    for (const topic of 'ab') await write(source, topic, topic)
    const put: ObjectStore['put'] = async (key, chunks) => {
      if (/\/2.*json$/.test(key)) await backUp('a --keep 0s')
      await real.put(key, chunks)
    }
    await (await open({ topics: ['b'], store: storeWith({ put }) })).once()
    const { target } = await restored()
    expect([await values(target, 'a'), await values(target, 'b')]).toEqual([['a'], ['b']])
  })

  test('a cluster that comes back empty under its id stops the backup, also with topics of the same names', async () => {
    const config = { 'cluster.id': 'Yxl6I1EPSiCTyrRY02kNmw' }
    const { source, backUp, restored, files, path } = await setUp({ topics: ['orders'], config })
    await write(source, 'orders', 'a')
    await backUp()
    const [empty, redeclared] = [await start({ config }), await start({ config, topics: ['orders'] })]
    for (const broker of [empty, redeclared]) {
      const { code, stderr } = await backUp('--follow --keep 0s', broker)
      expect([code, stderr]).toEqual([1, expect.stringContaining('may have lost its data')])
    }
    expect(files('*.json')).toHaveLength(1)

    expect(await backUp('--accept-loss', empty)).toMatchObject({ code: 0 })
    const refused = await restored()
    const [, time] = /has no topics. The last snapshot with topics is restored by --until (\S+Z)/.exec(refused.stderr)!
    expect(refused.code).toBe(1)
    await on(empty, `restore --from ${path} --until ${time}`)
    expect(await values(empty, 'orders')).toEqual(['a'])
  })

  test('a backup goes on in a cluster of the same id that was restored from it', async () => {
    const config = { 'cluster.id': 'Yxl6I1EPSiCTyrRY02kNmw' }
    const { source, backUp, path } = await setUp({ topics: ['orders'], config })
    await write(source, 'orders', 'a')
    await backUp()
    expect(await backUp('', await start({ config, restore: path }))).toMatchObject({ code: 0 })
  })

  test('the location remembers --keep, and only --shorten-keep lowers it', async () => {
    const { open, source, backUp, files } = await setUp({ topics: ['orders'] })
    const client = await clientOf(source)
    for (const days of [60, 30]) {
      const clock = {
        ...platform.clock,
        monotonic: () => platform.clock.monotonic(),
        now: () => Date.now() - days * 86_400_000,
      }
      Object.assign(client, { platform: { ...platform, clock } })
      await (await open({ source: client, keepMs: 90 * 86_400_000 })).once()
    }
    await backUp()
    expect((await backUp('--keep 1d')).stderr).toContain(
      'keeps snapshots for 90 days, so a --keep of 1 day does not apply',
    )
    expect(files('*.json')).toHaveLength(4)
    await backUp('--keep 1d --shorten-keep')
    expect(files('*.json')).toHaveLength(4)
    await backUp('--keep 0s --shorten-keep')
    expect(files('*.json')).toHaveLength(1)
  })

  test('a job whose clock is far ahead deletes nothing', async () => {
    const { open, source, backUp, files } = await setUp({ topics: ['orders'] })
    for (const _ of [1, 2]) await backUp()
    const client = await clientOf(source)
    const clock = {
      ...platform.clock,
      monotonic: () => platform.clock.monotonic(),
      now: () => Date.now() + 365 * 86_400_000,
    }
    Object.assign(client, { platform: { ...platform, clock } })
    expect((await (await open({ source: client })).once()).expiryError).toContain('clock is ahead')
    await backUp()
    expect(files('*.json')).toHaveLength(4)
  })
})

describe('a backup names what it leaves out', () => {
  test('share groups and group settings are restored, but not under live workers', async () => {
    const { source, backUp, restored, path } = await setUp({ topics: ['jobs'] })
    await on(source, 'configs alter group workers --set share.delivery.count.limit=7')
    await on(source, 'configs alter group later --set share.isolation.level=read_committed')
    for (const value of '0123456789') await write(source, 'jobs', value)
    const worker = await startWorker(source, (value) => value < '4')
    await worker.untilOpen(6)
    expect((await backUp()).stdout).toContain('1 topic and 1 group')
    await worker.stop()

    const { target, stdout } = await restored()
    expect(stdout).toContain('Groups with their offsets: workers')
    expect(await ownSettingsOf(await clientOf(target), 'workers')).toEqual({ 'share.delivery.count.limit': '7' })
    expect(await ownSettingsOf(await clientOf(target), 'later')).toEqual({ 'share.isolation.level': 'read_committed' })
    expect(await workOff(target)).toEqual([...'456789'])

    const busy = await start({ topics: ['jobs'] })
    const early = await startWorker(busy)
    expect((await on(busy, `restore --from ${path}`)).stderr).toContain('Share group workers has members here')
    await early.stop()
  })

  test('a topic that begins with two underscores is copied, and settings that are not restored are named', async () => {
    const topics = ['__debezium-heartbeat.shop', '__amazon_msk_canary']
    const minInsync = (count: number) => ({ name: `min${count}`, configs: { 'min.insync.replicas': count } })
    const { source, backUp, restored } = await setUp({ topics: [...topics, minInsync(1), minInsync(2)] })
    await write(source, topics[0]!, 'beat')
    await on(source, 'configs alter broker 1 --set log.cleaner.backoff.ms=9000')
    const { stderr } = await backUp()
    expect(stderr).toContain('backed up only by name: __amazon_msk_canary')
    expect(stderr).toContain('Settings of brokers are not backed up: log.cleaner.backoff.ms')

    const { target, stdout } = await restored()
    expect(await values(target, topics[0]!)).toEqual(['beat'])
    const { configs } = await describeTopic(await clientOf(target), 'min1', { allConfigs: false })
    expect(configs).toMatchObject({ 'min.insync.replicas': '1' })
    expect(stdout).toContain('Topic min2 has 1 replica here, so it does not get min.insync.replicas=2')
    expect(stdout).toContain('Topics that were never backed up: __amazon_msk_canary')
    expect(stdout).toContain('are not restored: log.cleaner.backoff.ms')
  })

  test('a restore pauses a schedule topic, and after the named command it delivers what was pending, once', async () => {
    const topics = ['emails', { name: 'later', configs: { 'schedule.target': 'emails' } }]
    const { source, backUp, path } = await setUp({ topics })
    const schedule = (key: string, delay: string) =>
      source.produce('later', { key, value: key, headers: { 'deliver-after': delay } }, inTime)
    await schedule('sent', '0s')
    await schedule('pending', '1h')
    await source.waitForRecords('emails', 1, inTime)
    await source.waitForRecords('later', 3, inTime)
    await backUp()
    await using target = await startBroker({ clock: 'manual' })
    const { stdout } = await on(target, `restore --from ${path}`)
    await target.clock.advance(2 * 3_600_000)
    expect(await values(target, 'emails')).toEqual(['sent'])
    await on(target, /To deliver them, run: rookery (.*)/.exec(stdout)![1]!)
    await target.clock.advance(1000)
    await target.waitForRecords('emails', 2, inTime)
    expect(await values(target, 'emails')).toEqual(['sent', 'pending'])
  })
})

describe('a damaged or missing object', () => {
  test('a running job notices a slice that disappears or is cut, and copies the records again', async () => {
    const { source, follow, notices, files, restored } = await setUp({ topics: ['orders'] })
    const job = await follow()
    for (const value of 'abc') await write(source, 'orders', value).then(() => job.snapshots())
    await rm(files('*.slice')[1]!)
    await job.snapshots()
    expect(notices.join()).toContain('The store has lost the slice of orders-0 with offset 1')
    await truncate(files('*.slice')[0]!, 20)
    await job.snapshots(3)
    expect(notices.join()).toMatch(/orders-0 is copied anew. \S+ is damaged/)
    expect(job.backup.problems.damage).toBeGreaterThan(0)
    await job.stop()
    expect(await values((await restored()).target, 'orders')).toEqual([...'abc'])
  })

  test('verify reads the slices of a topic that was deleted later, and finds a lost snapshot', async () => {
    const { source, backUp, verify, files } = await setUp({ topics: ['gone', 'other'] })
    await write(source, 'gone', 'a')
    await backUp()
    await deleteTopics(await clientOf(source), ['gone'])
    for (const _ of [1, 2]) await backUp()
    expect(await verify()).toMatchObject({ code: 0 })
    await truncate(files('*.slice')[0]!, 20)
    await rm(files('*.json')[1]!)
    const { code, stdout } = await verify('--json')
    const problems = [expect.stringMatching(/json is missing/), expect.stringMatching(/slice is damaged/)]
    expect([code, JSON.parse(stdout)]).toMatchObject([1, { problems, isNewestIntact: true }])
  })

  test('a cut last slice begins a new generation, and a damaged snapshot is passed over', async () => {
    const { source, backUp, files, restored } = await setUp({ topics: ['orders'] })
    for (const value of 'ab') await write(source, 'orders', value).then(() => backUp())
    await truncate(files('*.slice')[1]!, 5)
    await truncate(files('*.json')[1]!, 5)
    const { code, stderr } = await backUp()
    expect([code, stderr]).toEqual([
      0,
      expect.stringMatching(/goes on from an earlier snapshot\norders-0 is copied anew/),
    ])
    expect(await values((await restored()).target, 'orders')).toEqual([...'ab'])
  })

  test('restore --skip-damaged brings back all the rest, and names the lost offsets', async () => {
    const { source, backUp, files, restored } = await setUp({ topics: ['orders'] })
    for (const value of 'abc') await write(source, 'orders', value).then(() => backUp())
    await truncate(files('*.slice')[1]!, 20)
    await truncate(files('*.json')[2]!, 5)
    expect(await restored()).toMatchObject({ code: 1, stderr: expect.stringContaining('--skip-damaged') })
    const { target, stdout } = await restored('--skip-damaged')
    expect(stdout).toMatch(/An earlier snapshot was used\norders-0 lacks the damaged or missing offsets 1 to 1/)
    expect(await target.records('orders')).toMatchObject([{ offset: 0 }, { offset: 2, valueText: 'c' }])
  })

  test('directories that belong to somebody else and cannot be read are skipped', async () => {
    const { source, backUp, path } = await setUp({ topics: ['orders'] })
    await write(source, 'orders', 'a')
    await backUp()
    const foreign = ['lost+found', 'private', `${source.clusterId}/.snapshot`, `${source.clusterId}/notes`]
    for (const name of foreign) await mkdir(join(path, name))
    const { files } = createRealPlatform()
    const list = files.list.bind(files)
    files.list = (directory) =>
      foreign.some((name) => directory.includes(name))
        ? Promise.reject(new FileError('list', directory, 'EACCES'))
        : list(directory)
    const store = new DirectoryStore(files, platform.random, path)
    expect(await verifyBackup({ store, topics: [] }, platform.timers)).toMatchObject({ slices: 1, problems: [] })
  })
})

describe('a failing store', () => {
  test('a restore retries a read that breaks off, and a second restore reads only what is left', async () => {
    const { source, backUp, real, storeWith } = await setUp({ topics: ['orders'] })
    for (const value of 'abc') await write(source, 'orders', value).then(() => backUp())
    const broker = await start()
    const target = await clientOf(broker)
    const run = (get: ObjectStore['get']) =>
      restore({
        store: storeWith({ get }),
        target,
        topics: [],
        verifies: true,
        keepsRecords: false,
        onNotice: () => {},
      })
    let reads = 0
    await expect(
      run((key) => {
        if (key.endsWith('.slice')) reads++
        if (reads === 2 || reads === 7) throw new ObjectStoreError('It broke off', { retriable: reads === 2 })
        return real.get(key)
      }),
    ).rejects.toThrow('It broke off')
    expect(await values(broker, 'orders')).toEqual([...'ab'])
    const keys = new Set<string>()
    await run((key) => real.get(keys.add(key) && key))
    expect([...keys].filter((key) => key.endsWith('.slice'))).toHaveLength(1)
    expect(await values(broker, 'orders')).toEqual([...'abc'])
  })

  test('a topic whose slices the store refuses is named, and holds up no other', async () => {
    const { source, follow, real, storeWith, restored } = await setUp({ topics: ['a', 'b'] })
    let isRefusing = true
    const put: ObjectStore['put'] = async (key, chunks) => {
      if (isRefusing && Buffer.concat(chunks).includes('of topic b'))
        throw new ObjectStoreError('No', { retriable: false })
      await real.put(key, chunks)
    }
    for (const topic of 'ab') await write(source, topic, `of topic ${topic}`)
    const job = await follow({ store: storeWith({ put }) })
    await job.snapshots()
    expect(job.results.at(-1)).toMatchObject({ topics: ['a'], failedTopics: [{ name: 'b' }] })
    expect([job.backup.problems.topic, job.backup.newestTimeMs]).toEqual([1, undefined])
    expect((await restored()).stdout).toContain('Topics that were never backed up: b')
    isRefusing = false
    await job.snapshots()
    await job.stop()
    expect(await values((await restored()).target, 'b')).toEqual(['of topic b'])
  })

  test('a store that refuses deletions fails only the expiry, which the job reports and tries again', async () => {
    const { follow, real, storeWith, notices, files } = await setUp({ topics: ['orders'] })
    let isRefusing = true
    const refusal = new ObjectStoreError('Access is denied', { retriable: false })
    const store = storeWith({ delete: (key) => (isRefusing ? Promise.reject(refusal) : real.delete(key)) })
    const job = await follow({ store, keepMs: 0 })
    await job.snapshots(3)
    expect(notices.splice(0, 2).join()).toMatch(/keeps snapshots for 0 seconds.*a new one has begun$/)
    expect([notices, job.results.at(-1)!.expiryError, job.backup.problems.expiry]).toEqual([[], 'Access is denied', 1])
    isRefusing = false
    await job.snapshots()
    await job.stop()
    expect([files('*.json').length <= 2, job.backup.problems.expiry]).toEqual([true, 0])
  })

  test('a bucket whose listing is truncated without a new token is an error, and so is half a response', async () => {
    let token = ''
    const server = createServer(({ url }, response) => {
      if (url!.includes('list-type'))
        response.end(`<ListBucketResult><IsTruncated>true</IsTruncated>${token}</ListBucketResult>`)
      else response.writeHead(200, { 'content-length': 100 }).write('half', () => response.destroy())
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => server.close().closeAllConnections())
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' }
    const store = await openObjectStore(platform, 's3://bucket', { endpoint, region: 'us-east-1', credentials })
    onTestFinished(() => store.close())
    await expect(store.list('')).rejects.toThrow('gives no new token')
    token = '<NextContinuationToken>same</NextContinuationToken>'
    await expect(store.listTop()).rejects.toThrow('gives no new token')
    await expect(store.get('key')).rejects.toMatchObject({ retriable: true })
  })

  test('a bucket gets the whole object again after an error, and its messages show no credential', async () => {
    const bodies: string[] = []
    const server = createServer(async (request, response) => {
      const body = await text(request)
      const digest = createHash('sha256').update(body).digest('hex')
      if (request.method === 'PUT') bodies.push(request.headers['x-amz-content-sha256'] === digest ? body : 'unsigned')
      const status = request.method === 'PUT' ? (bodies.length === 1 ? 500 : 200) : 400
      const message = `${request.headers.authorization} of the-access-key-id`
      response
        .writeHead(status)
        .end(status === 200 ? '' : `<Error><Code>Odd</Code><Message>${message}</Message></Error>`)
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => server.close().closeAllConnections())
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const credentials = { accessKeyId: 'the-access-key-id', secretAccessKey: 'test' }
    const store = await openObjectStore(platform, 's3://bucket', { endpoint, region: 'us-east-1', credentials })
    onTestFinished(() => store.close())
    await store.put('key', [Buffer.from('hel'), Buffer.from('lo')])
    expect(bodies).toEqual(['hello', 'hello'])
    await expect(store.get('key')).rejects.toThrow(/Credential=\[hidden], .*Signature=\[hidden] of \[hidden]$/)
  })
})

describe('formats', () => {
  const fixture = (name: string) => join(import.meta.dirname, '../../fixtures', name)

  test('a backup of format 2 restores', async () => {
    const broker = await start({ restore: fixture('backup-2') })
    expect(await values(broker, 'orders')).toEqual(['latte'])
    expect(await ownSettingsOf(await clientOf(broker), 'workers')).toEqual({ 'share.delivery.count.limit': '7' })
    expect(await workOff(broker)).toEqual(['1', '3'])
  })

  test('a job continues the backups of 0.3, which then refuses the location by name', async () => {
    const { source, path, backUp, restored, files } = await setUp({ topics: ['a', 'b'] })
    const main = join(await releasedCheckout('0.3'), 'src/cli/main.js')
    const old = (...args: string[]) => runProgram(process.execPath, [main, ...args], inTime)
    for (const topic of 'ab') await write(source, topic, 'old')
    expect(await old('backup', '--to', path, '-b', source.bootstrapServers)).toMatchObject({ exitCode: 0 })
    await write(source, 'a', 'new')
    expect(await backUp('a --keep 0s')).toMatchObject({
      code: 0,
      stderr: 'This location keeps snapshots for 0 seconds from now on\n',
    })
    expect(files('*.slice')).toHaveLength(3)
    const { target } = await restored()
    expect([await values(target, 'a'), await values(target, 'b')]).toEqual([['old', 'new'], ['old']])
    expect((await old('backup', 'verify', '--from', path)).output).toContain('has backup format 2')
  })

  test('an empty snapshot of format 1 is a problem, and a restore names the one before it', async () => {
    const { path, verify, restored, files } = await setUp({})
    await cp(fixture('backup-1'), path, { recursive: true })
    const [file = ''] = files('*.json')
    const { crc32c } = await import('../../../src/foundation/protocol/index.ts')
    const saved = JSON.parse(await readFile(file, 'utf8')).snapshot
    const snapshot = { ...saved, timeMs: saved.timeMs + 1, topics: [], groups: [] }
    const text = JSON.stringify({ version: 1, crc32c: crc32c(Buffer.from(JSON.stringify(snapshot))), snapshot })
    await writeFile(file.replace('.731Z', '.732Z'), text)
    const named = expect.stringContaining('--until 2026-12-26T01:42:38.731Z')
    expect([await verify(), await restored()]).toMatchObject([
      { code: 1, stdout: named },
      { code: 1, stderr: named },
    ])
  })
})
