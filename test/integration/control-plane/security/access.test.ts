import { describe, expect, onTestFinished, test } from 'vitest'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { startBroker, startCluster } from '../../../../src/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { until } from '../../../support/condition.ts'
import { startLoggedBroker } from '../../../support/in-process/logged-broker.ts'
import { creationOf, everyAcl, quotaEntry, standardAuthorizer } from '../../../support/security/acls.ts'
import { setPassword } from '../../../support/security/logins.ts'

const config = { ...standardAuthorizer, 'allow.everyone.if.no.acl.found': true }

async function clientOf({ port }: { readonly port: number }): Promise<KafkaClient> {
  const client = await connect(`127.0.0.1:${port}`)
  onTestFinished(() => client.close())
  return client
}

async function addAcls(client: KafkaClient, ...acls: string[]): Promise<void> {
  const { results } = await client.request(apis.CreateAcls, 3, { creations: acls.map(creationOf) })
  expect(results.filter(({ errorCode }) => errorCode !== 0)).toEqual([])
}

async function setQuota(client: KafkaClient, ...entry: Parameters<typeof quotaEntry>) {
  return (await client.request(apis.AlterClientQuotas, 1, { entries: [quotaEntry(...entry)], validateOnly: false }))
    .entries[0]
}

async function produce(client: KafkaClient, bytes = 1) {
  const records = buildBatch({ records: [{ timestamp: Date.now(), value: Buffer.alloc(bytes) }] })
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
  const { responses, throttleTimeMs } = await client.request(apis.Produce, 9, {
    acks: -1,
    timeoutMs: 20_000,
    topicData,
  })
  return { errorCode: responses[0]!.partitionResponses[0]!.errorCode, throttleTimeMs }
}

const isServed = (broker: { port: number }) =>
  clientOf(broker)
    .then((client) => client.request(apis.ApiVersions, 0, {}))
    .then(
      () => true,
      () => false,
    )

test('a revocation stops a connected producer, and the log says how to allow it', async () => {
  await using node = await startLoggedBroker({
    topics: ['orders'],
    config: { ...config, 'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer' },
  })
  const client = await clientOf(node.broker)
  expect(await produce(client)).toMatchObject({ errorCode: 0 })
  await addAcls(client, 'allow other write topic ord*')
  for (let i = 0; i < 3; i++)
    expect(await produce(client)).toMatchObject({ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
  const advice = 'rookery acls add --user ANONYMOUS --topic orders --allow write'
  expect(node.complaints()).toMatchObject([{ message: 'access denied', fields: { host: '127.0.0.1', advice } }])
})

test('repeated descriptions follow the ACLs, the topics and the settings', async () => {
  await using node = await startLoggedBroker({ topics: ['orders', 'secrets'], config })
  const client = await clientOf(node.broker)
  const resources = ['orders', 'secrets'].map((resourceName) => ({
    resourceType: 2,
    resourceName,
    configurationKeys: ['retention.bytes'],
  }))
  const describeAll = async () => {
    const { topics } = await client.request(apis.Metadata, 12, { topics: null, includeTopicAuthorizedOperations: true })
    const { results } = await client.request(apis.DescribeConfigs, 4, { resources })
    return [
      ...topics.map((each) => `${each.name} ${each.partitions.length} ${each.topicAuthorizedOperations}`).sort(),
      ...results.map(({ errorCode, configs }) => configs[0]?.value ?? errorCode),
    ]
  }
  const denied = ErrorCode.TOPIC_AUTHORIZATION_FAILED
  expect(await describeAll()).toEqual(['orders 1 3576', 'secrets 1 3576', '-1', '-1'])
  await addAcls(client, 'allow other all topic secrets', 'allow * all topic orders', 'deny * read topic orders')
  expect(await describeAll()).toEqual(['orders 1 3568', '-1', denied])
  await client.request(apis.CreatePartitions, 3, {
    topics: [{ name: 'orders', count: 2, assignments: null }],
    timeoutMs: 20_000,
    validateOnly: false,
  })
  const configs = [{ name: 'log.retention.bytes', configOperation: 0, value: '5000000000' }]
  await client.request(apis.IncrementalAlterConfigs, 1, {
    resources: [{ resourceType: 4, resourceName: '', configs }],
    validateOnly: false,
  })
  expect(await describeAll()).toEqual(['orders 2 3568', '5000000000', denied])
})

test('the parts of a quota entity are listed in the order of Kafka', async () => {
  await using node = await startLoggedBroker({ config })
  const client = await clientOf(node.broker)
  const entry = quotaEntry({ user: 'app', 'client-id': 'batch' }, { consumer_byte_rate: 1 })
  const altered = await client.request(apis.AlterClientQuotas, 1, { entries: [entry], validateOnly: false })
  const described = await client.request(apis.DescribeClientQuotas, 1, { components: [], strict: false })
  for (const { entries } of [described, altered]) {
    expect(entries![0]!.entity.map(({ entityType }) => entityType)).toEqual(['client-id', 'user'])
  }
})

test('the log names who changed ACLs, quotas and users', async () => {
  await using node = await startLoggedBroker({ config })
  const client = await clientOf(node.broker)
  await addAcls(client, 'allow app write topic orders')
  await setQuota(client, { user: 'app' }, { consumer_byte_rate: 1 })
  await setPassword(client, 'app', 'secret')
  const messages = node.logLines.filter(({ fields }) => fields.by === 'ANONYMOUS').map(({ message }) => message)
  expect(new Set(messages)).toEqual(new Set(['acls created', 'quotas changed', 'users changed']))
})

test('in a cluster, changes reach every broker and survive a restart, and followers need neither Read nor quota', async () => {
  await using cluster = await startCluster({
    topics: [{ name: 'orders', configs: { 'min.insync.replicas': 3 } }],
    config,
  })
  await cluster.waitForInSync({ timeoutMs: 60_000 })
  const other = cluster.nodes.find(({ id }) => id !== cluster.controllerId)!
  const admin = await clientOf(other)
  expect(await setQuota(admin, { user: null }, { consumer_byte_rate: 1 })).toMatchObject({ errorCode: 0 })
  await addAcls(admin, 'allow * write topic orders')
  const producer = await clientOf(await cluster.waitForLeader('orders', 0))
  for (let i = 0; i < 3; i++) expect(await produce(producer, 10_000)).toEqual({ errorCode: 0, throttleTimeMs: 0 })
  await addAcls(admin, 'allow * read topic orders')
  const { filterResults } = await admin.request(apis.DeleteAcls, 3, { filters: [{ ...everyAcl, operation: 4 }] })
  expect(filterResults[0]!.matchingAcls).toHaveLength(1)
  await other.stop()
  await other.start()
  for (const node of cluster.nodes) {
    const client = await clientOf(node)
    await until(async () => (await produce(client)).errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'it refuses')
    expect(
      (await client.request(apis.DescribeClientQuotas, 1, { components: [], strict: false })).entries,
    ).toHaveLength(1)
  }
})

test('a client that ignores its throttle time is not served before it ends', async () => {
  await using broker = await startBroker({ topics: ['orders'] })
  const client = await clientOf(broker)
  await setQuota(client, { 'client-id': 'test' }, { producer_byte_rate: 1000 })
  const startMs = performance.now()
  await produce(client, 10_300)
  await client.request(apis.ApiVersions, 0, {})
  expect(performance.now() - startMs).toBeGreaterThan(300)
})

test.each(['request_percentage', 'controller_mutation_rate'])(
  'the quota %s takes fractions, and is stored beside byte rates',
  async (key) => {
    await using node = await startLoggedBroker({ storage: 'memory' })
    const client = await clientOf(node.broker)
    const set = (value: number) => setQuota(client, { user: 'app' }, { producer_byte_rate: 1, [key]: value })
    expect(await set(12.5)).toMatchObject({ errorCode: ErrorCode.NONE })
    const { entries } = await client.request(apis.DescribeClientQuotas, 1, { components: [], strict: false })
    expect(Object.fromEntries(entries![0]!.values.map((each) => [each.key, each.value]))).toEqual({
      producer_byte_rate: 1,
      [key]: 12.5,
    })
    expect(node.complaints()).toEqual([])
    for (const value of [0, Number.NaN])
      expect(await set(value)).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST })
  },
)

