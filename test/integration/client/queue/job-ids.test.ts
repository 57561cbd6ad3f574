import { once } from 'node:events'
import { describe, expect, onTestFinished, test } from 'vitest'
import { StateRecords } from '../../../../src/client/jobs/index.ts'
import { connect } from '../../../../src/client.ts'
import { type BrokerOptions, startBroker } from '../../../../src/index.ts'
import { openQueue, type TrackedQueue, work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'
import { aDay, inTime, trackedJobs } from '../../../support/groups/tracked-jobs.ts'
import { callConsole } from '../../../support/http/console.ts'
import { Scraped } from '../../../support/http/scraped.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { inlineCommand } from '../../../support/manual/readme.ts'
import { clientOf } from '../../../support/storage/mirrors.ts'

const hourMs = 3_600_000
const scheduleTopic = (configs: object = {}) => ({
  name: 'jobs.scheduled',
  configs: { 'schedule.target': 'jobs', ...configs },
})

async function setUp(options: BrokerOptions = {}) {
  const broker = await startBroker({ topics: ['jobs'], ...options, clock: 'manual' })
  onTestFinished(() => broker.stop())
  const jobs = trackedJobs({ bootstrapServers: broker.brokers })
  return {
    ...jobs,
    broker,
    command: (line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers),
    metric: async (name: string) => (await Scraped.from(new URL(await broker.console()).host)).sum(name),
    /** The values in the queue, once the scheduler has decided on every job that is due. */
    async queued() {
      await broker.clock.advance(0)
      const records = await broker.records('jobs', { isolationLevel: 'read_committed' })
      return records.map(({ valueText }) => JSON.parse(valueText!))
    },
  }
}

const untilState = (queue: TrackedQueue, id: string, state: string) =>
  until(async () => (await queue.get(id))?.state === state, `job ${id} is ${state}`)

describe('a unique job', () => {
  test('holds its id until the time has passed or the id is forgotten, and duplicates are counted', async () => {
    const { broker, openPlain, queued, metric } = await setUp()
    const queue = await openPlain()
    const add = (value: number) => queue.add(value, { id: 'a', unique: { for: '2h' } }).then(queued)
    expect([await add(1), await add(2)]).toEqual([[1], [1]])
    await broker.clock.advance(2 * hourMs - 1)
    expect(await add(3)).toEqual([1])
    await broker.clock.advance(1)
    expect(await add(4)).toEqual([1, 4])
    await queue.forget('a')
    expect([await add(5), await add(6)]).toEqual([
      [1, 4, 5],
      [1, 4, 5],
    ])
    expect(await metric('rookery_schedule_dropped_duplicates_total')).toBe(3)
    expect(await metric('rookery_schedule_kept_records')).toBe(1)
    expect(await queue.counts()).toMatchObject({ scheduled: 0 })
    await broker.clock.advance(3 * hourMs)
    expect(await metric('rookery_schedule_kept_records')).toBe(0)
  })

  test('is freed by a forget that follows its add at once', async () => {
    const { openPlain, queued } = await setUp()
    const queue = await openPlain()
    void queue.add(1, { id: 'a', unique: aDay })
    await queue.forget('a')
    await queue.add(2, { id: 'a', unique: aDay })
    expect(await queued()).toEqual([1, 2])
  })

  test.each([
    ['started', [1, 2, 3]],
    ['finished', [1, 3]],
  ] as const)('with until: %s, runs the jobs %j', async (moment, expected) => {
    const { broker, openPlain, work, runs, untilRun } = await setUp()
    const queue = await openPlain()
    const add = (value: number) => queue.add(value, { id: 'a', unique: { ...aDay, until: moment } })
    const gate = Promise.withResolvers<void>()
    await work(() => gate.promise)
    await add(1)
    await untilRun(1)
    await add(2)
    await until(async () => (await queue.counts()).scheduled === 0, 'the second job is delivered or dropped')
    gate.resolve()
    await broker.waitForQueue('workers', 'jobs', inTime)
    await add(3)
    await untilRun(3)
    expect(runs).toEqual(expected)
  })

  test('takes no delayed job with it when it is dropped, and replaces that job when it is delivered', async () => {
    const { broker, open, queued } = await setUp()
    const queue = await open()
    const add = (value: number, id: string, delay?: string) =>
      queue.add(value, { id, unique: { for: '1h' }, delay }).then(queued)
    await add(1, 'held')
    await add(2, 'held', '2h')
    await add(3, 'held')
    expect(await queue.get('held')).toMatchObject({ state: 'scheduled' })
    await add(4, 'free', '2h')
    await add(5, 'free')
    await broker.clock.advance(3 * hourMs)
    expect(await queued()).toEqual([1, 5, 2])
  })

  test('runs once if it is due together with a delayed job of its id', async () => {
    const { broker, openPlain, queued, command } = await setUp({
      topics: ['jobs', scheduleTopic({ 'schedule.paused': true })],
    })
    const queue = await openPlain()
    await queue.addMany([
      { value: 1, id: 'a', unique: aDay },
      { value: 2, id: 'a', unique: aDay, delay: 1 },
    ])
    await broker.clock.advance(1)
    await command('configs alter topic jobs.scheduled --delete schedule.paused')
    await until(async () => (await queue.counts()).waiting === 1, 'both jobs are delivered or dropped')
    expect(await queued()).toEqual([1])
  })

  test('does not pass a cancel or a forget that was not awaited', async () => {
    const { broker, open, queued } = await setUp()
    const queue = await open()
    await queue.add(1, { id: 'a', unique: aDay })
    await Promise.all([queue.forget('a'), queue.add(2, { id: 'a', unique: aDay })])
    await Promise.all([queue.cancel('b'), queue.add(3, { id: 'b', delay: '1h' })])
    await broker.clock.advance(hourMs)
    expect(await queued()).toEqual([1, 2, 3])
  })

  test('waits for a transaction that may free its id', async () => {
    const { broker, open, queued } = await setUp()
    const queue = await open()
    await queue.add(1, { id: 'a', unique: aDay })
    await queue.add(2, { id: 'b', unique: aDay })
    await queued()
    await queue.add(3, { id: 'a', unique: aDay, delay: '1m' })
    await using kafka = await connect({ bootstrapServers: broker.brokers })
    await kafka.transaction(async (transaction) => {
      await transaction.send('jobs.scheduled', { key: Buffer.from('\xffhold:a', 'latin1'), value: null })
      // The lookups of other ids go on meanwhile.
      expect(await queue.get('b')).toEqual({ state: 'waiting', attempt: 0 })
    })
    await broker.clock.advance(60_000)
    expect(await queued()).toEqual([1, 2, 3])
  })

  test('passes nothing on to a job that gets its headers, or to a reader of its dead letter', async () => {
    const { broker, open, openPlain, work, untilRun, runs } = await setUp()
    const [queue, plain] = [await open(), await openPlain()]
    await work(
      async (job) => {
        if (job.json() !== 1) return
        const inherited = job.headers.filter(({ key }) => key !== 'job-id').map(({ key, value }) => [key, value])
        await plain.add(2, { headers: Object.fromEntries(inherited) })
        job.reject()
      },
      { deadLetters: true },
    )
    await queue.add(1, { id: 'a', unique: { ...aDay, until: 'finished' } })
    await untilRun(2)
    expect(await queue.get('a')).toMatchObject({ state: 'failed' })
    await work(() => undefined, { topic: 'dlq.workers', group: 'reviewers' })
    await broker.waitForQueue('reviewers', 'dlq.workers', inTime)
    expect(runs).toEqual([1, 2, 1])
    await using kafka = await connect({ bootstrapServers: broker.brokers })
    await expect(kafka.createTopic('dlq.workers.scheduled')).resolves.not.toBe(false)
  })
})

describe('a tracked job', () => {
  test('goes from scheduled to done, and its state expires', async () => {
    const { broker, open, work } = await setUp()
    const queue = await open()
    const { id } = await queue.add({ month: 5 }, { delay: '1h' })
    expect(await queue.get(id)).toEqual({ state: 'scheduled', attempt: 0 })
    await broker.clock.advance(hourMs)
    expect(await queue.get(id)).toEqual({ state: 'waiting', attempt: 0 })
    const gate = Promise.withResolvers<object>()
    await work(() => gate.promise)
    await untilState(queue, id, 'running')
    await expect(queue.wait(id, { timeoutMs: 1 })).rejects.toMatchObject({ code: 'WAIT_TIMEOUT' })
    const waiting = queue.wait(id, inTime)
    gate.resolve({ url: '/5.pdf' })
    expect(await waiting).toEqual({ url: '/5.pdf' })
    await broker.clock.advance(24 * hourMs - 1)
    expect(await queue.get(id)).toEqual({ state: 'done', attempt: 1, result: { url: '/5.pdf' } })
    expect(await queue.cancel(id)).toBe('ended')
    await broker.clock.advance(1)
    expect([await queue.get(id), await queue.cancel(id)]).toEqual([undefined, 'unknown'])
    await expect(queue.wait(id)).rejects.toMatchObject({ code: 'JOB_UNKNOWN' })
  })

  test('keeps any result up to 16 KiB, and is done without one that cannot be kept', async () => {
    const { open, work, errors } = await setUp()
    const queue = await open()
    const kept = [undefined, null, '', 0, false, Buffer.alloc(16_384, 7), 'x'.repeat(16_382)]
    const results = [...kept, 'x'.repeat(16_383), 1n]
    await work((job) => results[job.json()])
    const ids = (await queue.addMany(results.map((_, value) => ({ value })))).map(({ id }) => id)
    expect(await Promise.all(ids.map((id) => queue.wait(id, inTime).catch(({ code }) => code)))).toEqual([
      ...kept,
      'RESULT_OMITTED',
      'RESULT_OMITTED',
    ])
    expect(await queue.get(ids.at(-2)!)).toEqual({
      state: 'done',
      attempt: 1,
      error: expect.stringContaining('16385 bytes'),
    })
    expect(errors).toMatchObject([{ code: 'RESULT_OMITTED' }, { message: expect.stringContaining('BigInt') }])
  })

  test('tells the error of each attempt, and is done after a retry of its dead letter', async () => {
    const { broker, open, work, command } = await setUp()
    const queue = await open()
    await work((job) => (job.offset === 0 ? Promise.reject(new Error(`No mailbox ${job.attempt}`)) : 'sent'), {
      deadLetters: true,
    })
    await queue.add(1, { id: 'a', unique: aDay, attempts: 2, backoff: { initialMs: hourMs } })
    await untilState(queue, 'a', 'scheduled')
    expect(await queue.get('a')).toEqual({ state: 'scheduled', attempt: 1, error: 'No mailbox 1' })
    await broker.clock.advance(hourMs)
    await expect(queue.wait('a')).rejects.toMatchObject({
      code: 'JOB_FAILED',
      message: 'Job a has failed: No mailbox 2',
    })
    await broker.waitForQueue('workers', 'jobs', inTime)
    expect((await command('queues find workers a')).stdout).toMatch(
      /jobs-0@0 +failed +2 +- +- +No mailbox 2\nThe id is held in jobs until/,
    )
    expect(await command('queues retry workers a --execute')).toMatchObject({ code: 0 })
    await untilState(queue, 'a', 'done')
    const found = JSON.parse((await command('queues find workers a --json')).stdout)
    expect(found.jobs).toMatchObject([{ state: 'done', result: 'sent' }])
    expect(await command('queues find workers b')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('has no job b'),
    })
  })

  test('is not hidden by a duplicate that waits to be dropped, and does not run again when it is delivered again', async () => {
    const { broker, open, work, runs, command } = await setUp()
    const queue = await open()
    const worker = await work()
    await queue.add(1, { id: 'a', unique: aDay })
    await queue.wait('a')
    await queue.add(2, { id: 'a', unique: aDay, delay: '1h' })
    expect(await queue.get('a')).toMatchObject({ state: 'done', result: 1 })
    await worker.stop()
    expect(await command('groups reset-offsets workers --to beginning --execute')).toMatchObject({ code: 0 })
    await work()
    await broker.clock.advance(hourMs)
    await broker.waitForQueue('workers', 'jobs', inTime)
    expect(runs).toEqual([1])
    expect((await command('queues describe workers')).stdout).toContain(
      'Duplicates dropped since the last change of leader: 1',
    )
  })

  test('is cancelled while it is delayed, waits, or waits for a retry, and that frees its id', async () => {
    const { broker, open, work, runs, untilRun } = await setUp()
    const queue = await open()
    const ids = ['delayed', 'waiting', 'retrying']
    const worker = await work(() => Promise.reject(new Error('Later')))
    await queue.add('retrying', { id: 'retrying', unique: aDay, backoff: { initialMs: hourMs } })
    await untilState(queue, 'retrying', 'scheduled')
    await worker.stop()
    await queue.add('waiting', { id: 'waiting', unique: aDay })
    await queue.add('delayed', { id: 'delayed', unique: aDay, delay: '1h' })
    for (const id of [...ids, ...ids]) expect(await queue.cancel(id), id).toBe('cancelled')
    for (const id of ids) await expect(queue.wait(id)).rejects.toMatchObject({ code: 'JOB_CANCELLED' })
    await queue.add('again', { id: 'retrying', unique: aDay })
    // The states expire, and the cancellations must not.
    await broker.clock.advance(72 * hourMs)
    await work()
    await untilRun('again')
    await broker.waitForQueue('workers', 'jobs', inTime)
    expect(runs).toEqual(['retrying', 'again'])
  })

  test('is aborted by a cancellation while it runs, and is not retried', async () => {
    const { broker, open, work, runs, errors, untilRun } = await setUp()
    const queue = await open()
    await work((job) => once(job.signal, 'abort').then(() => job.signal.throwIfAborted()), { backoff: false })
    const { id } = await queue.add(1)
    await untilRun(1)
    expect(await queue.cancel(id)).toBe('running')
    await broker.waitForQueue('workers', 'jobs', inTime)
    expect([await queue.get(id), runs, errors]).toEqual([{ state: 'cancelled', attempt: 1 }, [1], []])
  })

  test('that is delayed counts for its id while an earlier job runs, and its cancellation frees the id', async () => {
    const { open, work, untilRun } = await setUp()
    const queue = await open()
    const gate = Promise.withResolvers<void>()
    await work((job) => (job.json() === 1 ? gate.promise : job.json()), { concurrency: 2 })
    const unique = { ...aDay, until: 'finished' } as const
    await queue.add(1, { id: 'a', unique })
    await untilRun(1)
    await queue.add(2, { id: 'a', unique, delay: '1h' })
    expect(await queue.get('a')).toEqual({ state: 'scheduled', attempt: 0 })
    gate.resolve()

    await queue.wait((await queue.add(3, { id: 'b', unique: aDay })).id)
    await queue.add(4, { id: 'b', unique: aDay, delay: '25h' })
    expect(await queue.cancel('b')).toBe('cancelled')
    expect(await queue.wait((await queue.add(5, { id: 'b', unique: aDay })).id)).toBe(5)
  })

  test('does not hide a record to which another producer has copied its headers', async () => {
    const { broker, open, work, untilRun } = await setUp()
    const queue = await open()
    await using kafka = await connect({ bootstrapServers: broker.brokers })
    await work(async (job) => {
      if (job.json() === 1) await kafka.send('jobs', { value: 2, headers: job.headers })
      return job.json()
    })
    const { id } = await queue.add(1)
    await untilRun(2)
    await broker.waitForQueue('workers', 'jobs', inTime)
    expect(await queue.get(id)).toMatchObject({ result: 1 })
  })

  test('is looked up at once after a write to a schedule topic that is gone', async () => {
    const { broker } = await setUp({ topics: ['jobs', scheduleTopic()] })
    const records = new StateRecords(await clientOf(broker), 'jobs', { creates: false })
    expect(await records.lookUp('a', [], 1000)).toMatchObject({ pending: [] })
  })

  test('is tracked only in its group', async () => {
    const { open, work, untilRun } = await setUp()
    const queue = await open()
    await work(undefined, { group: 'audit' })
    const { id } = await queue.add(1)
    await untilRun(1)
    expect(await queue.get(id)).toEqual({ state: 'waiting', attempt: 0 })
  })

  test('reads as cancelled, and frees its id, after a cancellation in the console', async () => {
    const { broker, open, work, queued } = await setUp()
    const queue = await open()
    await (await work(undefined, { from: 'latest' })).stop()
    await queue.add(1, { id: 'waiting', unique: aDay })
    await queue.add(2, { id: 'delayed', delay: '1h' })
    await queued()
    const url = await broker.console()
    for (const id of ['waiting', 'delayed']) {
      const { jobs } = await callConsole(url, 'findJob', { group: 'workers', id })
      await callConsole(url, 'changeJob', { group: 'workers', job: jobs[0]!.name, change: 'cancel' })
      expect(await queue.get(id)).toMatchObject({ state: 'cancelled' })
    }
    await queue.add(3, { id: 'waiting', unique: aDay })
    expect(await queued()).toEqual([1, 3])
  })

  test('a wait ends with its signal, and with its queue', async () => {
    const queue = await (await setUp()).open()
    const { id } = await queue.add(1)
    const controller = new AbortController()
    const waits = Promise.allSettled([queue.wait(id, { signal: controller.signal }), queue.wait(id)])
    controller.abort('The caller has left')
    await queue.close()
    expect(await waits).toMatchObject([{ reason: 'The caller has left' }, { reason: { code: 'QUEUE_CLOSED' } }])
  })
})

