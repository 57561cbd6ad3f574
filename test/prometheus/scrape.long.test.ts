import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { apis } from '../../src/foundation/protocol/index.ts'
import { manifestsOf } from '../platforms/docker-files.ts'
import { readmeExample, root } from '../support/manual/readme.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { createAuthority } from '../support/security/certificates.ts'
import { broker, controller, dashboardSeries, strimzi } from './dashboard-series.ts'
import { dashboardExpressions } from './grafana.ts'
import { type Labels, metricsOf, type Prometheus, readShipped, shippedFolder, startPrometheus } from './server.ts'

/** A folder with the dashboards' own files, whose expressions then run too. */
const dashboardFolder = process.env.ROOKERY_DASHBOARDS

const manual = readFileSync(join(root, 'docs/reference/dashboards.md'), 'utf8')
const emptyPanels = manual.split('\n## ').find((section) => section.startsWith('Empty panels'))!
const metricsColumn = emptyPanels
  .split('\n')
  .map((row) => row.split('|')[2] ?? '')
  .join()
const absentMetrics: readonly string[] = metricsColumn.match(/(?<=`)[a-z]+(?:_[a-z]+)+(?=`)/g) ?? []

interface Rule {
  readonly type: 'alerting' | 'recording'
  readonly name: string
  readonly query: string
  readonly health: string
}

