import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, int16, int32, string, struct, uuid } from '../encoding/schema.ts'

const topicPartitions = { topicId: uuid(), partitions: arrayOf(int32()) }
const unchanged = { nullable: true, default: null } as const

export const ConsumerGroupHeartbeatRequest = request({
  apiKey: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: '0-1',
  flexible: '0+',
  fields: {
    groupId: string(),
    memberId: string(),
    memberEpoch: int32(),
    instanceId: string(unchanged),
    rackId: string(unchanged),
    rebalanceTimeoutMs: int32({ default: -1 }),
    subscribedTopicNames: arrayOf(string(), unchanged),
    subscribedTopicRegex: string({ versions: '1+', nullable: true, default: null }),
    serverAssignor: string(unchanged),
    topicPartitions: array(topicPartitions, unchanged),
  },
})
export type ConsumerGroupHeartbeatRequest = MessageType<typeof ConsumerGroupHeartbeatRequest>

export const ConsumerGroupHeartbeatResponse = response({
  apiKey: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: '0-1',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
    memberId: string({ nullable: true, default: null }),
    memberEpoch: int32(),
    heartbeatIntervalMs: int32(),
    assignment: struct({ topicPartitions: array(topicPartitions) }, unchanged),
  },
})
export type ConsumerGroupHeartbeatResponse = MessageType<typeof ConsumerGroupHeartbeatResponse>
