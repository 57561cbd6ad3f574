/** Outages that the seeds of `--failovers` and `--jobs` do not draw. */
import { expect, test } from 'vitest'
import {
  alterReassignments,
  alterShareOffsets,
  alterTopicSettings,
  deleteGroup,
} from '../../../../src/client/engine/index.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import { sleep } from '../../simulator/node/world.ts'
import { setUp } from './stage.ts'

const forever = () => new Promise(() => undefined)
const numbers = (count: number) => Array.from({ length: count }, (_, value) => ({ value }))

function leaderOf({ site: { servers } }: Awaited<ReturnType<typeof setUp>>) {
  const { leader } = servers.find(({ isUp }) => isUp)!.image!.topics.byName('jobs')!.partitions[0]!
  return servers[leader - 1]!
}

test.each([35_000, 200_000])('running jobs stay with their worker while the quorum is gone for %i ms', async (ms) => {
  const stage = await setUp(20, { nodes: 3 })
  const { simulation, site, calls, start } = stage
  await start(forever, { concurrency: 50 })
  await simulation.runFor(9000)
  const others = site.servers.filter((each) => each !== leaderOf(stage))
  for (const server of others) server.end(false)
  await simulation.runFor(ms)
  for (const server of others) server.start()
  await simulation.runFor(40_000)
  expect(calls).toHaveLength(20)
})

test.each([25_000, 45_000])(
  'a running job stays with its worker while a single node is frozen for %i ms',
  async (ms) => {
    const { simulation, site, calls, start } = await setUp(1)
    await start(forever, { concurrency: 2 })
    await simulation.runFor(8800)
    const { host } = site.servers[0]!
    host.pause()
    await simulation.runFor(ms)
    host.resume()
    await simulation.runFor(60_000)
    expect(calls.map(({ job }) => job.signal.aborted)).toEqual([false])
  },
)

test('the job of a worker that died during a freeze of the node runs again', async () => {
  const { simulation, site, calls, start } = await setUp(1)
  await start(forever, {}, 'ann')
  await simulation.runFor(1000)
  await start(forever)
  const { host } = site.servers[0]!
  host.pause()
  simulation.host('ann').kill()
  await simulation.runFor(5000)
  host.resume()
  await simulation.runFor(31_000)
  expect(calls).toHaveLength(2)
})

test('a worker that is stopped during a restart still reports the job that it finishes meanwhile', async () => {
  const { simulation, site, platform, calls, start } = await setUp(1)
  const worker = await start(() => sleep(platform.timers, 2000))
  await simulation.runFor(1000)
  await simulation.run(site.servers[0]!.stop())
  const stopping = worker.stop()
  await simulation.runFor(8000)
  site.servers[0]!.start()
  await simulation.run(stopping)
  await start(() => undefined)
  await simulation.runFor(20_000)
  expect(calls).toHaveLength(1)
})

test("a second retry and a dead worker's job get their turn while every job of a backlog fails", async () => {
  const { simulation, platform, calls, start } = await setUp(3000)
  await start(forever, {}, 'ann')
  await simulation.runFor(500)
  await start(async () => {
    await sleep(platform.timers, 100)
    throw new Error('Down')
  })
  await simulation.runFor(10_000)
  simulation.host('ann').kill()
  await simulation.runFor(30_000)
  const countOf = (value: number) => calls.filter(({ job }) => job.json() === value).length
  expect(countOf(0)).toBeGreaterThanOrEqual(2)
  expect(countOf(1)).toBeGreaterThanOrEqual(3)
})

test('a lost group repeats no finished job if a worker that never had one is back first', async () => {
  const { simulation, cluster, queue, calls, errors, start } = await setUp(0)
  await start(() => undefined, { from: undefined }, 'idle')
  const busy = await start(() => undefined, { from: undefined, concurrency: 10 })
  await simulation.runFor(1000)
  simulation.network.dropSilently('idle')
  simulation.host('idle').pause()
  await simulation.runFor(15_000)
  await simulation.run(queue.addMany(numbers(5)))
  await simulation.runFor(2000)
  await simulation.run(busy.stop())
  await simulation.runFor(60_000)
  await simulation.run(deleteGroup(cluster, 'workers'))
  simulation.host('idle').resume()
  await simulation.runFor(90_000)
  expect(calls).toHaveLength(5)
  expect(errors).toContainEqual(expect.objectContaining({ code: 'JOBS_SKIPPED' }))
})

test('new jobs run if the log is cut after a reset of the group', async () => {
  const stage = await setUp(0, { nodes: 3 })
  const { simulation, site, cluster, queue, calls, start } = stage
  const leader = leaderOf(stage)
  const follower = site.servers.find((server) => server !== leader)!
  const replicas = [leader, follower].map((server) => site.servers.indexOf(server) + 1)
  const settings = new Map(Object.entries({ 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }))
  await simulation.run(alterTopicSettings(cluster, new Map([['jobs', settings]]), () => undefined))
  await simulation.run(alterReassignments(cluster, [{ topic: 'jobs', partition: 0, replicas }]))
  await simulation.runFor(3000)
  await simulation.run(follower.stop())
  await simulation.run(queue.addMany(numbers(12)))
  await simulation.run(alterShareOffsets(cluster, 'workers', [{ topic: 'jobs', partition: 0, newOffset: 10 }]))
  leader.end(true)
  follower.start()
  await simulation.runUntil(() => follower.isUp && leaderOf(stage) === follower, { maxVirtualMs: 400_000 })
  await simulation.runFor(5000)
  await simulation.run(queue.addMany(numbers(18)))
  await start(() => undefined)
  await simulation.runFor(20_000)
  expect(calls).toHaveLength(18)
})

test('a worker waits for a place in a full group, and says why', async () => {
  const { simulation, platform, target, errors, start } = await setUp(0, { settings: ['group.share.max.size=1'] })
  const first = await start(() => undefined)
  const options = { ...target, group: 'workers', timeoutMs: 5000, onError: (error: unknown) => errors.push(error) }
  const second = workOn(platform, options, () => undefined)
  await simulation.runFor(20_000)
  expect(errors).toMatchObject([{ code: 'GROUP_MAX_SIZE_REACHED' }])
  await simulation.run(first.stop())
  expect((await simulation.run(second)).status().state).not.toBe('stopped')
})
