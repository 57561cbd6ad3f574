import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { startBroker } from '../../../src/index.ts'
import { type JobHandler, openQueue, type WorkOptions, work } from '../../../src/queue.ts'
import { until } from '../../support/condition.ts'
import { slowProcessor } from '../../support/slow-processor.ts'

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000]
const longWait = { timeoutMs: 60_000 }
const startAt = Date.parse('2027-01-04T00:00Z')

async function startSite(storage = 'memory') {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const stack = new AsyncDisposableStack()
  const broker = stack.use(
    await startBroker({ topics: [{ name: 'mail', partitions: 2 }], clock: { startAt }, storage }),
  )
  const target = { bootstrapServers: broker.brokers, topic: 'mail' }
  return {
    broker,
    queue: stack.use(await openQueue(target)),
    async work(options: Partial<WorkOptions>, handler: JobHandler) {
      const worker = await work({ ...target, group: 'mailers', from: 'earliest', onError() {}, ...options }, handler)
      stack.defer(() => worker.stop({ timeoutMs: 0 }))
    },
    warnings: () =>
      warn.mock.calls.map(([message]) => String(message)).filter((each) => each.includes('clock.advance')),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  }
}

describe.for([
  ['a fast processor', 1],
  ['a processor that is 5 times slower', 5],
] as const)('on %s', ([, factor]) => {
  const runAll = async (storage: string) => {
    await using site = await startSite(storage)
    const { broker, queue } = site
    using _slow = slowProcessor(factor)
    const runs: string[] = []
    await site.work({ concurrency: 10, deadLetters: true }, async (job) => {
      await sleep(20)
      runs.push(`${new Date(broker.clock.now()).toISOString().slice(11, 16)} ${job.json()}`)
      if (job.json() === 'delayed') await queue.add('follow-up', { delay: '10m' })
      if (job.json() === 'failing' || (job.json() === 'flaky' && job.attempt === 1)) throw new Error('No connection')
    })
    // The random part of these backoffs stays within one minute.
    const backoff = { initialMs: minuteMs, maxMs: minuteMs }
    await queue.addMany([
      { value: 'delayed', delay: '1h' },
      { value: 'repeated', id: 'report', repeat: '30 */8 * * *' },
      { value: 'flaky', delay: 2 * hourMs + 59_999, backoff },
      { value: 'failing', delay: 3 * hourMs + 59_999, attempts: 3, backoff },
    ])
    await broker.clock.advance(dayMs, longWait)
    expect(runs).toEqual([
      '00:30 repeated',
      '01:00 delayed',
      '01:10 follow-up',
      '02:00 flaky',
      '02:01 flaky',
      '03:00 failing',
      '03:01 failing',
      '03:02 failing',
      '08:30 repeated',
      '16:30 repeated',
    ])
    expect(await broker.waitForQueue('mailers', 'mail', { timeoutMs: 60_000 })).toMatchObject({ done: 6, failed: 1 })
    expect(site.warnings()).toEqual([])
  }
  test('one jump runs each delayed, repeated and retried job at its time', () => runAll('memory'))
  test('one jump does so with data on disk too', { tags: 'long' }, () => runAll('temporary'))

  const retryAll = async (jobCount: number) => {
    await using site = await startSite()
    using _slow = slowProcessor(factor)
    let runCount = 0
    await site.work({ concurrency: 50, attempts: 5, backoff: { initialMs: 10_000 } }, async () => {
      await sleep(1)
      runCount++
      throw new Error('The mail server is down')
    })
    await site.queue.addMany(Array.from({ length: jobCount }, (_, value) => ({ value })))
    await site.broker.clock.advance(dayMs, longWait)
    expect([runCount, site.warnings()]).toEqual([5 * jobCount, []])
  }
  test('one jump runs all attempts of 50 jobs', () => retryAll(50))
  test('one jump runs all attempts of 3,000 jobs', { tags: 'long' }, () => retryAll(3000))
})

async function expectHourly(handlerMs: number) {
  await using site = await startSite()
  const hours: number[] = []
  await site.work({}, () => sleep(handlerMs).then(() => hours.push((site.broker.clock.now() - startAt) / hourMs)))
  await site.queue.add('tick', { id: 'tick', repeat: '0 * * * *' })
  await site.broker.clock.advance(dayMs, longWait)
  expect([hours, site.warnings()]).toEqual([Array.from({ length: 24 }, (_, index) => index + 1), []])
}

test.for([0, 150])('hourly jobs run at their hours with a handler of %i ms, the last one too', expectHourly)
test('hourly jobs do so with a handler of 3 s too', { tags: 'long', timeout: 300_000 }, () => expectHourly(3000))

