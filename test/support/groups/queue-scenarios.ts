import { setTimeout as delay } from 'node:timers/promises'
import { CompressionTypes } from 'kafkajs'
import { type TestContext, test } from 'vitest'
import { apis } from '../../../src/foundation/protocol/index.ts'
import type { Job, JobHandler, openQueue, Worker, WorkOptions, work } from '../../../src/queue.ts'
import { until } from '../condition.ts'
import { jobValues, QueueAdmin } from './queues.ts'

export interface QueueTarget {
  /** Of a broker with `queueBrokerConfig`. */
  readonly bootstrapServers: string
  readonly work: typeof work
  readonly openQueue: typeof openQueue
}

/** The behaviour of a worker that is the same on Rookery and on Kafka. The tests run side by side. */
export function queueScenarios(target: () => QueueTarget): void {
  let count = 0

  /** A topic and a group of one name, and workers that stop with the test. */
  async function setUp({ onTestFinished }: TestContext, partitions = 1) {
    const { bootstrapServers, work } = target()
    const name = `scenario-${count++}`
    const admin = await QueueAdmin.connect(bootstrapServers)
    const workers: Worker[] = []
    onTestFinished(async () => {
      await Promise.all(workers.map((worker) => worker.stop({ timeoutMs: 0 })))
      await admin[Symbol.asyncDispose]()
    })
    await admin.createTopic(name, partitions)
    const errors: unknown[] = []
    const start = async (handler: JobHandler, options: Partial<WorkOptions> = {}) => {
      const onError = (error: unknown) => errors.push(error)
      const worker = await work(
        { bootstrapServers, topic: name, group: name, from: 'earliest', onError, ...options },
        handler,
      )
      workers.push(worker)
      return worker
    }
    return { admin, name, errors, start }
  }

  test.concurrent('a job that outlasts its lock duration keeps the lock', async (context) => {
    const { admin, name, errors, start } = await setUp(context)
    const lockMs = 6000
    await admin.configureGroup(name, { 'share.record.lock.duration.ms': lockMs })
    await admin.produce(name, ['slow'])
    const counts: number[] = []
    await start((job) => counts.push(job.deliveryCount) && delay(lockMs * 1.3), { concurrency: 2 })
    await until(() => counts.length > 0, 'the job runs')
    await admin.untilWorkedOff(name)
    context.expect({ counts, errors }).toEqual({ counts: [1], errors: [] })
  })

  test.concurrent('a job has the key, value, headers and position of its record', async (context) => {
    const { admin, name, start } = await setUp(context)
    const producer = admin.producer()
    await producer.connect()
    const timestamp = Date.now()
    const message = { key: 'anna', value: '{"id":7}', headers: { trace: 'abc' }, timestamp: String(timestamp) }
    await producer.send({ topic: name, messages: [message, { value: null }], compression: CompressionTypes.GZIP })
    await producer.disconnect()
    const jobs: Job[] = []
    await start((job) => jobs.push(job))
    await until(() => jobs.length === 2, 'both jobs have run')
    context.expect(jobs).toMatchObject([
      { topic: name, partition: 0, offset: 0, timestamp, keyText: 'anna', valueText: '{"id":7}', deliveryCount: 1 },
      { offset: 1, key: null, value: null, valueText: null, headers: [] },
    ])
    context.expect([jobs[0]!.json(), jobs[0]!.header('trace')]).toEqual([{ id: 7 }, 'abc'])
    context.expect(() => jobs[0]!.reject()).toThrow('Is an await missing?')
  })

  test.concurrent('two workers run each job once, and leave the group when they stop', async (context) => {
    const { admin, name, errors, start } = await setUp(context, 3)
    await admin.produce(name, jobValues(300))
    const done: string[] = []
    const workers = await Promise.all([1, 2].map(() => start((job) => done.push(job.valueText!), { concurrency: 8 })))
    await until(() => done.length >= 300, 'all jobs have run')
    await admin.untilWorkedOff(name)
    await Promise.all(workers.map((worker) => worker.stop()))
    context.expect(done.sort()).toEqual(jobValues(300).sort())
    context.expect(errors).toEqual([])
    context.expect(await admin.memberCount(name)).toBe(0)
  })

  test.concurrent('by default an early job runs, a failed one can be retried, and a renamed group must choose', async (context) => {
    const { admin, name, start } = await setUp(context)
    await using queue = await target().openQueue({ bootstrapServers: target().bootstrapServers, topic: name })
    await queue.add('early')
    const jobs: Job[] = []
    await start((job) => jobs.push(job) === 1 && job.reject('Down'), { from: undefined, group: undefined })
    await until(async () => (await queue.counts()).failed === 1, 'the job has failed')
    await admin.untilWorkedOff(name)
    context
      .expect(await queue.retry((await queue.list('failed')).jobs))
      .toEqual({ retried: [`${name}-0@0`], failures: [] })
    await until(() => jobs.length === 2, 'the job has run again')
    const renamed = start(() => undefined, { from: undefined, group: `${name}-renamed` })
    await context.expect(renamed).rejects.toMatchObject({ code: 'FROM_REQUIRED' })
  })

  test.concurrent('a worker acquires no more jobs than its concurrency', async (context) => {
    const { admin, name, start } = await setUp(context)
    await admin.produce(name, jobValues(10))
    const held: string[] = []
    const gate = Promise.withResolvers<void>()
    await start((job) => held.push(job.valueText!) && gate.promise, { concurrency: 3 })
    await until(() => held.length >= 3, 'the first worker is busy')
    const others: [string | null, number][] = []
    await start((job) => others.push([job.valueText, job.deliveryCount]))
    await until(() => others.length >= 7, 'the second worker has run the other jobs')
    context.expect(held).toEqual(jobValues(3))
    context.expect(others).toEqual(jobValues(7, 3).map((value) => [value, 1]))
    gate.resolve()
    await admin.untilWorkedOff(name)
  })

  test.concurrent('an exception releases a job up to the delivery limit, and reject() ends it at once', async (context) => {
    const { admin, name, errors, start } = await setUp(context)
    await admin.configureGroup(name, { 'share.delivery.count.limit': 3 })
    await admin.produce(name, ['fails once', 'fails always', 'rejected', 'rejected and fails'])
    const deliveries: string[] = []
    const handler: JobHandler = ({ valueText, deliveryCount, reject }) => {
      deliveries.push(`${valueText} ${deliveryCount}`)
      if (valueText!.startsWith('rejected')) reject()
      if (valueText === 'fails once' ? deliveryCount === 1 : valueText !== 'rejected') throw new Error(valueText!)
    }
    await start(handler, { concurrency: 4 })
    await until(() => deliveries.length >= 7, 'all deliveries have run')
    await admin.untilWorkedOff(name)
    context
      .expect(deliveries.sort().join())
      .toBe('fails always 1,fails always 2,fails always 3,fails once 1,fails once 2,rejected 1,rejected and fails 1')
    context.expect(errors).toHaveLength(5)
  })

  test.concurrent('a job is aborted when its lock expires in a group without renewals', async (context) => {
    const { admin, name, start } = await setUp(context)
    await admin.configureGroup(name, { 'share.record.lock.duration.ms': 2000, 'share.renew.acknowledge.enable': false })
    await admin.produce(name, ['slow'])
    const jobs: Job[] = []
    await start((job) => jobs.push(job) === 1 && until(() => job.signal.aborted, 'the job is aborted'))
    await until(() => jobs.length >= 2, 'the job is delivered again')
    await admin.untilWorkedOff(name)
    context.expect(jobs[0]!.signal.reason.code).toBe('LOCK_LOST')
    context.expect(jobs[0]!.signal.reason.message).toContain('share.renew.acknowledge.enable')
    context.expect(jobs[1]!.deliveryCount).toBe(2)
  })

  test.concurrent('stop() waits for a running job, accepts it and starts no other', async (context) => {
    const { admin, name, start } = await setUp(context)
    await admin.produce(name, jobValues(3))
    const first: string[] = []
    const gate = Promise.withResolvers<void>()
    const worker = await start((job) => first.push(job.valueText!) && gate.promise)
    await until(() => first.length === 1, 'the job runs')
    const stopped = worker.stop()
    context.expect(await admin.memberCount(name)).toBe(1)
    gate.resolve()
    await stopped
    const second: string[] = []
    await start((job) => second.push(`${job.valueText} ${job.deliveryCount}`))
    await until(() => second.length >= 2, 'the other jobs have run')
    context.expect([first, second]).toEqual([['job-0'], ['job-1 1', 'job-2 1']])
  })

  test.concurrent('stop() aborts a job at its timeout, and the job goes to the next worker', async (context) => {
    const { admin, name, start } = await setUp(context)
    await admin.produce(name, ['hangs'])
    const jobs: Job[] = []
    const worker = await start((job) => new Promise(() => jobs.push(job)))
    await until(() => jobs.length === 1, 'the job runs')
    await worker.stop({ timeoutMs: 10 })
    context.expect(jobs[0]!.signal.reason.message).toContain('its timeout of 10 ms has passed')
    await start((job) => jobs.push(job))
    await until(() => jobs.length === 2, 'the job is delivered again')
  })

  test.concurrent.for([
    ['read_uncommitted', ['a', 'aborted', 'b']],
    ['read_committed', ['a', 'b']],
  ] as const)('transaction markers do not hold up a %s group', async ([level, expected], context) => {
    const { admin, name, start } = await setUp(context)
    await admin.configureGroup(name, { 'share.isolation.level': level })
    const producer = admin.producer(name)
    await producer.connect()
    for (const value of ['a', 'aborted', 'b']) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: name, messages: [{ value }] })
      await (value === 'aborted' ? transaction.abort() : transaction.commit())
    }
    await producer.disconnect()
    const values: string[] = []
    await start((job) => values.push(job.valueText!))
    await until(() => values.includes('b'), 'the last job has run')
    await admin.untilWorkedOff(name)
    context.expect(values).toEqual(expected)
  })

  test.concurrent('a new group that starts at the end gets the jobs that are added right after work()', async (context) => {
    const { admin, name, errors, start } = await setUp(context, 3)
    await using queue = await target().openQueue({ bootstrapServers: target().bootstrapServers, topic: name })
    await queue.add('too early')
    const jobs: Job[] = []
    await start((job) => jobs.push(job), { from: 'latest' })
    const added = await queue.addMany(jobValues(6).map((value) => ({ value })))
    await until(() => jobs.length >= 6, 'all jobs have run')
    await admin.untilWorkedOff(name)
    const byValue = jobs.toSorted((left, right) => left.json().localeCompare(right.json()))
    context
      .expect(byValue.map((job) => [job.json(), job.id]))
      .toEqual(added.map(({ id }, index) => [`job-${index}`, id]))
    context.expect(jobs.map(({ partition }) => partition).sort()).toEqual([0, 0, 1, 1, 2, 2])
    context.expect(errors).toEqual([])
  })

  test.concurrent("deadLetters writes one letter with the error's text and the job's headers", async (context) => {
    const { admin, name, start } = await setUp(context)
    await admin.configureGroup(name, { 'share.delivery.count.limit': 2 })
    await using queue = await target().openQueue({ bootstrapServers: target().bootstrapServers, topic: name })
    await queue.add('fails', { key: 'anna', headers: { trace: 'abc' }, id: 'first' })
    await queue.add('rejected', { id: 'second' })
    const handler: JobHandler = (job) =>
      job.id === 'first' ? Promise.reject(new Error('No printer')) : job.reject('No such user')
    await start(handler, { deadLetters: true })
    const letters: Job[] = []
    await start((job) => letters.push(job), { topic: `dlq.${name}`, group: `${name}-letters` })
    await until(() => letters.length >= 2, 'both letters are written')
    await admin.untilWorkedOff(name)
    await admin.untilWorkedOff(`${name}-letters`)
    const fields = ['topic', 'offset', 'group', 'delivery.count', 'message'].map((field) => `__dlq.errors.${field}`)
    const shown = letters.map((job) => [job.id, job.keyText, job.json(), ...['trace', ...fields].map(job.header)])
    context.expect(shown.sort()).toEqual([
      ['first', 'anna', 'fails', 'abc', name, '0', name, '2', 'No printer'],
      ['second', null, 'rejected', undefined, name, '1', name, '1', 'No such user'],
    ])
  })

  test.concurrent('the id of a consumer group is refused with advice', async (context) => {
    const { admin, name, start } = await setUp(context)
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: null }] }]
    const commit = async () => {
      const response = await (await admin.cluster.coordinatorOf(name)).call(apis.OffsetCommit, {
        groupId: name,
        memberId: '',
        topics,
      })
      return response.topics[0]!.partitions[0]!.errorCode === 0
    }
    await until(commit, 'the consumer group has an offset', undefined, 100)
    const error = await start(() => undefined).catch((thrown) => thrown)
    context.expect(error.code).toBe('GROUP_ID_NOT_FOUND')
    context.expect(error.message).toContain('Choose another id')
  })
}