describeWithPeer('prometheus', 'Prometheus with the shipped files, on three nodes under load', () => {
  const cleanups: (() => PromiseLike<void>)[] = []
  let cluster: ClusterProcesses
  let targets: string[]
  let prometheus: Prometheus
  let inKubernetes: Prometheus
  let stopLoad: () => Promise<void>

  beforeAll(async () => {
    const config = readShipped('prometheus.yml')
    const [job] = config.scrape_configs
    cluster = await ClusterProcesses.prepare({
      config: {
        'http.host': '127.0.0.1',
        'http.password': job.basic_auth.password,
        'min.insync.replicas': 2,
        'offsets.topic.num.partitions': 3,
        'group.initial.rebalance.delay.ms': 0,
      },
    })
    cleanups.push(() => cluster[Symbol.asyncDispose]())
    const ports = await freePorts(3)
    // The TLS listener gives the certificate alert its metric.
    const { keyStoreFile } = createAuthority(cluster.folder, 'ca').issue('node')
    const nodes = cluster.ports.map((own, index) =>
      cluster.launch(index + 1, {
        'http.port': ports[index]!,
        listeners: `PLAINTEXT://127.0.0.1:${own.client},SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:${own.controller}`,
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.location': keyStoreFile,
      }),
    )
    await Promise.all(nodes.map((node) => node.whenServing()))
    targets = ports.map((port) => `127.0.0.1:${port}`)
    job.static_configs[0]!.targets = targets
    prometheus = await startPrometheus(config)
    cleanups.push(() => prometheus[Symbol.asyncDispose]())
    inKubernetes = await startWithPod(targets[0]!)
    cleanups.push(() => inKubernetes[Symbol.asyncDispose]())
    stopLoad = await startLoad(cluster)
    cleanups.push(stopLoad)
  })

  afterAll(async () => {
    const results: PromiseSettledResult<void>[] = []
    for (const cleanup of cleanups.reverse()) results.push(...(await Promise.allSettled([cleanup()])))
    expect(results.filter(({ status }) => status === 'rejected')).toEqual([])
  })

  async function withoutData(expressions: readonly string[]): Promise<string[]> {
    const empty: string[] = []
    for (const expression of expressions) {
      if ((await prometheus.query(expression)).every(({ value }) => Number.isNaN(value))) empty.push(expression)
    }
    return empty
  }

  async function expectDataExceptAsListed(expressions: readonly string[]): Promise<void> {
    const listed = expressions.filter((each) => each.split(/\W+/).some((word) => absentMetrics.includes(word)))
    expect(listed.length).toBeLessThan(expressions.length)
    expect(await withoutData(expressions)).toEqual(listed)
  }

  /** Waits until each expression returns exactly one series, with the given value. */
  function expectValues(expected: Readonly<Record<string, number>>): Promise<void> {
    return eventually(async () => {
      const found: Record<string, unknown> = {}
      for (const expression of Object.keys(expected)) {
        const samples = await prometheus.query(expression)
        found[expression] = samples.length === 1 ? samples[0]!.value : samples
      }
      expect(found).toEqual(expected)
    })
  }

  test("kubernetes.yml scrapes one port of a pod, with the dashboards' labels", async () => {
    await eventually(async () => expect(await inKubernetes.query(`up{${strimzi},${broker}} == 1`)).toHaveLength(1))
    const labelsOf = async (server: Prometheus): Promise<Labels[]> =>
      (await server.api<{ activeTargets: { labels: Labels }[] }>('targets')).activeTargets.map(({ labels }) => labels)
    const [plain] = await labelsOf(prometheus)
    expect(await labelsOf(inKubernetes)).toEqual([
      { ...plain, instance: 'rookery-0', kubernetes_pod_name: 'rookery-0' },
    ])
    await inKubernetes[Symbol.asyncDispose]()
  })

  test.each(Object.keys(dashboardSeries))('%s has data, except where the manual says why not', (name) =>
    eventually(async () => {
      await expectDataExceptAsListed(dashboardSeries[name]!)
      if (dashboardFolder === undefined) return
      await expectDataExceptAsListed(await dashboardExpressions(join(dashboardFolder, name), prometheus))
    }),
  )

  test('the manual lists only metrics that a dashboard reads', () => {
    const read = Object.values(dashboardSeries).flat().flatMap(metricsOf)
    expect(absentMetrics.filter((name) => !read.includes(name))).toEqual([])
  })

  test('every recording rule has a result, and every metric of an alert exists', () =>
    eventually(async () => {
      const { groups } = await prometheus.api<{ groups: { rules: Rule[] }[] }>('rules')
      const rules = groups.flatMap((group) => group.rules)
      expect(new Set(rules.map(({ type }) => type))).toEqual(new Set(['alerting', 'recording']))
      expect(rules.filter(({ health }) => health !== 'ok')).toEqual([])
      const inputs = rules.flatMap(({ type, query }) => (type === 'recording' ? query : query.match(/\w+\{.*?\}/g)!))
      // No node has these: the commands serve them, and integration/operations/backup.test.ts checks their names.
      // This cluster has no schedule topic, tiered topic or share group: the tests of those features check theirs.
      const elsewhere = /^rookery_(mirror|backup|schedule|remote|sharegroup)_/
      expect(await withoutData(inputs.filter((input) => !elsewhere.test(input)))).toEqual([])
    }))

  test.each([
    ['Strimzi', strimzi, strimzi, '_total'],
    ['Confluent', broker, controller, ''],
  ])("%s's labels count everything once", async (_, brokers, controllers, suffix) => {
    await expectValues({
      [`count(kafka_server_replicamanager_leadercount{${brokers}})`]: 3,
      [`sum(kafka_server_replicamanager_leadercount{${brokers}})`]: 9,
      [`sum(kafka_server_replicamanager_partitioncount{${brokers}})`]: 27,
      [`sum(kafka_server_replicamanager_underreplicatedpartitions{${brokers}})`]: 0,
      [`sum(kafka_cluster_partition_underminisr{${brokers}})`]: 0,
      [`sum(kafka_controller_kafkacontroller_activecontrollercount{${controllers}})`]: 1,
      [`avg(kafka_controller_kafkacontroller_activebrokercount{${controllers}})`]: 3,
      [`avg(kafka_controller_kafkacontroller_globaltopiccount{${controllers}})`]: 3,
      [`avg(kafka_controller_kafkacontroller_globalpartitioncount{${controllers}})`]: 9,
      [`stddev(kafka_server_raft_metrics_current_leader{${controllers}})`]: 0,
      [`count(jvm_memory_used_bytes{${controllers},area="heap"})`]: 3,
      [`sum(kafka_server_brokertopicmetrics_messagesinpersec${suffix}{${brokers},topic="invoices"})`]: 300,
      [`sum(kafka_coordinator_group_groupmetadatamanager_numgroups{${brokers}})`]: 2,
      [`sum(kafka_coordinator_group_groupmetadatamanager_numgroupsstable{${brokers}})`]: 1,
    })
  })

  test('traffic, offsets and lag add up over the nodes', () =>
    expectValues({
      'sum without (instance) (kafka_server_brokertopicmetrics_messagesinpersec{topic="invoices"})': 300,
      'sum(kafka_server_brokertopicmetrics_messagesin_total{topic="invoices"})': 300,
      'sum(rate(kafka_server_brokertopicmetrics_bytesoutpersec{topic="orders"}[1m])) > bool 0': 1,
      'sum(kafka_topic_partitions{topic="invoices"})': 3,
      'sum(kafka_topic_partition_current_offset{topic="invoices"})': 300,
      'sum(kafka_consumergroup_current_offset{consumergroup="billing"})': 120,
      'sum(kafka_consumergroup_lag{consumergroup="billing"})': 180,
    }))

  test('the death of the controller shows in the panels and starts the alerts', async () => {
    await stopLoad()
    const alerts =
      'ALERTS{alertname=~"Rookery(NodeDown|BrokerFenced|UnderReplicated|UnderMinIsr|NoController|PartitionsOffline)"}'
    await expectValues({ [`absent(${alerts})`]: 1 })
    const victim = await vi.waitUntil(async () => Math.max(0, await cluster.controller(1)), patience)
    await cluster.node(victim).kill()
    await expectValues({
      [`count(kafka_server_replicamanager_leadercount{${broker}})`]: 2,
      [`sum(kafka_controller_kafkacontroller_activecontrollercount{${controller}})`]: 1,
      [`sum(kafka_server_replicamanager_underreplicatedpartitions{${strimzi}})`]: 9,
      [`sum(kafka_cluster_partition_atminisr{${strimzi}})`]: 9,
      'sum(kafka_consumergroup_lag{consumergroup="billing"})': 180,
      [`ALERTS{alertname="RookeryNodeDown",instance="${targets[victim - 1]}"}`]: 1,
      'ALERTS{alertname="RookeryBrokerFenced"}': 1,
      'ALERTS{alertname="RookeryUnderReplicated"}': 1,
      [`count(${alerts})`]: 3,
    })
    const expressions = await dashboardExpressions(join(shippedFolder, 'failover-dashboard.json'), prometheus)
    await eventually(async () => {
      expect(await withoutData(expressions)).toEqual([])
      for (const query of [expressions[0]!, readmeExample('runbook-elections', '')])
        expect((await prometheus.query(query)).map(({ labels }) => labels.cause)).toContain('broker-crashed')
    })
  })
})

