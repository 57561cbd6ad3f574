import { expect, test } from 'vitest'
import {
  alterConfigs,
  describeGroup,
  earliest,
  groupSettingsOf,
  latest,
  listOffsets,
} from '../../../../src/client/engine/index.ts'
import type { JobHandler, WorkOptions } from '../../../../src/client/queue/index.ts'
import { sleep } from '../../simulator/node/world.ts'
import { setUp } from './stage.ts'

// `rookery/queue` in virtual time, where waits and rates are exact.

function fail(): never {
  throw new Error('The mail server is down')
}

/** Returns the number of jobs that succeed, of 200. */
async function survivors(outageMs: number, options: Partial<WorkOptions>): Promise<number> {
  const { simulation, start, lag, sinceFirstCallMs } = await setUp(200)
  const accepted: number[] = []
  await start((job) => (sinceFirstCallMs() < outageMs ? fail() : accepted.push(job.json())), options)
  await simulation.runFor(outageMs)
  for (let rounds = 0; (await lag()) !== 0 && rounds < 40; rounds++) await simulation.runFor(2000)
  expect(await lag()).toBe(0)
  expect(new Set(accepted).size).toBe(accepted.length)
  return accepted.length
}

test.each([1, 200])(
  'an outage of 2 s loses no job with the default backoff and a concurrency of %i',
  async (concurrency) => {
    expect(await survivors(2000, { concurrency })).toBe(200)
  },
)

test('an outage of 2 s loses jobs without backoff', async () => {
  expect(await survivors(2000, { backoff: false })).toBeLessThan(200)
})

test("an outage of 60 s loses no job with the manual's backoff", async () => {
  expect(await survivors(60_000, { concurrency: 10, backoff: { initialMs: 10_000 } })).toBe(200)
})

test('with slowdown, an outage that outlasts the backoff loses no job', async () => {
  expect(await survivors(60_000, { concurrency: 10, slowdown: true })).toBe(200)
})

test.each<[string, Partial<WorkOptions>, JobHandler]>([
  ['fail', {}, fail],
  ['fail, with slowdown', { slowdown: true }, fail],
  ['ask for a retry at once', {}, (job) => job.retryAfter(0)],
])('a healthy job begins within 5 s behind 200 that %s', async (_title, options, handler) => {
  const { simulation, calls, start, sinceFirstCallMs } = await setUp(201)
  await start((job) => job.json() < 200 && handler(job), options)
  await simulation.runUntil(() => calls.at(-1)?.job.json() === 200, { maxVirtualMs: 20_000 })
  expect(sinceFirstCallMs()).toBeLessThan(5000)
})

test('jobs that wait for a retry take none of the locks of their partition', async () => {
  const { simulation, calls, start, configure } = await setUp(301)
  await configure('share.partition.max.record.locks', '100')
  await start((job) => job.json() < 300 && job.retryAfter(3_600_000), { concurrency: 50 })
  await simulation.runUntil(() => calls.length === 301, { maxVirtualMs: 10_000 })
})

test("a job's attempts may exceed the delivery limit, and retryAfter() uses none", async () => {
  const { simulation, queue, calls, start, lag } = await setUp(0)
  await simulation.run(queue.add('x', { attempts: 12, backoff: false }))
  await start((job) => (job.deliveryCount <= 20 ? job.retryAfter(10) : fail()), { attempts: 2 })
  await simulation.runFor(5000)
  expect(calls.map(({ job }) => job.attempt)).toEqual([...Array(20).fill(1), 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])
  expect(await lag()).toBe(0)
})

test('work() sets read_committed, unless the group has a level of its own', async () => {
  const { simulation, cluster, queue, errors, start, configure } = await setUp(0)
  await simulation.run(queue.add('x', { delay: '1h' }))
  await start(() => undefined)
  await simulation.runFor(100)
  expect((await simulation.run(groupSettingsOf(cluster, 'workers'))).get('share.isolation.level')).toBe(
    'read_committed',
  )
  expect(errors).toEqual([])
  await configure('share.isolation.level', 'read_uncommitted')
  await simulation.runFor(100)
  await start(() => undefined)
  expect(errors).toMatchObject([{ code: 'READ_UNCOMMITTED' }])
})

test('retention asks the share coordinator on another broker before it deletes jobs', async () => {
  const { simulation, cluster, queue, calls, start } = await setUp(0, {
    nodes: 3,
    partitions: 3,
    settings: ['log.retention.check.interval.ms=500', 'log.initial.task.delay.ms=0'],
  })
  await simulation.run((await start(() => undefined, { from: 'latest' })).stop())
  await simulation.run(queue.addMany([1, 2, 3].map((value) => ({ value }))))
  const change = { operation: 'set', key: 'retention.ms', value: '1' } as const
  await simulation.run(alterConfigs(cluster, { kind: 'topic', name: 'jobs' }, [change], false))
  const partitions = [0, 1, 2].map((partition) => ({ topic: 'jobs', partition }))
  const startOffsets = async () => [...(await simulation.run(listOffsets(cluster, partitions, earliest))).values()]
  await simulation.runFor(3000)
  expect(await startOffsets()).toEqual([0, 0, 0])
  await start(() => undefined)
  await simulation.runUntil(() => calls.length === 3)
  await simulation.runFor(4000)
  expect(await startOffsets()).toEqual([1, 1, 1])
})

