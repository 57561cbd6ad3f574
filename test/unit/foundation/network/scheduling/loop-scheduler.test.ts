import { describe, expect, test } from 'vitest'
import {
  type LoopClient,
  LoopScheduler,
  requestKindOf,
  type WorkKind,
} from '../../../../../src/foundation/network/index.ts'
import { loginKind } from '../../../../../src/foundation/network/scheduling/work-kind.ts'
import { apis } from '../../../../../src/foundation/protocol/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'

const [produce, fetch] = [requestKindOf(apis.Produce.key, 100), requestKindOf(apis.Fetch.key, 100)]

function setUp() {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const host = simulation.host('node')
  const scheduler = new LoopScheduler(host.platform)
  const open = (user?: string, clientId = '', address = '10.0.0.9') => {
    const client = scheduler.open(address)
    client.identify(user, clientId)
    return client
  }
  const usedMs: Record<string, number> = {}
  /** The cost arises after a promise, as in most handlers. */
  const keepBusy = async (name: string, client: LoopClient, kind: WorkKind, costMs: number) => {
    for (;;) {
      await new Promise<void>((resolve) => scheduler.enqueue(client, kind, resolve))
      host.block(costMs)
      usedMs[name] = (usedMs[name] ?? 0) + costMs
    }
  }
  const shareOf = (name: string) => usedMs[name]! / simulation.nowMs
  return { simulation, host, scheduler, open, keepBusy, shareOf }
}

