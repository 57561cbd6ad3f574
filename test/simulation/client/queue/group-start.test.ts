import { expect, test } from 'vitest'
import { deleteGroup } from '../../../../src/client/engine/index.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import { sleep } from '../../simulator/node/world.ts'
import { setUp } from './stage.ts'
import { reject, setUpTracked } from './tracked-stage.ts'

// These brokers have the defaults of `rookery start`.

test('the first worker of a group runs the jobs that were added before it, or while it starts', async () => {
  for (let delayMs = 0; delayMs <= 120; delayMs += 40) {
    const { simulation, platform, queue, calls, errors, start } = await setUp(2)
    const added = sleep(platform.timers, delayMs).then(() => queue.add(2))
    await start(() => undefined, { from: undefined })
    await simulation.run(added)
    await simulation.runFor(2000)
    expect({ values: calls.map(({ job }) => job.json()), errors }).toEqual({ values: [0, 1, 2], errors: [] })
  }
})

test('a worker whose group is deleted while it is cut off repeats no finished job, and says what it skips', async () => {
  const { simulation, site, cluster, queue } = await setUp(2)
  const host = simulation.host('worker')
  const [values, codes]: [unknown[], unknown[]] = [[], []]
  const onError = (error: unknown) => codes.push((error as { code: string }).code)
  const options = { bootstrapServers: site.address, topic: 'jobs', group: 'workers', onError }
  await simulation.run(workOn(host.platform, options, (job) => values.push(job.json())))
  await simulation.runFor(2000)
  host.pause()
  await simulation.runFor(60_000)
  await simulation.run(deleteGroup(cluster, 'workers'))
  host.resume()
  await simulation.runFor(15_000)
  await simulation.run(queue.add(2))
  await simulation.runFor(10_000)
  expect(values).toEqual([0, 1, 2])
  expect(codes).toContain('JOBS_SKIPPED')
})

test('the next worker of a deleted group must say where to begin, also after a restart of the broker', async () => {
  const { run, simulation, site, cluster, queue, start, workOff, values } = await setUpTracked()
  await run(queue.add('done')).then(() => workOff(() => undefined))
  await run(deleteGroup(cluster, 'workers'))
  site.servers[0]!.end(true)
  site.servers[0]!.start()
  await run(site.servers[0]!.whenUp())
  const refusal = { code: 'FROM_REQUIRED', message: expect.stringContaining('was deleted, and jobs still has records') }
  await expect(start(() => undefined, { from: undefined })).rejects.toMatchObject(refusal)
  await run((await start(() => undefined, { from: 'latest' })).stop())
  await run(queue.add('new'))
  await start(() => undefined, { from: undefined })
  await simulation.runFor(2000)
  expect(values()).toEqual(['done', 'new'])
})

test("a deleted group's finished jobs make the count an upper bound, and keep their ids through a clear", async () => {
  const { run, simulation, cluster, queue, workOff, values } = await setUpTracked()
  const add = (id: string) => run(queue.add(id, { id, unique: { for: '1d' } }))
  await add('done').then(() => workOff(() => undefined))
  await add('waits').then(() => simulation.runFor(500))
  await run(deleteGroup(cluster, 'workers'))
  for (const group of [undefined, 'workers'])
    expect(await run(queue.counts(group))).toMatchObject({ waiting: 2, upperBounds: ['waiting'] })
  expect(await run(queue.clear('waiting'))).toEqual({ cleared: 1 })
  await add('done').then(() => add('waits'))
  await simulation.runFor(500)
  expect(await run(queue.counts())).toEqual({ waiting: 1, running: 0, scheduled: 0, failed: 0 })
  await workOff(() => undefined)
  expect(values()).toEqual(['done', 'waits'])
})

test('the failed jobs of a deleted group can still be listed and cleared', async () => {
  const { run, cluster, queue, workOff } = await setUpTracked()
  await run(queue.add('fails')).then(() => workOff(reject))
  await run(deleteGroup(cluster, 'workers'))
  expect((await run(queue.list('failed', { group: 'workers' }))).jobs).toHaveLength(1)
  expect(await run(queue.clear('failed', { group: 'workers' }))).toEqual({ cleared: 1 })
})

test('ten first workers that start together on a backlog all start', async () => {
  const { simulation, platform, target, lag } = await setUp(100)
  const options = { ...target, group: 'workers' }
  const starting = Array.from({ length: 10 }, (_, index) =>
    sleep(platform.timers, 10 * index).then(() => workOn(platform, options, () => undefined)),
  )
  await simulation.run(Promise.all(starting))
  await simulation.runFor(2000)
  expect(await lag()).toBe(0)
})

test("workers that start together all follow the operator's start, although another group has finished the jobs", async () => {
  const { run, simulation, platform, target, queue, configure, start } = await setUpTracked()
  await run(queue.add('done'))
  await start(() => undefined, { group: 'other' })
  await simulation.runFor(2000)
  await configure('share.auto.offset.reset', 'earliest')
  const values: unknown[] = []
  const options = { ...target, group: 'workers' }
  const starting = Array.from({ length: 50 }, (_, index) =>
    sleep(platform.timers, 4 * index).then(() => workOn(platform, options, (job) => void values.push(job.json()))),
  )
  await run(Promise.all(starting))
  await simulation.runFor(2000)
  expect(values).toEqual(['done'])
})

test.each([
  ['latest', undefined, ['sms']],
  ['earliest', 'latest', ['jobs']],
] as const)("from: '%s' counts for one start, when the operator has chosen %s", async (from, chosen, expected) => {
  const { run, simulation, platform, target, queue, configure, start, values } = await setUpTracked()
  if (chosen !== undefined) await configure('share.auto.offset.reset', chosen)
  await run(queue.add('jobs'))
  const first = await start(() => undefined, { from })
  await simulation.runFor(1000)
  await run(first.stop())
  await run((await run(openQueueOn(platform, { ...target, topic: 'sms', partitions: 1 }))).add('sms'))
  await start(() => undefined, { topic: ['jobs', 'sms'], from: undefined })
  await simulation.runFor(2000)
  expect(values()).toEqual(expected)
})

test('after a rename, failed jobs are retried only for a group that is named', async () => {
  const { run, simulation, queue, tracked, start, workOff, values } = await setUpTracked()
  const { id } = await run(tracked.add('fails'))
  await workOff(reject)
  await start(() => 'sent', { group: 'renamed', from: 'latest' })
  const { jobs } = await run(queue.list('failed', { group: 'workers' }))
  expect(await run(queue.retry(jobs))).toEqual({
    retried: [],
    failures: [{ name: 'jobs-0@0', error: expect.stringMatching(/has no worker, while group renamed has.*forGroup/) }],
  })
  expect((await run(queue.retry(jobs, { forGroup: 'renamed' }))).retried).toEqual(['jobs-0@0'])
  await simulation.runFor(2000)
  expect([values(), await run(queue.counts('workers'))]).toMatchObject([['fails', 'fails'], { waiting: 0, failed: 0 }])
  expect(await run(tracked.wait(id))).toBe('sent')
})
