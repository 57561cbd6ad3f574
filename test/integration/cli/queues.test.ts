import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Broker, startBroker, startCluster } from '../../../src/index.ts'
import { type Job, openQueue, work } from '../../../src/queue.ts'
import { until } from '../../support/condition.ts'
import { queueBrokerConfig } from '../../support/groups/queues.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

type Target = Pick<Broker, 'bootstrapServers'>

const longWait = { timeoutMs: 60_000 }
const run = (target: Target, ...args: string[]) => rookeryInProcess(...args, '-b', target.bootstrapServers)
const json = async (target: Target, ...args: string[]) => JSON.parse((await run(target, ...args, '--json')).stdout)
const emails = ({ bootstrapServers }: Target) => ({ bootstrapServers, topic: 'emails' })
const mailers = (target: Target) => ({ ...emails(target), group: 'mailers', from: 'earliest', onError() {} }) as const

test('queues list and describe count the jobs on all leaders', async () => {
  await using cluster = await startCluster({ topics: ['emails:3'], config: queueBrokerConfig })
  expect((await run(cluster, 'queues')).stdout).toBe('No queues\n')
  await using queue = await openQueue(emails(cluster))
  const gate = Promise.withResolvers<void>()
  let runningCount = 0
  await using _worker = await work({ ...mailers(cluster), from: 'latest', concurrency: 5, deadLetters: true }, (job) =>
    job.json() === 'bad' ? job.reject() : ++runningCount && gate.promise,
  )
  try {
    await queue.add('bad')
    await cluster.waitForQueue('mailers', 'emails', longWait)
    await queue.addMany(Array.from({ length: 12 }, (_, value) => ({ value })))
    await queue.add('old', { id: 'b', at: '2100-01-02T00:00Z' })
    await queue.add('new', { id: 'b', at: '2100-01-03T00:00Z' })
    await queue.add('first', { id: 'a', at: '2100-01-01T01:00+01:00' })
    await queue.cancel((await queue.add('cancelled', { delay: '1h' })).id)
    await until(() => runningCount === 5, 'five jobs run')
    expect((await run(cluster, 'queues', 'list')).stdout).toBe(
      'GROUP    TOPIC   WORKERS  WAITING  RUNNING  SCHEDULED  FAILED\nmailers  emails        1        7        5          2       1\n',
    )
    expect((await run(cluster, 'queues', 'describe', 'mailers')).stdout).toMatch(
      /dlq\.mailers\n[\s\S]*2100-01-01T00:00:00.000Z +emails +a +- +"first"\n2100-01-03\S+ +emails +b +- +"new"\n$/,
    )
  } finally {
    gate.resolve()
  }
})

test.each([
  ["the worker's", true, 'No mailbox'],
  ["the broker's bare", false, 'Offset rejected by client.'],
])('queues retry adds a job of %s dead letter again, whole and once', async (_writer, deadLetters, error) => {
  await using broker = await startBroker({
    topics: ['emails', { name: 'dlq.all', partitions: 2, configs: { 'errors.deadletterqueue.group.enable': true } }],
    groups: { mailers: { 'errors.deadletterqueue.topic.name': 'dlq.all' } },
  })
  await using queue = await openQueue(emails(broker))
  const done: Job[] = []
  await queue.addMany(['a', 'b'].map((id) => ({ value: { to: id }, id, key: 'anna', headers: { trace: id } })))
  await using _worker = await work({ ...mailers(broker), deadLetters }, (job) =>
    job.offset < 2 ? job.reject('No mailbox') : done.push(job),
  )
  await using _other = await work({ ...mailers(broker), group: 'audit', from: 'earliest' }, () => undefined)
  await broker.waitForQueue('audit', 'emails', longWait)
  await broker.waitForQueue('mailers', 'emails', longWait)
  const failed = () => json(broker, 'queues', 'failed', 'mailers')
  expect(await failed()).toMatchObject([0, 1].map((offset) => ({ name: `emails-0@${offset}`, error })))

  const preview = await run(broker, 'queues', 'retry', 'mailers')
  expect(preview.stderr).toMatch(/get them again: audit\nNothing was changed. --execute retries 2 jobs/)
  expect(await broker.records('emails')).toHaveLength(2)

  const retry = (...jobs: string[]) => run(broker, 'queues', 'retry', 'mailers', ...jobs, '--execute')
  expect(await retry(deadLetters ? 'b' : 'emails-0@1')).toMatchObject({ code: 0, stdout: 'Retried 1 job\n' })
  expect(await failed()).toMatchObject([{ name: 'emails-0@0' }])
  expect(await retry('emails-0@1')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('no failed job emails-0@1'),
  })
  expect((await retry()).stdout).toBe('Retried 1 job\n')
  expect((await retry()).stdout).toBe('Retried 0 jobs\n')
  await broker.waitForQueue('mailers', 'emails', longWait)
  expect(
    done.map((job) => [job.keyText, job.valueText, job.headers.map(({ key, value }) => `${key}=${value}`)]),
  ).toEqual(
    ['b', 'a'].map((id) => [
      'anna',
      `{"to":"${id}"}`,
      [`trace=${id}`, `job-id=${id}`, expect.stringMatching(/^__rookery.retry=/)],
    ]),
  )
})

