/** Holds, states and limits on secured nodes, through restarts and copies, and in clusters whose level is too low. */
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { listFeatures } from '../../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker, startCluster } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'
import { aDay, inTime, trackedJobs } from '../../../support/groups/tracked-jobs.ts'
import { rookeryInProcess, succeeds } from '../../../support/in-process/rookery-in-process.ts'
import { clientOf, startMirror } from '../../../support/storage/mirrors.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { startMemoryEnsemble } from '../../../support/zookeeper/memory-ensemble.ts'

type Target = Pick<Broker, 'bootstrapServers'>

const jobsOn = ({ bootstrapServers }: Target) => trackedJobs({ bootstrapServers })
const run = (target: Target, line: string) => succeeds(...line.split(' '), '-b', target.bootstrapServers)

async function levelOf(target: Target): Promise<number | undefined> {
  return (await listFeatures(await clientOf(target))).find(({ name }) => name === 'schedule.version')?.level
}

/** Leaves a job that is done, one that is cancelled, one that waits, and a paused group with a limit. */
async function fill(target: Target): Promise<void> {
  const jobs = jobsOn(target)
  const [queue, worker] = [await jobs.open(), await jobs.work()]
  await queue.add('done', { id: 'done', unique: aDay })
  await queue.wait('done', inTime)
  await worker.stop()
  await queue.setLimits('workers', { running: 4 })
  await queue.pause('workers')
  await queue.addMany(['cancelled', 'waiting'].map((id) => ({ value: id, id, unique: aDay })))
  await until(async () => (await queue.counts()).waiting === 2, 'both jobs have reached the queue')
  expect(await queue.cancel('cancelled')).toBe('cancelled')
  await queue.close()
}

async function expectFilled(target: Target): Promise<void> {
  const jobs = jobsOn(target)
  const queue = await jobs.open()
  const states = await Promise.all(['done', 'cancelled', 'waiting'].map((id) => queue.get(id)))
  expect(states).toMatchObject([{ state: 'done', result: 'done' }, { state: 'cancelled' }, { state: 'waiting' }])
  const described = JSON.parse(await run(target, 'queues describe workers --json'))
  expect(described).toMatchObject({ isPaused: true, limits: { running: 4, rate: null } })
  await queue.addMany(['done', 'waiting', 'new'].map((id) => ({ value: `${id} again`, id, unique: aDay })))
  const worker = await jobs.work()
  await queue.resume('workers')
  await queue.wait('new', inTime)
  expect(jobs.runs).toEqual(['waiting', 'new again'])
  await Promise.all([worker.stop(), queue.close()])
}

test('holds, states and limits survive a restart, and a backup with its restore', async () => {
  await using folder = await temporaryFolder()
  const [storage, backup] = [join(folder.path, 'data'), join(folder.path, 'backup')]
  {
    await using first = await startBroker({ topics: ['jobs'], storage })
    await fill(first)
    await run(first, `backup --to ${backup}`)
  }
  await using restarted = await startBroker({ storage })
  await expectFilled(restarted)
  await using restored = await startBroker()
  expect(await run(restored, `restore --from ${backup}`)).toMatch(/may hold its id.*queue.forget/)
  await run(restored, 'configs alter topic jobs.scheduled --delete schedule.paused')
  await expectFilled(restored)
})

test('the stored format of schedule.version 2 opens', async () => {
  await using folder = await temporaryFolder()
  // `fill` wrote it, at this time.
  await cp(join(import.meta.dirname, '../../../fixtures/job-ids-2'), folder.path, { recursive: true })
  await using broker = await startBroker({ storage: folder.path, clock: { startAt: Date.UTC(2027, 0, 4) } })
  await expectFilled(broker)
})

test('holds, states and limits survive a move by mirror', async () => {
  await using source = await startBroker({ topics: ['jobs'] })
  await using target = await startBroker()
  await fill(source)
  await startMirror(source, target)
  await until(async () => (await run(target, 'topics list')).includes('jobs.scheduled'), 'the mirror has begun')
  await run(target, `mirror promote --from ${source.bootstrapServers}`)
  await expectFilled(target)
})

