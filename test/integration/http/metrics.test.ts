import { describe, expect, onTestFinished, test } from 'vitest'
import { parseTopicList, raftStorageOnDisk } from '../../../src/broker/node/index.ts'
import { parseConfig } from '../../../src/foundation/config/index.ts'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, buildBatch } from '../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { openConsole } from '../../../src/http/index.ts'
import { MetricsRoute, metricSections } from '../../../src/http/metrics/index.ts'
import { DroppedReply } from '../../../src/http/route.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { initProducerId, produceBatch } from '../../support/clients/producing.ts'
import { until } from '../../support/condition.ts'
import { commitOffset, joinGroup } from '../../support/groups/raw-group.ts'
import { commit } from '../../support/http/console.ts'
import { Scraped } from '../../support/http/scraped.ts'
import { startNode } from '../../support/in-process/start-node.ts'
import { inlineDataThreads } from '../../support/in-process/threaded-node.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { describeWithPeer } from '../../support/processes/peers.ts'
import { creationOf, standardAuthorizer } from '../../support/security/acls.ts'
import { createAuthority, tlsOf } from '../../support/security/certificates.ts'
import { plainModule } from '../../support/security/logins.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { testThreadCount } from '../../support/vitest/test-threads.ts'
import { startMemoryEnsemble } from '../../support/zookeeper/memory-ensemble.ts'

const platform = createRealPlatform()
const traffic = 'kafka_server_brokertopicmetrics'
const requests = 'kafka_network_requestmetrics'
const sockets = 'kafka_server_socket_server_metrics'
const controller = 'kafka_controller_kafkacontroller'
const replicas = 'kafka_server_replicamanager'
const orders = { topic: 'orders' }

const batchOf = (count: number, bytes = 10) => ({
  records: Array.from({ length: count }, () => ({ timestamp: Date.now(), value: Buffer.alloc(bytes) })),
})
const eventually = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 60_000 })
const retried = (work: () => Promise<unknown>) => eventually(() => work().then(() => true)).toBe(true)

async function scrapedNode(settings: Record<string, string> = {}) {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]() as Promise<void>)
  const overrides = {
    'log.dirs': folder.path,
    listeners: 'PLAINTEXT://127.0.0.1:0',
    'offsets.topic.num.partitions': '1',
    'group.initial.rebalance.delay.ms': '0',
    ...settings,
  }
  let address = ''
  const node = await startNode({
    config: parseConfig({ overrides }),
    platform,
    logger: silentLogger,
    openRaftStorage: raftStorageOnDisk,
    topics: parseTopicList('orders:2', 'the test'),
    ...inlineDataThreads(testThreadCount),
    openConsole: async (node) => {
      const listener = await openConsole({ node, host: '127.0.0.1', port: 0, logger: silentLogger })
      address = listener.address
      return listener
    },
  })
  onTestFinished(() => node.stop())
  const client = await connect(node.bootstrapServers)
  onTestFinished(() => client.close())
  return { node, client, address, scrape: () => Scraped.from(address) }
}

function fetchFrom(client: KafkaClient, topic: string, fetchOffset: number, maxWaitMs = 0) {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1e6 }] }]
  return client.request(apis.Fetch, 12, { maxWaitMs, minBytes: 2, topics })
}

function expectAsDeclared({ samples }: Scraped): void {
  const declared = new Map(
    Object.values(metricSections).flatMap((each) => each.map(({ name, labels }) => [name, labels])),
  )
  for (const { name, labels } of samples) {
    if (declared.has(name) && !name.startsWith(traffic)) expect(Object.keys(labels), name).toEqual(declared.get(name))
  }
}

