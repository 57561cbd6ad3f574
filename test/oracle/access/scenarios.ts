import { zeroUuid } from '../../../src/foundation/base/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { until } from '../../support/condition.ts'
import { creationOf, everyAcl, quotaEntry } from '../../support/security/acls.ts'
import { batchOf } from '../batches.ts'
import type { Recorder } from '../recorder.ts'
import type { Scenarios } from '../scenario.ts'
import { TransactionalClient } from '../transactional-client.ts'
import { users } from './users.ts'

const as = (user: string) => ({ client: `as-${user}` })
const timeoutMs = 20_000
let markCount = 0

/** Waits until the broker has applied all earlier changes. Kafka publishes ACLs last, so a new ACL shows that. */
export async function untilApplied(broker: Recorder): Promise<void> {
  const resourceNameFilter = `mark-${markCount++}`
  const filter = { ...everyAcl, resourceNameFilter }
  const untilCount = (count: number) =>
    until(
      async () => (await broker.unrecorded(apis.DescribeAcls, 3, filter)).resources.length === count,
      'changes apply',
    )
  await broker.unrecorded(apis.CreateAcls, 3, {
    creations: [creationOf(`allow mark read topic ${resourceNameFilter}`)],
  })
  await untilCount(1)
  await broker.unrecorded(apis.DeleteAcls, 3, { filters: [filter] })
  await untilCount(0)
}

async function addAcls(broker: Recorder, acls: readonly string[]): Promise<void> {
  await broker.ask(apis.CreateAcls, 3, { creations: acls.map(creationOf) })
  await untilApplied(broker)
}

function produceTo(names: readonly string[], acks = 1) {
  return {
    acks,
    timeoutMs,
    topicData: names.map((name) => ({ name, partitionData: [{ index: 0, records: batchOf(1) }] })),
  }
}

/** Creates the users' ACLs, and the topics, groups and transactions that the requests name. */
export async function prepare(broker: Recorder): Promise<void> {
  const names = ['open', 'closed', 'open-other', 'closed-other']
  for (const name of names) await broker.createTopic(name)
  await broker.ask(apis.Produce, 9, produceTo(names))
  const topics = names.map((name) => ({
    name,
    partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }],
  }))
  for (const groupId of names) await broker.ask(apis.OffsetCommit, 8, { groupId, memberId: '', topics })
  await (await new TransactionalClient(broker, 'open-ongoing', 'closed-other').init()).add()
  await addAcls(
    broker,
    Object.entries(users).flatMap(([user, rules]) => rules.map((rule) => rule.replace(' ', ` ${user} `))),
  )
}