test('a worker with one slot does not wait for a sync after each job', async () => {
  const { simulation, cluster, calls, start, lag } = await setUp(200)
  const worker = await start(() => undefined)
  await simulation.runUntil(() => calls.length === 200)
  await simulation.run(worker.stop())
  expect(await lag()).toBe(0)
  const ends = await simulation.run(listOffsets(cluster, [{ topic: '__share_group_state', partition: 0 }], latest))
  expect([...ends.values()][0]).toBeLessThan(50)
})

// The waits double from 200 ms, so four add up to 3 s, and nine to 102 s.
test.each([
  [4, 5],
  [130, 10],
])('20 jobs that always fail are archived within %i s at a delivery limit of %i', async (seconds, limit) => {
  const { simulation, calls, start, configure, lag, sinceFirstCallMs } = await setUp(20)
  await configure('share.delivery.count.limit', `${limit}`)
  await start(fail)
  await simulation.runUntil(() => calls.length === 20 * limit, { maxVirtualMs: 200_000 })
  await simulation.runFor(100)
  expect(await lag()).toBe(0)
  expect(sinceFirstCallMs()).toBeLessThan(seconds * 1000)
})

test('a job waits for retryAfter() beyond its lock duration, while others run in its slot', async () => {
  const { simulation, calls, errors, start } = await setUp(3)
  await start((job) => job.offset === 0 && job.deliveryCount === 1 && job.retryAfter(70_000))
  await simulation.runUntil(() => calls.length === 4, { maxVirtualMs: 80_000 })
  const seen = calls.map(({ job, atMs }) => [job.offset, job.deliveryCount, Math.floor((atMs - calls[0]!.atMs) / 1000)])
  expect(seen).toEqual([
    [0, 1, 0],
    [1, 1, 0],
    [2, 1, 0],
    [0, 2, 70],
  ])
  expect(errors).toEqual([])
})

test("a retry's wait and attempt survive restarts of the worker and of every broker", async () => {
  const { simulation, site, calls, start, sinceFirstCallMs } = await setUp(1, { nodes: 3 })
  const options = { backoff: { initialMs: 60_000 } }
  const worker = await start(fail, options)
  await simulation.runUntil(() => calls.length === 1)
  await simulation.run(worker.stop())
  for (const server of site.servers) server.end(true)
  for (const server of site.servers) server.start()
  await simulation.runFor(10_000)
  await start(fail, options)
  await simulation.runUntil(() => calls.length === 2, { maxVirtualMs: 70_000 })
  expect(sinceFirstCallMs()).toBeGreaterThan(48_000)
  expect(calls[1]!.job).toMatchObject({ offset: 0, attempt: 2, deliveryCount: 2 })
})

test('stops that abort a job use up neither its attempts nor the delivery limit', async () => {
  const { simulation, calls, start } = await setUp(1)
  for (let count = 1; count <= 7; count++) {
    const worker = await start(() => new Promise(() => undefined))
    await simulation.runUntil(() => calls.length === count, { maxVirtualMs: 10_000 })
    await simulation.run(worker.stop({ timeoutMs: 10 }))
  }
  expect(calls[6]!.job).toMatchObject({ attempt: 1, deliveryCount: 7 })
})

test('jobTimeoutMs aborts a handler that hangs, and retries its job', async () => {
  const { simulation, calls, errors, start, lag } = await setUp(1)
  const worker = await start((job) => job.deliveryCount === 1 && new Promise(() => undefined), { jobTimeoutMs: 5000 })
  await simulation.runUntil(() => calls.length === 2)
  await simulation.run(worker.stop(), { maxVirtualMs: 1000 })
  expect(calls[1]!.atMs - calls[0]!.atMs).toBeGreaterThan(5000)
  expect(errors).toMatchObject([{ code: 'JOB_TIMEOUT' }])
  expect(calls[0]!.job.signal.reason).toBe(errors[0])
  expect(await lag()).toBe(0)
})

test.each([0.5, 10, 200])('a rate of %d is kept and reached', async (rate) => {
  const { simulation, calls, start } = await setUp(rate * 4 + 1)
  await start(() => undefined, { rate, concurrency: 50 })
  await simulation.runUntil(() => calls.length === rate * 4 + 1)
  const elapsedMs = calls.at(-1)!.atMs - calls[0]!.atMs
  expect(elapsedMs).toBeGreaterThan(3900)
  expect(elapsedMs).toBeLessThan(4400)
})

