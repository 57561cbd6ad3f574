import { data, recordKey } from '../encoding/message.ts'
import { array, arrayOf, int8, int32, int64, string, uuid } from '../encoding/schema.ts'

const ofGroup = { groupId: string() }
const ofMember = { groupId: string(), memberId: string() }
const layout = { versions: '0', flexible: '0+' } as const
const topicPartitions = array({ topicId: uuid(), partitions: arrayOf(int32()) })
const namedPartitions = array({ topicId: uuid(), topicName: string(), partitions: arrayOf(int32()) })

/** The keys and values that share groups have in `__consumer_offsets`. */
export const shareGroupMessages = {
  member: {
    key: recordKey({ recordType: 10, name: 'ShareGroupMemberMetadataKey', fields: ofMember }),
    value: data({
      name: 'ShareGroupMemberMetadataValue',
      ...layout,
      fields: {
        rackId: string({ nullable: true }),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: arrayOf(string()),
      },
    }),
  },
  group: {
    key: recordKey({ recordType: 11, name: 'ShareGroupMetadataKey', fields: ofGroup }),
    value: data({ name: 'ShareGroupMetadataValue', ...layout, fields: { epoch: int32(), metadataHash: int64() } }),
  },
  targetEpoch: {
    key: recordKey({ recordType: 12, name: 'ShareGroupTargetAssignmentMetadataKey', fields: ofGroup }),
    value: data({
      name: 'ShareGroupTargetAssignmentMetadataValue',
      ...layout,
      fields: { assignmentEpoch: int32(), assignmentTimestamp: int64({ tag: 0, default: 0, ignorable: true }) },
    }),
  },
  target: {
    key: recordKey({ recordType: 13, name: 'ShareGroupTargetAssignmentMemberKey', fields: ofMember }),
    value: data({ name: 'ShareGroupTargetAssignmentMemberValue', ...layout, fields: { topicPartitions } }),
  },
  current: {
    key: recordKey({ recordType: 14, name: 'ShareGroupCurrentMemberAssignmentKey', fields: ofMember }),
    value: data({
      name: 'ShareGroupCurrentMemberAssignmentValue',
      ...layout,
      fields: {
        memberEpoch: int32(),
        previousMemberEpoch: int32(),
        state: int8(),
        assignedPartitions: topicPartitions,
      },
    }),
  },
  partitions: {
    key: recordKey({ recordType: 15, name: 'ShareGroupStatePartitionMetadataKey', fields: ofGroup }),
    value: data({
      name: 'ShareGroupStatePartitionMetadataValue',
      ...layout,
      fields: {
        initializingTopics: namedPartitions,
        initializedTopics: namedPartitions,
        deletingTopics: array({ topicId: uuid(), topicName: string() }),
      },
    }),
  },
} as const