export const accessScenarios: Scenarios = {
  'a fetch session loses and regains a topic': async (broker) => {
    const names = ['open-other', 'closed-other']
    await addAcls(broker, ['allow revoked read topic *'])
    for (const version of [12, 17]) {
      const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }]
      const topics = names.map((topic) => ({ ...broker.topic(topic), topic, partitions }))
      const fetch = (fields: object) =>
        broker.ask(apis.Fetch, version, { maxWaitMs: 0, minBytes: 0, topics: [], ...fields }, as('revoked'))
      const { sessionId } = await fetch({ sessionEpoch: 0, topics })
      await addAcls(broker, ['deny revoked read topic open-other'])
      await fetch({ sessionId, sessionEpoch: 1 })
      await fetch({ sessionId, sessionEpoch: 2 })
      const second = await fetch({ sessionEpoch: 0, topics })
      await fetch({ sessionId: second.sessionId, sessionEpoch: 1 })
      await broker.ask(apis.DeleteAcls, 3, { filters: [{ ...everyAcl, resourceNameFilter: 'open-other' }] })
      await untilApplied(broker)
      await fetch({ sessionId, sessionEpoch: 3 })
      await fetch({ sessionId: second.sessionId, sessionEpoch: 2 })
    }
  },

  'Produce with acks=0': async (broker) => {
    for (const names of [['open'], ['closed'], ['open', 'closed']])
      await broker.tell(apis.Produce, 9, produceTo(names, 0), as('partly'))
    const topics = ['open', 'closed'].map((name) => ({ name, partitions: [{ partitionIndex: 0, timestamp: -1n }] }))
    await broker.ask(apis.ListOffsets, 1, { replicaId: -1, topics })
  },

  'auto-creation': async (broker) => {
    const ask = (user: string, name: string) =>
      broker.ask(apis.Metadata, 12, { topics: [{ name }], allowAutoTopicCreation: true }, as(user))
    for (const user of ['nobody', 'only_write', 'only_create', 'cluster_create']) {
      for (const name of ['open-auto', 'open auto', '__consumer_offsets']) await ask(user, name)
    }
    await ask('partly', 'open-created')
    broker.exchanges.pop() // Rookery waits for the topic; Kafka lets the client ask again
    await broker.untilServed('open-created')
    await broker.ask(apis.Metadata, 9, { topics: null })
  },

  'deleting topics by name and by id': async (broker) => {
    for (const user of ['nobody', 'only_describe', 'only_delete', 'without_describe', 'cluster_delete']) {
      const name = `open-${user}`
      await broker.createTopic(name)
      const topicId = await broker.createTopic(`${name}-id`)
      const topics = [
        { name, topicId: zeroUuid },
        { name: null, topicId },
      ]
      await broker.ask(apis.DeleteTopics, 6, { timeoutMs, topics }, as(user))
    }
    await untilApplied(broker)
    await broker.ask(apis.Metadata, 9, { topics: null })
  },

  'a client without ClusterAction commits a transaction': async (broker) => {
    const transactionalId = 'open-own'
    const { producerId, producerEpoch } = await broker.ask(
      apis.InitProducerId,
      5,
      { transactionalId, transactionTimeoutMs: 60_000 },
      as('only_write'),
    )
    const records = batchOf(1, { producerId, producerEpoch, baseSequence: 0, transactional: true })
    const topicData = ['open', 'closed'].map((name) => ({ name, partitionData: [{ index: 0, records }] }))
    await broker.ask(apis.Produce, 12, { transactionalId, acks: -1, timeoutMs, topicData }, as('only_write'))
    await broker.ask(apis.DescribeTransactions, 0, { transactionalIds: [transactionalId] })
    await broker.ask(apis.EndTxn, 5, { transactionalId, producerId, producerEpoch, committed: true }, as('only_write'))
  },

  'invalid and repeated ACLs': async (broker) => {
    const valid = creationOf('allow odd read topic odd')
    const changes = [
      {},
      { resourceName: '' },
      { resourceType: 4 },
      { principal: 'odd' },
      { principal: '' },
      { principal: 'Group:odd' },
      { resourceType: 6 },
      { resourceType: 7, operation: 13 },
      { operation: 15 },
      { resourceType: 1 },
      { resourcePatternType: 1 },
      { resourcePatternType: 2 },
      { operation: 1 },
      { permissionType: 1 },
      ...['', 'name', '10.0.0.0/33', '10.0.0.1/8', '::1/129', '2001:db8::/32', 'a/b'].map((host) => ({ host })),
    ]
    for (const change of changes) {
      const acl = { ...valid, ...change }
      await broker.attempt(apis.CreateAcls, 3, { creations: [acl, acl] })
    }
    const filter = { ...everyAcl, resourceNameFilter: 'odd' }
    await broker.ask(apis.DeleteAcls, 3, { filters: [filter, filter] })
    await untilApplied(broker)
  },

  'filters for ACLs': async (broker) => {
    for (const patternTypeFilter of [1, 2, 3, 4]) {
      for (const resourceNameFilter of [null, '', '*', 'open', 'opener', 'closed']) {
        await broker.ask(apis.DescribeAcls, 3, { ...everyAcl, patternTypeFilter, resourceNameFilter })
      }
    }
    for (const filter of [
      { resourceTypeFilter: 3 },
      { operation: 2 },
      { operation: 8 },
      { permissionType: 2 },
      { hostFilter: '127.0.0.1' },
      { principalFilter: 'User:*' },
    ]) {
      await broker.ask(apis.DescribeAcls, 3, { ...everyAcl, ...filter })
    }
  },

  'changing and describing quotas': async (broker) => {
    const entities: Record<string, string | null>[] = [
      {},
      { user: 'a' },
      { user: null },
      { user: '' },
      { 'client-id': 'a' },
      { user: 'a', 'client-id': null },
      { user: null, 'client-id': 'b' },
      { ip: '192.0.2.1' },
      { ip: null },
      { ip: '192.0.2.1', user: 'a' },
      { team: 'a' },
    ]
    const alter = (values: Record<string, number | null>) =>
      broker.ask(apis.AlterClientQuotas, 1, {
        entries: entities.map((names) => quotaEntry(names, values)),
        validateOnly: false,
      })
    const keys = ['producer_byte_rate', 'consumer_byte_rate', 'connection_creation_rate', 'unknown']
    for (const key of keys) for (const value of [0, -1, 1.5, 1e30, 1e10, 1e9]) await alter({ [key]: value })
    await untilApplied(broker)
    for (const types of [[], ['user'], ['client-id'], ['ip'], ['user', 'client-id']]) {
      for (const matchType of [0, 1, 2]) {
        const components = types.map((entityType) => ({ entityType, matchType, match: matchType === 0 ? 'a' : null }))
        for (const strict of [true, false]) await broker.ask(apis.DescribeClientQuotas, 1, { components, strict })
      }
    }
    for (const key of [...keys, 'request_percentage']) await alter({ [key]: null })
    await untilApplied(broker)
    await broker.ask(apis.DescribeClientQuotas, 1, { components: [], strict: false })
  },
}
