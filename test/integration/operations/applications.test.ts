/** What the commands say and do about state that refers to records. `simulation/operations/procedures/procedures.test.ts` has the sequences. */
import { rm } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { alterShareOffsets, deleteTopics } from '../../../src/client/engine/index.ts'
import { type Broker, type BrokerOptions, startBroker } from '../../../src/index.ts'
import { ShareStates } from '../../../src/operations/copy/share-states.ts'
import { openQueue, work } from '../../../src/queue.ts'
import { until } from '../../support/condition.ts'
import { readUntil } from '../../support/groups/read-until.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { avroRecord, RegistryClient } from '../../support/schemas/registry.ts'
import { clientOf, startMirror } from '../../support/storage/mirrors.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const inTime = { timeoutMs: 60_000 }
const compacted = (name: string) => ({
  name,
  configs: {
    'cleanup.policy': 'compact',
    'segment.ms': 1,
    'min.compaction.lag.ms': 3_600_000,
    'min.cleanable.dirty.ratio': 0,
  },
})

async function started(options: BrokerOptions = {}) {
  const broker = await startBroker({ ...options, config: { 'log.cleaner.backoff.ms': 50 } })
  onTestFinished(() => broker.stop())
  return broker
}

async function on(broker: Broker, line: string, expectedCode = 0): Promise<string> {
  const { code, stdout, stderr } = await rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  expect(code, `${line}: ${stdout}${stderr}`).toBe(expectedCode)
  return stdout + stderr
}

/** Each is `key=value`, in a batch of its own. */
async function write(broker: Broker, topic: string, ...pairs: string[]): Promise<void> {
  for (const pair of pairs) await broker.produce(topic, { key: pair.split('=')[0], value: pair }, inTime)
}

const values = async (broker: Broker, topic: string) =>
  (await broker.records(topic, inTime)).map((each) => each.valueText)

/** The newest segment is never compacted, so a later record must follow the one that replaces `gone`. */
async function untilCompacted(broker: Broker, topic: string, gone: string): Promise<void> {
  await on(broker, `topics alter ${topic} --config min.compaction.lag.ms=0 --yes`)
  await until(async () => !(await values(broker, topic)).includes(gone), `${gone} is compacted`, 20_000, 50)
}

test('the way back takes new schemas along, names expired records, and can be repeated after compaction', {
  tags: 'long',
}, async () => {
  const topics = ['orders', compacted('here'), compacted('there')]
  const [source, target] = [await started({ topics, schemaRegistry: true }), await started({ schemaRegistry: true })]
  const register = (broker: Broker, name: string) =>
    new RegistryClient(broker.schemaRegistryUrl).register(name, avroRecord(name))
  await register(source, 'first')
  await on(target, `mirror copy --from ${source.bootstrapServers}`)
  const id = await register(target, 'second')
  const writeAndGoBack = async (...pairs: string[]) => {
    for (const topic of ['orders', 'here', 'there']) await write(target, topic, ...pairs)
    return await on(target, `mirror back --to ${source.bootstrapServers}`)
  }
  await writeAndGoBack('a=1', 'a=2')
  await writeAndGoBack('b=1')

  await untilCompacted(target, 'here', 'a=1')
  await untilCompacted(source, 'there', 'a=1')
  await on(target, 'topics delete-records orders --before 2 --execute')
  expect(await writeAndGoBack('c=1')).toContain('deleted the offsets 0 to 1 of orders-0')
  for (const topic of ['orders', 'here']) expect(await values(source, topic)).toEqual(['a=1', 'a=2', 'b=1', 'c=1'])
  expect(await values(source, 'there')).toEqual(['a=2', 'b=1', 'c=1'])
  expect(await register(source, 'third')).toBeGreaterThan(id)
})

test('a standby and a restore lack the records that were deleted from a compacted topic', async () => {
  await using folder = await temporaryFolder()
  const [source, standby, restored] = [
    await started({ topics: [compacted('users')] }),
    await started(),
    await started(),
  ]
  await source.produce(
    'users',
    [
      { key: 'a', value: 'gone' },
      { key: 'b', value: 'kept' },
    ],
    inTime,
  )
  await on(source, `backup --to ${folder.path}`)
  await startMirror(source, standby)
  await standby.waitForRecords('users', 2, inTime)
  await on(source, 'topics alter users --config cleanup.policy=delete')
  await on(source, 'topics delete-records users --before 1 --execute')
  await on(source, 'topics alter users --config cleanup.policy=compact --yes')
  await on(source, `backup --to ${folder.path}`)
  await on(restored, `restore --from ${folder.path}`)
  expect(await values(restored, 'users')).toEqual(['kept'])
  await until(async () => (await values(standby, 'users')).length === 1, 'the standby has deleted the record')
})

