import { request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, int16, int32, string, struct, uuid } from '../encoding/schema.ts'

export const ShareGroupHeartbeatRequest = request({
  apiKey: 76,
  name: 'ShareGroupHeartbeat',
  versions: '1',
  flexible: '0+',
  fields: {
    groupId: string(),
    memberId: string(),
    /** 0 joins, and -1 leaves. */
    memberEpoch: int32(),
    /** Null if unchanged, as is the next field. */
    rackId: string({ nullable: true, default: null }),
    subscribedTopicNames: arrayOf(string(), { nullable: true, default: null }),
  },
})

export const ShareGroupHeartbeatResponse = response({
  apiKey: 76,
  name: 'ShareGroupHeartbeat',
  versions: '1',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
    memberId: string({ nullable: true, default: null }),
    memberEpoch: int32(),
    heartbeatIntervalMs: int32(),
    /** Null if unchanged. */
    assignment: struct(
      { topicPartitions: array({ topicId: uuid(), partitions: arrayOf(int32()) }) },
      { nullable: true, default: null },
    ),
  },
})

export const ShareGroupDescribeRequest = request({
  apiKey: 77,
  name: 'ShareGroupDescribe',
  versions: '1',
  flexible: '0+',
  fields: {
    groupIds: arrayOf(string()),
    includeAuthorizedOperations: boolean(),
  },
})

export const ShareGroupDescribeResponse = response({
  apiKey: 77,
  name: 'ShareGroupDescribe',
  versions: '1',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    groups: array({
      errorCode: int16(),
      errorMessage: string({ nullable: true, default: null }),
      groupId: string(),
      groupState: string(),
      groupEpoch: int32(),
      assignmentEpoch: int32(),
      assignorName: string(),
      members: array({
        memberId: string(),
        rackId: string({ nullable: true, default: null }),
        memberEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: arrayOf(string()),
        assignment: struct({
          topicPartitions: array({ topicId: uuid(), topicName: string(), partitions: arrayOf(int32()) }),
        }),
      }),
      authorizedOperations: int32({ default: -2147483648 }),
    }),
  },
})
