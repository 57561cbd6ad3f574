import { type MessageType, request, response } from '../message.ts'
import { array, arrayOf, boolean, int16, int32, int64, string, uuid } from '../schema.ts'

const error = { errorCode: int16(), errorMessage: string({ nullable: true, default: null }) }

export const DescribeShareGroupOffsetsRequest = request({
  apiKey: 90,
  name: 'DescribeShareGroupOffsets',
  versions: '0-1',
  flexible: '0+',
  fields: {
    groups: array({
      groupId: string(),
      /** Null for all partitions that the group has state for. */
      topics: array({ topicName: string(), partitions: arrayOf(int32()) }, { nullable: true }),
    }),
    /** Only Rookery has it. The broker answers as the partitions' leader, with `acquired` and nothing else. */
    asksLeader: boolean({ default: false, tag: 10_000 }),
  },
})
export type DescribeShareGroupOffsetsRequest = MessageType<typeof DescribeShareGroupOffsetsRequest>

export const DescribeShareGroupOffsetsResponse = response({
  apiKey: 90,
  name: 'DescribeShareGroupOffsets',
  versions: '0-1',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    groups: array({
      groupId: string(),
      topics: array({
        topicName: string(),
        topicId: uuid(),
        partitions: array({
          partitionIndex: int32(),
          startOffset: int64(),
          leaderEpoch: int32(),
          lag: int64({ versions: '1+', default: -1, ignorable: true }),
          ...error,
          /** Only Rookery has it. The records that members have locked. */
          acquired: int32({ default: -1, tag: 10_000 }),
        }),
      }),
      ...error,
    }),
  },
})
export type DescribeShareGroupOffsetsResponse = MessageType<typeof DescribeShareGroupOffsetsResponse>

export const AlterShareGroupOffsetsRequest = request({
  apiKey: 91,
  name: 'AlterShareGroupOffsets',
  versions: '0',
  flexible: '0+',
  fields: {
    groupId: string(),
    topics: array({ topicName: string(), partitions: array({ partitionIndex: int32(), startOffset: int64() }) }),
  },
})

export const AlterShareGroupOffsetsResponse = response({
  apiKey: 91,
  name: 'AlterShareGroupOffsets',
  versions: '0',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    ...error,
    responses: array({
      topicName: string(),
      topicId: uuid(),
      partitions: array({ partitionIndex: int32(), ...error }),
    }),
  },
})

export const DeleteShareGroupOffsetsRequest = request({
  apiKey: 92,
  name: 'DeleteShareGroupOffsets',
  versions: '0',
  flexible: '0+',
  fields: {
    groupId: string(),
    topics: array({ topicName: string() }),
  },
})

export const DeleteShareGroupOffsetsResponse = response({
  apiKey: 92,
  name: 'DeleteShareGroupOffsets',
  versions: '0',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    ...error,
    responses: array({ topicName: string(), topicId: uuid(), ...error }),
  },
})
