import { expect, test, vi } from 'vitest'
import { electLeaders } from '../../../../src/client/engine/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { SchemaState } from '../../../../src/foundation/schemas/topic/index.ts'
import { type Cluster, startCluster } from '../../../../src/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { until } from '../../../support/condition.ts'
import { callConsole } from '../../../support/http/console.ts'
import { scaled } from '../../../support/scale.ts'
import { avroRecord, RegistryClient, withSchemaId } from '../../../support/schemas/registry.ts'
import { clientOf } from '../../../support/storage/mirrors.ts'

/** docs/internals/testing.md has the command for a longer series. */
const killCount = scaled(2, 'ROOKERY_TEST_REGISTRY_KILLS')
const patience = { timeoutMs: 60_000 }

const registriesOf = (cluster: Cluster) =>
  cluster.nodes.map(({ schemaRegistryUrl }) => new RegistryClient(schemaRegistryUrl, { agent: false }))

/** Repeats a request after a failure that a failover may cause: a broken connection, or status 500. */
async function retryingWhileBusy(registry: RegistryClient, line: string, body?: unknown) {
  let response: { status: number; text: string } | undefined
  const isAnswered = async () => {
    response = await registry.send(line, body).catch(() => undefined)
    return response !== undefined && !response.text.includes('"error_code":50002')
  }
  await until(isAnswered, line, 100_000, 50)
  expect(response?.status, response?.text).toBe(200)
  return JSON.parse(response!.text)
}

test(
  'three nodes register at once while leaders are killed, and give no id or version twice',
  async () => {
    await using cluster = await startCluster({ schemaRegistry: true })
    const registries = registriesOf(cluster)
    await retryingWhileBusy(registries[0]!, 'PUT /config', { compatibility: 'NONE' })
    const acknowledged: { node: number; subject: string; version: number; id: number; schema: string }[] = []
    let isOver = false
    const writers = registries.map(async (registry, node) => {
      for (let n = 0; !isOver; n++) {
        const body = avroRecord(`node${node}_${n}`)
        const { subject, version, id } = await retryingWhileBusy(registry, `POST /subjects/s${n % 2}/versions`, body)
        acknowledged.push({ node, subject, version, id, ...body })
        // Another node must know it at once. It may be down, but it must not say "not found".
        const other = await registries[(node + 1) % 3]!.send(`GET /schemas/ids/${id}`).catch(() => undefined)
        expect(other?.status).not.toBe(404)
      }
    })
    const everyNodeRegisters = () => {
      const start = acknowledged.length
      const counts = () =>
        [0, 1, 2].map((node) => acknowledged.slice(start).filter((each) => each.node === node).length)
      return Promise.race([until(() => Math.min(...counts()) >= 3, 'every node has registered', 100_000), ...writers])
    }
    try {
      for (let kill = 0; kill < killCount; kill++) {
        await everyNodeRegisters()
        await cluster.waitForInSync(patience)
        const leader = await cluster.waitForLeader('_schemas', 0, patience)
        await leader.kill()
        await until(() => ![undefined, leader.id].includes(cluster.leaderOf('_schemas', 0)), 'another node leads')
        await leader.start()
      }
      await everyNodeRegisters()
    } finally {
      isOver = true
    }
    await Promise.all(writers)

    const line = (each: (typeof acknowledged)[0]) => `${each.id} ${each.subject} ${each.version} ${each.schema}`
    const expected = acknowledged.map(line).sort()
    // Every registration was repeated until it was acknowledged, so the registry has nothing else either.
    for (const registry of registries)
      expect((await retryingWhileBusy(registry, 'GET /schemas')).map(line).sort()).toEqual(expected)
    expect(new Set(acknowledged.map(({ id }) => id)).size).toBe(expected.length)
    expect(new Set(acknowledged.map(({ subject, version }) => `${subject} ${version}`)).size).toBe(expected.length)
  },
  120_000 + killCount * 60_000,
)

test('a cluster validates with schemas of any node, resets them everywhere, and serves known ones without a leader', async () => {
  const topics = [{ name: 'orders', configs: { 'confluent.value.schema.validation': 'true' } }]
  await using cluster = await startCluster({ schemaRegistry: true, topics })
  const registries = registriesOf(cluster)
  const far = registries[(await cluster.waitForLeader('orders', 0, patience)).id % 3]!
  const register = async (registry: RegistryClient) =>
    (await retryingWhileBusy(registry, 'POST /subjects/orders-value/versions', avroRecord('a'))).id
  const first = await register(far)
  await cluster.produce('orders', { value: withSchemaId(first) }, patience)
  await expect(cluster.produce('orders', { value: withSchemaId(first + 1) }, patience)).rejects.toThrow(/orders-value/)

  for (const registry of registries) await retryingWhileBusy(registry, `GET /schemas/ids/${first}`)
  await cluster.reset({ schemas: true })
  for (const registry of registries) expect(await registry.error(`GET /schemas/ids/${first}`)).toMatch(/^40403 /)

  const id = await register(far)
  expect(id).toBe(first + 1)
  const survivor = (await cluster.waitForLeader('_schemas', 0, patience)).id % 3
  await retryingWhileBusy(registries[survivor]!, `GET /schemas/ids/${id}`)
  await Promise.all(cluster.nodes.filter((_, i) => i !== survivor).map((node) => node.kill()))
  expect(await registries[survivor]!.call(`GET /schemas/ids/${id}`)).toMatchObject(avroRecord('a'))
  expect(await registries[survivor]!.register('orders-value', avroRecord('a'))).toBe(id)
})