test('queues retry leaves a job whose record is gone, or whose letter names a foreign topic', async () => {
  await using broker = await startBroker({ topics: ['emails', 'payments'] })
  await using _worker = await work({ ...mailers(broker), from: 'latest', deadLetters: true }, () => undefined)
  const letter = (topic: string, value: string | null) => {
    const fields = Object.entries({ group: 'mailers', topic, partition: '0', offset: '5' })
    return { value, headers: Object.fromEntries(fields.map(([name, text]) => [`__dlq.errors.${name}`, text])) }
  }
  await broker.produce('dlq.mailers', [letter('emails', null), letter('payments', 'pay'), { value: 'no letter' }])
  const { code, stderr } = await run(broker, 'queues', 'retry', 'mailers', '--execute')
  expect(code).toBe(1)
  expect(stderr).toContain('emails-0@5 was not retried: Its record is deleted')
  expect(stderr).toContain('payments-0@5 was not retried: Group mailers does not read payments')
  expect(await json(broker, 'queues', 'failed', 'mailers')).toHaveLength(2)
  expect(await broker.records('payments')).toEqual([])
})

test('jobs without a worker are counted once each, and reported', async () => {
  await using broker = await startBroker({ topics: ['emails'], clock: 'manual' })
  await using queue = await openQueue(emails(broker))
  await queue.add('bad')
  expect(await queue.counts()).toEqual({ waiting: 1, running: 0, scheduled: 0, failed: 0 })
  const worker = await work({ ...mailers(broker), deadLetters: true }, (job) => job.reject())
  await broker.waitForQueue('mailers', 'emails', longWait)
  await worker.stop()
  await queue.addMany([
    { value: 1, delay: '1m' },
    { value: 2, delay: '2m' },
    { value: 3, id: 'c', repeat: '0 0 29 2 *', zone: 'Asia/Tokyo' },
  ])
  await broker.clock.advance(120_000)
  expect(await queue.counts()).toEqual({ waiting: 2, running: 0, scheduled: 1, failed: 1 })
  const described = await run(broker, 'queues', 'describe', 'mailers')
  expect(described.stdout).toContain('0 0 29 2 * (Asia/Tokyo)')
  expect(described.stderr).toContain('Group mailers has no worker, and 2 jobs wait in emails')
  expect((await run(broker, 'doctor')).stdout).toContain('Group mailers has no worker for 2 waiting jobs in emails')
  expect((await run(broker, 'queues', 'discard', 'mailers')).stderr).toContain('Nothing was changed')
  expect((await run(broker, 'queues', 'discard', 'mailers', '--execute')).stdout).toBe('Discarded 1 job\n')
  expect(await queue.counts('mailers')).toMatchObject({ waiting: 2, failed: 0 })
})

test('queues list shows the counts that a user may see, and says which are denied', async () => {
  await using folder = await temporaryFolder()
  const allow = [
    { user: 'app', topic: 'emails', operations: ['read'] },
    { user: 'app', group: 'mailers', operations: ['read'] },
  ] as const
  await using broker = await startBroker({ topics: ['emails'], security: { users: { app: 'secret' }, allow } })
  await broker.produce('emails', { value: 'x' })
  const sasl = { mechanism: 'PLAIN', username: 'app', password: 'secret' } as const
  await using _worker = await work(
    { ...emails(broker), group: 'mailers', sasl, deadLetters: false, from: 'latest' },
    () => undefined,
  )
  await broker.waitForQueue('mailers', 'emails', longWait)
  const file = join(folder.path, 'app.properties')
  await writeFile(
    file,
    'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=app\nsasl.password=secret\n',
  )
  const { code, stdout, stderr } = await run(broker, 'queues', 'list', '--command-config', file)
  expect([code, stdout]).toEqual([0, expect.stringMatching(/mailers +emails +1 +0 +0 +- +-\n/)])
  expect(stderr).toMatch(/GROUP_AUTHORIZATION_FAILED[\s\S]*emails.scheduled.*TOPIC_AUTHORIZATION_FAILED/)
})

