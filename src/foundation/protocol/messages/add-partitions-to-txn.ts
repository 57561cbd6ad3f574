import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, int16, int32, int64, string } from '../encoding/schema.ts'

const topic = { name: string(), partitions: arrayOf(int32()) }
const topicResult = {
  name: string(),
  resultsByPartition: array({
    partitionIndex: int32(),
    partitionErrorCode: int16(),
  }),
}

export const AddPartitionsToTxnRequest = request({
  apiKey: 24,
  name: 'AddPartitionsToTxn',
  versions: '0-5',
  flexible: '3+',
  fields: {
    transactions: array(
      {
        transactionalId: string(),
        producerId: int64(),
        producerEpoch: int16(),
        verifyOnly: boolean({ default: false }),
        topics: array(topic),
      },
      { versions: '4+' },
    ),
    v3AndBelowTransactionalId: string({ versions: '0-3' }),
    v3AndBelowProducerId: int64({ versions: '0-3' }),
    v3AndBelowProducerEpoch: int16({ versions: '0-3' }),
    v3AndBelowTopics: array(topic, { versions: '0-3' }),
  },
})
export type AddPartitionsToTxnRequest = MessageType<typeof AddPartitionsToTxnRequest>

export const AddPartitionsToTxnResponse = response({
  apiKey: 24,
  name: 'AddPartitionsToTxn',
  versions: '0-5',
  flexible: '3+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16({ versions: '4+', ignorable: true }),
    resultsByTransaction: array(
      {
        transactionalId: string(),
        topicResults: array(topicResult),
      },
      { versions: '4+' },
    ),
    resultsByTopicV3AndBelow: array(topicResult, { versions: '0-3' }),
  },
})
export type AddPartitionsToTxnResponse = MessageType<typeof AddPartitionsToTxnResponse>