/** Followers learn a new high watermark with the leader's next response, up to `replica.fetch.wait.max.ms` later. */
async function untilAllKnowTheEnd(cluster: Cluster): Promise<void> {
  const clients = await Promise.all(cluster.brokers.map((address) => connect(address)))
  const topics = [{ topic: '_schemas', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
  const request = { maxWaitMs: 0, minBytes: 0, topics }
  const areEqual = async () => {
    const fetched = await Promise.all(clients.map((client) => client.request(apis.Fetch, 12, request)))
    const ends = fetched.map(({ responses }) => responses[0]!.partitions[0]!.highWatermark)
    return ends.every((end) => end > 0 && end === ends[0])
  }
  await until(areEqual, 'all replicas have the same high watermark').finally(() => {
    for (const client of clients) client.close()
  })
}

test('the last node lists its subjects after the other two were stopped in order', async () => {
  await using cluster = await startCluster({ schemaRegistry: true, config: { 'min.insync.replicas': 2 } })
  const last = registriesOf(cluster)[2]!
  await retryingWhileBusy(last, 'POST /subjects/orders-value/versions', avroRecord('a'))
  await cluster.waitForInSync(patience)
  // A new leader that is alone cannot commit, so it must already know that the schema is committed.
  await untilAllKnowTheEnd(cluster)
  await cluster.nodes[0]!.stop()
  await cluster.nodes[1]!.stop()
  expect(await last.call('GET /subjects')).toEqual(['orders-value'])
})

test('a leader that was paused and replaced does not answer from its old state', { tags: 'long' }, async () => {
  await using cluster = await startCluster({ schemaRegistry: true })
  const registries = registriesOf(cluster)
  await retryingWhileBusy(registries[0]!, 'PUT /config', { compatibility: 'NONE' })
  await cluster.waitForInSync(patience)
  const leader = await cluster.waitForLeader('_schemas', 0, patience)
  const [own, other] = [registries[leader.id - 1]!, registries[leader.id % 3]!]
  const { id } = await retryingWhileBusy(own, 'POST /subjects/s/versions', avroRecord('a'))
  leader.pause()
  cluster.isolate(leader.id)
  await until(() => ![undefined, leader.id].includes(cluster.leaderOf('_schemas', 0)), 'another node leads')
  await retryingWhileBusy(other, 'POST /subjects/s/versions', avroRecord('b'))
  const versions = retryingWhileBusy(own, 'GET /subjects/s/versions')
  leader.resume()
  // These need no leader. They give the node the time for a wrong answer, before it can learn of its successor.
  for (let count = 0; count < 10; count++) await own.call(`GET /schemas/ids/${id}`)
  cluster.healLinks()
  expect(await versions).toEqual([1, 2])
})

test('a broker that missed an unclean election drops the lost schemas, although the log is as long as before', async () => {
  await using cluster = await startCluster({ brokers: 2, controllers: 1, schemaRegistry: true })
  const registries = registriesOf(cluster)
  await retryingWhileBusy(registries[0]!, 'POST /subjects/first/versions', avroRecord('a'))
  await cluster.waitForInSync(patience)
  const leader = await cluster.waitForLeader('_schemas', 0, patience)
  const follower = cluster.nodes[2 - leader.id]!
  const [own, other] = [registries[leader.id - 1]!, registries[follower.id - 1]!]
  await follower.stop()
  await retryingWhileBusy(own, 'POST /subjects/lost/versions', avroRecord('b'))
  const consoleUrl = await cluster.console()
  const shownSubjects = async () => (await callConsole(consoleUrl, 'subjects')).list.rows.map(({ subject }) => subject)
  expect(await shownSubjects()).toEqual(['first', 'lost'])
  cluster.isolate(leader.id)
  await follower.start()
  await until(() => cluster.leaderOf('_schemas', 0) === undefined, 'the partition has no leader')
  const client = await clientOf({ bootstrapServers: cluster.brokers[follower.id - 1]! })
  await electLeaders(client, 'unclean', [{ topic: '_schemas', partition: 0 }])
  const { id } = await retryingWhileBusy(other, 'POST /subjects/new/versions', avroRecord('c'))
  cluster.healLinks()
  await cluster.waitForInSync(patience)
  const found = [await retryingWhileBusy(own, 'GET /subjects'), await retryingWhileBusy(own, `GET /schemas/ids/${id}`)]
  expect(found).toMatchObject([['first', 'new'], avroRecord('c')])
  expect(await shownSubjects()).toEqual(['first', 'new'])
})

test('a broker does not parse the schemas again after a clean change of leader', async () => {
  await using cluster = await startCluster({ brokers: 2, controllers: 1, schemaRegistry: true })
  const registries = registriesOf(cluster)
  for (const [index, name] of ['a', 'b'].entries())
    await retryingWhileBusy(registries[index]!, `POST /subjects/${name}/versions`, avroRecord(name))
  await cluster.waitForInSync(patience)
  const leader = await cluster.waitForLeader('_schemas', 0, patience)
  const other = registries[2 - leader.id]!
  await retryingWhileBusy(other, 'GET /subjects')
  await leader.stop()
  using apply = vi.spyOn(SchemaState.prototype, 'apply')
  expect(await retryingWhileBusy(other, 'GET /subjects')).toEqual(['a', 'b'])
  expect(apply).not.toHaveBeenCalled()
})
