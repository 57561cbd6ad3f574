import { describe, expect, test } from 'vitest'
import {
  createHeapTable,
  HeapBudget,
  type HeapClient,
  type HeapKind,
  lowerMemoryLimits,
} from '../../../../src/foundation/platform/index.ts'
import { memoryLimitsOf } from '../../../../src/foundation/platform/real/memory-limits.ts'

const mb = 2 ** 20
const memory = { threadBytes: 100 * mb, processBytes: 100 * mb, totalBytes: 400 * mb }
const clientOf = (clientId: string, address = '10.0.0.1'): HeapClient => ({ principal: 'User:a', address, clientId })
const lettersOf = (n: number) => [...String(n)].map((digit) => 'ghijklmnop'[Number(digit)]).join('')

function setUp(isInCluster = false) {
  const clock = { nowMs: 0, monotonic: () => clock.nowMs }
  const budget = new HeapBudget({ memory, clock, isInCluster })
  /** Adds state until it is refused. */
  const flood = (kind: HeapKind, client: (i: number) => HeapClient) => {
    const account = kind === 'schedules' ? budget.openOutside(kind) : budget.openMoving(kind)
    for (let i = 0; budget.refusalOf(kind, 10_000, client(i)) === undefined; i++) account.add(10_000)
    return account
  }
  return { clock, budget, flood }
}

describe('HeapBudget', () => {
  test('a flood ends at 70 % of the heap, and other clients and kinds go on', () => {
    const { budget, flood } = setUp()
    expect(flood('groups', (i) => clientOf(`consumer-app-${i}-1`)).bytes / mb).toBeCloseTo(70.1, 1)
    expect(budget.refusalOf('groups', 10_000, clientOf('consumer-app-7f3a-beef-1'))).toMatch(
      /no memory for more groups from User:a at 10.0.0.1 with client id consumer-app-\*. Its largest state is groups, with 71 MB/,
    )
    expect(budget.refusalOf('groups', 10_000, clientOf('billing'))).toBeUndefined()
    expect(budget.refusalOf('acls', 10_000, clientOf('consumer-app-1'))).toBeUndefined()
    expect(budget.topClient).toMatchObject({ kind: 'groups', name: expect.stringContaining('consumer-app-*') })
  })

  test('a flood with ever new client ids leaves room for other hosts, and one from many hosts for other kinds', () => {
    const { budget, flood } = setUp()
    flood('groups', (i) => clientOf(lettersOf(i)))
    expect(budget.refusalOf('groups', 10_000, clientOf('billing', '10.0.0.2'))).toBeUndefined()
    flood('groups', (i) => clientOf('app', `host-${i}`))
    expect(budget.bytesOf('groups') / mb).toBeCloseTo(74, 1)
    expect(budget.refusalOf('producers', 10_000, clientOf('billing'))).toBeUndefined()
  })

  test('a refused client is admitted again once state is removed', () => {
    const { flood } = setUp()
    flood('acls', () => clientOf('admin')).close()
    expect(flood('acls', () => clientOf('admin')).bytes / mb).toBeCloseTo(70.1, 1)
  })

  test('after a flood, a broker of a cluster can take over coordinators and still admit other clients', () => {
    const { budget, flood } = setUp(true)
    budget.openMoving('groups').add(flood('groups', () => clientOf('app')).bytes / 2)
    expect(budget.bytesOf('groups') / mb).toBeLessThan(71)
    expect(budget.refusalOf('groups', 10_000, clientOf('billing'))).toBeUndefined()
  })

  test('in a cluster, groups with members may fill 70 % too', () => {
    const { budget } = setUp(true)
    budget.open('groups').set(69 * mb)
    expect(budget.refusalOf('groups', mb / 2, clientOf('app'))).toBeUndefined()
  })

  test('replayed state is counted, and a message names the memory that it needs', () => {
    const { budget } = setUp()
    const account = budget.open('schemas')
    account.set(81 * mb)
    budget.checkFit()
    expect(budget.refusalOf('groups', 1, clientOf('billing'))).toBeDefined()
    account.set(91 * mb)
    expect(() => budget.checkFit(400 * mb)).toThrow(/schemas, with 91 MB.*1536 MB of memory.*size=768/)
  })

  test('state outside the heap is bounded by the memory of the container, and leaves the heap to others', () => {
    const { budget, flood } = setUp()
    budget.openOutside('schedules').set(150 * mb)
    expect(flood('groups', () => clientOf('app')).bytes / mb).toBeCloseTo(70.1, 1)
    expect(budget.largestKind).toBe('groups')
    expect(flood('schedules', () => clientOf('app')).bytes / mb).toBeCloseTo(60, 0)
    expect(budget.refusalOf('groups', 10_000, clientOf('app'))).toBeDefined()
    expect(budget.refusalOf('schedules', 10_000, clientOf('billing'))).toBeUndefined()
    budget.openOutside('segments').set(100 * mb)
    expect(budget.largestKind).toBe('schedules')
    budget.checkFit()
  })

  test('a load fails neither for producers nor for the heaps of other threads, while the container has room', () => {
    const table = createHeapTable(2)
    const clock = { monotonic: () => 0 }
    const [first, second] = [0, 1].map((index) => new HeapBudget({ memory, clock, thread: { index, table } }))
    first!.open('groups').set(60 * mb)
    first!.open('producers').set(60 * mb)
    second!.open('metadata').set(60 * mb)
    first!.checkFit()
    second!.open('producers').set(200 * mb)
    expect(() => first!.checkFit()).toThrow('does not fit')
  })

  test('threads share the memory of the process', () => {
    const table = createHeapTable(2)
    const shared = { memory: { ...memory, processBytes: 150 * mb }, clock: { monotonic: () => 0 } }
    const [first, second] = [0, 1].map((index) => new HeapBudget({ ...shared, thread: { index, table } }))
    second!.open('producers').add(63 * mb)
    expect([first!.freeBytes / mb, second!.freeBytes / mb]).toEqual([42, 7])
    expect(first!.usedRatio).toBeCloseTo(0.9)
  })
})