test('a jump rejects beside a handler that hangs, and lets its lock expire only on request', async () => {
  await using site = await startSite()
  const { clock } = site.broker
  const runs: number[] = []
  await site.work({ concurrency: 5 }, async ({ deliveryCount }) => {
    if (runs.push(deliveryCount) === 1) await new Promise(() => undefined)
  })
  await site.queue.add('hanging')
  await until(() => runs.length === 1, 'the job has begun')
  await expect(clock.advance(dayMs, { timeoutMs: 50 })).rejects.toThrow(/Group mailers is still running mail-\d@0/)
  expect([clock.now(), runs]).toEqual([startAt, [1]])
  await clock.advance(dayMs, { waitForJobs: false })
  await site.broker.waitForQueue('mailers', 'mail', longWait)
  expect(runs).toEqual([1, 2])
})

test('a handler that advances the clock does not wait for its own job, and keeps its lock', async () => {
  await using site = await startSite()
  const values: number[] = []
  await site.work({}, (job) => site.broker.clock.advance(hourMs).then(() => values.push(job.json())))
  await site.queue.addMany([1, 2, 3].map((value) => ({ value })))
  await site.broker.waitForQueue('mailers', 'mail', longWait)
  expect([values.sort(), site.broker.clock.now(), site.warnings()]).toEqual([[1, 2, 3], startAt + 3 * hourMs, []])
})

test('a jump ends beside a job that always adds another at once, and none runs twice', async () => {
  await using site = await startSite()
  const values: number[] = []
  await site.work({}, (job) => site.queue.add(values.push(job.json())))
  await site.queue.add(0)
  await site.broker.clock.advance(hourMs, longWait)
  expect(site.warnings()).toEqual([expect.stringContaining('followed each other over 100 times')])
  expect(values).toEqual(values.map((_, index) => index))
})

test('a record does not expire early because the clock is ahead of its client', async () => {
  await using broker = await startBroker({ topics: ['mail'], clock: { startAt: Date.now() + 1000 * dayMs } })
  await using queue = await openQueue({ bootstrapServers: broker.brokers, topic: 'mail' })
  await queue.add('invoice')
  // A queue without a group holds its jobs for 30 days beyond the retention.
  await broker.clock.advance(36 * dayMs)
  expect(await broker.records('mail')).toHaveLength(1)
  await broker.clock.advance(2 * dayMs)
  expect(await broker.records('mail')).toHaveLength(0)
})

test('a job for each minute runs 1,440 times in a jump of a day', { tags: 'long' }, async () => {
  await using site = await startSite()
  let runCount = 0
  await site.work({}, () => void runCount++)
  await site.queue.add('tick', { id: 'tick', repeat: '* * * * *' })
  await site.broker.clock.advance(dayMs + 1, longWait)
  expect([runCount, site.warnings()]).toEqual([1440, []])
})

// About 20,000 jobs run before the worker's requests are held.
test('a jump ends beside a job that always adds another, and says so', { tags: 'long', timeout: 300_000 }, async () => {
  await using site = await startSite()
  await site.work({}, () => site.queue.add('again', { delay: '1s' }))
  await site.queue.add('first')
  await site.broker.clock.advance(8 * dayMs, longWait)
  expect(site.warnings()).toEqual([expect.stringContaining('over 2000 jobs were added during this call')])
})

test('a jump ends beside a producer that never pauses, and no job runs twice', { tags: 'long' }, async () => {
  await using site = await startSite()
  const values: number[] = []
  await site.work({ concurrency: 10 }, (job) => sleep(5, values.push(job.json())))
  let [addedCount, isAdding] = [0, true]
  const adding = (async () => {
    while (isAdding) await site.queue.add(addedCount++)
  })()
  await site.broker.clock.advance(6 * dayMs, longWait)
  isAdding = false
  await adding
  await site.broker.waitForQueue('mailers', 'mail', { timeoutMs: 60_000 })
  expect([values.length, new Set(values).size]).toEqual([addedCount, addedCount])
})

test('a weekly job runs each week of a jump that outlasts the sessions and the retention', {
  tags: 'long',
}, async () => {
  await using site = await startSite()
  let runCount = 0
  for (let worker = 0; worker < 2; worker++) await site.work({}, () => sleep(20).then(() => runCount++))
  await site.queue.add('report', { id: 'report', repeat: '0 9 * * 1' })
  await site.broker.clock.advance(70 * dayMs, longWait)
  expect([runCount, site.warnings()]).toEqual([10, []])
})
