import { expect, test } from 'vitest'
import { transactionRecordCodec } from '../../../src/transaction/records.ts'
import { producer, TestCoordinator } from './support.ts'

test.each([
  { producer: producer(0, 5), previous: producer(0, 4) },
  { producer: producer(7, 0), previous: producer(0, 32_766) },
  { producer: producer(7, 0), nextProducerId: producer(0, 0).producerId },
])("a transaction's record keeps the producers %j", async (producers) => {
  const transaction = { ...(await (await TestCoordinator.start()).describe())!, ...producers, version: 2 }
  const { key, value } = transactionRecordCodec.encode({ transactionalId: 'payments', value: transaction })
  expect(transactionRecordCodec.decode(key, value)?.value).toMatchObject(producers)
})
