import { expect, test } from 'vitest'
import { createPartitions } from '../../../../src/client/engine/index.ts'
import { limitWarningsOf } from '../../../../src/client/jobs/index.ts'
import type { Job } from '../../../../src/client/queue/index.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { pauseUnlessAborted } from '../../../../src/foundation/platform/index.ts'
import { sleep } from '../../simulator/node/world.ts'
import { reject, setUpTracked } from './tracked-stage.ts'

/** Under `running: 1`, Ann runs the first of two jobs, which takes 100 s unless it is aborted. Bob waits. */
async function setUpRunning(nodes: 1 | 3) {
  const stage = await setUpTracked({ nodes })
  const { run, simulation, site, queue, start, calls } = stage
  await run(queue.setLimits('workers', { running: 1 }))
  const events: string[] = []
  const handlerOf = (name: string, ms: number) => async (job: Job) => {
    events.push(`${name} begins`)
    await pauseUnlessAborted(simulation.host(name).platform.timers, ms, job.signal)
    events.push(`${name} ${job.signal.aborted ? 'is aborted' : 'ends'}`)
  }
  await start(handlerOf('ann', 100_000), {}, 'ann')
  await run(queue.addMany([{ value: 'first' }, { value: 'second' }]))
  await simulation.runUntil(() => calls.length === 1)
  await start(handlerOf('bob', 10), {}, 'bob')
  await simulation.runFor(8000)
  const leader = site.servers[site.servers[0]!.image!.topics.byName('jobs')!.partitions[0]!.leader - 1]!
  return { ...stage, events, leader }
}

test.for([
  ['from a single broker', 1, false],
  ['from three brokers', 3, false],
  ['together with the leader', 3, true],
] as const)('a worker that is cut off %s aborts its job before the next one begins', async ([, nodes, withLeader]) => {
  const { simulation, site, events, leader } = await setUpRunning(nodes)
  const zone = withLeader ? ['ann', leader.host.name] : ['ann']
  const names = ['bob', 'app', ...site.servers.map(({ host }) => host.name)]
  simulation.network.partition(
    zone,
    names.filter((name) => !zone.includes(name)),
  )
  await simulation.runUntil(() => events.includes('bob begins'))
  expect(events).toEqual(['ann begins', 'ann is aborted', 'bob begins'])
})

test('a job that must run alone outlives a restart that is longer than its lock, and a reset connection', async () => {
  const { simulation, events, leader } = await setUpRunning(1)
  leader.end(true)
  await simulation.runFor(50_000)
  leader.start()
  await simulation.runFor(10_000)
  simulation.network.resetConnections('ann')
  await simulation.runUntil(() => events.length > 1)
  expect(events.slice(0, 2)).toEqual(['ann begins', 'ann ends'])
})

test('after jobTimeoutMs a job keeps its place until its handler has ended, for one lock at most', async () => {
  const { run, simulation, platform, queue, start, calls } = await setUpTracked()
  await run(queue.setLimits('workers', { running: 1 }))
  await run(queue.addMany([5000, 600_000, 0].map((value) => ({ value, attempts: 1 }))))
  await start((job) => sleep(platform.timers, job.json()), { jobTimeoutMs: 1000, concurrency: 3 })
  await simulation.runUntil(() => calls.length === 3)
  expect(calls.map(({ atMs }) => Math.round((atMs - calls[0]!.atMs) / 1000))).toEqual([0, 5, 36])
})

test('after partitions were added, a retried job goes to the partition of its key', async () => {
  const { run, simulation, platform, target, cluster, queue, workOff, retryAll, calls } = await setUpTracked()
  const jobs = Array.from({ length: 8 }, (_, value) => ({ value, key: `wallet-${value}` }))
  await run(queue.setLimits('workers', { running: 1 }))
  await run(queue.addMany(jobs)).then(() => workOff(reject))
  expect(await run(limitWarningsOf(cluster, 'jobs'))).toEqual([expect.stringContaining('two jobs of one key')])
  await run(createPartitions(cluster, ['jobs'], 4)).then(() => simulation.runFor(500))
  await retryAll()
  await run((await run(openQueueOn(platform, target))).addMany(jobs))
  calls.length = 0
  await workOff(() => undefined)
  const places = new Set(calls.map(({ job }) => `${job.keyText} ${job.partition}`))
  expect([calls.length, places.size]).toEqual([16, 8])
})
