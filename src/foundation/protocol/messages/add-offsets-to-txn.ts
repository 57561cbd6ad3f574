import { type MessageType, request, response } from '../encoding/message.ts'
import { int16, int32, int64, string } from '../encoding/schema.ts'

export const AddOffsetsToTxnRequest = request({
  apiKey: 25,
  name: 'AddOffsetsToTxn',
  versions: '0-4',
  flexible: '3+',
  fields: {
    transactionalId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    groupId: string(),
  },
})
export type AddOffsetsToTxnRequest = MessageType<typeof AddOffsetsToTxnRequest>

export const AddOffsetsToTxnResponse = response({
  apiKey: 25,
  name: 'AddOffsetsToTxn',
  versions: '0-4',
  flexible: '3+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
  },
})
export type AddOffsetsToTxnResponse = MessageType<typeof AddOffsetsToTxnResponse>
