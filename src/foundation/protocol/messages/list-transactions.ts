import { type MessageType, request, response } from '../encoding/message.ts'
import { arrayOf, int16, int32, int64, longArray, string } from '../encoding/schema.ts'

export const ListTransactionsRequest = request({
  apiKey: 66,
  name: 'ListTransactions',
  versions: '0-2',
  flexible: '0+',
  fields: {
    stateFilters: arrayOf(string()),
    producerIdFilters: arrayOf(int64()),
    durationFilter: int64({ versions: '1+', default: -1 }),
    transactionalIdPattern: string({ versions: '2+', nullable: true, default: null }),
  },
})
export type ListTransactionsRequest = MessageType<typeof ListTransactionsRequest>

export const listedTransactionFields = {
  transactionalId: string(),
  producerId: int64(),
  transactionState: string(),
}

export const ListTransactionsResponse = response({
  apiKey: 66,
  name: 'ListTransactions',
  versions: '0-2',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    unknownStateFilters: arrayOf(string()),
    transactionStates: longArray(listedTransactionFields),
  },
})
export type ListTransactionsResponse = MessageType<typeof ListTransactionsResponse>
