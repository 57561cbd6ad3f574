import { expect, test } from 'vitest'
import { noPartitions, type Transaction } from '../../../../../src/broker/coordinators/transaction/transaction.ts'
import { idleBytesOf, TransactionTable } from '../../../../../src/broker/coordinators/transaction/transaction-table.ts'
import { HeapBudget } from '../../../../../src/foundation/platform/index.ts'
import { producer, TestCoordinator, timeoutMs, transactionWith } from './support.ts'

test.each([1, 30_000])('an id of %i characters comes back unchanged, and its removal frees its bytes', (length) => {
  const id = 'a'.repeat(length)
  const table = new TransactionTable()
  const idle: Transaction = {
    transactionalId: id,
    state: 'CompleteAbort',
    producer: producer(2 ** 52 + 1, 32_767),
    previous: producer(0, 32_766),
    nextProducerId: undefined,
    timeoutMs: 2 ** 31 - 1,
    partitions: noPartitions,
    startMs: -1,
    updatedMs: 4_000_000_000_001,
    version: 2,
  }
  for (const each of [idle, { ...idle, previous: undefined }, { ...idle, state: 'Ongoing' as const }]) {
    table.set(id, each)
    expect([table.get(id), ...table.all(), ...table.ids()]).toEqual([each, each, id])
    expect(table.has(`${id}b`)).toBe(false)
    // With a cluster's room for a takeover, a long id counts only once.
    expect(1.5 * table.idleBytes).toBeLessThan(400 + length)
  }
  table.set(id, null)
  expect([table.sizeBytes, table.idleBytes, table.outsideBytes]).toEqual([0, 0, 0])
})

test('a flood of new ids gets a retriable error, while known ids and other clients go on, until the ids expire', async () => {
  const heap = new HeapBudget({
    memory: { threadBytes: 200_000, processBytes: 200_000, totalBytes: 400_000 },
    clock: { monotonic: () => 0 },
  })
  const test = new TestCoordinator(heap)
  await test.failOver()
  const flooder = { principal: 'User:a', address: '10.0.0.1', clientId: 'job-1' }
  const init = async (transactionalId: string, client = flooder) => {
    const result = test.coordinator.init({ transactionalId, timeoutMs, producer: undefined }, client)
    await test.time.settle()
    return await result
  }
  heap.open('groups').set(heap.limitBytes - 5000)
  let count = 0
  while ((await init(`id-${count}`)).ok) expect(++count).toBeLessThan(100)
  expect(await init('new')).toEqual({ ok: false, reason: 'coordinator-load-in-progress' })
  expect(await init('id-0')).toMatchObject({ ok: true })
  expect(await init('new', { ...flooder, clientId: 'billing' })).toMatchObject({ ok: true })
  const runningBytes = heap.bytesOf('transactions')
  await test.failOver()
  expect(heap.bytesOf('transactions')).toBe(runningBytes)
  await test.time.advance(100_001)
  expect(heap.bytesOf('transactions')).toBe(0)
  expect(await init('later')).toMatchObject({ ok: true })
})

test('idle ids keep their own states, and a time beyond the year 6400 is lowered', () => {
  const table = new TransactionTable()
  const first = transactionWith({ transactionalId: 'a', startMs: 5, timeoutMs: 6, version: 2 })
  const second = transactionWith({ transactionalId: 'b', updatedMs: 2 ** 50 })
  for (const each of [first, second]) table.set(each.transactionalId, each)
  expect([...table.all()]).toEqual([first, { ...second, updatedMs: 2 ** 47 - 1 }])
})

test.each([100, 30_000])('an id of %i characters counts as announced, and more with each partition', (length) => {
  const transactionalId = 'a'.repeat(length)
  const table = new TransactionTable()
  table.set(transactionalId, transactionWith())
  expect(table.sizeBytes).toBeGreaterThan(length)
  expect([table.idleBytes, table.sizeBytes - table.outsideBytes]).toEqual(Array(2).fill(idleBytesOf(transactionalId)))
  // A transaction in progress has its id on the heap.
  let leastBytes = table.sizeBytes + length
  for (const indexes of [[0], [0, 1]]) {
    const partitions = new Map([['a', new Set(indexes)]])
    table.set(transactionalId, transactionWith({ transactionalId, state: 'Ongoing', partitions }))
    expect(table.sizeBytes).toBeGreaterThan(leastBytes)
    leastBytes = table.sizeBytes
  }
})
