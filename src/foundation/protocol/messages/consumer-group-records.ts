import { data, recordKey } from '../encoding/message.ts'
import { array, arrayOf, bytes, int8, int32, int64, string, struct, uuid } from '../encoding/schema.ts'

const ofGroup = { groupId: string() }
const ofMember = { groupId: string(), memberId: string() }
const onlyVersion = { versions: '0', flexible: '0+' }

const heldPartitions = {
  topicId: uuid(),
  partitions: arrayOf(int32()),
  assignmentEpochs: arrayOf(int32(), { nullable: true, tag: 0 }),
}

/** The records of a consumer group in `__consumer_offsets`, each as its key and its value. */
export const consumerGroupRecords = {
  epoch: {
    key: recordKey({ recordType: 3, name: 'ConsumerGroupMetadataKey', fields: ofGroup }),
    value: data({
      name: 'ConsumerGroupMetadataValue',
      ...onlyVersion,
      fields: { epoch: int32(), metadataHash: int64({ tag: 0 }) },
    }),
  },
  member: {
    key: recordKey({ recordType: 5, name: 'ConsumerGroupMemberMetadataKey', fields: ofMember }),
    value: data({
      name: 'ConsumerGroupMemberMetadataValue',
      ...onlyVersion,
      fields: {
        instanceId: string({ nullable: true }),
        rackId: string({ nullable: true }),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: arrayOf(string()),
        subscribedTopicRegex: string({ nullable: true }),
        rebalanceTimeoutMs: int32({ default: -1 }),
        serverAssignor: string({ nullable: true }),
        classicMemberMetadata: struct(
          { sessionTimeoutMs: int32(), supportedProtocols: array({ name: string(), metadata: bytes() }) },
          { nullable: true, default: null, tag: 0 },
        ),
      },
    }),
  },
  targetEpoch: {
    key: recordKey({ recordType: 6, name: 'ConsumerGroupTargetAssignmentMetadataKey', fields: ofGroup }),
    value: data({
      name: 'ConsumerGroupTargetAssignmentMetadataValue',
      ...onlyVersion,
      fields: { assignmentEpoch: int32(), assignmentTimestamp: int64({ tag: 0, ignorable: true }) },
    }),
  },
  target: {
    key: recordKey({ recordType: 7, name: 'ConsumerGroupTargetAssignmentMemberKey', fields: ofMember }),
    value: data({
      name: 'ConsumerGroupTargetAssignmentMemberValue',
      ...onlyVersion,
      fields: { topicPartitions: array({ topicId: uuid(), partitions: arrayOf(int32()) }) },
    }),
  },
  assignment: {
    key: recordKey({ recordType: 8, name: 'ConsumerGroupCurrentMemberAssignmentKey', fields: ofMember }),
    value: data({
      name: 'ConsumerGroupCurrentMemberAssignmentValue',
      ...onlyVersion,
      fields: {
        memberEpoch: int32(),
        previousMemberEpoch: int32(),
        state: int8(),
        assignedPartitions: array(heldPartitions),
        partitionsPendingRevocation: array(heldPartitions),
      },
    }),
  },
  pattern: {
    key: recordKey({
      recordType: 16,
      name: 'ConsumerGroupRegularExpressionKey',
      fields: { groupId: string(), regularExpression: string() },
    }),
    value: data({
      name: 'ConsumerGroupRegularExpressionValue',
      ...onlyVersion,
      fields: { topics: arrayOf(string()), version: int64(), timestamp: int64() },
    }),
  },
} as const