test('work() fixes the start offsets on every leader, although jobs arrive meanwhile and one may run', async () => {
  const { simulation, platform, queue, calls, errors, start } = await setUp(0, { nodes: 3, partitions: 3 })
  let isStarted = false
  const traffic = async () => {
    while (!isStarted) await queue.add('early', { key: 'one partition' })
  }
  void traffic()
  const gate = Promise.withResolvers<void>()
  await start(() => gate.promise.then(() => sleep(platform.timers, 1)), { from: 'latest' })
  expect(calls).toEqual([])
  isStarted = true
  await simulation.run(queue.addMany([{ value: 'late' }, { value: 'late' }, { value: 'late' }]))
  await simulation.runFor(1000)
  expect(calls).toHaveLength(1)
  gate.resolve()
  await simulation.runUntil(() => calls.filter(({ job }) => job.json() === 'late').length === 3)
  expect(errors).toEqual([])
})

test('add() stores each job once when leaders die', async () => {
  const { simulation, site, cluster, queue, calls, start } = await setUp(0, { nodes: 3, partitions: 3 })
  const outcomes = new Map<number, 'added' | 'failed'>()
  let count = 0
  for (const server of site.servers) {
    for (let step = 0; step < 20; step++) {
      const value = count++
      queue.add(value).then(
        () => outcomes.set(value, 'added'),
        () => outcomes.set(value, 'failed'),
      )
      await simulation.runFor(1)
      if (step === 10) server.end(false)
    }
    await simulation.runUntil(() => outcomes.size === count)
    server.start()
    await simulation.runFor(5000)
  }
  const partitions = [0, 1, 2].map((partition) => ({ topic: 'jobs', partition }))
  const ends = await simulation.run(listOffsets(cluster, partitions, latest))
  await start(() => undefined, { concurrency: 10 })
  await simulation.runUntil(() => calls.length === [...ends.values()].reduce((sum, end) => sum + end))
  const values = calls.map(({ job }) => job.json())
  const added = [...outcomes.keys()].filter((value) => outcomes.get(value) === 'added')
  expect(added.length).toBeGreaterThan(40)
  expect(values).toEqual(expect.arrayContaining(added))
  expect(new Set(values).size).toBe(values.length)
})

test("status() has the group's lag from its second call on, and follows an outage and a stop", async () => {
  const { simulation, site, platform, start } = await setUp(5)
  const worker = await start((job) => (job.json() < 2 ? undefined : sleep(platform.timers, 8000)))
  await simulation.runFor(1000)
  expect(worker.status()).toEqual({ state: 'running', lag: null, partitions: [] })
  await simulation.runFor(100)
  const partitions = [{ topic: 'jobs', partition: 0, offset: 2, lag: 3 }]
  expect(worker.status()).toEqual({ state: 'running', lag: 3, partitions })
  site.servers[0]!.end(false)
  await simulation.runUntil(() => worker.status().state === 'disconnected', { maxVirtualMs: 10_000 })
  site.servers[0]!.start()
  await simulation.runUntil(() => worker.status().state === 'running' && worker.status().lag === 0, {
    maxVirtualMs: 90_000,
  })
  await simulation.run(worker.stop())
  expect(worker.status().state).toBe('stopped')
})

test('a job whose handler blocks for longer than its lock is done after one run, and onError says why the lock was lost', async () => {
  const { simulation, calls, errors, start, lag } = await setUp(1)
  await start(() => simulation.host('app').block(50_000))
  await simulation.runFor(60_000)
  expect([calls.length, await lag()]).toEqual([1, 0])
  expect(errors).toMatchObject([{ code: 'LOCK_LOST', message: expect.stringMatching(/event loop.*worker thread/) }])
})

test('a worker leaves its group though its connections were dropped silently', async () => {
  const { simulation, site, start } = await setUp(0)
  const worker = await start(() => {})
  await simulation.runFor(1000)
  simulation.network.dropSilently('app')
  await simulation.run(worker.stop())
  const inspector = await simulation.run(site.connect(simulation.host('inspector').platform))
  expect((await simulation.run(describeGroup(inspector, 'workers'))).members).toEqual([])
})

test('an id replaces a delayed job only together with a delay, even one of 0', async () => {
  const { simulation, queue, calls, start } = await setUp(0)
  await start(() => {})
  for (const id of ['a', 'b']) await simulation.run(queue.add(`${id} delayed`, { id, delay: 5000 }))
  await simulation.run(queue.add('a at once', { id: 'a' }))
  await simulation.run(queue.add('b at once', { id: 'b', delay: 0 }))
  await simulation.runFor(10_000)
  expect(calls.map(({ job }) => job.json()).sort()).toEqual(['a at once', 'a delayed', 'b at once'])
})
