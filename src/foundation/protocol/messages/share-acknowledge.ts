import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, int8, int16, int32, int64, string, struct, uuid } from '../encoding/schema.ts'

/** Fields that ShareFetch has too. */
export const acknowledgementBatches = array({
  firstOffset: int64(),
  lastOffset: int64(),
  /** One of `acknowledgeTypes` for the whole range, or one for each offset. */
  acknowledgeTypes: arrayOf(int8()),
  /** Only Rookery has it. `outcome` is the id of one of `jobOutcomes`. */
  job: struct({ outcome: int8(), delayMs: int32() }, { nullable: true, default: null, tag: 10_000 }),
})
export const currentLeader = struct({ leaderId: int32(), leaderEpoch: int32() }, { versions: '1+' })
export const nodeEndpoints = array(
  { nodeId: int32(), host: string(), port: int32(), rack: string({ nullable: true, default: null }) },
  { versions: '1+' },
)

export const ShareAcknowledgeRequest = request({
  apiKey: 79,
  name: 'ShareAcknowledge',
  versions: '1-2',
  flexible: '0+',
  fields: {
    groupId: string({ nullable: true, default: null }),
    memberId: string({ nullable: true }),
    shareSessionEpoch: int32(),
    isRenewAck: boolean({ versions: '2+' }),
    topics: array({ topicId: uuid(), partitions: array({ partitionIndex: int32(), acknowledgementBatches }) }),
  },
})
export type ShareAcknowledgeRequest = MessageType<typeof ShareAcknowledgeRequest>

export const ShareAcknowledgeResponse = response({
  apiKey: 79,
  name: 'ShareAcknowledge',
  versions: '1-2',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
    acquisitionLockTimeoutMs: int32({ versions: '2+', ignorable: true }),
    responses: array({
      topicId: uuid(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: true, default: null }),
        currentLeader,
      }),
    }),
    nodeEndpoints,
  },
})
