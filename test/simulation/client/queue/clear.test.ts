import { expect, test } from 'vitest'
import { CoordinatorRuntime } from '../../../../src/broker/coordinators/runtime/runtime.ts'
import { PartitionLeader } from '../../../../src/broker/coordinators/share/partition-leader.ts'
import { SharePartition } from '../../../../src/broker/coordinators/share/share-partition.ts'
import { BrokerConnection } from '../../../../src/client/engine/connection.ts'
import { alterConfigs, commitOffsets, createTopics, fetchShareOffsets } from '../../../../src/client/engine/index.ts'
import { requireNoJobsInTopics, requireNoUnfinishedJobs } from '../../../../src/client/jobs/index.ts'
import { LeaderChanges } from '../../../../src/client/jobs/leader-changes.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { sleep } from '../../simulator/node/world.ts'
import { reject, setUpTracked, untilFinished } from './tracked-stage.ts'

const unique = { for: '24h' }
const jobsOf = (count: number, options: object = {}) =>
  Array.from({ length: count }, (_, value) => ({ value, id: `job-${value}`, unique, ...options }))
const idle = { waiting: 0, running: 0, scheduled: 0, failed: 0 }

test('clear ends a backlog of several steps, frees its ids, and leaves the running job and the retry', async () => {
  const { run, simulation, platform, queue, tracked, start, values } = await setUpTracked({ partitions: 2 })
  await start((job) =>
    job.json() === 'retry' ? job.retryAfter(3_600_000) : sleep(platform.timers, 60_000).then(() => 'done'),
  )
  await run(queue.add('retry')).then(() => simulation.runFor(1000))
  const running = await run(tracked.add('running'))
  await simulation.runFor(1000)
  await run(tracked.addMany(jobsOf(50)))
  await run(queue.addMany(Array.from({ length: 11_000 }, () => ({ value: 'plain' }))))
  const waiting = tracked.wait('job-7').catch(({ code }) => code)
  expect(await run(tracked.clear('waiting'))).toEqual({ cleared: 11_050 })
  expect([await run(waiting), await run(tracked.counts())]).toEqual([
    'JOB_CANCELLED',
    { ...idle, running: 1, scheduled: 1 },
  ])
  await run(tracked.add('again', { id: 'job-7', unique }))
  expect([await run(tracked.wait(running.id)), await run(tracked.wait('job-7'))]).toEqual(['done', 'done'])
  expect(values()).toEqual(['retry', 'running', 'again'])
})

test("clear('scheduled') ends delayed jobs and retries, and spares repeated and waiting ones", async () => {
  const { run, queue, tracked, workOff } = await setUpTracked()
  await run(tracked.add('retry', { id: 'retry', unique }))
  await workOff((job) => job.retryAfter(3_600_000))
  await run(tracked.addMany([...jobsOf(1100, { delay: '1d' }), { value: 0, id: 'cron', repeat: '0 9 * * *' }]))
  await run(queue.addMany([{ value: 'waits' }, { value: 'plain', delay: '1d' }]))
  expect(await run(tracked.clear('scheduled'))).toEqual({ cleared: 1102 })
  expect(await run(tracked.counts())).toEqual({ ...idle, waiting: 1, scheduled: 1 })
  for (const id of ['retry', 'job-1099'])
    expect(await run(tracked.find(id))).toMatchObject({ jobs: [{ state: 'cancelled' }], heldUntil: undefined })
})

test("clear('failed') takes all failed jobs off the list, and frees their ids", async () => {
  const { run, tracked, workOff } = await setUpTracked()
  await run(tracked.addMany(jobsOf(3))).then(() => workOff(reject))
  expect(await run(tracked.clear('failed'))).toEqual({ cleared: 3 })
  expect([await run(tracked.counts()), (await run(tracked.find('job-0'))).heldUntil]).toEqual([idle, undefined])
})

test('before the first worker, clear deletes the records, and the due jobs of a paused schedule topic', async () => {
  const { run, simulation, cluster, queue, tracked, workOff, values } = await setUpTracked()
  await run(tracked.addMany(jobsOf(3))).then(() => run(queue.add('plain')))
  await simulation.runFor(500)
  const pause = { operation: 'set', key: 'schedule.paused', value: 'true' } as const
  await run(alterConfigs(cluster, { kind: 'topic', name: 'jobs.scheduled' }, [pause], false))
  await run(tracked.addMany([{ value: 'due' }, { value: 'later', delay: '1d' }]))
  expect(await run(tracked.counts())).toEqual({ ...idle, waiting: 5, scheduled: 1 })
  expect(await run(tracked.clear('waiting', { group: 'workers' }))).toEqual({ cleared: 5 })
  await run(alterConfigs(cluster, { kind: 'topic', name: 'jobs.scheduled' }, [{ ...pause, value: 'false' }], false))
  await run(tracked.add('again', { id: 'job-0', unique })).then(() => workOff(() => undefined))
  expect(values()).toEqual(['again'])
})

