import { expect, test } from 'vitest'
import { startBroker } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'

const dayMs = 86_400_000
const longWait = { timeoutMs: 60_000 }

/** Three jobs wait in `jobs` for a group whose worker has stopped. No group reads `other`. */
async function setUp(isTiered: boolean, hasRead = true) {
  const configs = { 'retention.ms': dayMs, 'remote.storage.enable': isTiered }
  const broker = await startBroker({
    topics: ['jobs', 'other'].map((name) => ({ name, configs })),
    clock: 'manual',
    tieredStorage: isTiered ? 'memory' : undefined,
    config: { 'log.retention.check.interval.ms': dayMs / 4, 'log.retention.share.extension.ms': 3 * dayMs },
  })
  const target = { bootstrapServers: broker.brokers, topic: 'jobs' }
  const runAll = async () => {
    const values: number[] = []
    await using _worker = await work({ ...target, group: 'workers' }, (job) => values.push(job.json()))
    await broker.waitForConsumers('workers', longWait)
    await broker.waitForQueue('workers', 'jobs', longWait)
    return values
  }
  // A worker that stops at once has not chosen a start offset.
  await (hasRead ? runAll() : (await work({ ...target, group: 'workers' }, () => undefined)).stop())
  await using queue = await openQueue(target)
  await queue.addMany([1, 2, 3].map((value) => ({ value })))
  await broker.produce('other', { value: 'x' })
  if (isTiered) await broker.tier('jobs', longWait)
  const untilExpired = (topic: string) =>
    until(async () => {
      await broker.clock.advance(60_000)
      return (await broker.records(topic)).length === 0
    }, `${topic} has expired`)
  return { broker, target, runAll, untilExpired, [Symbol.asyncDispose]: () => broker.stop() }
}

test.for([false, true])('jobs outlive retention.ms until they are finished (tiered: %s)', async (isTiered) => {
  await using site = await setUp(isTiered, isTiered)
  await site.broker.clock.advance(2 * dayMs)
  await site.untilExpired('other')
  await site.broker.clock.advance(dayMs / 2)
  expect(await site.runAll()).toEqual([1, 2, 3])
  await site.broker.clock.advance(dayMs / 2)
  await site.untilExpired('jobs')
})

test('a queue that has never had a worker keeps its jobs for the extension, and no longer', async () => {
  const topics = ['early', 'late', 'other'].map((name) => ({ name, configs: { 'retention.ms': dayMs } }))
  const config = { 'log.retention.check.interval.ms': dayMs / 4, 'log.retention.share.extension.ms': 3 * dayMs }
  await using broker = await startBroker({ topics, clock: 'manual', config })
  const untilExpired = (topic: string) =>
    until(async () => {
      await broker.clock.advance(60_000)
      return (await broker.records(topic)).length === 0
    }, `${topic} has expired`)
  for (const topic of ['early', 'late']) {
    await using queue = await openQueue({ bootstrapServers: broker.brokers, topic })
    await queue.add('mail')
  }
  await broker.produce('other', { value: 'x' })
  await broker.clock.advance(2 * dayMs)
  await untilExpired('other')
  const values: string[] = []
  const options = { bootstrapServers: broker.brokers, topic: 'early', group: 'workers' }
  await using _worker = await work(options, (job) => values.push(job.json()))
  await until(() => values.length === 1, 'the job has run')
  expect(await broker.records('late')).toHaveLength(1)
  await broker.clock.advance(3 * dayMs)
  await untilExpired('late')
})

test('jobs that outlast the extension too are counted as skipped', async () => {
  await using site = await setUp(false)
  await site.broker.clock.advance(5 * dayMs)
  await site.untilExpired('jobs')
  expect(await site.runAll()).toEqual([])
  const metrics = async () => await (await fetch(new URL('/metrics', await site.broker.console()))).text()
  const line = 'rookery_sharegroup_jobs_skipped_total{sharegroup="workers",topic="jobs"} 3'
  await until(async () => (await metrics()).includes(line), 'the metric counts them')
})

test('the jobs of a paused group outlast the extension, which begins again when it is resumed', async () => {
  await using site = await setUp(false)
  await using queue = await openQueue(site.target)
  await queue.pause('workers')
  await site.broker.clock.advance(10 * dayMs)
  await queue.resume('workers')
  await site.broker.clock.advance(2 * dayMs)
  expect(await site.broker.records('jobs')).toHaveLength(3)
  await site.broker.clock.advance(2 * dayMs)
  await site.untilExpired('jobs')
})

test('a group with a worker keeps its jobs, although another group is abandoned', async () => {
  await using site = await setUp(false)
  let attempts = 0
  await using _worker = await work({ ...site.target, group: 'patient', from: 'earliest' }, (job) => {
    if (job.json() === 3 && attempts++ === 0) job.retryAfter(10 * dayMs)
  })
  await site.broker.clock.advance(11 * dayMs, longWait)
  expect(attempts).toBe(2)
})

test('a cancellation lasts through a long pause, and goes once its job is deleted', async () => {
  await using site = await setUp(false)
  const { broker, target } = site
  await using queue = await openQueue({ ...target, track: { group: 'workers', for: '1h' } })
  await queue.pause('workers')
  const { id } = await queue.add(4)
  await broker.waitForRecords('jobs', 4)
  expect(await queue.cancel(id)).toBe('cancelled')
  await broker.clock.advance(25 * dayMs, longWait)
  await queue.resume('workers')
  expect(await site.runAll()).toEqual([1, 2, 3])
  await site.untilExpired('jobs')
  await broker.clock.advance(2 * dayMs, longWait)
  const records = await broker.records('jobs.scheduled')
  expect(records.findLast(({ key }) => key?.includes('cancel:'))?.value ?? null).toBeNull()
})
