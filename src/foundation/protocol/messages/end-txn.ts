import { type MessageType, request, response } from '../encoding/message.ts'
import { boolean, int16, int32, int64, string } from '../encoding/schema.ts'

export const EndTxnRequest = request({
  apiKey: 26,
  name: 'EndTxn',
  versions: '0-5',
  flexible: '3+',
  fields: {
    transactionalId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    committed: boolean(),
  },
})
export type EndTxnRequest = MessageType<typeof EndTxnRequest>

export const EndTxnResponse = response({
  apiKey: 26,
  name: 'EndTxn',
  versions: '0-5',
  flexible: '3+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    producerId: int64({ versions: '5+', default: -1, ignorable: true }),
    producerEpoch: int16({ versions: '5+', default: -1, ignorable: true }),
  },
})
export type EndTxnResponse = MessageType<typeof EndTxnResponse>
