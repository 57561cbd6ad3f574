import { type MessageType, request, response } from '../encoding/message.ts'
import { array, int16, int32, int64, string, uuid } from '../encoding/schema.ts'

export const TxnOffsetCommitRequest = request({
  apiKey: 28,
  name: 'TxnOffsetCommit',
  versions: '0-6',
  flexible: '3+',
  fields: {
    transactionalId: string(),
    groupId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    generationIdOrMemberEpoch: int32({ versions: '3+', default: -1 }),
    memberId: string({ versions: '3+' }),
    groupInstanceId: string({ versions: '3+', nullable: true, default: null }),
    topics: array({
      name: string({ versions: '0-5', ignorable: true }),
      topicId: uuid({ versions: '6+', ignorable: true }),
      partitions: array({
        partitionIndex: int32(),
        committedOffset: int64(),
        committedLeaderEpoch: int32({ versions: '2+', default: -1, ignorable: true }),
        committedMetadata: string({ nullable: true }),
      }),
    }),
  },
})
export type TxnOffsetCommitRequest = MessageType<typeof TxnOffsetCommitRequest>

export const TxnOffsetCommitResponse = response({
  apiKey: 28,
  name: 'TxnOffsetCommit',
  versions: '0-6',
  flexible: '3+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    topics: array({
      name: string({ versions: '0-5', ignorable: true }),
      topicId: uuid({ versions: '6+', ignorable: true }),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
      }),
    }),
  },
})
export type TxnOffsetCommitResponse = MessageType<typeof TxnOffsetCommitResponse>
