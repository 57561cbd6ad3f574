import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, int8, int16, int32, int64, string } from '../encoding/schema.ts'

export const WriteTxnMarkersRequest = request({
  apiKey: 27,
  name: 'WriteTxnMarkers',
  versions: '1-2',
  flexible: '1+',
  fields: {
    markers: array({
      producerId: int64(),
      producerEpoch: int16(),
      transactionResult: boolean(),
      topics: array({
        name: string(),
        partitionIndexes: arrayOf(int32()),
      }),
      coordinatorEpoch: int32(),
      transactionVersion: int8({ versions: '2+', ignorable: true }),
    }),
    /** Rookery's own: the sender's broker epoch, and the number of its requests that have got no response. */
    senderEpoch: int64({ default: -1, ignorable: true, tag: 10_000 }),
    lostRequestCount: int64({ ignorable: true, tag: 10_001 }),
  },
})
export type WriteTxnMarkersRequest = MessageType<typeof WriteTxnMarkersRequest>

export const WriteTxnMarkersResponse = response({
  apiKey: 27,
  name: 'WriteTxnMarkers',
  versions: '1-2',
  flexible: '1+',
  fields: {
    markers: array({
      producerId: int64(),
      topics: array({
        name: string(),
        partitions: array({
          partitionIndex: int32(),
          errorCode: int16(),
        }),
      }),
    }),
  },
})
export type WriteTxnMarkersResponse = MessageType<typeof WriteTxnMarkersResponse>