describe('shares', () => {
  test('time is halved by kind, then by user, client id and connection', async () => {
    const { simulation, open, keepBusy, shareOf } = setUp()
    for (let i = 0; i < 20; i++) {
      void keepBusy('kind', open('ann', 'shop'), fetch, 5)
      void keepBusy('user', open('bob', `id-${i}`), produce, 3)
      void keepBusy('id', open('ann', 'import'), produce, 2)
    }
    void keepBusy('connection', open('ann', 'shop'), produce, 4)
    void keepBusy('own', open('ann', 'shop'), produce, 1)
    await simulation.runFor(4000)
    expect(['kind', 'user', 'id', 'connection', 'own'].map((name) => Math.round(32 * shareOf(name)))).toEqual([
      16, 8, 4, 2, 2,
    ])
  })

  test.each([
    ['logins', loginKind],
    ['new consumers', requestKindOf(apis.Fetch.key, 100, false)],
    ['large fetches', requestKindOf(apis.Fetch.key, 100_000)],
  ])('a running consumer does not wait behind a flood of %s', async (_, kind) => {
    const { simulation, scheduler, open } = setUp()
    const served: string[] = []
    for (let i = 0; i < 2000; i++) scheduler.enqueue(open(), kind, () => served.push('flood'))
    scheduler.enqueue(open(), fetch, () => served.push('consumer'))
    await simulation.runUntil(() => served.length === 2001)
    expect(served.slice(0, 2)).toContain('consumer')
  })

  test.each([
    { ids: 'its client id', usualBytes: 100 },
    { ids: 'their own ids', usualBytes: 100 },
    { ids: 'their own ids', usualBytes: 10_000 },
  ])(
    'a cheap batch of a producer that usually sends $usualBytes bytes passes 100 costly newcomers with $ids',
    async ({ ids, usualBytes }) => {
      const { simulation, scheduler, open, keepBusy } = setUp()
      const [producer, large] = [open('ann', 'shop'), requestKindOf(apis.Produce.key, 10_000)]
      for (let i = 0; i < 20; i++) producer.charge(0.5, requestKindOf(apis.Produce.key, usualBytes))
      for (let i = 0; i < 100; i++)
        void keepBusy('crowd', open('ann', ids === 'its client id' ? 'shop' : `id-${i}`), large, 50)
      await simulation.runFor(500)
      for (let i = 0; i < 3; i++)
        await simulation.run(new Promise<void>((resolve) => scheduler.enqueue(producer, large, resolve)))
      expect(simulation.nowMs).toBeLessThan(1000)
    },
  )

  test.each([100, 10_000])(
    'a new producer waits about one round of a crowd whose requests of %i bytes used to be cheap',
    async (earlierBytes) => {
      const { simulation, scheduler, open, keepBusy } = setUp()
      const large = requestKindOf(apis.Produce.key, 10_000)
      const crowd = Array.from({ length: 100 }, (_, i) => open('ann', `id-${i}`))
      for (const client of crowd) client.charge(0.1, requestKindOf(apis.Produce.key, earlierBytes))
      for (const client of crowd) void keepBusy('crowd', client, large, 50)
      await simulation.runFor(5000)
      const producer = open('ann', 'shop')
      for (let i = 0; i < 10; i++)
        await simulation.run(new Promise<void>((resolve) => scheduler.enqueue(producer, large, resolve)))
      expect(simulation.nowMs - 5000).toBeLessThan(7500)
    },
  )

  test('a woken fetch does not wait behind consumers that poll', async () => {
    const { simulation, scheduler, open } = setUp()
    const served: string[] = []
    for (let i = 0; i < 200; i++) scheduler.enqueue(open('ann', `id-${i}`), fetch, () => served.push('poll'))
    const consumer = Object.assign(open('ann', 'shop'), { kind: fetch })
    void consumer.wake()!.then(() => served.push('consumer'))
    await simulation.runUntil(() => served.length === 201)
    expect(served.slice(0, 2)).toContain('consumer')
  })

  test('a consumer gets a turn in almost every round of a crowd whose fetches are still cheaper', async () => {
    const { simulation, open, keepBusy, shareOf } = setUp()
    for (let i = 0; i < 100; i++) void keepBusy('crowd', open('ann', 'shop'), fetch, 0.05)
    void keepBusy('consumer', open('ann', 'shop'), fetch, 0.5)
    await simulation.runFor(200)
    expect(shareOf('consumer')).toBeGreaterThan(0.05)
  })

  test('a backlog keeps half of the time if a long commit follows each stretch', async () => {
    const { simulation, host, scheduler, open } = setUp()
    let [doneCount, isCommitDue] = [0, false]
    const commit = () => {
      isCommitDue = false
      host.block(16)
    }
    const client = open('ann')
    const append = () => {
      host.block(4)
      scheduler.afterRequest(client, produce, 4, host.platform.clock.monotonic())
      doneCount++
      if (!isCommitDue) host.platform.timers.defer(commit)
      isCommitDue = true
    }
    for (let i = 0; i < 200; i++) scheduler.enqueue(client, produce, append)
    await simulation.runFor(1000)
    expect(4 * doneCount).toBeGreaterThan(450)
  })

  test.each([
    { costMs: 0.01, company: 'alone', count: 200 },
    { costMs: 0.01, company: 'beside light requests', count: 32 },
    { costMs: 1, company: 'beside light requests', count: 8 },
    { costMs: 4, company: 'alone', count: 2 },
  ])('$count bulk appends of $costMs ms share a commit $company', async ({ costMs, company, count }) => {
    const { simulation, host, scheduler, open } = setUp()
    const [heavy, light] = [open('ann', 'shop'), open('ann', 'shop')]
    const bulk = requestKindOf(apis.Produce.key, 10_000)
    const committed: number[] = []
    let pending = 0
    const commit = () => {
      committed.push(pending)
      pending = 0
      if (company !== 'alone') light.charge(0.1, produce)
    }
    const append = () => {
      if (pending++ === 0) host.platform.timers.defer(commit)
      host.block(costMs)
      scheduler.afterRequest(heavy, bulk, costMs, host.platform.clock.monotonic())
    }
    for (let i = 0; i < 1000; i++) scheduler.enqueue(heavy, bulk, append)
    await simulation.runUntil(() => committed.length >= 4)
    expect([count, count + 1]).toContain(committed[3])
  })

  test('light requests pass a backlog for 2 ms of each stretch, however often they ask', () => {
    const { scheduler, open } = setUp()
    const client = open('ann', 'shop')
    client.charge(0.5, produce)
    scheduler.enqueue(open('bob'), fetch, () => undefined)
    const passes = Array.from({ length: 5 }, () => {
      const mayBegin = [1, 2, 3].every(() => scheduler.mayBegin(client, produce, 0))
      client.charge(0.5, produce)
      return mayBegin
    })
    expect(passes).toEqual([true, true, true, true, false])
  })

  test('replication passes the queue, but leaves clients a part of the time', async () => {
    const { simulation, scheduler, open, keepBusy, shareOf } = setUp()
    for (let i = 0; i < 9; i++) void keepBusy('clients', open('ann'), { name: `kind ${i}` }, 5)
    const follower = Object.assign(open('broker'), { replicationApi: 'Fetch' })
    expect([produce, fetch].map((kind) => scheduler.tryTurn(follower, kind))).toEqual([false, true])
    void keepBusy('follower', follower, fetch, 5)
    await simulation.runFor(10_000)
    expect(shareOf('follower')).toBeGreaterThan(0.7)
    expect(shareOf('clients')).toBeGreaterThan(0.15)
  })

  test('only a few requests of a crowd are half done at a time', async () => {
    const { simulation, host, scheduler, open } = setUp()
    let [halfDone, most] = [0, 0]
    const ask = async (client: LoopClient) => {
      await new Promise<void>((resolve) => scheduler.enqueue(client, fetch, resolve))
      most = Math.max(most, ++halfDone)
      for (let slice = 0; slice < 10; slice++, await client.nextTurn(fetch)) host.block(1)
      halfDone--
    }
    await simulation.run(Promise.all(Array.from({ length: 50 }, (_, i) => ask(open('ann', `id-${i}`)))))
    expect(most).toBe(5)
  })
})

