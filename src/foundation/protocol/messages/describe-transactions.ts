import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, int16, int32, int64, string } from '../encoding/schema.ts'

export const DescribeTransactionsRequest = request({
  apiKey: 65,
  name: 'DescribeTransactions',
  versions: '0',
  flexible: '0+',
  fields: {
    transactionalIds: arrayOf(string()),
  },
})
export type DescribeTransactionsRequest = MessageType<typeof DescribeTransactionsRequest>

export const DescribeTransactionsResponse = response({
  apiKey: 65,
  name: 'DescribeTransactions',
  versions: '0',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    transactionStates: array({
      errorCode: int16(),
      transactionalId: string(),
      transactionState: string(),
      transactionTimeoutMs: int32(),
      transactionStartTimeMs: int64(),
      producerId: int64(),
      producerEpoch: int16(),
      topics: array({
        topic: string(),
        partitions: arrayOf(int32()),
      }),
      /** Rookery's own, only after a quorum rescue: its time, the time of this state, and the version of the protocol. */
      rescueTimeMs: int64({ default: -1, tag: 10_000 }),
      updateTimeMs: int64({ default: -1, tag: 10_001 }),
      transactionVersion: int16({ default: -1, tag: 10_002 }),
    }),
  },
})
export type DescribeTransactionsResponse = MessageType<typeof DescribeTransactionsResponse>
