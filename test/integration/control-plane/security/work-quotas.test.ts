import { describe, expect, onTestFinished, test } from 'vitest'
import { followerSoftwareName } from '../../../../src/broker/replication/index.ts'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { startBroker, startCluster } from '../../../../src/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { until } from '../../../support/condition.ts'
import { quotaEntry } from '../../../support/security/acls.ts'

async function clientWith(address: string, quotas: Parameters<typeof quotaEntry>[1]) {
  const open = async () => {
    const client = await connect(address)
    onTestFinished(() => client.close())
    return client
  }
  const entries = [quotaEntry({ 'client-id': null }, quotas)]
  await (await open()).request(apis.AlterClientQuotas, 1, { entries, validateOnly: false })
  return open
}

describe('request_percentage', () => {
  test('pauses a client that takes more of the event loop, for one window at most', async () => {
    await using broker = await startBroker({ topics: ['orders:100'] })
    const client = await (await clientWith(broker.bootstrapServers, { request_percentage: 0.001 }))()
    let throttleMs = 0
    await until(async () => {
      throttleMs = (await client.request(apis.Metadata, 9, { topics: null })).throttleTimeMs
      return throttleMs > 0
    }, 'the client is throttled')
    expect(throttleMs).toBeLessThanOrEqual(1000)
  })

  test('does not pause followers', async () => {
    await using cluster = await startCluster({ nodes: 3, topics: ['orders'] })
    const leader = await cluster.waitForLeader('orders', 0, { timeoutMs: 60_000 })
    const client = await (await clientWith(`127.0.0.1:${leader.port}`, { request_percentage: 0.000_001 }))()
    const fetchAs = async (replicaId: number) =>
      (await client.request(apis.Fetch, 12, { replicaId, maxWaitMs: 0, minBytes: 0, topics: [] })).throttleTimeMs
    const software = { clientSoftwareName: followerSoftwareName, clientSoftwareVersion: '1' }
    const askForPush = async () => (await client.request(apis.ApiVersions, 3, software)).throttleTimeMs
    expect([await askForPush(), await askForPush()]).toEqual([0, 0])
    // Followers ask with Replicate. A Fetch in a broker's name is refused, and counts like any other.
    expect(await fetchAs(9)).toBeGreaterThan(0)
  })
})

describe('controller_mutation_rate', () => {
  const create = (client: KafkaClient, version: number, names: string[], validateOnly = false) =>
    client.request(apis.CreateTopics, version, {
      topics: names.map((name) => ({ name, numPartitions: 3, replicationFactor: 1, assignments: [], configs: [] })),
      timeoutMs: 30_000,
      validateOnly,
    })
  const codesOf = (results: readonly { errorCode: number }[]) => results.map(({ errorCode }) => errorCode)
  const exceeded = ErrorCode.THROTTLING_QUOTA_EXCEEDED
  // A burst of 0.011 partitions, and 1,000 s for each further one.
  const quotas = { controller_mutation_rate: 0.001 }

  test('admits changes until the client is in debt, and then refuses each kind with the time to wait', async () => {
    await using broker = await startBroker({ topics: ['old'] })
    const open = await clientWith(broker.bootstrapServers, quotas)
    const client = await open()
    expect(codesOf((await create(client, 7, ['old'])).topics)).toEqual([ErrorCode.TOPIC_ALREADY_EXISTS])
    expect(codesOf((await create(client, 7, ['a', 'b'], true)).topics)).toEqual([0, 0])
    const created = await create(client, 7, ['a', 'b'])
    expect(codesOf(created.topics)).toEqual([0, exceeded])
    expect(created.throttleTimeMs / 1_000_000).toBeCloseTo(2.989, 0)

    const grow = { topics: [{ name: 'a', count: 4, assignments: null }], timeoutMs: 30_000, validateOnly: false }
    expect(codesOf((await (await open()).request(apis.CreatePartitions, 3, grow)).results)).toEqual([exceeded])
    const remove = { topicNames: ['a'], timeoutMs: 30_000 }
    expect(codesOf((await (await open()).request(apis.DeleteTopics, 5, remove)).responses)).toEqual([exceeded])
    const ask = { topics: [{ name: 'a' }, { name: 'b' }], allowAutoTopicCreation: true }
    const { topics } = await (await open()).request(apis.Metadata, 9, ask)
    expect(topics.map(({ partitions }) => partitions.length)).toEqual([3, 0])
    expect((await (await open()).request(apis.Metadata, 9, { topics: null })).topics).toHaveLength(2)
  })

  test('makes the changes of a version without the error code, and pauses its client', async () => {
    await using broker = await startBroker()
    const created = await create(await (await clientWith(broker.bootstrapServers, quotas))(), 5, ['a', 'b'])
    expect(codesOf(created.topics)).toEqual([0, 0])
    expect(created.throttleTimeMs / 1_000_000).toBeCloseTo(5.989, 0)
  })
})