test('on three secured nodes a job keeps its state when the leader is killed, and each permission is named', async () => {
  const everything = { operations: ['all' as const], topic: 'jobs*', group: 'workers' }
  const allow = [
    { user: 'app', ...everything },
    { user: '*', topic: 'dlq.workers', operations: ['all' as const] },
    { user: 'adder', topic: 'jobs*', operations: ['write' as const, 'describeConfigs' as const] },
    { user: 'reader', topic: 'jobs', group: 'workers', operations: ['all' as const] },
    { user: 'reader', topic: 'jobs.scheduled', operations: ['read' as const] },
  ]
  const users = { app: 'secret', adder: 'secret', reader: 'secret' }
  const cluster = await startCluster({ topics: ['jobs'], security: { tls: 'self-signed', users, allow } })
  onTestFinished(() => cluster.stop())
  const as = (username: string) =>
    trackedJobs({
      bootstrapServers: cluster.brokers,
      tls: { ca: cluster.certificateAuthority },
      sasl: { mechanism: 'SCRAM-SHA-512', username, password: 'secret' },
    })
  const [app, adder, reader] = [as('app'), as('adder'), as('reader')]
  const [queue, adding] = [await app.open(), await adder.open()]
  await adding.add(1, { id: 'a', unique: aDay })
  await expect(adding.get('a')).rejects.toThrow(
    /Topic jobs.scheduled: Looking up a job needs the permission Read.*acls add/,
  )
  await expect(adding.pause('workers')).rejects.toMatchObject({ code: 'GROUP_AUTHORIZATION_FAILED' })

  const denied = await reader.work()
  await until(() => reader.errors.length > 0, 'the worker that cannot write has said so')
  await denied.stop()
  expect(reader.errors[0]!.message).toMatch(
    /has not begun, because its state cannot be stored.*jobs.scheduled.*acls add/,
  )
  expect(reader.runs).toEqual([])

  await app.work()
  expect(await queue.wait('a', inTime)).toBe(1)
  await queue.pause('workers')
  await (await cluster.waitForLeader('jobs.scheduled', 0, inTime)).kill()
  await queue.addMany([
    { value: 2, id: 'a', unique: aDay },
    { value: 3, id: 'b', unique: aDay },
  ])
  expect([await queue.get('a'), await queue.get('b')]).toMatchObject([{ result: 1, attempt: 1 }, { state: 'waiting' }])
  await queue.resume('workers')
  expect(await queue.wait('b', inTime)).toBe(3)
  expect(app.runs).toEqual([1, 3])
})

test('only the operator raises older data to schedule.version 3, which doctor suggests, and nobody lowers it', async () => {
  await using folder = await temporaryFolder()
  await cp(join(import.meta.dirname, '../../../fixtures/job-ids-2'), folder.path, { recursive: true })
  await using broker = await startBroker({ storage: folder.path, clock: { startAt: Date.UTC(2027, 0, 4) } })
  const doctor = async () => (await rookeryInProcess('doctor', '-b', broker.bootstrapServers)).stdout
  const command = 'features upgrade schedule.version'
  expect([await levelOf(broker), await doctor()]).toEqual([2, expect.stringContaining(command)])
  await run(broker, command)
  expect([await levelOf(broker), await doctor()]).toEqual([3, expect.not.stringContaining(command)])
  const featureUpdates = [{ feature: 'schedule.version', maxVersionLevel: 2, upgradeType: 3 }]
  const connection = await (await clientOf(broker)).any()
  const { errorMessage } = await connection.call(apis.UpdateFeatures, { ...inTime, featureUpdates })
  expect(errorMessage).toContain("can't be lowered")
})

test('ZooKeeper mode has level 2, and keeps the states of jobs', async () => {
  await using ensemble = await startMemoryEnsemble({ platform: createRealPlatform(), size: 1 })
  await using folder = await temporaryFolder()
  const config = { coordination: 'zookeeper', 'zookeeper.connect': ensemble.connectString }
  {
    await using first = await startBroker({ topics: ['jobs'], storage: folder.path, config })
    expect(await levelOf(first)).toBe(2)
    await fill(first)
  }
  await using broker = await startBroker({ storage: folder.path, config })
  expect(await levelOf(broker)).toBe(2)
  await expectFilled(broker)
})

test('on three secured nodes a queue needs no group name', { tags: 'long' }, async () => {
  const allow = [
    { user: 'app', operations: ['all' as const], topic: 'emails*', group: 'emails' },
    { user: 'app', operations: ['all' as const], topic: 'dlq.emails' },
  ]
  const security = { tls: 'self-signed' as const, users: { app: 'secret' }, allow }
  await using cluster = await startCluster({ topics: ['emails'], security })
  const emails = {
    bootstrapServers: cluster.brokers,
    tls: { ca: cluster.certificateAuthority },
    sasl: { mechanism: 'SCRAM-SHA-512' as const, username: 'app', password: 'secret' },
    topic: 'emails',
  }
  await using queue = await openQueue({ ...emails, track: { for: '24h' } })
  await using _worker = await work(emails, (job) => `sent to ${job.json()}`)
  const first = await queue.add('anna')
  expect(await queue.wait(first.id!, inTime)).toBe('sent to anna')

  await queue.setLimits({ running: 1 })
  await queue.pause()
  await queue.add('ben', { id: 'b', delay: '1h' })
  expect(await queue.cancel('b')).toBe('cancelled')
  await (await cluster.waitForLeader('emails', 0, inTime)).kill()
  await queue.resume()
  const last = await queue.add('carla')
  expect(await queue.wait(last.id!, inTime)).toBe('sent to carla')
})
