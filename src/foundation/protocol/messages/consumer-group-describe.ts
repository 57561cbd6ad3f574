import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, int8, int16, int32, string, struct, uuid } from '../encoding/schema.ts'

export const ConsumerGroupDescribeRequest = request({
  apiKey: 69,
  name: 'ConsumerGroupDescribe',
  versions: '0-1',
  flexible: '0+',
  fields: {
    groupIds: arrayOf(string()),
    includeAuthorizedOperations: boolean(),
  },
})
export type ConsumerGroupDescribeRequest = MessageType<typeof ConsumerGroupDescribeRequest>

const assignment = {
  topicPartitions: array({ topicId: uuid(), topicName: string(), partitions: arrayOf(int32()) }),
}

export const ConsumerGroupDescribeResponse = response({
  apiKey: 69,
  name: 'ConsumerGroupDescribe',
  versions: '0-1',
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
        instanceId: string({ nullable: true, default: null }),
        rackId: string({ nullable: true, default: null }),
        memberEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: arrayOf(string()),
        subscribedTopicRegex: string({ nullable: true, default: null }),
        assignment: struct(assignment),
        targetAssignment: struct(assignment),
        memberType: int8({ versions: '1+', default: -1, ignorable: true }),
      }),
      authorizedOperations: int32({ default: -2147483648 }),
    }),
  },
})
export type ConsumerGroupDescribeResponse = MessageType<typeof ConsumerGroupDescribeResponse>