test.each([
  ['', 536, 1024, 484, 484],
  ['', 816, 1536, 740, 740],
  ['--max-heap-size=560', 560, 1024, 484, 484],
  ['--max-heap-size=4288', 4288, 4096, 4068, 4068],
  ['--max-old-space-size=100 --max_old_space_size=512', 704, 8192, 484, 4068],
  ['', 4192, 16_384, 4068, 8164],
  ['--max-semi-space-size=100', 896, 1024, 484, 484],
  ['--max-semi-space-size=16', 304, 512, 228, 228],
  ['--max-old-space-size-percentage=2 --max-old-space-size=8000', 704, 25_600, 484, 12_772],
  ['--max-old-space-size-percentage 75', 816, 1024, 740, 740],
])('the limits with "%s", a heap of %i MB and %i MB of memory', (options, heapMb, memoryMb, threadMb, processMb) => {
  const limits = memoryLimitsOf({ options, heapLimitBytes: heapMb * mb, memoryBytes: memoryMb * mb })
  expect([Math.round(limits.threadBytes / mb), Math.round(limits.processBytes / mb)]).toEqual([threadMb, processMb])
})

test('the limits in a worker thread with a small old generation', () => {
  const limits = memoryLimitsOf({ options: '', heapLimitBytes: 296 * mb, memoryBytes: 8192 * mb, workerOldMb: 200 })
  expect(limits.threadBytes).toBe(172 * mb)
})

test('node.memory.bytes lowers the budget and never raises it, and stored state above it still loads', () => {
  const actual = memoryLimitsOf({ options: '', heapLimitBytes: 4192 * mb, memoryBytes: 16_384 * mb })
  expect(lowerMemoryLimits(actual, 65_536 * mb)).toMatchObject(actual)
  const budget = new HeapBudget({ memory: lowerMemoryLimits(actual, 1024 * mb), clock: { monotonic: () => 0 } })
  expect(budget.limitBytes).toBeCloseTo(0.7 * 484 * mb)
  budget.open('groups').add(2000 * mb)
  expect(() => budget.checkFit()).not.toThrow()
  expect(budget.refusalOf('groups', 1, clientOf('app'))).toContain('raise node.memory.bytes')
})
