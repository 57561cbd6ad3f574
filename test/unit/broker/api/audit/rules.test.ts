import { describe, expect, test } from 'vitest'
import { auditRules } from '../../../../../src/broker/api/audit/rules.ts'
import { nodeApis } from '../../../../../src/broker/api/index.ts'
import { CoordinationError } from '../../../../../src/control-plane/coordination/index.ts'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { creationOf } from '../../../../support/security/acls.ts'
import { harness, topicId } from '../harness.ts'

/** The APIs without an audit rule that don't only read, by the reason. */
const exempt = {
  'the traffic of producers and consumers': [
    ...['Produce', 'AddPartitionsToTxn', 'AddOffsetsToTxn', 'TxnOffsetCommit', 'EndTxn'],
    ...['JoinGroup', 'SyncGroup', 'Heartbeat', 'ConsumerGroupHeartbeat', 'ShareGroupHeartbeat', 'ShareAcknowledge'],
    ...['SaslHandshake', 'SaslAuthenticate', 'FindCoordinator', 'ApiVersions', 'OffsetForLeaderEpoch'],
  ],
  'the traffic of brokers': [
    ...['Replicate', 'Relay', 'InitializeShareGroupState', 'WriteShareGroupState', 'DeleteShareGroupState'],
  ],
  'always refused': ['CreateDelegationToken', 'RenewDelegationToken', 'ExpireDelegationToken'],
  'tested on a real broker, in `integration/control-plane/security/audit.test.ts`': ['ChangeJobs'],
  'logged by its handler': ['Metadata', 'InitProducerId'],
}
const onlyReads = /^(Describe|List|Read)|(Describe|Fetch)$/

const timeoutMs = 1000
const ofOrders = (partition: object) => [{ name: 'orders', topicName: 'orders', partitions: [partition] }]
const settings = (resourceType: number, resourceName: string, name: string, value: string) => ({
  resources: [{ resourceType, resourceName, configs: [{ name, value, configOperation: 0 }] }],
  validateOnly: false,
})
const newTopic = (name: string) => ({ name, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] })
const reset = (committedOffset: number, generationIdOrMemberEpoch = -1) => ({
  ...{ groupId: 'billing', generationIdOrMemberEpoch, memberId: '' },
  topics: ofOrders({ partitionIndex: 0, committedOffset, committedMetadata: '' }),
})
const voter = { clusterId: null, timeoutMs, voterId: 4, voterDirectoryId: topicId(9) }
const bytes = Buffer.from('not for the log')

