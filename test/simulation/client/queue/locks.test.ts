/** Only the holder of a lock speaks for a job. */
import { describe, expect, test } from 'vitest'
import {
  alterTopicSettings,
  deleteRecords,
  earliest,
  latest,
  listOffsets,
} from '../../../../src/client/engine/index.ts'
import { DeadLetterWriter } from '../../../../src/client/queue/dead-letter-writer.ts'
import type { JobHandler } from '../../../../src/client/queue/index.ts'
import { DeliveryState } from '../../../../src/client/queue/job-states.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { sleep } from '../../simulator/node/world.ts'
import { setUp } from './stage.ts'

type Stage = Awaited<ReturnType<typeof setUp>>

const forever = () => new Promise(() => undefined)
const sleepOn = ({ simulation }: Stage, host: string, ms: number) => sleep(simulation.host(host).platform.timers, ms)
const failedCount = async ({ simulation, queue }: Stage) => (await simulation.run(queue.counts('workers'))).failed
const openTracked = ({ simulation, platform, target }: Stage) =>
  simulation.run(openQueueOn(platform, { ...target, track: { group: 'workers', for: '1h' } }))

describe('a failure', () => {
  test('is not stored by a worker that was paused while another finished the job', async () => {
    const stage = await setUp(1)
    const { simulation, start, calls } = stage
    const tracked = await openTracked(stage)
    const { id } = await simulation.run(tracked.add('tracked'))
    const failLate = () => sleepOn(stage, 'ann', 20_000).then(() => Promise.reject(new Error('Connection terminated')))
    await start(failLate, { attempts: 1, concurrency: 2 }, 'ann')
    await simulation.runUntil(() => calls.length === 2)
    simulation.host('ann').pause()
    await start(() => sleepOn(stage, 'bob', 20_000).then(() => 'paid'), { attempts: 1, concurrency: 2 }, 'bob')
    await simulation.runFor(40_000)
    simulation.host('ann').resume()
    expect(await simulation.run(tracked.wait(id!))).toBe('paid')
    expect(await failedCount(stage)).toBe(0)
  })

  test('is stored in a group that forbids renewals', async () => {
    const stage = await setUp(1)
    await stage.configure('share.renew.acknowledge.enable', 'false')
    await stage.start((job) => job.reject('Down'))
    await stage.simulation.runFor(3000)
    expect([stage.calls.length, await failedCount(stage)]).toEqual([1, 1])
  })

  test('leaves the list if its worker died before the acknowledgement, and the next one succeeds', async () => {
    const stage = await setUp(1)
    const { simulation, start } = stage
    {
      using _ = replacing(DeadLetterWriter, 'write', (write, args) => write(...args).then(forever))
      await start((job) => job.reject('Down'), {}, 'ann')
      await simulation.runFor(2000)
    }
    expect(await failedCount(stage)).toBe(1)
    simulation.host('ann').kill()
    await start(() => undefined)
    await simulation.runFor(5000)
    expect([stage.calls.length, await failedCount(stage)]).toEqual([2, 0])
  })

  test('stays failed if it was cancelled while it ran, and its worker died before the acknowledgement', async () => {
    const stage = await setUp(0)
    const { simulation, start, calls } = stage
    const tracked = await openTracked(stage)
    const { id } = await simulation.run(tracked.add('mail'))
    {
      using _ = replacing(DeadLetterWriter, 'write', (write, args) => write(...args).then(forever))
      await start((job) => tracked.cancel(id!).then(() => job.reject('Down')), {}, 'ann')
      await simulation.runFor(2000)
    }
    simulation.host('ann').kill()
    await start(() => undefined)
    await simulation.runFor(5000)
    expect(await simulation.run(tracked.get(id!))).toMatchObject({ state: 'failed' })
    expect([calls.length, await failedCount(stage), await stage.lag()]).toEqual([1, 1, 0])
  })

  test('leaves the list if a worker that was paused succeeds afterwards', async () => {
    const stage = await setUp(1)
    const { simulation, start, calls } = stage
    await start(() => sleepOn(stage, 'ann', 20_000), {}, 'ann')
    await simulation.runUntil(() => calls.length === 1)
    simulation.host('ann').pause()
    await start((job) => job.reject('Down'), {}, 'bob')
    await simulation.runFor(40_000)
    expect(await failedCount(stage)).toBe(1)
    simulation.host('ann').resume()
    await simulation.runFor(5000)
    expect(await failedCount(stage)).toBe(0)
  })

  test('gets no letter from a worker that lost its lock while it stored the state', async () => {
    const stage = await setUp(0)
    const { simulation, start, calls } = stage
    await simulation.run((await openTracked(stage)).add('mail'))
    using _ = replacing(DeliveryState, 'storeFailed', async (storeFailed, args) => {
      simulation.network.partition(['ann'], ['s1'])
      return await storeFailed(...args)
    })
    await start((job) => job.reject('Down'), {}, 'ann')
    await simulation.runUntil(() => calls.length === 1)
    await start(() => undefined, {}, 'bob')
    await simulation.runFor(40_000)
    simulation.network.healAll()
    await simulation.runFor(40_000)
    expect([calls.length, await failedCount(stage)]).toEqual([2, 0])
  })

  test('no longer reads as one once the job runs again after a crash', async () => {
    const stage = await setUp(0)
    const { simulation, start } = stage
    const tracked = await openTracked(stage)
    const { id } = await simulation.run(tracked.add('mail'))
    {
      using _ = replacing(DeadLetterWriter, 'write', forever)
      await start((job) => job.reject('Down'), {}, 'ann')
      await simulation.runFor(2000)
    }
    simulation.host('ann').kill()
    await start((job) => job.retryAfter(3_600_000))
    await simulation.runFor(5000)
    expect(await simulation.run(tracked.get(id!))).toMatchObject({ state: 'scheduled' })
  })

  test('that never was adds nothing to the dead-letter topic after a crash', async () => {
    const { simulation, cluster, start, calls } = await setUp(1)
    await start(forever, {}, 'ann')
    await simulation.runFor(2000)
    simulation.host('ann').kill()
    await start(() => undefined)
    await simulation.runFor(5000)
    const ends = await simulation.run(listOffsets(cluster, [{ topic: 'dlq.workers', partition: 0 }], latest))
    expect([calls.length, ...ends.values()]).toEqual([2, 0])
  })
})

