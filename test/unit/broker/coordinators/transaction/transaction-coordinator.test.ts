import { describe, expect, test, vi } from 'vitest'
import { ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { producer, TestCoordinator, timeoutMs } from './support.ts'

const first = producer(1, 0)
const second = producer(1, 1)

async function open(topics = ['a'], epoch = 0): Promise<TestCoordinator> {
  const node = await TestCoordinator.start(epoch)
  expect(await node.add(producer(1, epoch), topics)).toBe('added')
  return node
}

describe('markers', () => {
  test.each([
    [0, first],
    [2, second],
  ] as const)('carry the epoch of protocol version %i', async (version, after) => {
    const node = await open()
    expect(await node.end(first, 'commit', version)).toEqual(after)
    expect(node.markers).toEqual([
      { topic: 'a', ...after, result: 'commit', coordinatorEpoch: 1, transactionVersion: version },
    ])
  })

  test('are sent only when Prepare is committed, however late', async () => {
    const node = await open()
    node.store.commitsAtOnce = false
    const ended = node.end(first, 'commit')
    await node.time.advance(timeoutMs)
    expect([await ended, node.markers]).toEqual(['coordinator-not-available', []])
    node.store.commit()
    await node.time.settle()
    expect(node.markers).toMatchObject([{ result: 'commit' }])
  })

  test('are sent again until each partition has one, and only then is the transaction complete', async () => {
    const node = await open(['a', 'b'])
    node.markerErrors.set('b', ErrorCode.NOT_ENOUGH_REPLICAS)
    const ended = node.end(first, 'commit')
    for (const leader of [-1, 2, 1]) {
      node.leaders.set('b', leader)
      await node.time.advance(1000)
      expect(await node.describe()).toHaveProperty('state', 'PrepareCommit')
    }
    expect(await ended).toEqual(second)
    node.markerErrors.clear()
    await node.time.advance(1000)
    expect(node.markers.map(({ topic }) => topic)).toEqual(['a', 'b'])
    expect(await node.describe()).toHaveProperty('state', 'CompleteCommit')
  })

  test('are not awaited from a deleted topic, or from a partition with a newer epoch', async () => {
    const node = await open(['a', 'b'])
    node.leaders.delete('a')
    node.markerErrors.set('b', ErrorCode.INVALID_PRODUCER_EPOCH)
    await node.end(first, 'abort')
    expect(await node.describe()).toHaveProperty('state', 'CompleteAbort')
  })

  test('come from the next coordinator after a failover, and the old task leaves the next transaction alone', async () => {
    const node = await open()
    node.markerErrors.set('a', ErrorCode.NOT_LEADER_OR_FOLLOWER)
    void node.end(first, 'commit', 0)
    await node.time.settle()
    node.markerErrors.clear()
    await node.failOver()
    expect(await node.add(first)).toBe('added')
    await node.time.advance(1000)
    expect(node.markers).toMatchObject([{ coordinatorEpoch: 2, result: 'commit' }])
    expect(await node.describe()).toHaveProperty('state', 'Ongoing')
  })

  test('hold the next request for 100 ms at most', async () => {
    const node = await open()
    node.markerErrors.set('a', ErrorCode.NOT_LEADER_OR_FOLLOWER)
    void node.end(first, 'commit')
    const early = node.add(second)
    await node.time.advance(100)
    expect(await early).toBe('concurrent-transactions')
    const answered = vi.fn()
    void node.add(second).then(answered)
    node.markerErrors.clear()
    await node.time.advance(99)
    expect(answered).toHaveBeenCalledWith('added')
  })
})

describe('a failed write', () => {
  describe.each([
    ['init', (node: TestCoordinator) => node.init(), producer(1, 2)],
    ['add', (node: TestCoordinator) => node.add(first, ['b']), 'added'],
    ['end', (node: TestCoordinator) => node.end(first, 'commit'), second],
  ])('of %s', (_name, request, expected) => {
    test.each(['refused', 'lost'])('that is %s changes nothing, and the retry succeeds', async (kind) => {
      const node = await open()
      const before = await node.describe()
      node.store.commitsAtOnce = false
      if (kind === 'refused') node.store.refusal = 'not-enough-replicas'
      const failed = request(node)
      node.store.lose('not-enough-replicas')
      await node.time.settle()
      expect([await failed, await node.describe(), node.markers]).toEqual(['coordinator-not-available', before, []])
      node.store.refusal = undefined
      node.store.commitsAtOnce = true
      expect(await request(node)).toEqual(expected)
    })
  })

  test('that stays in the log keeps its epoch', async () => {
    const node = await TestCoordinator.start()
    node.store.commitsAtOnce = false
    const failed = node.init(first)
    node.store.fail('storage-error')
    expect(await failed).toBe('not-coordinator')
    node.store.commitsAtOnce = true
    node.store.commit()
    await node.time.advance(100)
    expect([await node.add(first), await node.init(first)]).toEqual(['producer-fenced', second])
  })

  test('of Complete is repeated', async () => {
    const node = await open()
    const ended = node.end(first, 'commit')
    node.store.refusal = 'not-enough-replicas'
    await ended
    expect(await node.describe()).toHaveProperty('state', 'PrepareCommit')
    await node.time.settle()
    const append = vi.spyOn(node.store, 'append')
    await node.time.advance(300)
    expect(append).toHaveBeenCalledTimes(3)
    node.store.refusal = undefined
    await node.time.advance(1000)
    expect(await node.describe()).toHaveProperty('state', 'CompleteCommit')
  })

  test('leaves the timeout running', async () => {
    const node = await open()
    node.store.refusal = 'not-enough-replicas'
    await node.end(first, 'commit')
    await node.time.advance(timeoutMs + 1000)
    node.store.refusal = undefined
    await node.time.advance(1000)
    expect(node.markers).toMatchObject([{ result: 'abort' }])
  })
})

test('a timeout counts from the first partition, survives a failover, and fences until the producer recovers', async () => {
  const node = await open()
  await node.time.advance(timeoutMs - 1)
  await node.add(first, ['b'])
  await node.failOver()
  expect(node.markers).toEqual([])
  await node.time.advance(1)
  expect(node.markers).toMatchObject([{ ...second, result: 'abort' }, { topic: 'b' }])
  expect([await node.add(first), await node.end(first, 'commit', 0)]).toEqual(['producer-fenced', 'producer-fenced'])
  await node.failOver()
  expect(await node.init(first)).toEqual(second)
})

test("a fenced producer neither aborts its successor's transaction nor takes that commit for its own", async () => {
  const node = await TestCoordinator.start()
  expect(await node.init()).toEqual(second)
  await node.add(second)
  expect(await node.init(first)).toBe('producer-fenced')
  expect(await node.end(second, 'commit', 0)).toEqual(second)
  expect(await node.end(first, 'commit')).toBe('producer-fenced')
})

test('an unused id expires, but not during a transaction', async () => {
  const node = await TestCoordinator.start()
  await node.time.advance(50_000)
  await node.add(first)
  await node.time.advance(50_000)
  expect(await node.end(first, 'commit')).toEqual(second)
  await node.time.advance(100_000)
  await node.failOver()
  expect([await node.add(second), await node.init(second)]).toEqual(['invalid-producer-id-mapping', producer(100, 0)])
})

test.each([
  ['an unknown id', 'other', first, 'invalid-producer-id-mapping'],
  ['another producer id', 'payments', producer(2, 0), 'invalid-producer-id-mapping'],
  ['a later epoch', 'payments', second, 'producer-fenced'],
])('a coordinator that may have been replaced does not refuse %s', async (_, transactionalId, claimed, reason) => {
  const node = await TestCoordinator.start()
  const verify = () => node.coordinator.verify({ transactionalId, producer: claimed })
  expect(await verify()).toEqual({ ok: false, reason })
  node.store.proveLeadership = async () => false
  expect(await verify()).toEqual({ ok: false, reason: 'not-coordinator' })
})

describe('the last epoch', () => {
  const last = producer(1, 32_766)
  const fresh = producer(100, 0)

  test('is followed by a new id at the commit, also for a retry after a failover', async () => {
    const node = await open(['a'], 32_765)
    expect(await node.end(producer(1, 32_765), 'commit')).toEqual(last)
    await node.add(last)
    node.markerErrors.set('a', ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const ended = node.end(last, 'commit')
    await node.time.advance(100)
    expect(await ended).toEqual(fresh)
    node.markerErrors.clear()
    await node.failOver()
    expect(node.markers).toMatchObject([last, producer(1, 32_767)])
    await node.failOver()
    expect([await node.end(last, 'commit'), await node.add(fresh)]).toEqual([fresh, 'added'])
  })

  test.each([32_765, 32_766])('is not passed when a new producer meets a transaction of epoch %i', async (epoch) => {
    const node = await open(['a'], epoch)
    expect(await node.init()).toEqual(fresh)
    expect(node.markers).toMatchObject([producer(1, epoch + 1)])
  })

  test.each(['init', 'abort'])(
    'is followed by a new id when the producer recovers from a timeout by %s',
    async (way) => {
      const node = await open(['a'], 32_766)
      await node.time.advance(timeoutMs)
      expect(await node.add(producer(1, 32_767))).toBe('producer-fenced')
      const recover = () => (way === 'init' ? node.init(last) : node.end(last, 'abort'))
      expect([await recover(), await recover(), await node.add(fresh)]).toEqual([fresh, fresh, 'added'])
    },
  )
})

test('a listing fails while a partition loads, and does not leave its transactions out', async () => {
  const node = await open()
  const loading = node.failOver()
  const early = node.coordinator.list()
  await loading
  expect(await early).toEqual({ ok: false, reason: 'coordinator-load-in-progress' })
  const [listed] = await Promise.all([node.coordinator.list(), node.time.settle()])
  expect(listed.ok && [...listed.value.transactions]).toMatchObject([{ state: 'Ongoing' }])
})

test.each(['abort', 'commit'] as const)(
  'abortAll waits for the markers, and ends a transaction with %s',
  async (result) => {
    const node = await open()
    node.markerErrors.set('a', ErrorCode.NOT_ENOUGH_REPLICAS)
    if (result === 'commit') await Promise.all([node.end(first, 'commit'), node.time.advance(1000)])
    const early = node.coordinator.abortAll(500)
    await node.time.advance(2000)
    expect(await early).toBe(false)
    const late = node.coordinator.abortAll(5000)
    await node.time.advance(1000)
    node.markerErrors.clear()
    await node.time.advance(3000)
    expect([await late, node.markers]).toMatchObject([true, [{ result }]])
  },
)

test.each([
  ['no timeout', 'id', 0, 'invalid-transaction-timeout'],
  ['too long a timeout', 'id', timeoutMs + 1, 'invalid-transaction-timeout'],
  ['an empty id', '', 1, 'invalid-request'],
  ['an id that no record can hold', '\ufffd'.repeat(11_000), 1, 'invalid-request'],
])('a producer with %s is refused', async (_, transactionalId, timeoutMs, reason) => {
  const { coordinator } = await TestCoordinator.start()
  expect(await coordinator.init({ transactionalId, timeoutMs, producer: undefined })).toEqual({ ok: false, reason })
})

test('a commit without an open transaction is refused', async () => {
  expect(await (await TestCoordinator.start()).end(first, 'commit')).toBe('invalid-txn-state')
})

test('a coordinator whose topic was deleted knows no transaction any more', async () => {
  const node = await open()
  node.coordinator.forget()
  expect(await node.end(first, 'commit')).toBe('not-coordinator')
})

test('ids expire in one sweep, although their tombstones exceed a turn and max.message.bytes', async () => {
  const { coordinator, store, time } = await TestCoordinator.start()
  store.maxBytes = 30_000
  for (const letter of 'abcdefghij')
    await coordinator.init({ transactionalId: letter.repeat(20_000), timeoutMs, producer: undefined })
  await time.advance(101_000)
  const [listed] = await Promise.all([coordinator.list(), time.settle()])
  expect(listed.ok && [...listed.value.transactions].length).toBe(0)
})

test.each<[string, string, (node: TestCoordinator) => unknown]>([
  ['has resigned', 'not-coordinator', ({ coordinator, store }) => coordinator.resign(0, store.lead(1, 2))],
  ['has stopped', 'not-coordinator', ({ coordinator }) => coordinator.stop()],
  ['has no topic', 'not-coordinator', (node) => Object.assign(node, { partitionCount: undefined })],
  ['gets no producer id', 'coordinator-load-in-progress', (node) => Object.assign(node, { hasController: false })],
  ['cannot fit the record', 'unknown-server-error', ({ store }) => Object.assign(store, { maxBytes: 10 })],
])('a coordinator that %s answers a new id with %s', async (_, reason, change) => {
  const node = await TestCoordinator.start()
  change(node)
  const client = { principal: 'User:a', address: '::1', clientId: 'a' }
  const request = { transactionalId: 'new', timeoutMs, producer: undefined }
  expect(await node.coordinator.init(request, client)).toEqual({ ok: false, reason })
})

test.each([
  ['a new producer', undefined, [[first]]],
  ['its own producer', first, []],
])('the abort of a transaction by %s is reported only for a takeover', async (_, producer, calls) => {
  const onAbort = vi.fn()
  await (await open()).coordinator.init({ transactionalId: 'payments', timeoutMs, producer }, undefined, onAbort)
  expect(onAbort.mock.calls).toEqual(calls)
})

test('each ended transaction is counted once, and leaves no timer', async () => {
  const node = await TestCoordinator.start()
  const { timerCount } = node.time
  for (const result of ['commit', 'commit', 'abort'] as const) {
    await node.add(first)
    await node.end(first, result, 0)
  }
  await node.time.settle()
  expect(node.metrics.snapshot()).toEqual({ 'transaction-commit-count': 2, 'transaction-abort-count': 1 })
  expect(node.time.timerCount).toBe(timerCount)
})

test('abortAll tries a refused abort every 100 ms until its time is up', async () => {
  const { coordinator, store, time } = await open()
  store.refusal = 'not-enough-replicas'
  const append = vi.spyOn(store, 'append')
  const [isDone] = await Promise.all([coordinator.abortAll(300), time.advance(1000)])
  expect([isDone, append.mock.calls.length]).toEqual([false, 3])
})