/** For each API with a rule: a version, a request, and the resource and value of its line. */
const samples: Readonly<Record<string, readonly [number, object, string, unknown?]>> = {
  CreateTopics: [7, { topics: [newTopic('new')], timeoutMs }, 'topic new', { partitions: 2, replicationFactor: 1 }],
  CreatePartitions: [
    3,
    { topics: [{ name: 'orders', count: 3, assignments: null }], timeoutMs },
    'topic orders',
    { partitions: 3 },
  ],
  DeleteTopics: [6, { topics: [{ name: null, topicId: topicId(0) }], timeoutMs }, 'topic orders'],
  DeleteRecords: [
    2,
    { topics: ofOrders({ partitionIndex: 0, offset: -1 }), timeoutMs },
    'partition orders-0',
    { beforeOffset: 9 },
  ],
  AlterPartitionReassignments: [
    0,
    { topics: ofOrders({ partitionIndex: 0, replicas: [2] }), timeoutMs },
    'partition orders-0',
    { replicas: [2] },
  ],
  AlterReplicaLogDirs: [
    2,
    { dirs: [{ path: '/b', topics: [{ name: 'orders', partitions: [0] }] }] },
    'partition orders-0',
    { directory: '/b' },
  ],
  ElectLeaders: [
    2,
    { electionType: 1, topicPartitions: [{ topic: 'orders', partitions: [0] }], timeoutMs },
    'partition orders-0',
    { election: 'unclean', leader: 1 },
  ],
  WriteTxnMarkers: [
    1,
    {
      markers: [
        {
          producerId: 7,
          producerEpoch: 0,
          transactionResult: false,
          coordinatorEpoch: 0,
          topics: [{ name: 'orders', partitionIndexes: [0] }],
        },
      ],
    },
    'partition orders-0',
    { producerId: 7, result: 'abort' },
  ],
  DeleteGroups: [2, { groupsNames: ['billing'] }, 'group billing'],
  OffsetCommit: [8, reset(5), 'group billing', { 'orders-0': 5 }],
  OffsetDelete: [
    0,
    { groupId: 'billing', topics: ofOrders({ partitionIndex: 0 }) },
    'group billing',
    { 'orders-0': null },
  ],
  AlterShareGroupOffsets: [
    0,
    { groupId: 'jobs', topics: ofOrders({ partitionIndex: 0, startOffset: 3 }) },
    'group jobs',
    { 'orders-0': 3 },
  ],
  DeleteShareGroupOffsets: [0, { groupId: 'jobs', topics: [{ topicName: 'orders' }] }, 'group jobs', { orders: null }],
  ClearJobs: [
    1,
    { groupId: 'jobs', topicId: topicId(0), partition: 0, ranges: [{ firstOffset: 0, lastOffset: 2 }] },
    'group jobs',
    { partition: 'orders-0', offsets: 2 },
  ],
  LeaveGroup: [
    4,
    { groupId: 'billing', members: [{ memberId: '', groupInstanceId: 'pod-1' }] },
    'group billing',
    { member: 'pod-1' },
  ],
  DiscardStrayLog: [0, { path: '/a/orders-0.1-stray' }, 'directory /a/orders-0.1-stray'],
  AlterConfigs: [2, settings(4, '', 'log.retention.ms', '5'), 'broker <default>', { 'log.retention.ms': '5' }],
  IncrementalAlterConfigs: [1, settings(2, 'orders', 'retention.ms', '5'), 'topic orders', { 'retention.ms': '5' }],
  CreateAcls: [
    3,
    { creations: [creationOf('allow app write topic orders')] },
    'topic orders',
    { principal: 'User:app', operation: 'write' },
  ],
  DeleteAcls: [
    3,
    {
      filters: [
        {
          resourceTypeFilter: 1,
          resourceNameFilter: null,
          patternTypeFilter: 1,
          principalFilter: null,
          hostFilter: null,
          operation: 1,
          permissionType: 1,
        },
      ],
    },
    'topic orders',
    { principal: 'User:app', operation: 'write' },
  ],
  AlterClientQuotas: [
    1,
    {
      entries: [
        {
          entity: [{ entityType: 'user', entityName: 'app' }],
          ops: [{ key: 'producer_byte_rate', value: 5, remove: false }],
        },
      ],
      validateOnly: false,
    },
    'user app',
    { producer_byte_rate: 5 },
  ],
  AlterUserScramCredentials: [
    0,
    {
      deletions: [],
      upsertions: [{ name: 'app', mechanism: 1, iterations: 4096, salt: bytes, saltedPassword: bytes }],
    },
    'user app',
    { mechanism: 'SCRAM-SHA-256', password: 'set' },
  ],
  UpdateFeatures: [
    2,
    { featureUpdates: [{ feature: 'group.version', maxVersionLevel: 1, upgradeType: 1 }], timeoutMs },
    'feature group.version',
    { level: 1 },
  ],
  AddRaftVoter: [
    0,
    { ...voter, listeners: [{ name: 'CONTROLLER', host: 'four', port: 9093 }] },
    'node 4',
    { endpoint: 'four:9093' },
  ],
  RemoveRaftVoter: [0, voter, 'node 4'],
  UnregisterBroker: [0, { brokerId: 4 }, 'node 4'],
  UnregisterController: [0, { controllerId: 4 }, 'node 4'],
}