test('queues clear finds no failed jobs of a group that has had no worker yet', async () => {
  const { open, command } = await setUp()
  await open()
  expect(await command('queues clear workers failed --topic jobs --execute')).toMatchObject({
    code: 0,
    stdout: 'Cleared 0 failed jobs of jobs\n',
  })
})

test('topics delete-records refuses the unfinished jobs of a queue, and queues clear previews and ends them', async () => {
  const { open, work, queued, command } = await setUp()
  const queue = await open()
  await (await work(undefined, { from: 'latest' })).stop()
  await queue.addMany(['a', 'b'].map((id) => ({ value: id, id, unique: aDay })))
  await queued()
  expect(await command('topics delete-records jobs --before latest --execute')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('rookery queues clear workers waiting'),
  })
  const preview = inlineCommand('rookery queues clear emails waiting').replace('emails', 'workers')
  expect((await command(preview.replace('rookery ', ''))).stdout).toBe('Would clear 2 waiting jobs of jobs\n')
  expect((await command('queues clear workers waiting --execute')).stdout).toBe('Cleared 2 waiting jobs of jobs\n')
  expect(await command('topics delete-records jobs --before latest --execute')).toMatchObject({ code: 0 })
  await queue.add('again', { id: 'a', unique: aDay })
  expect(await queued()).toEqual(['again'])
  expect(await command('topics delete-records jobs --before latest --force --execute')).toMatchObject({ code: 0 })
})