test('produce --delay and --at deliver each line at its time, with its key', async () => {
  await using folder = await temporaryFolder()
  await using broker = await startBroker({ clock: 'manual' })
  const file = join(folder.path, 'lines.txt')
  await writeFile(file, 'anna:1\nanna:2\n')
  const produce = (...args: string[]) => run(broker, 'produce', 'emails', '-f', file, ...args)
  expect((await produce('-k', ':', '--delay', '1h')).stderr).toContain('2 records written to emails.scheduled')
  await produce('-n', '1', '--at', new Date(broker.clock.now() + 7_200_000).toISOString())
  const delivered = async () => (await broker.records('emails')).map((each) => `${each.keyText} ${each.valueText}`)
  await broker.clock.advance(3_599_000)
  expect(await delivered()).toEqual([])
  await broker.clock.advance(1000)
  expect((await delivered()).sort()).toEqual(['anna 1', 'anna 2'])
  await broker.clock.advance(3_600_000)
  expect((await delivered()).at(-1)).toBe('null anna:1')

  for (const [args, message] of [
    [['--at', '2100-01-01T12:00'], '--at 2100-01-01T12:00: a time without a zone is ambiguous'],
    [['--delay', 'soon'], '--delay soon: expected milliseconds'],
    [['--delay', '1s', '--at', '0'], '--delay cannot be used with --at'],
    [['--delay', '1s', '-p', '0'], '--partition cannot be used with --delay'],
    [['--delay', '1s', '--null', 'anna:2'], 'has a null value'],
  ] as const) {
    expect(await produce(...args)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) })
  }
})

test("groups copy-offsets renames a queue's group, and the new worker runs only the job that waits", async () => {
  await using broker = await startBroker({ topics: ['emails'] })
  await using queue = await openQueue(emails(broker))
  const values: unknown[] = []
  const worker = await work(mailers(broker), (job) => values.push(job.json()))
  await queue.add('done')
  await broker.waitForQueue('mailers', 'emails', longWait)
  const copy = () => run(broker, 'groups', 'copy-offsets', 'mailers', 'emails', '--execute')
  expect(await copy()).toMatchObject({ code: 2, stderr: expect.stringContaining('it has workers') })
  await worker.stop()
  await queue.add('waits')
  expect(await copy()).toMatchObject({ code: 0, stderr: expect.stringContaining('groups delete mailers') })
  await using renamed = await work(emails(broker), (job) => values.push(job.json()))
  await broker.waitForQueue('emails', 'emails', longWait)
  expect(values).toEqual(['done', 'waits'])
  // A deployment may run the command a second time.
  await renamed.stop()
  expect(await copy()).toMatchObject({ code: 2, stderr: expect.stringContaining('emails has finished later jobs') })
})

test("groups copy-offsets copies a queue's topics one at a time, also if they have unique jobs", async () => {
  await using broker = await startBroker({ topics: ['emails', 'letters'] })
  await using queue = await openQueue(emails(broker))
  const ran = Promise.withResolvers<void>()
  await using worker = await work({ ...mailers(broker), topic: ['emails', 'letters'] }, () => ran.resolve())
  await queue.add('done', { id: 'welcome', unique: { for: '1h' } })
  await ran.promise
  await broker.waitForQueue('mailers', 'emails', longWait)
  await worker.stop()
  await run(broker, 'groups', 'reset-offsets', 'mailers', '--topic', 'letters', '--to', 'beginning', '--execute')
  for (const topic of ['letters', 'emails']) {
    const copied = await run(broker, 'groups', 'copy-offsets', 'mailers', 'senders', '--topic', topic, '--execute')
    expect(copied, topic).toMatchObject({ code: 0 })
  }
})