describe('a dead letter', () => {
  async function retryWithoutOriginal(stage: Stage, handler: JobHandler) {
    const { simulation, cluster, queue } = stage
    await simulation.run(deleteRecords(cluster, [{ topic: 'jobs', partition: 0, beforeOffset: 1 }]))
    const starts = await simulation.run(listOffsets(cluster, [{ topic: 'jobs', partition: 0 }], earliest))
    expect([...starts.values()]).toEqual([1])
    await stage.start(handler)
    await simulation.run(queue.retry((await simulation.run(queue.list('failed'))).jobs))
    await simulation.runFor(3000)
  }

  test('of the broker has the headers of a job that kept killing its workers', async () => {
    const stage = await setUp(0)
    const { simulation, queue, start, calls, configure } = stage
    await configure('share.delivery.count.limit', '2')
    await simulation.run(queue.add('mail', { headers: { tenant: 'acme' } }))
    for (const host of ['ann', 'bob']) {
      await start(forever, {}, host)
      await simulation.runFor(3000)
      simulation.host(host).kill()
    }
    await simulation.runFor(3000)
    await retryWithoutOriginal(stage, () => undefined)
    expect(calls.map(({ job }) => job.header('tenant'))).toEqual(['acme', 'acme', 'acme'])
  })

  test("has a copy of a job that only fits since the queue's size limit was raised", async () => {
    const stage = await setUp(0)
    const { simulation, cluster, platform, target, start, calls } = stage
    const worker = await start((job) => job.reject('Down'))
    const raise = new Map([['jobs', new Map([['max.message.bytes', '3000000']])]])
    await simulation.run(alterTopicSettings(cluster, raise, ({ errorCode }) => expect(errorCode).toBe(0)))
    const queue = await simulation.run(openQueueOn(platform, target))
    await simulation.run(queue.add('x'.repeat(2_000_000)))
    await simulation.runFor(5000)
    await simulation.run(worker.stop())
    await retryWithoutOriginal(stage, () => undefined)
    expect(calls.map(({ job }) => job.value?.length)).toEqual([2_000_002, 2_000_002])
  })
})

