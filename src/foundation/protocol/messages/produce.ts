import { type MessageType, request, response } from '../encoding/message.ts'
import { array, int16, int32, int64, records, string, struct, uuid } from '../encoding/schema.ts'

export const ProduceRequest = request({
  apiKey: 0,
  name: 'Produce',
  versions: '3-13',
  flexible: '9+',
  fields: {
    transactionalId: string({ nullable: true, default: null }),
    acks: int16(),
    timeoutMs: int32(),
    topicData: array({
      name: string({ versions: '3-12', ignorable: true }),
      topicId: uuid({ versions: '13+', ignorable: true }),
      partitionData: array({
        index: int32(),
        records: records(),
        /** Only Rookery has it. The batch is appended only if the log ends at this offset. */
        expectedEndOffset: int64({ versions: '9+', default: -1, tag: 10_000 }),
        /** Only Rookery has it. The records are batches of a copy, which keep their offsets. It must match the topic's settings. */
        mirrorSource: string({ versions: '9+', nullable: true, default: null, tag: 10_001 }),
      }),
    }),
  },
})
export type ProduceRequest = MessageType<typeof ProduceRequest>

export const ProduceResponse = response({
  apiKey: 0,
  name: 'Produce',
  versions: '3-13',
  flexible: '9+',
  fields: {
    responses: array({
      name: string({ versions: '3-12', ignorable: true }),
      topicId: uuid({ versions: '13+', ignorable: true }),
      partitionResponses: array({
        index: int32(),
        errorCode: int16(),
        baseOffset: int64(),
        logAppendTimeMs: int64({ default: -1 }),
        logStartOffset: int64({ versions: '5+', default: -1, ignorable: true }),
        recordErrors: array(
          {
            batchIndex: int32(),
            batchIndexErrorMessage: string({ nullable: true, default: null }),
          },
          { versions: '8+', ignorable: true },
        ),
        errorMessage: string({ versions: '8+', nullable: true, default: null, ignorable: true }),
        currentLeader: struct(
          {
            leaderId: int32({ default: -1 }),
            leaderEpoch: int32({ default: -1 }),
          },
          { versions: '10+', tag: 0 },
        ),
      }),
    }),
    throttleTimeMs: int32({ default: 0 }),
    nodeEndpoints: array(
      {
        nodeId: int32(),
        host: string(),
        port: int32(),
        rack: string({ nullable: true, default: null }),
      },
      { versions: '10+', tag: 0 },
    ),
  },
})
export type ProduceResponse = MessageType<typeof ProduceResponse>