test("a backup of a queue's topic has its schedule topic, and a move and a restore name it", async () => {
  await using folder = await temporaryFolder()
  const [source, target, restored] = [await started({ topics: ['jobs'] }), await started(), await started()]
  await using queue = await openQueue({ bootstrapServers: source.bootstrapServers, topic: 'jobs' })
  await queue.add('later', { delay: '1h' })
  const text = 'Topic jobs.scheduled is not selected, and has the delayed jobs of jobs'
  for (const command of ['check', 'copy', 'finish'])
    expect(await on(target, `mirror ${command} --from ${source.bootstrapServers} jobs`)).toContain(text)
  expect(await on(source, `backup --to ${folder.path} jobs`)).not.toContain(text)
  expect(await on(restored, `restore --from ${folder.path} jobs`)).toContain(text)
})

test('a restore between two snapshots has a newer topic, and names a compacted one with the exact times', async () => {
  await using folder = await temporaryFolder()
  const [source, target] = [await started({ topics: [compacted('prices')] }), await started()]
  const backUp = async () => {
    const { stdout } = await rookeryInProcess('backup', '--to', folder.path, '--json', '-b', source.bootstrapServers)
    return new Date(JSON.parse(stdout).timeMs)
  }
  const first = await backUp()
  await write(source, 'prices', 'a=good')
  await write(source, 'newer', 'b=good')
  const untilMs = Date.now()
  await until(() => Date.now() > untilMs, 'the time has passed')
  for (const topic of ['prices', 'newer']) await write(source, topic, 'a=mistake')
  await source.produce('prices', { key: 'z', value: 'rolls the segment', timestamp: Date.now() + 10 }, inTime)
  await untilCompacted(source, 'prices', 'a=good')
  const second = await backUp()
  expect(await on(target, `restore --from ${folder.path} --until ${new Date(untilMs).toISOString()}`)).toMatch(
    new RegExp(`Topic prices was compacted .* --until ${first.toISOString()} or ${second.toISOString()}`),
  )
  expect(await values(target, 'newer')).toEqual(['b=good'])
})

test('a restore between two snapshots has newer queues whole, and names the deleted records of a newer topic', async () => {
  await using folder = await temporaryFolder()
  const [source, target] = [await started({ topics: ['mails'] }), await started()]
  await on(source, `backup --to ${folder.path}`)
  await using queue = await openQueue({ bootstrapServers: source.bootstrapServers, topic: 'jobs' })
  await queue.add('later', { delay: '1h' })
  const mailers = ({ bootstrapServers }: Broker, ran: unknown[]) =>
    work({ bootstrapServers, topic: 'mails', group: 'mailers' }, (job) => void ran.push(job.valueText))
  await (await mailers(source, [])).stop()
  await write(source, 'mails', 'a=open')
  await write(source, 'trimmed', 'a=1', 'b=2')
  const untilMs = Date.now()
  await until(() => Date.now() > untilMs, 'the time has passed')
  await on(source, 'topics delete-records trimmed --before 1 --execute')
  await on(source, `backup --to ${folder.path}`)

  const report = await on(target, `restore --from ${folder.path} --until ${new Date(untilMs).toISOString()}`)
  expect(report).toContain('Topic trimmed may lack records')
  expect(report).toContain('start at the first record: mailers in mails')
  expect(await on(target, 'topics list')).toMatch(/^jobs\s/m)
  const ran: unknown[] = []
  await using _worker = await mailers(target, ran)
  await until(() => ran.includes('a=open'), 'the open job has run')
})

