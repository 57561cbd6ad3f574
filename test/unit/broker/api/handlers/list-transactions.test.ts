import { expect, test } from 'vitest'
import { producerOf } from '../../../../../src/broker/coordinators/transaction/index.ts'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { harness } from '../harness.ts'

test('ListTransactions filters thousands of ids by the age of their transaction', async () => {
  const { ask, services } = harness()
  const transactions = Array.from({ length: 5000 }, (_, i) => ({
    transactionalId: `id-${i}`,
    state: 'Ongoing',
    producer: producerOf({ producerId: i, producerEpoch: 0 }),
    startMs: i,
  }))
  Object.assign(services.transactions, { list: async () => ({ ok: true, value: { transactions, nowMs: 5000 } }) })
  const listed = async (durationFilter: number) => {
    const body = { stateFilters: [], producerIdFilters: [], durationFilter }
    return (await ask(apis.ListTransactions, 1, body)).transactionStates
  }
  expect(await listed(-1)).toHaveLength(5000)
  expect(await listed(4999)).toEqual([{ transactionalId: 'id-0', producerId: 0, transactionState: 'Ongoing' }])
})

test.each([
  ['payments-.*', 10, ['payments-xxxxxxxxxx'], ErrorCode.NONE],
  ['payments-.*', 32_000, ['payments-'.padEnd(32_009, 'x')], ErrorCode.NONE],
  ['(?i)ZAHLUNG-Ü|[\\p{L}\\p{N}_-]{1,255}', 10, ['payments-xxxxxxxxxx'], ErrorCode.NONE],
  ['[a-z]{1,1000}-[a-z0-9]{1,1000}-?.{0,255}', 10, ['payments-xxxxxxxxxx'], ErrorCode.NONE],
  ['(.?){999}'.repeat(100), 10, [], ErrorCode.INVALID_REGULAR_EXPRESSION],
  ['(.?){999}', 32_000, [], ErrorCode.INVALID_REGULAR_EXPRESSION],
])('ListTransactions bounds the cost of pattern %#', async (transactionalIdPattern, length, ids, errorCode) => {
  const { ask, services } = harness()
  const producer = producerOf({ producerId: 1, producerEpoch: 0 })
  const transactions = [{ transactionalId: `payments-${'x'.repeat(length)}`, state: 'Ongoing', producer, startMs: 0 }]
  Object.assign(services.transactions, { list: async () => ({ ok: true, value: { transactions, nowMs: 5000 } }) })
  const response = await ask(apis.ListTransactions, 2, {
    stateFilters: [],
    producerIdFilters: [],
    transactionalIdPattern,
  })
  expect(response.errorCode).toBe(errorCode)
  expect(response.transactionStates.map(({ transactionalId }) => transactionalId)).toEqual(ids)
})