test('clear ends the jobs that were on their way, and spares those that are added during the call', async () => {
  const { run, platform, target, tracked, workOff, values } = await setUpTracked()
  await workOff(() => undefined)
  const other = await run(openQueueOn(platform, target))
  let askCount = 0
  using _ = replacing(LeaderChanges, 'ask', async (ask, [change]) => {
    const changed = await ask(change)
    // The first request only checks the permissions.
    if (++askCount === 2) {
      await sleep(platform.timers, 5)
      await other.addMany([{ value: 'plain' }, { value: 'unique', id: 'new', unique }])
      await sleep(platform.timers, 500)
    }
    return changed
  })
  await run(tracked.addMany(jobsOf(20)))
  expect(await run(tracked.clear('waiting'))).toEqual({ cleared: 20 })
  await workOff(() => undefined)
  expect(values().sort()).toEqual(['plain', 'unique'])
})

/** A queue with three unique, tracked jobs and a plain one, which a clear has ended. Its caller has died before it freed their ids. */
async function setUpInterrupted() {
  const stage = await setUpTracked()
  const { run, simulation, queue, tracked, workOff } = stage
  await workOff(() => undefined)
  await run(tracked.addMany(jobsOf(3))).then(() => run(queue.add('plain')))
  await simulation.runFor(500)
  using _ = replacing(PartitionLeader, 'clear', async (clear, [request]) =>
    request.listsJobs ? ({ ok: false, error: 'INVALID_REQUEST' } as const) : await clear(request),
  )
  await expect(run(tracked.clear('waiting'))).rejects.toMatchObject({ code: 'INVALID_REQUEST' })
  const startOffset = async () => (await run(fetchShareOffsets(stage.cluster, 'workers')))[0]!.startOffset
  return { ...stage, startOffset }
}

test('an interrupted clear has ended its jobs, and the next call frees their ids, also after a restart', async () => {
  const { run, site, cluster, queue, tracked, survey, workOff, values, startOffset } = await setUpInterrupted()
  site.servers[0]!.end(true)
  site.servers[0]!.start()
  await run(site.servers[0]!.whenUp())
  await run(queue.add('later')).then(() => workOff(() => undefined))
  expect([values(), await run(tracked.counts()), await startOffset()]).toEqual([['later'], idle, 0])
  expect((await run(survey().describe('workers'))).problems).toEqual([expect.stringContaining('still hold their ids')])
  await expect(run(requireNoUnfinishedJobs(cluster, [{ topic: 'jobs', beforeOffset: 1 }]))).rejects.toThrow('ids held')
  expect(await run(tracked.clear('waiting'))).toEqual({ cleared: 4 })
  expect(await run(tracked.find('job-2'))).toMatchObject({ jobs: [{ state: 'cancelled' }], heldUntil: undefined })
  expect([await run(tracked.clear('waiting')), await startOffset()]).toEqual([
    { cleared: 0 },
    expect.toSatisfy((offset: number) => offset > 4),
  ])
})

test('an interrupted clear keeps the start offset back for a week at most', async () => {
  using _ = replacing(SharePartition, 'clear', (clear, [ranges, state, untilMs]) =>
    clear(ranges, state, untilMs - 7 * 86_400_000 + 20_000),
  )
  const { simulation, startOffset } = await setUpInterrupted()
  await simulation.runFor(15_000)
  expect(await startOffset()).toBe(0)

  await simulation.runFor(15_000)
  expect(await startOffset()).toBeGreaterThan(3)
})

test('a caller on a slow line aborts no running job, and downloads none', async () => {
  const { run, simulation, platform, target, tracked, start, calls, errors } = await setUpTracked()
  await start(() => sleep(platform.timers, 9000), { concurrency: 4 })
  await run(tracked.addMany(jobsOf(200, { headers: { padding: 'x'.repeat(20_000) } })))
  await simulation.runFor(1000)
  const admin = await run(openQueueOn(simulation.host('admin').platform, target))
  // The jobs would take over half an hour.
  simulation.network.limit('admin', 2000)
  expect(await run(admin.clear('waiting'))).toEqual({ cleared: 196 })
  await simulation.runFor(10_000)
  expect([calls.map(({ job }) => job.signal.aborted), errors]).toEqual([[false, false, false, false], []])
})

test('beside a busy worker, each job either runs and keeps its id, or is cleared', async () => {
  const { run, simulation, platform, queue, start, values } = await setUpTracked()
  await run(queue.addMany(jobsOf(1500)))
  await start(() => sleep(platform.timers, 5), { concurrency: 20 })
  await simulation.runUntil(() => values().length > 50)
  const { cleared } = await run(queue.clear('waiting'))
  await simulation.runFor(1000)
  const ran = values()
  expect([cleared > 0, ran.length + cleared]).toEqual([true, 1500])
  await run(queue.addMany(ran.map((value) => ({ value, id: `job-${value}`, unique }))))
  await simulation.runFor(1000)
  expect(values()).toEqual(ran)
})