/** A broker that accepts every sample. */
function broker() {
  const overrides = {
    'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  const node = harness({ overrides })
  const { coordination, services, groups, replicas } = node
  const orders = coordination.addTopic('orders')
  for (const name of ['metadata.version', 'transaction.version', 'share.version']) coordination.features.set(name, 5)
  const { resourcePatternType: patternType, ...acl } = creationOf('allow app write topic orders')
  const done = { ok: true, topics: [{ topic: 'orders', partitions: [{ partition: 0, reason: null }] }] }
  const shareDone = async () => ({ ok: true, topics: new Map([[orders.topicId, undefined]]) })
  Object.assign(coordination.admin, { deleteAcls: async () => [{ ok: true, deleted: [{ ...acl, patternType }] }] })
  Object.assign(replicas, { appendMarker: async () => ({ ok: true }) })
  Object.assign(services.strayLogs, { discard: async () => true })
  Object.assign(node.logDirectories, { move: async () => 'moving' })
  Object.assign(services.shareGroups, { resetOffsets: shareDone, deleteOffsets: shareDone })
  Object.assign(services.share, { clear: async () => ({ ok: true, endedCount: 2, hasReleased: false }) })
  Object.assign(groups, {
    offsetCommit: async () => done,
    offsetDelete: async () => done,
    deleteGroups: async ([groupId]: string[]) => [{ groupId, reason: null }],
    leaveGroup: async () => ({ ok: true, members: [{ memberId: '', groupInstanceId: 'pod-1', reason: null }] }),
  })
  const ask = (name: string, version: number, request: object) =>
    node.ask(nodeApis.find(({ api }) => api.name === name)!.api, version, request as never)
  const lines = () => node.logLines.filter(({ fields }) => 'by' in fields).map(({ fields }) => fields)
  return { ...node, ask, lines }
}

describe('the audit log', () => {
  const excused: readonly string[] = Object.values(exempt).flat()
  const changing = nodeApis.map(({ api }) => api).filter(({ name }) => !onlyReads.test(name) && !excused.includes(name))

  test.each(changing)('has a line for $name', async ({ name, key }) => {
    expect(auditRules.has(key), 'an audit rule, or a reason in `exempt`').toBe(true)
    const [version, request, resource, value] = samples[name]!
    const { ask, lines } = broker()
    await ask(name, version, request)
    const sender = { by: 'ANONYMOUS', address: '10.0.0.9', clientId: 'test' }
    expect(lines()).toMatchObject([{ ...sender, resource, ...(value !== undefined && { value }) }])
    expect(lines()[0]).not.toHaveProperty('outcome')
  })

  test('has one line for a topic that two clients make a broker create', async () => {
    const { ask, lines } = broker()
    const request = { topics: [{ name: 'new' }], allowAutoTopicCreation: true }
    await Promise.all([ask('Metadata', 4, request), ask('Metadata', 4, request)])
    expect(lines()).toMatchObject([{ resource: 'topic new', value: { partitions: 1 } }])
  })

  test("has no line for a dry run, a refusal or a member's commit", async () => {
    const { ask, lines } = broker()
    await ask('IncrementalAlterConfigs', 1, { ...settings(2, 'orders', 'retention.ms', '5'), validateOnly: true })
    await ask('DeleteTopics', 5, { topicNames: ['missing'], timeoutMs })
    await ask('OffsetCommit', 8, reset(5, 3))
    expect(lines()).toEqual([])
  })

  test('says that the outcome is unknown if the controller did not respond', async () => {
    const { ask, lines, coordination } = broker()
    coordination.fault = new CoordinationError('timed-out', 'No response')
    expect(await ask('UnregisterBroker', 0, { brokerId: 4 })).toMatchObject({ errorCode: ErrorCode.REQUEST_TIMED_OUT })
    expect(lines()).toMatchObject([{ resource: 'node 4', outcome: 'unknown' }])
  })

  test.each(['listener.name.ssl.ssl.keystore.password', 'listener.name.a.plain.sasl.jaas.config', 'my.plugin.token'])(
    'hides the value of %s',
    async (name) => {
      const { ask, lines } = broker()
      await ask('IncrementalAlterConfigs', 1, settings(4, '1', name, 'hunter2'))
      expect(lines()).toMatchObject([{ value: { [name]: '(hidden)' } }])
    },
  )

  test('hides a secret that was sent as the setting of a topic, which the controller had no chance to refuse', async () => {
    const { ask, lines, coordination } = broker()
    coordination.fault = new CoordinationError('timed-out', 'No response')
    const name = 'sasl.jaas.config'
    await ask('IncrementalAlterConfigs', 1, settings(2, 'orders', name, 'hunter2'))
    await ask('CreateTopics', 7, { topics: [{ ...newTopic('new'), configs: [{ name, value: 'hunter2' }] }], timeoutMs })
    const hidden = { [name]: '(hidden)' }
    expect(lines()).toMatchObject([{ value: hidden }, { value: { configs: hidden } }])
  })

  test('bounds the lines of a request, and the size of a line', async () => {
    const { ask, lines, services } = broker()
    const configs = Array.from({ length: 500 }, (_, i) => ({ name: `key-${i}`, value: 'x'.repeat(1000) }))
    await ask('CreateTopics', 4, { topics: [{ ...newTopic('first'), configs }], timeoutMs })
    const changes = Array.from({ length: 10_200 }, (_, i) => ({ resource: `group g-${i}` }))
    services.audit.write({ by: 'app', address: '::1', clientId: null }, 'group deleted', changes)
    expect(lines()).toHaveLength(1 + 10_001)
    expect(lines().at(-1)).toMatchObject({ omitted: 200 })
    expect(lines()[0]).toMatchObject({ value: { configs: { 'key-0': `${'x'.repeat(300)}...`, '...': '303 more' } } })
  })

  test('stops logging a consumer without a group membership, until it pauses', () => {
    const { services, time } = broker()
    const context = { services, session: {} } as never
    const isLogged = () => auditRules.get(apis.OffsetCommit.key)!.applies!(reset(1) as never, context)
    expect(Array.from({ length: 7 }, isLogged)).toEqual([true, true, true, true, true, false, false])
    time.advance(60_000)
    expect(isLogged()).toBe(true)
  })
})
