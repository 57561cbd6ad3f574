import type { Uuid } from '../../../src/foundation/base/index.ts'
import { creationOf, everyAcl } from '../../support/security/acls.ts'
import { securityRequests } from '../../support/security/security-requests.ts'
import { batchOf } from '../batches.ts'
import type { Recorder } from '../recorder.ts'

/**
 * Requests for each API, with the fields of all versions. They name open, closed and missing resources. None changes the
 * metadata, so no answer depends on how fast a broker applies a change.
 */
export function requestsFor(broker: Recorder, version: number): Readonly<Record<string, readonly object[]>> {
  const pair = ['open', 'closed']
  const names = [...pair, 'open-missing', 'closed-missing']
  const topicsWith = (fields: object, of = names.slice(0, 3)) =>
    of.map((name) => ({ ...broker.topic(name), topic: name, ...fields }))
  const byName = (fields: object = {}) => names.map((name) => ({ name, topic: name, ...fields }))
  const inGroups = (fields: object) => pair.map((groupId) => ({ groupId, ...fields }))
  const producer = { producerId: 999_999, producerEpoch: 0 }
  const inTransactions = (fields: object) =>
    pair.map((transactionalId) => ({ transactionalId, ...producer, ...fields }))
  const timeoutMs = 20_000
  const dryRun = { timeoutMs, validateOnly: true }
  const member = { memberId: 'stranger', generationId: 1, protocolType: 'consumer', protocolName: 'range' }
  const commits = topicsWith({ partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] })
  const partitionIndexes = [0]
  const fetch = {
    maxWaitMs: 0,
    minBytes: 0,
    topics: topicsWith({ partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }),
  }
  const produce = (records: Buffer) => ({
    acks: 1,
    timeoutMs,
    topicData: topicsWith({ partitionData: [{ index: 0, records }] }),
  })
  const resource = (resourceType: number, resourceName: string) => ({
    resourceType,
    resourceName,
    configurationKeys: ['retention.ms'],
    configs: [],
  })
  const resources = [...names.map((name) => resource(2, name)), resource(4, '1'), resource(4, '')]
  const operations = {
    includeTopicAuthorizedOperations: true,
    includeClusterAuthorizedOperations: true,
    allowAutoTopicCreation: false,
  }
  // No topic has this partition, so no share partition is loaded, and no state topic is created.
  // With an authorizer, Kafka fails on an unknown topic id.
  const inShareGroups = (fields: object) => pair.map((name) => ({ groupId: `${name}-workers`, ...fields }))
  const shareTopics = (fields: object) => names.map((topicName) => ({ topicName, ...fields }))
  const inShareSessions = (shareSessionEpoch: number, acknowledgementBatches: readonly object[]) =>
    inGroups({
      memberId: 'stranger',
      shareSessionEpoch,
      ...{ maxWaitMs: 0, minBytes: 0, maxRecords: 1, batchSize: 1, forgottenTopicsData: [] },
      topics: topicsWith({ partitions: [{ partitionIndex: 7, acknowledgementBatches }] }, pair),
    })
  const accepted = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }]
  // Without a group id, a permitted request is answered before it reaches a coordinator.
  const statePartitions = [{ partition: 0, stateEpoch: 0, leaderEpoch: 0, startOffset: 0, stateBatches: [] }]
  const shareState = [{ groupId: '', topics: topicsWith({ partitions: statePartitions }, ['open']) }]
  const voter = { clusterId: 'another', voterId: 2, voterDirectoryId: 'bWlzc2luZy10b3BpYy1pZA' as Uuid }
  return {
    ...Object.fromEntries(Object.entries(securityRequests).map(([name, request]) => [name, [request]])),
    CreateDelegationToken: [
      { ...securityRequests.CreateDelegationToken, ownerPrincipalType: 'User', ownerPrincipalName: 'partly' },
    ],
    SaslHandshake: [{ mechanism: 'PLAIN' }],
    SaslAuthenticate: [{ authBytes: Buffer.alloc(0) }],
    ApiVersions: [{ clientSoftwareName: 'test', clientSoftwareVersion: '1' }],
    Produce: [
      produce(batchOf(1)),
      ...inTransactions(produce(batchOf(1, { ...producer, baseSequence: 0, transactional: true }))),
    ],
    Fetch: [fetch, { ...fetch, replicaId: 7, replicaState: { replicaId: 7, replicaEpoch: 1 } }],
    ListOffsets: [{ replicaId: -1, topics: byName({ partitions: [{ partitionIndex: 0, timestamp: -1n }] }) }],
    OffsetForLeaderEpoch: [{ topics: byName({ partitions: [{ partition: 0, leaderEpoch: 0 }] }) }],
    DeleteRecords: [{ timeoutMs, topics: byName({ partitions: [{ partitionIndex: 0, offset: 0 }] }) }],
    DescribeProducers: [{ topics: byName({ partitionIndexes }) }],
    Metadata: [byName(), version === 0 ? [] : null, ...(version >= 12 ? [topicsWith({ name: null })] : [])].map(
      (topics) => ({
        ...operations,
        // Up to version 3 a request creates missing topics.
        topics: version < 4 ? (topics?.slice(0, 2) ?? null) : topics,
      }),
    ),
    DescribeTopicPartitions: [byName(), []].map((topics) => ({ topics, responsePartitionLimit: 100, cursor: null })),
    CreateTopics: [
      { ...dryRun, topics: byName({ numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }) },
    ],
    CreatePartitions: [{ ...dryRun, topics: byName({ count: 2, assignments: null }) }],
    DeleteTopics: [
      {
        timeoutMs,
        topicNames: names.slice(2),
        topics: [...byName().slice(2), { ...broker.topic('missing'), name: null }],
      },
    ],

    FindCoordinator: (version === 0 ? [0] : [0, 1]).flatMap((keyType) =>
      pair.map((key) => ({ keyType, key, coordinatorKeys: pair })),
    ),
    JoinGroup: inGroups({
      ...member,
      sessionTimeoutMs: 10_000,
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    }),
    SyncGroup: inGroups({ ...member, assignments: [] }),
    Heartbeat: inGroups(member),
    LeaveGroup: inGroups({ ...member, members: [member] }),
    OffsetCommit: inGroups({ memberId: '', topics: commits }),
    OffsetFetch: [topicsWith({ partitionIndexes }), ...(version >= 2 ? [null] : [])].flatMap((topics) =>
      inGroups({ topics, groups: inGroups({ topics }) }),
    ),
    OffsetDelete: ['open-missing', 'closed-missing', 'open-other'].map((groupId) => ({
      groupId,
      topics: byName({ partitions: [{ partitionIndex: 0 }] }),
    })),
    DescribeGroups: [{ groups: names, includeAuthorizedOperations: true }],
    // A permitted heartbeat finds no group, and creates none.
    ConsumerGroupHeartbeat: [['open'], pair].flatMap((subscribedTopicNames) =>
      names.slice(2).map((groupId) => ({ groupId, memberId: 'stranger', memberEpoch: 1, subscribedTopicNames })),
    ),
    ConsumerGroupDescribe: [{ groupIds: names, includeAuthorizedOperations: true }],
    DeleteGroups: [{ groupsNames: names.slice(2) }],
    ListGroups: [{ statesFilter: [], typesFilter: [] }],

    InitProducerId: [null, ...pair].map((transactionalId) => ({ transactionalId, transactionTimeoutMs: 60_000 })),
    AddPartitionsToTxn: pair.map((transactionalId) => ({
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: 0,
      v3AndBelowTopics: byName({ partitions: [0] }),
      transactions: [{ transactionalId, ...producer, verifyOnly: true, topics: topicsWith({ partitions: [0] }, pair) }],
    })),
    AddOffsetsToTxn: inGroups({}).flatMap(inTransactions),
    TxnOffsetCommit: inGroups({ topics: commits }).flatMap(inTransactions),
    EndTxn: inTransactions({ committed: true }),
    WriteTxnMarkers: [
      {
        markers: [
          {
            ...producer,
            transactionResult: false,
            coordinatorEpoch: 0,
            topics: [{ name: 'open-missing', partitionIndexes }],
          },
        ],
      },
    ],
    ShareFetch: [...inShareSessions(0, []), ...inShareSessions(1, accepted)],
    ShareAcknowledge: inShareSessions(2, accepted),
    // The epoch is invalid, so that no member joins. Permissions are checked before it.
    ShareGroupHeartbeat: pair.flatMap((topic) =>
      inShareGroups({ memberId: 'm', memberEpoch: -2, subscribedTopicNames: [topic] }),
    ),
    ShareGroupDescribe: [{ groupIds: inShareGroups({}).map(({ groupId }) => groupId), ...operations }],
    DescribeShareGroupOffsets: [{ groups: inShareGroups({ topics: shareTopics({ partitions: [0] }) }) }],
    AlterShareGroupOffsets: shareTopics({ partitions: [{ partitionIndex: 0, startOffset: 0 }] }).flatMap((topic) =>
      inShareGroups({ topics: [topic] }),
    ),
    DeleteShareGroupOffsets: inShareGroups({ topics: shareTopics({}) }),
    InitializeShareGroupState: shareState,
    ReadShareGroupState: shareState,
    WriteShareGroupState: shareState,
    DeleteShareGroupState: shareState,
    ReadShareGroupStateSummary: shareState,
    DescribeTransactions: [{ transactionalIds: [...names, 'open-ongoing'] }],
    ListTransactions: [{ stateFilters: [], producerIdFilters: [] }],

    DescribeConfigs: [
      { resources },
      { resources: [resource(32, 'open'), resource(32, 'closed'), resource(16, 'open'), resource(8, '1')] },
    ],
    AlterConfigs: [{ ...dryRun, resources }],
    IncrementalAlterConfigs: [
      { ...dryRun, resources },
      { ...dryRun, resources: [resource(32, 'open'), resource(32, 'closed')] },
    ],
    ListConfigResources: [{ resourceTypes: [2] }],
    DescribeAcls: [{ ...everyAcl, principalFilter: 'User:partly' }],
    CreateAcls: [{ creations: [creationOf('allow partly all topic open*')] }],
    DeleteAcls: [{ filters: [{ ...everyAcl, principalFilter: 'User:nobody' }] }],
    AlterClientQuotas: [{ ...securityRequests.AlterClientQuotas, ...dryRun }],
    // Kafka never answers a denied request whose users are null.
    DescribeUserScramCredentials: [{ users: [] }, { users: [{ name: 'app' }] }],
    AlterUserScramCredentials: [{ deletions: [{ name: 'app', mechanism: 1 }], upsertions: [] }],

    DescribeCluster: [operations],
    DescribeLogDirs: [{ topics: [{ topic: 'closed', partitions: [0] }] }],
    AlterReplicaLogDirs: [{ dirs: [{ path: '/missing', topics: [{ name: 'open', partitions: [0] }] }] }],
    ElectLeaders: [{ timeoutMs, topicPartitions: [{ topic: 'open', partitions: [0] }] }],
    AlterPartitionReassignments: [
      { timeoutMs, topics: [{ name: 'open', partitions: [{ partitionIndex: 0, replicas: null }] }] },
    ],
    ListPartitionReassignments: [null, [{ name: 'open', partitionIndexes }]].map((topics) => ({ timeoutMs, topics })),
    DescribeQuorum: [{ topics: [{ topicName: 'open', partitions: [{ partitionIndex: 0 }] }] }],
    AddRaftVoter: [{ ...voter, timeoutMs, listeners: [] }],
    RemoveRaftVoter: [voter],
    UnregisterBroker: [{ brokerId: 9 }],
    UnregisterController: [{ controllerId: 9 }],
    UpdateFeatures: [
      {
        timeoutMs,
        featureUpdates: [{ feature: 'missing', maxVersionLevel: 1, allowDowngrade: false, upgradeType: 1 }],
      },
    ],
  }
}