describe('/metrics of one node', () => {
  test('counts records, bytes, requests and errors', async () => {
    const { client, scrape } = await scrapedNode({ 'message.max.bytes': '1000' })
    const batch = { ...batchOf(3), ...(await initProducerId(client)), baseSequence: 0 }
    const bytes = buildBatch(batch).length
    await produceBatch(client, 'orders', 0, batch)
    await produceBatch(client, 'orders', 0, batch) // a duplicate
    await expect(produceBatch(client, 'orders', 0, batchOf(1, 2000))).rejects.toThrow()
    await fetchFrom(client, 'orders', 0)
    await fetchFrom(client, 'orders', 0)
    await fetchFrom(client, 'orders', 3, 100)
    const seen = await scrape()
    expectAsDeclared(seen)
    expect(seen.all(`${traffic}_messagesinpersec_total`)).toEqual([3, 3])
    expect(seen.sum(`${traffic}_bytesinpersec_total`, orders)).toBe(bytes)
    expect(seen.sum(`${traffic}_bytesoutpersec_total`, orders)).toBe(2 * bytes)
    expect(seen.sum(`${traffic}_totalproducerequestspersec_total`, orders)).toBe(3)
    expect(seen.sum(`${traffic}_failedproducerequestspersec_total`, orders)).toBe(1)
    expect(seen.all('kafka_log_log_size', orders)).toEqual([bytes, 0])
    expect(seen.all('kafka_topic_partition_current_offset', orders)).toEqual([3, 0])
    expect(seen.sum(`${requests}_requestspersec_total`, { request: 'Produce', version: 9 })).toBe(3)
    expect(seen.sum(`${requests}_errorspersec_total`, { request: 'Produce', error: 'NONE' })).toBe(2)
    expect(seen.sum(`${requests}_errorspersec_total`, { request: 'Produce', error: 'MESSAGE_TOO_LARGE' })).toBe(1)
    expect(seen.sum(`${sockets}_connection_count`, { listener: 'PLAINTEXT' })).toBe(1)
    for (const request of ['Fetch', 'FetchConsumer']) {
      const timeOf = (phase: string) => seen.sum(`${requests}_${phase}timems_sum`, { request })
      const phases = ['requestqueue', 'local', 'remote', 'responsequeue', 'responsesend']
      expect(seen.sum(`${requests}_totaltimems_count`, { request })).toBe(3)
      expect(seen.sum(`${requests}_totaltimems`, { request, quantile: '0.99' })).toBeGreaterThanOrEqual(99)
      expect(phases.reduce((sum, phase) => sum + timeOf(phase), 0)).toBeCloseTo(timeOf('total'), 1)
    }
  })

  test('reports lag under any group id, and forgets deleted groups and topics', async () => {
    const { node, client, scrape } = await scrapedNode()
    const odd = 'a"} 1\nb\\,c=ü'
    const long = 'x'.repeat(15_000)
    await produceBatch(client, 'orders', 0, batchOf(5))
    await produceBatch(client, 'orders', 1, batchOf(9))
    await commit(node, [odd, `${long}1`, `${long}2`], 'orders', [2, 1])
    await commit(node, ['ahead'], 'orders', [99])
    await joinGroup(client, 'joined', 60_000)
    let seen = await scrape()
    expect(seen.all('kafka_consumergroup_lag', { consumergroup: odd })).toEqual([3, 8])
    expect(seen.all('kafka_consumergroup_lag_sum')).toEqual([11, 11, 11, 0])
    expect(seen.sum('kafka_consumergroup_members', { consumergroup: 'joined' })).toBe(1)
    expect(seen.sum('kafka_coordinator_group_groupmetadatamanager_numgroupsempty')).toBe(4)
    expect(Math.max(...seen.samples.map(({ labels }) => labels.consumergroup?.length ?? 0))).toBe(272)

    await client.request(apis.DeleteGroups, 2, { groupsNames: [odd] })
    expect((await scrape()).samples.filter(({ labels }) => labels.consumergroup === odd)).toEqual([])
    await client.request(apis.DeleteTopics, 4, { topicNames: ['orders'], timeoutMs: 30_000 })
    await fetchFrom(client, 'orders', 0)
    await expect(produceBatch(client, 'invented', 0, batchOf(1))).rejects.toThrow()
    seen = await scrape()
    expect(new Set(seen.samples.flatMap(({ labels }) => labels.topic ?? []))).toEqual(new Set(['__consumer_offsets']))
    expect([...node.instruments.replicas!.metrics.topics.keys()]).toEqual(['__consumer_offsets'])
    expect(seen.sum(`${traffic}_totalproducerequestspersec_total`, { topic: '' })).toBe(2)
  })

  test('keeps only totals above http.metrics.max.partitions', async () => {
    const { node, client, scrape } = await scrapedNode({ 'http.metrics.max.partitions': '2' })
    await produceBatch(client, 'orders', 0, batchOf(5))
    expect((await scrape()).all('kafka_log_log_logendoffset')).toEqual([5, 0])
    await commit(node, ['a', 'b'], 'orders', [1, 0])
    const seen = await scrape()
    expect(seen.samples.filter(({ labels }) => 'partition' in labels)).toEqual([])
    expect(seen.all('kafka_consumergroup_lag_sum')).toEqual([4, 4])
    expect(seen.sum(`${replicas}_leadercount`)).toBe(3)
    expect(seen.all('rookery_metrics_omitted')).toEqual([3, 0, 4, 0])
  })

  test('lists only the latest of many groups without members', async () => {
    const { node, scrape } = await scrapedNode()
    const ids = Array.from({ length: 5010 }, (_, i) => `once-${i}`)
    await commit(node, ids, 'orders', [0])
    await commit(node, ['stopped'], 'orders', [0])
    const seen = await scrape()
    const listed = new Set(seen.samples.flatMap(({ labels }) => labels.consumergroup ?? []))
    expect([listed.size, listed.has('stopped'), seen.sum('rookery_metrics_omitted')]).toEqual([5000, true, 11])
  })

  test('limits the kinds of client software, and drops them with their connections', async () => {
    const { node, scrape } = await scrapedNode()
    const clients: KafkaClient[] = []
    for (let n = 0; n < 110; n++) {
      clients.push(await connect(node.bootstrapServers))
      await clients[n]!.request(apis.ApiVersions, 3, { clientSoftwareName: 'app', clientSoftwareVersion: `${n}` })
    }
    const seen = await scrape()
    for (const client of clients) client.close()
    // Each data thread has the limit for its own connections.
    if (testThreadCount === 1) expect(seen.all(`${sockets}_connections`)).toHaveLength(101)
    expect(seen.sum(`${sockets}_connections`)).toBe(111)
    await eventually(async () => (await scrape()).all(`${sockets}_connections`)).toEqual([1])
  })

  test('serves concurrent clients from one collection, and drops the oldest of many stalled ones', async () => {
    const { node } = await scrapedNode()
    const route = new MetricsRoute(node, platform)
    onTestFinished(() => route.close())
    const ask = async () => (await route.respond(new AbortController())).body as AsyncIterable<string>
    const read = async (body: AsyncIterable<string>) => {
      let text = ''
      for await (const chunk of body) text += chunk
      return text
    }
    const together = await Promise.all(Array.from({ length: 20 }, () => ask().then(read)))
    expect(new Set(together.map((text) => /^process_cpu_seconds_total .*/m.exec(text)![0])).size).toBe(1)
    const stalled = [await ask(), await ask(), await ask(), await ask(), await ask()]
    await expect(read(stalled[0]!)).rejects.toThrow(DroppedReply)
    expect(await read(stalled[1]!)).toContain('\nkafka_server_kafkaserver_brokerstate 3\n')
  })

  test('needs http.password', async () => {
    const { address } = await scrapedNode({ 'http.password': 'secret' })
    const status = async (headers = {}) =>
      (await fetch(`http://${address}/metrics`, { method: 'HEAD', headers })).status
    expect([await status(), await status({ authorization: 'Bearer secret' })]).toEqual([401, 200])
  })

  test.each([true, false])(
    'and /readyz?rolling show topic and group names only if http.hide.names is false (here: %s)',
    async (hides) => {
      const { address, client, scrape } = await scrapedNode({
        'http.hide.names': String(hides),
        'min.insync.replicas': '1',
      })
      await produceBatch(client, 'orders', 0, batchOf(3))
      await retried(() => commitOffset(client, 'billing', 'orders', 1))
      const textOf = async (path: string) => await (await fetch(`http://${address}${path}`)).text()
      const [metrics, rolling] = [await textOf('/metrics'), await textOf('/readyz?rolling')]
      const shown = [metrics.includes('orders'), metrics.includes('billing'), rolling.includes('orders')]
      expect(shown).toEqual([!hides, !hides, !hides])
      expect((await scrape()).sum(`${traffic}_messagesinpersec_total`)).toBeGreaterThanOrEqual(3)
    },
  )

  test('follows the session in ZooKeeper mode', async () => {
    const ensemble = await startMemoryEnsemble({ platform })
    onTestFinished(() => ensemble.stop())
    const { scrape } = await scrapedNode({ coordination: 'zookeeper', 'zookeeper.connect': ensemble.connectString })
    const names = [
      'rookery_zookeeper_connected',
      `${controller}_activecontrollercount`,
      'kafka_server_sessionexpirelistener_zookeeperexpirespersec_total',
    ]
    const state = () => scrape().then((seen) => names.map((name) => seen.sum(name)))
    expect(await state()).toEqual([1, 1, 0])
    expect((await scrape()).all('kafka_server_raft_metrics_current_leader')).toEqual([])
    ensemble.loseQuorum()
    await eventually(state).toEqual([0, 0, 0])
    ensemble.regainQuorum()
    for (const id of ensemble.sessionIds()) ensemble.expireSession(id)
    await eventually(state).toEqual([1, 1, 1])
  })
})