test("a listener's limit comes from the settings, and changes at run time", async () => {
  const name = 'listener.name.plaintext.max.connections'
  await using node = await startLoggedBroker({ config: { [name]: 1 } })
  const client = await clientOf(node.broker)
  const set = async (value: string) => {
    const resources = [{ resourceType: 4, resourceName: '', configs: [{ name, configOperation: 0, value }] }]
    return (await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })).responses[0]!
  }
  expect((await set('0')).errorMessage).toContain('from 1')
  expect(await isServed(node.broker)).toBe(false)
  await set('2')
  expect([await isServed(node.broker), await isServed(node.broker)]).toEqual([true, false])
  expect(new Set(node.complaints().map(({ fields }) => fields.reason))).toEqual(new Set([`${name} reached`]))
})

test('an address above its connection_creation_rate is refused', async () => {
  await using broker = await startBroker()
  const client = await clientOf(broker)
  await setQuota(client, { ip: '127.0.0.1' }, { connection_creation_rate: 1 })
  const served = await Promise.all(Array.from({ length: 15 }, () => isServed(broker)))
  expect(served.filter(Boolean)).toHaveLength(10)
  await setQuota(client, { ip: '127.0.0.1' }, { connection_creation_rate: null })
  expect(await isServed(broker)).toBe(true)
})

describe('settings', () => {
  test.each(['admin', 'User:a,User:b'])('super.users=%s is refused, but only with an authorizer', (text) => {
    const overrides = { 'super.users': text }
    expect(() => parseConfig({ overrides: { ...standardAuthorizer, ...overrides } })).toThrow('separated by semicolons')
    expect(parseConfig({ overrides }).unused).toEqual(['super.users'])
  })

  test('KAFKA_ variables switch the authorizer on', () => {
    const superUsers = 'User:CN=a,O=b; User:c;'
    const env = {
      KAFKA_AUTHORIZER_CLASS_NAME: standardAuthorizer['authorizer.class.name'],
      KAFKA_SUPER_USERS: superUsers,
      KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND: 'True',
    }
    expect(parseConfig({ env })).toMatchObject({ values: { superUsers, allowEveryoneIfNoAclFound: true }, unused: [] })
  })
})