const patience = { timeout: 60_000, interval: 500 }

function eventually(check: () => Promise<void>): Promise<void> {
  return vi.waitFor(check, patience)
}

/** Runs kubernetes.yml with static targets in place of discovery: each port of a pod of statefulset.yaml, and a foreign pod. */
function startWithPod(address: string): Promise<Prometheus> {
  const config = readShipped('kubernetes.yml')
  const [job] = config.scrape_configs
  const { metadata, spec } = manifestsOf('statefulset.yaml').statefulSets[0]!.spec.template
  const port = (app: string, name: string) => ({
    targets: [address],
    labels: {
      __meta_kubernetes_namespace: 'dev',
      __meta_kubernetes_pod_name: `${app}-0`,
      __meta_kubernetes_pod_label_app: app,
      __meta_kubernetes_pod_container_port_name: name,
      // Keeps targets with one address apart.
      __param_port: name,
    },
  })
  job.kubernetes_sd_configs = undefined
  job.static_configs = [
    ...spec.containers[0]!.ports.map(({ name }) => port(metadata.labels.app, name)),
    port('shop', 'http'),
  ]
  return startPrometheus(config)
}

/**
 * Writes 300 records to `invoices`, of which group `billing` has read 120. Then produces to and consumes from `orders`
 * until the returned function is called.
 */
async function startLoad(cluster: ClusterProcesses): Promise<() => Promise<void>> {
  const kafka = new Kafka({
    brokers: cluster.bootstrapServers.split(','),
    logLevel: logLevel.NOTHING,
    retry: { retries: 10 },
  })
  const topics = ['orders', 'invoices']
  await cluster.with(1, async (client) => {
    const request = {
      topics: topics.map((name) => ({ name, numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] })),
      timeoutMs: 30_000,
    }
    await client.request(apis.CreateTopics, 7, request)
    // Fails, which gives the panel of errors a series.
    await client.request(apis.CreateTopics, 7, request)
  })
  await cluster.untilInSync(topics)
  const messages = Array.from({ length: 300 }, (_, index) => ({ partition: index % 3, value: `record ${index}` }))
  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic: 'invoices', messages })

  const consumer = kafka.consumer({ groupId: 'shipping', maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachBatch: async () => undefined })
  const partitions = [0, 1, 2].map((partitionIndex) => ({
    partitionIndex,
    committedOffset: 40,
    committedMetadata: null,
  }))
  const commit = { groupId: 'billing', memberId: '', topics: [{ name: 'invoices', partitions }] }
  // Only the group's coordinator accepts it.
  await eventually(async () => {
    const answers = await Promise.all(
      cluster.ids.map((id) => cluster.with(id, (client) => client.request(apis.OffsetCommit, 8, commit))),
    )
    expect(answers.map((answer) => answer.topics[0]?.partitions[0]?.errorCode)).toContain(0)
  })

  let isRunning = true
  const producing = (async () => {
    // Paced, so that a small machine has time left for the scrapes.
    while (isRunning) await Promise.all([producer.send({ topic: 'orders', messages }), setTimeout(100)])
  })()
  return async () => {
    isRunning = false
    await producing
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  }
}
