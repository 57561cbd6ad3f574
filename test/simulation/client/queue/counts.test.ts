import { expect, test } from 'vitest'
import { createPartitions } from '../../../../src/client/engine/index.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { hang, reject, setUpTracked } from './tracked-stage.ts'

const idle = { waiting: 0, running: 0, scheduled: 0, failed: 0 }
const valuesUpTo = (count: number) => Array.from({ length: count }, (_, value) => ({ value }))

test('before the first worker, jobs are counted and listed without their transaction markers', async () => {
  const { run, simulation, tracked } = await setUpTracked()
  for (const value of [1, 2, 3]) await run(tracked.add(value)).then(() => simulation.runFor(200))
  await run(tracked.add(4, { id: 'cron', repeat: '0 9 * * *' }))
  const counts = { ...idle, waiting: 3, scheduled: 1 }
  expect([await run(tracked.counts()), await run(tracked.counts('workers'))]).toEqual([counts, counts])
  expect((await run(tracked.list('waiting'))).jobs.map((job) => job.json())).toEqual([1, 2, 3])
  expect((await run(tracked.list('scheduled'))).jobs).toMatchObject([{ id: 'cron', group: 'workers' }])
  expect((await run(tracked.list('failed'))).jobs).toEqual([])
  await run(tracked.cancel((await run(tracked.list('waiting'))).jobs[0]!.id!))
  expect(await run(tracked.counts())).toEqual({ ...counts, waiting: 2 })
})

test('the jobs of partitions that were added while no worker ran are counted', async () => {
  const { run, platform, target, cluster, queue, workOff } = await setUpTracked()
  await workOff(() => undefined)
  await run(createPartitions(cluster, ['jobs'], 4))
  await run((await run(openQueueOn(platform, target))).addMany(valuesUpTo(40)))
  expect([await run(queue.counts()), (await run(queue.list('waiting'))).jobs.length]).toEqual([
    { ...idle, waiting: 40 },
    40,
  ])
  expect(await run(queue.clear('waiting'))).toEqual({ cleared: 40 })
})

test('cancelled jobs and the retries of another group are neither counted nor listed', async () => {
  const { run, simulation, tracked, workOff, retryAll } = await setUpTracked()
  await run(tracked.add('fails'))
  await workOff(reject).then(() => workOff(() => undefined, 'audit'))
  await retryAll()
  expect([await run(tracked.counts('audit')), (await run(tracked.list('waiting', { group: 'audit' }))).jobs]).toEqual([
    idle,
    [],
  ])
  const { id } = await run(tracked.add('cancelled'))
  await simulation.runFor(500)
  await run(tracked.cancel(id))
  expect(await run(tracked.counts('workers'))).toEqual({ ...idle, waiting: 1 })
  expect((await run(tracked.list('waiting'))).jobs.map((job) => job.json())).toEqual(['fails'])
})

test('a retry is listed with its error until it is cancelled', async () => {
  const { run, tracked, workOff } = await setUpTracked()
  const { id } = await run(tracked.add(1, { backoff: { initialMs: 3_600_000 } }))
  await workOff(() => Promise.reject(new Error('429')))
  expect((await run(tracked.list('scheduled'))).jobs).toMatchObject([{ id, error: '429' }])
  await run(tracked.cancel(id))
  expect([await run(tracked.counts()), (await run(tracked.list('scheduled'))).jobs]).toEqual([idle, []])
})

test('a count that may include a cancelled job beyond the listed ones is marked', async () => {
  const { run, simulation, tracked, workOff } = await setUpTracked()
  await workOff(() => undefined)
  const jobs = await run(tracked.addMany(valuesUpTo(1002)))
  await simulation.runFor(1000)
  expect(await run(tracked.counts())).toEqual({ ...idle, waiting: 1002 })
  await run(tracked.cancel(jobs.at(-1)!.id))
  expect(await run(tracked.counts())).toEqual({ ...idle, waiting: 1002, upperBounds: ['waiting'] })
})

test('during a failover, a running job does not pass for a waiting one', async () => {
  const { run, simulation, site, queue, start } = await setUpTracked()
  await run(queue.add(1))
  await start(hang, {}, 'worker')
  await simulation.runFor(1000)
  simulation.host('worker').pause()
  site.servers[0]!.end(false)
  site.servers[0]!.start()
  await run(site.servers[0]!.whenUp())
  expect(await run(queue.counts())).toMatchObject({ waiting: 1, running: null, upperBounds: ['waiting'] })
  simulation.host('worker').resume()
  await simulation.runFor(3000)
  expect(await run(queue.counts())).toEqual({ ...idle, running: 1 })
})

test('the scheduled jobs are counted after the leader of the schedule topic has moved', async () => {
  const { run, simulation, site, cluster, queue, workOff } = await setUpTracked({ nodes: 3 })
  await run(queue.add(1, { delay: '1d' })).then(() => workOff(() => undefined))
  await run(queue.counts())
  const leader = site.servers[(await run(cluster.leaderIdOf('jobs.scheduled', 0))) - 1]!
  leader.end(true)
  await simulation.runFor(5000)
  leader.start()
  await run(leader.whenUp())
  await simulation.runFor(5000)
  expect(await run(queue.counts())).toEqual({ ...idle, scheduled: 1 })
})

test('partitions creates a topic with so many, and refuses another count', async () => {
  const { run, platform, target, cluster, start } = await setUpTracked()
  const open = (topic: string, partitions: number) => run(openQueueOn(platform, { ...target, topic, partitions }))
  await open('wallets', 8)
  await start(() => undefined, { topic: ['wallets', 'cards'], partitions: 8, createTopic: true })
  expect((await run(cluster.topic('cards'))).partitions).toHaveLength(8)
  const refusal = {
    code: 'CONFIG_INVALID',
    message: expect.stringContaining('partitions is 4, but the topic wallets has 8'),
  }
  await expect(open('wallets', 4)).rejects.toMatchObject(refusal)
  await expect(start(() => undefined, { topic: 'wallets', partitions: 4 })).rejects.toMatchObject(refusal)
})