describeWithPeer('openssl', 'a secured cluster', () => {
  test('/metrics of a controller and two secured brokers stays right while nodes hang and die', {
    tags: 'long',
    timeout: 180_000,
  }, async () => {
    await using cluster = await ClusterProcesses.prepare({ controllerCount: 1 })
    const authority = createAuthority(cluster.folder, 'ca')
    const endMs = Math.floor(Date.now() / 1000) * 1000 + 86_400_000
    const validUntil = new Date(endMs).toISOString().replace(/[-:T]|\.000/g, '')
    const settings = {
      ...standardAuthorizer,
      'http.hide.names': 'false',
      'super.users': 'User:ops',
      'allow.everyone.if.no.acl.found': 'true',
      'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'PLAINTEXT',
      'ssl.keystore.location': authority.issue('node', { validFrom: '20200101000000Z', validUntil }).keyStoreFile,
      'ssl.truststore.location': authority.file,
      'listener.name.controller.ssl.client.auth': 'required',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'listener.name.plaintext.plain.sasl.jaas.config': `${plainModule} username="broker" password="b" user_broker="b" user_ops="o";`,
      'offsets.topic.num.partitions': 1,
      'offsets.topic.replication.factor': 1,
      'http.host': '127.0.0.1',
    }
    const ports = await freePorts(3)
    const launch = (id: number) => cluster.launch(id, { ...settings, 'http.port': ports[id - 1]! })
    const scrape = (...ids: number[]) => Scraped.from(...ids.map((id) => `127.0.0.1:${ports[id - 1]}`))
    const values = async (ids: number[], name: string, labels = {}) => (await scrape(...ids)).all(name, labels)
    const identity = await tlsOf(authority, undefined)
    const logIn = async (id: number, password = 'o') => {
      const login = { mechanism: 'PLAIN', username: 'ops', password } as const
      const client = await connect(cluster.address(id), undefined, { tls: () => identity, login })
      onTestFinished(() => client.close())
      return client
    }

    launch(2)
    launch(3)
    await eventually(() => values([2, 3], 'kafka_server_kafkaserver_brokerstate')).toEqual([1, 1])
    launch(1)
    await Promise.all(cluster.ids.map((id) => cluster.node(id).whenServing()))
    const any = await logIn(2)
    let near = -1
    await until(async () => {
      near = (await any.request(apis.FindCoordinator, 3, { key: 'app', keyType: 0 })).nodeId
      return near > 0
    }, 'the group has a coordinator')
    const far = 5 - near
    const [coordinator, leader] = [await logIn(near), await logIn(far)]
    const topics = Object.entries({ orders: [far], copied: [near, far] }).map(([name, brokerIds]) => ({
      name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [{ partitionIndex: 0, brokerIds }],
      configs: [{ name: 'min.insync.replicas', value: `${brokerIds.length}` }],
    }))
    await coordinator.request(apis.CreateTopics, 7, { topics })
    await retried(() => produceBatch(leader, 'orders', 0, batchOf(10)))
    await produceBatch(coordinator, 'copied', 0, batchOf(1))
    await retried(() => commitOffset(coordinator, 'app', 'orders', 4))
    await expect(logIn(near, 'wrong')).rejects.toThrow()

    await eventually(() => values([1, 2, 3], 'kafka_consumergroup_lag')).toEqual([6])
    await eventually(() => values([1, 2, 3], 'kafka_server_raft_metrics_current_leader')).toEqual([1, 1, 1])
    const seen = await scrape(1, near, far)
    expectAsDeclared(seen)
    expect(seen.all('kafka_topic_partitions')).toEqual([1, 1, 1])
    expect(seen.all('kafka_topic_partition_in_sync_replica', { topic: 'copied' })).toEqual([2])
    expect(seen.all(`${controller}_activebrokercount`)).toEqual([2])
    expect(seen.all(`${replicas}_leadercount`)).toEqual([2, 1])
    expect(seen.all(`${traffic}_replicationbytesinpersec_total`)).toEqual([0, buildBatch(batchOf(1)).length])
    expect(seen.all(`${traffic}_bytesoutpersec_total`, { topic: 'copied' })).toEqual([0, 0])
    expect(seen.all(`${sockets}_failed_authentication_total`)).toEqual([1, 0])
    expect(seen.all('kafka_server_raft_metrics_current_state_info', { current_state: 'observer' })).toEqual([1, 1])
    expect(seen.all('rookery_certificate_expiry_timestamp_seconds')).toEqual(Array(5).fill(endMs / 1000))
    // A declaration whose probe was renamed would silently have no series.
    const {
      'ZooKeeper mode': _,
      'Schema registry': _registry,
      Queues: _queues,
      'Schedule topics': _schedules,
      'Tiered storage': _tiering,
      ...inRaftMode
    } = metricSections
    const absent = Object.values(inRaftMode)
      .flat()
      .filter(({ name }) => seen.all(name).length === 0)
    expect(absent.filter(({ meaning }) => !meaning.endsWith('on Linux.')).map(({ name }) => name)).toEqual([])

    // With an ACL on the topic, the brokers may no longer describe it.
    await leader.request(apis.CreateAcls, 3, { creations: [creationOf('allow app read topic orders')] })
    await produceBatch(leader, 'orders', 0, batchOf(1))
    for (const _scrape of [1, 2]) await eventually(() => values([near], 'kafka_consumergroup_lag')).toEqual([7])
    expect(await values([far], 'rookery_authorization_denied_total')).toEqual([1])

    process.kill(cluster.node(far).program.pid, 'SIGSTOP')
    await eventually(() => values([near], 'rookery_consumergroup_unknown_lags')).toEqual([1])
    expect(await values([near], 'kafka_consumergroup_current_offset')).toEqual([4])

    await cluster.node(far).kill()
    await eventually(() => values([near], `${replicas}_underminisrpartitioncount`)).toEqual([1])
    await eventually(() => values([1], `${controller}_offlinepartitionscount`)).toEqual([1])
    const hurt = await scrape(1, near)
    expect(hurt.all(`${replicas}_underreplicatedpartitions`)).toEqual([1])
    expect(hurt.all(`${replicas}_isrshrinkspersec_total`)).toEqual([1])
    expect(hurt.all('kafka_topic_partition_leader', orders)).toEqual([-1])

    await cluster.node(1).kill()
    await eventually(() => values([near], 'rookery_controller_known')).toEqual([0])
    await eventually(() => values([near], 'kafka_topic_partitions')).toEqual([])
  })
})
