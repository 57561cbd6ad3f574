import { data, recordKey } from '../encoding/message.ts'
import { array, arrayOf, int8, int16, int32, int64, string } from '../encoding/schema.ts'

export const TransactionLogKey = recordKey({
  recordType: 0,
  name: 'TransactionLogKey',
  fields: { transactionalId: string() },
})

export const TransactionLogValue = data({
  name: 'TransactionLogValue',
  versions: '0-1',
  flexible: '1+',
  fields: {
    producerId: int64(),
    producerEpoch: int16(),
    transactionTimeoutMs: int32(),
    transactionStatus: int8(),
    transactionPartitions: array({ topic: string(), partitionIds: arrayOf(int32()) }, { nullable: true }),
    transactionLastUpdateTimestampMs: int64(),
    transactionStartTimestampMs: int64(),
    previousProducerId: int64({ versions: '1+', default: -1, tag: 0 }),
    nextProducerId: int64({ versions: '1+', default: -1, tag: 1 }),
    clientTransactionVersion: int16({ versions: '1+', tag: 2 }),
    nextProducerEpoch: int16({ versions: '1+', default: -1, tag: 3 }),
  },
})