test('a retry does not take a later job with the same value for the failed one', async () => {
  const broker = await started({ topics: ['jobs'] })
  const options = {
    bootstrapServers: broker.bootstrapServers,
    topic: 'jobs',
    group: 'workers',
    from: 'earliest',
  } as const
  await broker.produce('jobs', { value: 'sync', headers: { tenant: 'a' } }, inTime)
  const worker = await work({ ...options, deadLetters: true }, (job) => job.reject('No'))
  await broker.waitForRecords('dlq.workers', 1, inTime)
  await worker.stop()
  const client = await clientOf(broker)
  await deleteTopics(client, ['jobs'])
  await on(broker, 'topics create jobs')
  await broker.produce('jobs', { value: 'sync', headers: { tenant: 'b' } }, inTime)
  expect(await on(broker, 'queues retry workers --execute', 1)).toContain('start a worker on it first')
  await alterShareOffsets(client, 'workers', [{ topic: 'jobs', partition: 0, newOffset: 0 }])
  await on(broker, 'queues retry workers --execute --trust-letters')
  expect((await broker.records('jobs', inTime)).map((each) => each.header('tenant'))).toEqual(['b', 'a'])
})

test('the way back keeps the first occurrence of a repeated record, although its time has passed', async () => {
  const topics = ['emails', { name: 'later', configs: { 'schedule.target': 'emails' } }]
  await using source = await startBroker({ topics, clock: 'manual' })
  await using target = await startBroker({ clock: 'manual' })
  await on(target, `mirror copy --from ${source.bootstrapServers}`)
  await on(source, 'configs alter topic later --set schedule.paused=true')
  await target.produce('later', { key: 'report', value: 'report', headers: { repeat: '0 * * * *' } }, inTime)
  await source.clock.advance(2 * 3_600_000)
  await on(target, `mirror back --to ${source.bootstrapServers}`)
  await on(source, 'configs alter topic later --delete schedule.paused')
  await source.waitForRecords('emails', 1, { timeoutMs: 20_000 })
  expect(await values(source, 'emails')).toContain('report')
})

test.each([
  { sign: 'its first record', configs: {}, plain: [] },
  { sign: 'its setting', configs: { 'errors.deadletterqueue.group.enable': 'true' }, plain: ['a=plain'] },
])('the way back knows a dead-letter topic by $sign, and names jobs that it does not copy', async (topic) => {
  const source = await started({ topics: ['jobs', { name: 'letters', configs: topic.configs }] })
  const target = await started()
  await on(target, `mirror copy --from ${source.bootstrapServers}`)
  await write(target, 'letters', ...topic.plain)
  const headers = { '__dlq.errors.topic': 'jobs', '__dlq.errors.partition': '0', '__dlq.errors.offset': '3' }
  await target.produce('letters', { value: 'failed', headers }, inTime)
  expect(await on(target, `mirror back --to ${source.bootstrapServers} letters`)).toContain(
    'Dead letters of jobs in jobs keep the offsets of this cluster',
  )
})

test('a group skips no new record after a restore into a topic that has lost its log', async () => {
  await using folder = await temporaryFolder()
  const [storage, backup] = [`${folder.path}/data`, `${folder.path}/backup`]
  await using before = await startBroker({ storage, topics: ['orders'] })
  await write(before, 'orders', 'a=saved')
  await readUntil(before, 'behind', 'a=saved')
  await on(before, `backup --to ${backup}`)
  await write(before, 'orders', 'b=lost')
  await readUntil(before, 'ahead', 'b=lost')
  await before.stop()
  await rm(`${storage}/orders-0`, { recursive: true })

  await using after = await startBroker({ storage })
  await on(after, `restore --from ${backup} orders`)
  await write(after, 'orders', 'c=new', 'd=new')
  for (const group of ['behind', 'ahead']) expect(await readUntil(after, group, 'd=new')).toEqual(['c=new', 'd=new'])
})

test('the doctor finds a queue whose state is ahead of its partition', async () => {
  const broker = await started({ topics: ['jobs'] })
  const client = await clientOf(broker)
  const topicPartition = { topic: 'jobs', partition: 0 }
  await alterShareOffsets(client, 'workers', [{ ...topicPartition, newOffset: 0 }])
  await new ShareStates(client).write('workers', { ...topicPartition, startOffset: 7, states: [] })
  const report = await on(broker, 'doctor', 1)
  expect(report).toContain('Group workers skips the next jobs in jobs-0')
  await on(broker, /rookery (groups reset-offsets .*? --execute)/.exec(report.replaceAll(/\s+/g, ' '))![1]!)
  expect(await on(broker, 'doctor')).not.toContain('jobs-0')
})