test("beside another group, clear('failed') only discards, and says so", async () => {
  const { run, cluster, queue, workOff } = await setUpTracked()
  await run(queue.addMany(jobsOf(2))).then(() => workOff(reject))
  await run(commitOffsets(cluster, 'billing', [{ topic: 'jobs', partition: 0, offset: 2, metadata: '' }]))
  expect(await run(queue.clear('failed'))).toEqual({ cleared: 2, keepsIds: true })
  expect(await run(queue.find('job-0'))).toMatchObject({ jobs: [], heldUntil: expect.any(Date) })
})

test('cancel still reaches a waiting job after the delayed one with its id was cleared', async () => {
  const { run, simulation, tracked, workOff, values } = await setUpTracked()
  await run(tracked.add(1, untilFinished)).then(() => simulation.runFor(500))
  await run(tracked.add(2, { ...untilFinished, delay: '1h' }))
  await run(tracked.clear('scheduled'))
  expect(await run(tracked.cancel('sync'))).toBe('cancelled')
  await run(tracked.add(3, untilFinished)).then(() => workOff(() => undefined))
  expect(values()).toEqual([3])
})

test('clear refuses if a second group reads the topic, and names a wrong state', async () => {
  const { run, queue, workOff } = await setUpTracked()
  for (const group of ['workers', 'audit']) await workOff(() => undefined, group)
  await run(queue.addMany([{ value: 1 }, { value: 2, delay: '1d' }]))
  for (const state of ['waiting', 'scheduled'] as const)
    await expect(run(queue.clear(state, { group: 'workers' }))).rejects.toThrow('would lose its jobs too: audit')
  await expect(run(queue.clear('waiting', { group: 'typo' }))).rejects.toThrow('would lose its jobs too')
  await expect(queue.clear('running' as never)).rejects.toThrow("'waiting', 'scheduled' or 'failed'")
  expect(await run(queue.counts('workers'))).toEqual({ ...idle, waiting: 1, scheduled: 1 })
})

test('while the groups have no coordinator, a queue is not taken for one that no group has read', async () => {
  const { run, simulation, site, queue, workOff, values } = await setUpTracked()
  await run(queue.add('done')).then(() => workOff(() => undefined))
  await run(queue.add('waits'))
  {
    // So it is on a full disk, and while the partition has no leader.
    using _ = replacing(CoordinatorRuntime, 'partitions', () => [])
    const refusal = { code: 'COORDINATOR_NOT_AVAILABLE' }
    await expect(run(queue.clear('waiting'))).rejects.toMatchObject(refusal)
    await expect(run(queue.clear('waiting', { group: 'workers' }))).rejects.toMatchObject(refusal)
    await expect(run(queue.counts())).rejects.toMatchObject(refusal)
    const renamed = { bootstrapServers: site.address, topic: 'jobs', group: 'renamed', timeoutMs: 5000 }
    await expect(run(workOn(simulation.host('app').platform, renamed, () => undefined))).rejects.toMatchObject(refusal)
  }
  await workOff(() => undefined)
  expect(values()).toEqual(['done', 'waits'])
})

test('clear refuses beside a broker of 0.15 that leads no partition of the queue, but may store its state', {
  tags: 'long',
}, async () => {
  const { run, site, queue, workOff } = await setUpTracked({ nodes: 3 })
  await workOff(() => undefined)
  await run(queue.add('waits'))
  const { leader } = site.servers[0]!.image!.topics.byName('jobs')!.partitions[0]!
  const oldHost = site.servers[leader % 3]!.host.name
  using _ = replacing(BrokerConnection, 'call', async (call, [api, body, options], { address }) => {
    if (address.host !== oldHost) return await call(api, body, options)
    const response = await call(api, api.name === 'ListGroups' ? { ...body, topicFilter: null } : body, options)
    return { ...response, clearsJobs: false }
  })
  await expect(run(queue.clear('waiting'))).rejects.toMatchObject({ code: 'UNSUPPORTED_VERSION' })
  expect(await run(queue.counts())).toMatchObject({ waiting: 1 })
})

test('the deletion of a queue with an offline partition names --force', { tags: 'long' }, async () => {
  const { run, simulation, site, platform, target, cluster } = await setUpTracked({ nodes: 3 })
  await run(createTopics(cluster, [{ name: 'solo', partitions: 3, replicationFactor: 1, configs: {} }]))
  await simulation.runFor(500)
  const queue = await run(openQueueOn(platform, { ...target, topic: 'solo' }))
  await run(queue.addMany(jobsOf(1))).then(() => simulation.runFor(1000))
  const { leader } = site.servers[0]!.image!.topics.byName('solo.scheduled')!.partitions[0]!
  site.servers[leader % 3]!.end(true)
  await simulation.runFor(15_000)
  await expect(run(requireNoJobsInTopics(cluster, ['solo']))).rejects.toThrow(/no leader.* --force/)
})