test("a reset forward and a topic's deletion refuse to leave ids held, unless they are forced", async () => {
  const { open, work, queued, command } = await setUp()
  const queue = await open()
  await (await work(undefined, { from: 'latest' })).stop()
  const [reset, deletion] = ['groups reset-offsets workers --to end --execute', 'topics delete jobs --yes']
  await queue.add('a', { id: 'a', unique: aDay }).then(queued)
  for (const line of [reset, deletion])
    expect(await command(line)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/ids held.*queues clear workers/),
    })
  expect(await command(reset.replace('end', 'beginning'))).toMatchObject({ code: 0 })
  await queue.clear('waiting')
  expect(await command(reset)).toMatchObject({ code: 0 })
  await queue.add('b', { id: 'b', unique: aDay }).then(queued)
  expect(await command(`${reset} --force`)).toMatchObject({ code: 0 })
  await queue.add('c', { id: 'c', unique: aDay }).then(queued)
  expect(await command('topics delete jobs jobs.scheduled --yes')).toMatchObject({ code: 0 })
})

describe('a group', () => {
  test('gets no job while it is paused, and the tools say so', async () => {
    const { broker, openPlain, work, runs, untilRun, command } = await setUp()
    const queue = await openPlain()
    await work()
    await queue.pause('workers')
    await queue.add(1)
    await broker.clock.advance(10_000)
    expect([runs, await queue.counts()]).toMatchObject([[], { waiting: 1 }])
    expect((await command('queues list')).stdout).toMatch(/FAILED +PAUSED\nworkers .* yes\n/)
    expect((await command('doctor')).stdout).toContain('Group workers is paused')
    expect((await command('queues resume workers')).stdout).toBe('Resumed workers\n')
    await untilRun(1)
    expect(await command('queues pause wrokers')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('no group wrokers'),
    })
  })

  test('keeps to its limit of running jobs over all workers, until the limit is removed', async () => {
    const { openPlain, work, runs } = await setUp()
    const queue = await openPlain()
    await queue.setLimits('workers', { running: 3 })
    const gates: (() => void)[] = []
    for (const _ of [1, 2]) await work(() => new Promise<void>((resolve) => gates.push(resolve)), { concurrency: 5 })
    await queue.addMany(Array.from({ length: 10 }, (_, value) => ({ value })))
    for (const count of [3, 4, 5]) {
      await until(() => runs.length >= count, `${count} jobs have begun`)
      expect(await queue.counts()).toMatchObject({ running: 3, waiting: 10 - count })
      gates.shift()!()
    }
    await queue.setLimits('workers', { running: null })
    await until(() => runs.length === 10, 'all jobs have begun')
    for (const open of gates) open()
  })

  test('keeps to its rate by the manual clock', async () => {
    const { broker, openPlain, work, runs, untilRun } = await setUp()
    const queue = await openPlain()
    await queue.setLimits('workers', { rate: 1 / 3600 })
    await work()
    await queue.addMany([1, 2, 3, 4, 5].map((value) => ({ value })))
    await untilRun(1)
    await broker.clock.advance(2.5 * hourMs)
    expect(runs).toEqual([1, 2, 3])
  })

  test('with several partitions needs perPartition, and the doctor notices further ones', async () => {
    const { openPlain, work, command } = await setUp({ topics: ['jobs:2'] })
    const queue = await openPlain()
    await work()
    await expect(queue.setLimits('workers', { rate: 5 })).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: expect.stringMatching(/has 2 partitions in jobs.*perPartition: true/),
    })
    await queue.setLimits('workers', { rate: 5, running: 2, perPartition: true })
    expect((await command('queues describe workers')).stdout).toContain('each partition: 5 jobs a second, 2 running')
    expect((await command('doctor')).stdout).not.toContain('has limits')
    expect(await command('topics alter jobs --partitions 3')).toMatchObject({ code: 0 })
    expect((await command('doctor')).stdout).toContain('chosen for 2 partitions, but they apply to each of its 3')
  })
})