describe('usage', () => {
  test('and the meter include appends without a turn, a part of the responses, later turns and workers', async () => {
    const { simulation, host, scheduler, open } = setUp()
    const [client, other] = [open('ann'), open('bob')]
    let meteredMs = 0
    client.meter = { count: (usedMs) => (meteredMs += usedMs) }
    scheduler.beforeRequest(client, produce, 100, 0)
    scheduler.afterRequest(client, produce, 1, 0)
    for (const each of [client, other]) scheduler.noteResponse(each, 0)
    host.block(20)
    await simulation.run(client.nextTurn().then(() => host.block(100)))
    client.chargeWorker(1000)
    await simulation.runFor(200)
    expect(meteredMs).toBeCloseTo(1111)
    expect(scheduler.usage()[0]).toMatchObject({ loopShare: expect.closeTo(0.111, 4), workerShare: 1 })
  })

  test('names the busy address and API of a client id, also after the close, and forgets them after 10 s', async () => {
    const { simulation, scheduler, open } = setUp()
    const [quiet, busy] = [open('ann', 'shop', '10.0.0.1'), open('ann', 'shop', '10.0.0.2')]
    busy.software = 'kgo 1.0'
    await simulation.runFor(4000)
    busy.charge(900, fetch)
    busy.chargeWorker(2000)
    busy.count(4000, 8, 400, 4000)
    busy.close()
    quiet.charge(100, produce)
    const rates = {
      requestsPerSecond: 2,
      bytesInPerSecond: 100,
      bytesOutPerSecond: 1000,
      loopShare: 0.25,
      workerShare: 0.5,
    }
    const names = { user: 'ann', clientId: 'shop', address: '10.0.0.2', software: 'kgo 1.0', costliestApi: 'Fetch' }
    expect(scheduler.usage()).toEqual([{ ...names, ...rates, connections: 1 }])
    quiet.close()
    await simulation.runFor(10_000)
    expect(scheduler.usage()).toEqual([])
  })

  test('has a row for a user after a flood of client ids that never log in', () => {
    const { scheduler, open } = setUp()
    for (let i = 0; i < 5000; i++) scheduler.open('10.0.0.9').identify(undefined, `id-${i}`)
    open('ann', 'shop')
    expect(scheduler.usage().filter(({ user }) => user === 'ann')).toMatchObject([{ clientId: 'shop' }])
  })

  test.each(['users', 'client ids'])('of a flood of %s is summed in a bounded number of rows', async (what) => {
    const { simulation, scheduler, open } = setUp()
    for (let i = 0; i < 5000; i++) {
      const client = open(what === 'users' ? `user-${i}` : 'ann', `id-${i}`)
      client.count(0, 1, 0, 0)
      client.close()
    }
    const rows = scheduler.usage()
    expect(rows.length).toBeLessThanOrEqual(2001)
    expect(rows.reduce((sum, row) => sum + row.requestsPerSecond, 0)).toBe(5000)
    await simulation.runFor(10_000)
    open('bob', 'late')
    expect(scheduler.usage()).toMatchObject([{ user: 'bob', clientId: 'late' }])
  })
})