describe('a worker that has lost its leader', () => {
  test("aborts its job if it is cut off together with that leader, and the job's lock expires", async () => {
    const { simulation, site, start, calls } = await setUp(1, { nodes: 3 })
    await start(forever, {}, 'ann')
    await simulation.runUntil(() => calls.length === 1)
    await start(forever, {}, 'bob')
    const zone = ['ann', `s${site.servers[0]!.image!.topics.byName('jobs')!.partitions[0]!.leader}`]
    const others = ['s1', 's2', 's3', 'bob', 'app'].filter((name) => !zone.includes(name))
    simulation.network.partition(zone, others)
    await simulation.runFor(40_000)
    expect(calls.map(({ job }) => job.signal.aborted)).toEqual([true, false])
  })

  test('keeps its job while all three brokers are down for longer than a lock lasts', async () => {
    const { simulation, site, start, calls } = await setUp(1, { nodes: 3 })
    await start(forever, { concurrency: 2 })
    await simulation.runFor(2000)
    for (const server of site.servers) await simulation.run(server.stop())
    await simulation.runFor(90_000)
    for (const server of site.servers) server.start()
    await simulation.runFor(45_000)
    expect(calls.map(({ job }) => job.signal.aborted)).toEqual([false])
  })

  async function setUpTwoWorkers() {
    const stage = await setUp(1)
    await stage.start(forever, {}, 'ann')
    await stage.simulation.runUntil(() => stage.calls.length === 1)
    await stage.start(forever, {}, 'bob')
    await stage.simulation.runFor(3000)
    return { ...stage, server: stage.site.servers[0]!, network: stage.simulation.network }
  }

  test("claims its job in time although a try hangs at the broker's old address", async () => {
    const { simulation, server, network, calls } = await setUpTwoWorkers()
    simulation.host('old-address')
    network.partition(['old-address'], ['ann'])
    await simulation.run(server.stop())
    await simulation.runFor(2000)
    const refreshName = network.misdirect('ann', 's1', 'old-address')
    await simulation.runFor(13_000)
    server.start()
    await simulation.runUntil(() => server.isUp)
    refreshName()
    await simulation.runFor(45_000)
    expect(calls).toHaveLength(1)
  })

  test.each([8000, 15_000, 25_000])(
    'claims its job in time after a reboot of %i ms that closed no connection',
    async (ms) => {
      const { simulation, server, network, calls } = await setUpTwoWorkers()
      network.dropSilently('s1')
      network.partition(['s1'], ['ann', 'bob'])
      server.end(true)
      await simulation.runFor(ms)
      network.healAll()
      network.resetConnections('bob')
      server.start()
      await simulation.runFor(45_000)
      expect(calls).toHaveLength(1)
    },
  )
})

describe('job.progress', () => {
  test('holds a handler up for a second at most while the broker is down', async () => {
    const stage = await setUp(0)
    const { simulation, site, start } = stage
    await simulation.run((await openTracked(stage)).add('export'))
    let stepCount = 0
    await start(async (job) => {
      for (;;) await sleepOn(stage, 'app', 1000).then(() => job.progress(++stepCount))
    })
    await simulation.runUntil(() => stepCount === 1)
    await simulation.run(site.servers[0]!.stop())
    const before = stepCount
    await simulation.runFor(20_000)
    expect(stepCount - before).toBeGreaterThanOrEqual(18)
  })

  test.each([true, false])('lets the event loop turn (tracked: %s)', async (isTracked) => {
    const stage = await setUp(0)
    const { simulation, platform } = stage
    await simulation.run((isTracked ? await openTracked(stage) : stage.queue).add('export'))
    let turnCount = 0
    const seen: number[] = []
    await stage.start(async (job) => {
      for (const step of [1, 2, 3]) {
        platform.timers.defer(() => turnCount++)
        await job.progress(step)
        seen.push(turnCount)
      }
    })
    await simulation.runFor(3000)
    expect(seen).toEqual([1, 2, 3])
  })
})

test('a worker tries to connect less often as an outage goes on', async () => {
  const { simulation, site, start } = await setUp(0, { nodes: 3 })
  const { network } = simulation.host('ann').platform
  await start(forever, {}, 'ann')
  for (const server of site.servers) server.end(false)
  await simulation.runFor(10_000)
  let connectCount = 0
  const connect = network.connect.bind(network)
  network.connect = (...args) => {
    connectCount++
    return connect(...args)
  }
  await simulation.runFor(20_000)
  expect(connectCount).toBeGreaterThan(20)
  expect(connectCount / 20).toBeLessThan(15)
})
