import { expect, test } from 'vitest'
import { transactionRecordCodec } from '../../../../../src/broker/coordinators/transaction/records.ts'
import { decodeVersioned, encodeVersioned, TransactionLogValue } from '../../../../../src/foundation/protocol/index.ts'
import { producer, transactionWith } from './support.ts'

test.each([
  { producer: producer(0, 5), previous: producer(0, 4) },
  { producer: producer(7, 0), previous: producer(0, 32_766) },
  { producer: producer(7, 0), nextProducerId: producer(0, 0).producerId },
])("a transaction's record keeps the producers %j", (producers) => {
  const transaction = transactionWith({ ...producers, version: 2 })
  const { key, value } = transactionRecordCodec.encode({ transactionalId: 'payments', value: transaction })
  expect(transactionRecordCodec.decode(key, value)?.value).toEqual(transaction)
})

test("an empty transaction's record has no partitions, as in Kafka, and an unknown state or key is not read", () => {
  const { encode, decode } = transactionRecordCodec
  const { key, value } = encode({ transactionalId: 'payments', value: transactionWith() })
  const fields = decodeVersioned(TransactionLogValue, value!)
  expect(fields.transactionPartitions).toBeNull()
  const unknown = encodeVersioned(TransactionLogValue, 1, { ...fields, transactionStatus: 99 })
  expect(() => decode(key, unknown)).toThrow('has no state 99')
  expect(decode(key.fill(9, 0, 2), value)).toBeUndefined()
})