describe('an error names the cause and the remedy', () => {
  test('for a wrong option', async () => {
    const { broker, open, openPlain } = await setUp()
    const [tracked, plain] = [await open(), await openPlain()]
    const target = { bootstrapServers: broker.brokers, topic: 'jobs' }
    const calls: [() => Promise<unknown>, string][] = [
      [() => plain.add(1, { unique: aDay }), 'unique requires an id'],
      [
        () => plain.add(1, { id: 'a', unique: true as never }),
        "unique must be an object such as { for: '24h' }, got true",
      ],
      [() => plain.add(1, { id: 'a', unique: {} as never }), 'unique.for must be milliseconds above 0'],
      [() => plain.add(1, { id: 'a', unique: { ...aDay, until: 'done' as never } }), "'started' or 'finished'"],
      [() => plain.add(1, { id: 'a', unique: aDay, repeat: '* * * * *' }), 'unique cannot be set with repeat'],
      [() => plain.add(1, { id: 'é'.repeat(1001), unique: aDay }), 'at most 2000 bytes'],
      [() => tracked.add(1, { id: 'a' }), 'id requires unique, delay or at in a tracked queue'],
      [() => (plain as never as TrackedQueue).get('a'), "Pass track: { for: '24h' } to openQueue"],
      [() => tracked.wait('a', 5 as never), 'an object such as { timeoutMs }, got 5'],
      [
        () => openQueue({ ...target, track: { for: '1 day' } as never }),
        "track.for must be milliseconds above 0, or a duration such as '24h', got '1 day'",
      ],
      [() => plain.pause(''), 'group must be the id of a share group'],
      [() => plain.setLimits('workers', { rate: 0 }), 'or null to remove the limit, got 0'],
      [() => plain.setLimits('workers', { concurrency: 1 } as never), 'did you mean running?'],
      [() => plain.setLimits('workers', {}), 'setLimits needs rate or running'],
    ]
    for (const [call, text] of calls) {
      await expect(call()).rejects.toMatchObject({ code: 'CONFIG_INVALID', message: expect.stringContaining(text) })
    }
  })

  test('for a full table of state records, which still lets accepted and plain jobs finish', async () => {
    const { broker, open, openPlain, work, queued } = await setUp({
      topics: ['jobs', scheduleTopic({ 'schedule.max.kept': 2 })],
    })
    const [queue, plain] = [await open(), await openPlain()]
    const ids = ['a', 'b', 'c']
    await queue.addMany(ids.map((id) => ({ value: id, id, unique: { ...aDay, until: 'finished' }, delay: 1 })))
    await broker.clock.advance(1)
    await queued()
    const [refused, accepted] = await Promise.allSettled([queue.add(2), plain.add(3, { delay: 0 })])
    expect([refused, accepted]).toMatchObject([
      { reason: { code: 'POLICY_VIOLATION', message: expect.stringMatching(/schedule.max.kept=2. Raise it, or/) } },
      { status: 'fulfilled' },
    ])
    const foreign = broker.produce('jobs.scheduled', { key: 'k', value: '', headers: { 'keep-for': '1h' } })
    await expect(foreign).rejects.toThrow('no room for state records')
    await work()
    expect(await Promise.all(ids.map((id) => queue.wait(id, inTime)))).toEqual(ids)
    await broker.clock.advance(25 * hourMs)
    expect(await queue.wait((await queue.add(4)).id, inTime)).toBe(4)
  })

  test("for a job that the queue's topic refuses, at once or when it is due", async () => {
    const { broker, open, command } = await setUp({
      topics: [{ name: 'jobs', configs: { 'max.message.bytes': 10_000 } }],
    })
    const queue = await open()
    await command('configs alter topic jobs.scheduled --set max.message.bytes=20000')
    await expect(queue.add('x'.repeat(10_000))).rejects.toThrow(
      'larger than max.message.bytes=10000 of the target jobs',
    )
    const { id } = await queue.add('x'.repeat(5000), { delay: '1h' })
    await command('configs alter topic jobs --set max.message.bytes=2000')
    await broker.clock.advance(hourMs)
    expect(await queue.get(id)).toMatchObject({ state: 'waiting', error: expect.stringContaining('refuses the job') })
  })

  test('for a schedule topic with several partitions, in the client and in the broker', async () => {
    const { broker, open } = await setUp({ topics: ['jobs', { ...scheduleTopic(), partitions: 2 }] })
    const text = 'need a schedule topic with one partition, and jobs.scheduled has 2'
    await expect(open()).rejects.toThrow(text)
    await using kafka = await connect({ bootstrapServers: broker.brokers })
    await expect(kafka.send('jobs.scheduled', { key: 'a', value: 1, headers: { 'keep-for': '1h' } })).rejects.toThrow(
      text,
    )
  })

  test('for a worker that starts before its topic exists', async () => {
    await using broker = await startBroker()
    const options = { bootstrapServers: broker.brokers, topic: 'jobs', group: 'workers' }
    await expect(work(options, () => {})).rejects.toMatchObject({
      code: 'TOPIC_UNKNOWN',
      message: expect.stringMatching(/topics\. If this worker may start before its producers, pass createTopic: true$/),
    })
    const jobs = trackedJobs({ bootstrapServers: broker.brokers })
    await jobs.work(undefined, { createTopic: true })
    await (await jobs.openPlain()).add(1, { delay: -5 })
    await jobs.untilRun(1)
  })
})

test('keep-for is an ordinary header of a record with a due time, and a state record is never delivered', async () => {
  const { broker, metric } = await setUp({ topics: ['jobs', scheduleTopic()] })
  await broker.produce('jobs.scheduled', [
    { key: 'a', value: 'job', headers: { 'keep-for': 'ever', 'deliver-after': '1h' } },
    { key: 'b', value: 'kept', headers: { 'keep-for': '2h' } },
  ])
  await expect(
    broker.produce('jobs.scheduled', { key: 'c', value: '', headers: { 'keep-for': 'ever' } }),
  ).rejects.toThrow('keep-for=ever: expected')
  await broker.clock.advance(hourMs)
  expect([await metric('rookery_schedule_kept_records'), await metric('rookery_schedule_pending_records')]).toEqual([
    1, 0,
  ])
  await broker.clock.advance(2 * hourMs)
  expect((await broker.records('jobs')).map((record) => [record.valueText, record.header('keep-for')])).toEqual([
    ['job', 'ever'],
  ])
  expect((await broker.records('jobs.scheduled')).at(-1)).toMatchObject({ keyText: 'b', value: null })
})
