import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFailed, test } from 'vitest'
import { partitionFor } from '../../../src/foundation/config/index.ts'
import { KafkaClient } from '../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import * as make from '../../support/clients/state-makers.ts'
import { until } from '../../support/condition.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { stateSettings } from '../../support/processes/measured-broker.ts'
import { RegistryClient } from '../../support/schemas/registry.ts'
import { ClusterWorkload } from '../../support/workloads/cluster-workload.ts'

const { randomName, range, stateTopic, surely } = make
/** Filling a heap of 512 MB takes ten minutes of processor time. So the floods of one kind get a smaller heap by default. */
const heapMbOr = (defaultMb: number) => Number(process.env.ROOKERY_FLOOD_HEAP_MB ?? defaultMb)
const internalPartitions = 12
/** Many partitions in one request fill the budget with few requests. */
const statePartitions = 60
const topics = ['steady', stateTopic, '__consumer_offsets', '__transaction_state']
const backoffMs = 50
const elsewhere: readonly number[] = [-1, ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_LEADER_OR_FOLLOWER]

const config = {
  ...stateSettings,
  'default.replication.factor': 3,
  'min.insync.replicas': 2,
  'offsets.topic.num.partitions': internalPartitions,
  'transaction.state.log.num.partitions': internalPartitions,
  'leader.imbalance.check.interval.seconds': 2,
  // The whole flood lies within the window, also on a slow machine. So no producer may be forgotten.
  'producer.id.retry.window.ms': 3_600_000,
}

interface Flood {
  readonly kind: string
  /** About what one call of `add` takes from the budget of each node. */
  readonly bytes: number
  /** The calls in flight. */
  readonly width: number
  /** The error code of a refusal by the budget. */
  readonly refusal: number
  readonly add: (id: number) => Promise<number>
}

/** One client with a connection to each node, which follows leaders as far as a flood needs to. */
class Flooder {
  readonly #cluster: ClusterProcesses
  readonly #connections = new Map<number, Promise<KafkaClient>>()
  /** By topic and partition: the node to try. */
  readonly #leaders = new Map<string, number>()

  constructor(cluster: ClusterProcesses) {
    this.#cluster = cluster
  }

  /** Resolves with the error code, or -1 for a lost connection. A node that doesn't lead is not asked again. */
  async send(key: string, request: (client: KafkaClient) => Promise<number>): Promise<number> {
    const id = this.#leaders.get(key) ?? 1
    const errorCode = await this.#connection(id)
      .then(request)
      .catch(() => -1)
    if (elsewhere.includes(errorCode)) this.#leaders.set(key, (id % 3) + 1)
    if (errorCode !== ErrorCode.NONE) await sleep(backoffMs)
    return errorCode
  }

  async close(): Promise<void> {
    for (const connection of this.#connections.values()) (await connection.catch(() => undefined))?.close()
  }

  async #connection(id: number): Promise<KafkaClient> {
    const known = this.#connections.get(id)
    const client = await known?.catch(() => undefined)
    if (client?.isOpen === true) return client
    if (this.#connections.get(id) === known) {
      const address = { host: '127.0.0.1', port: this.#cluster.ports[id - 1]!.client }
      const options = { platform: createRealPlatform(), clientId: 'flood', timeoutMs: 120_000 }
      this.#connections.set(id, KafkaClient.connect({ ...options, ...address }))
    }
    return await this.#connections.get(id)!
  }
}

function floodsOf(flooder: Flooder, registries: readonly RegistryClient[]): Flood[] {
  const coordinated = (topic: string, name: string, send: (client: KafkaClient) => Promise<number>) =>
    flooder.send(`${topic} ${partitionFor(name, internalPartitions)}`, send)
  /** Every third partition has the same preferred leader. */
  const produce = (id: number) => {
    const partitions = range(statePartitions / 3).map((i) => 3 * i + (id % 3))
    return flooder.send(`producers ${id % 3}`, (client) => make.produceToEach(client, id, partitions, Date.now()))
  }
  /** The longest metadata that stays in the heap. */
  const commit = (id: number, name = randomName(id)) =>
    coordinated('groups', name, (client) => make.commit(client, name, statePartitions, 'x'.repeat(127)))
  const initTransactional = (id: number, name = randomName(id).padEnd(16_000, 'x')) =>
    coordinated('ids', name, (client) => make.initTransactional(client, name))
  const createAcls = (id: number) => flooder.send('acls', (client) => make.createAcls(client, range(2000, 2000 * id)))
  const register = async (id: number) => {
    const body = make.schemaOf(id, 200_000)
    const response = await registries[id % 3]!.send(`POST /subjects/s${id}/versions`, body).catch(() => undefined)
    if (response?.status === 200) return ErrorCode.NONE
    await sleep(backoffMs)
    return response?.text.includes('no memory') === true ? response.status : -1
  }
  // A broker coordinates a third of the groups and transactional ids, and keeps room for a half.
  const { NOT_ENOUGH_REPLICAS, POLICY_VIOLATION, COORDINATOR_LOAD_IN_PROGRESS } = ErrorCode
  return [
    { kind: 'producers', bytes: (72 * statePartitions) / 3, width: 150, refusal: NOT_ENOUGH_REPLICAS, add: produce },
    { kind: 'groups', bytes: 6000, width: 60, refusal: POLICY_VIOLATION, add: (id) => commit(id) },
    {
      kind: 'transactions',
      bytes: 5400,
      width: 60,
      refusal: COORDINATOR_LOAD_IN_PROGRESS,
      add: (id) => initTransactional(id),
    },
    { kind: 'acls', bytes: 2000 * 410, width: 2, refusal: POLICY_VIOLATION, add: createAcls },
    { kind: 'schemas', bytes: 200_000, width: 3, refusal: 422, add: register },
  ]
}

/** The progress of one flood. */
class Flooding {
  readonly flood: Flood
  acceptedCount = 0
  readonly #budgetBytes: number
  #nextId = 0

  constructor(flood: Flood, heapMb: number) {
    this.flood = flood
    // 70 % of the heap that an empty node leaves.
    this.#budgetBytes = 0.7 * (heapMb - 28) * 2 ** 20
  }

  /** The part of a node's budget that the accepted calls take. */
  get share(): number {
    return (this.acceptedCount * this.flood.bytes) / this.#budgetBytes
  }

  /** Sends until the flood has `share` of the budget, or gets only refusals. Resolves with true in the latter case. */
  async upTo(share: number): Promise<boolean> {
    const { kind, width, refusal, add } = this.flood
    let refusedInARow = 0
    let progressMs = performance.now()
    const isRefused = () => refusedInARow >= 20 + 10 * width
    const lane = async () => {
      while (this.share < share && !isRefused()) {
        const errorCode = await add(this.#nextId++)
        if (errorCode === refusal) refusedInARow++
        if (errorCode === ErrorCode.NONE) {
          this.acceptedCount++
          refusedInARow = 0
          progressMs = performance.now()
        }
        if (performance.now() - progressMs > 180_000) throw new Error(`The flood of ${kind} gets error ${errorCode}`)
      }
    }
    await Promise.all(range(width).map(lane))
    return isRefused()
  }
}

/** Three nodes with a producer and a group at work. */
class FloodedCluster implements AsyncDisposable {
  readonly cluster: ClusterProcesses
  readonly floods: readonly Flooding[]
  workload!: ClusterWorkload
  readonly #registryUrls: readonly string[]
  readonly #flooder: Flooder
  #killCount = 0

  constructor(cluster: ClusterProcesses, heapMb: number, registryPorts: readonly number[]) {
    this.cluster = cluster
    this.#registryUrls = registryPorts.map((port) => `http://127.0.0.1:${port}`)
    this.#flooder = new Flooder(cluster)
    const registries = this.#registryUrls.map((url) => new RegistryClient(url))
    this.floods = floodsOf(this.#flooder, registries).map((flood) => new Flooding(flood, heapMb))
  }

  async start(): Promise<void> {
    const { cluster } = this
    await Promise.all(cluster.ids.map((id) => this.#launch(id)))
    await cluster.with(1, async (client) => {
      await surely(() => make.createTopics(client, ['steady'], 3))
      await surely(() => make.createTopics(client, [stateTopic], statePartitions))
      await make.findCoordinators(client)
    })
    await cluster.untilInSync(topics)
    const addresses = cluster.ids.map((id) => cluster.address(id))
    this.workload = await ClusterWorkload.start({ addresses, topic: 'steady', partitionCount: 3, groupId: 'steady' })
  }

  /** Kills the next node while the flood grows to `share`, and starts it again. */
  async killDuring(flooding: Flooding, share: number): Promise<void> {
    await flooding.upTo(0.8 * share)
    await Promise.all([flooding.upTo(share), this.killNext()])
  }

  /** The workload must go on while the node is dead. */
  async killNext(): Promise<void> {
    const id = (this.#killCount++ % 3) + 1
    await this.#kill(id)
    await this.workload.untilAllProgress()
    await this.#launch(id)
    await this.#untilHealthy()
  }

  async killAll(): Promise<void> {
    await Promise.all(this.cluster.ids.map((id) => this.#kill(id)))
    await Promise.all(this.cluster.ids.map((id) => this.#launch(id)))
    await this.#untilHealthy()
  }

  async expectRefusal(flooding: Flooding): Promise<void> {
    const { kind } = flooding.flood
    expect(await flooding.upTo(1.3), `${kind} are refused`).toBe(true)
    const lines = this.cluster.ids.flatMap((id) => this.cluster.node(id).logLines())
    expect(lines).toContainEqual(expect.objectContaining({ msg: 'new state refused', kind }))
    await this.workload.untilAllProgress()
  }

  /** Each node's registry has loaded at least `count` subjects. */
  async untilSubjects(count: number): Promise<void> {
    for (const url of this.#registryUrls) {
      const subjects = () => new RegistryClient(url).call('GET /subjects').catch(() => [])
      await until(async () => (await subjects()).length >= count, `${url} has all subjects`, 180_000, 1000)
    }
  }

  async #launch(id: number): Promise<void> {
    const { program } = this.cluster.launch(id, { 'schema.registry.listeners': this.#registryUrls[id - 1]! })
    await program.until(() => program.stdout.includes('node started'), 'it serves', 300_000)
  }

  async #kill(id: number): Promise<void> {
    const isRunning = await this.cluster.with(id, async () => true).catch(() => false)
    expect(isRunning, `node ${id} runs until it is killed`).toBe(true)
    await this.cluster.node(id).kill()
  }

  /** All replicas are in sync, each node leads its third again, and the coordinators have loaded. */
  async #untilHealthy(): Promise<void> {
    const isBalanced = async (topic: string) => {
      const partitions = await this.cluster.partitions(1, topic).catch(() => [])
      const led = Map.groupBy(partitions, ({ leader, isr }) => (isr.length === 3 ? leader : -1))
      return this.cluster.ids.every((id) => led.get(id)?.length === partitions.length / 3)
    }
    const hasLoaded = (client: KafkaClient) =>
      Promise.all([
        client.request(apis.ListGroups, 4, { statesFilter: ['Stable'] }),
        client.request(apis.ListTransactions, 0, { stateFilters: ['Ongoing'], producerIdFilters: [] }),
      ]).then((responses) => responses.every(({ errorCode }) => errorCode === ErrorCode.NONE))
    for (const topic of topics) await until(() => isBalanced(topic), `${topic} is balanced`, 300_000, 500)
    for (const id of this.cluster.ids)
      await until(() => this.cluster.with(id, hasLoaded).catch(() => false), `node ${id} has loaded`, 300_000, 500)
    await this.workload.untilAllProgress()
  }

  /** The warnings and errors of the last run of each node. */
  get troubles(): string {
    const linesOf = (id: number) => {
      const { stdout, stderr } = this.cluster.node(id).program
      return [`node ${id}`, ...(stdout.match(/^.*"level":"(?:warn|error|fatal)".*$/gm) ?? []).slice(-15), stderr]
    }
    return this.cluster.ids.flatMap(linesOf).join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.workload?.stop()
    await this.cluster[Symbol.asyncDispose]()
    await this.#flooder.close()
  }
}

/** Runs `flood`. Then one node and all nodes are killed with a full budget, and nothing may be lost or doubled. */
async function withFloods(heapMb: number, flood: (nodes: FloodedCluster) => Promise<void>): Promise<void> {
  const cluster = await ClusterProcesses.prepare({ config, nodeOptions: [`--max-old-space-size=${heapMb}`] })
  await using nodes = new FloodedCluster(cluster, heapMb, await freePorts(3))
  onTestFailed(() => void process.stderr.write(nodes.troubles))
  await nodes.start()
  await flood(nodes)
  await nodes.killNext()
  await nodes.killAll()
  await nodes.untilSubjects(nodes.floods.at(-1)!.acceptedCount)
  await nodes.workload.stop()
  await nodes.workload.verify()
  await expectNewService(cluster)
}

const timeout = 3_600_000

test('three nodes are flooded with each kind in turn and killed, while a producer and a group go on', {
  timeout,
}, async ({ annotate }) => {
  await withFloods(heapMbOr(512), async (nodes) => {
    for (const flooding of nodes.floods) await nodes.killDuring(flooding, 0.17)
    // The last kind fills the rest. The others then meet a full budget.
    for (const flooding of nodes.floods.toReversed()) await nodes.expectRefusal(flooding)
    await annotate(nodes.floods.map(({ flood, share }) => `${flood.kind} ${share.toFixed(2)}`).join(', '))
    expect(nodes.floods.reduce((sum, { share }) => sum + share, 0)).toBeGreaterThan(0.8)
  })
})

test.for(['producers', 'groups', 'transactions', 'acls', 'schemas'])(
  'three nodes are filled with %s alone and killed, while a producer and a group go on',
  { timeout },
  async (kind, { annotate }) => {
    await withFloods(heapMbOr(128), async (nodes) => {
      const flooding = nodes.floods.find(({ flood }) => flood.kind === kind)!
      await nodes.killDuring(flooding, 0.5)
      await nodes.expectRefusal(flooding)
      await annotate(`refused at ${flooding.share.toFixed(2)} of the budget, after ${flooding.acceptedCount} requests`)
      expect(flooding.share).toBeGreaterThan(0.8)
    })
  },
)

/** A service that starts now, on the same machine as the flood, gets a producer, a transactional id and a group. */
async function expectNewService(cluster: ClusterProcesses): Promise<void> {
  const onAnyNode = (request: (client: KafkaClient) => Promise<number>) =>
    surely(async () => Math.min(...(await Promise.all(cluster.ids.map((id) => cluster.with(id, request))))))
  await onAnyNode((client) => make.produceOnce(client, -1, { topic: stateTopic, partition: 0 }, Date.now()))
  await onAnyNode((client) => make.initTransactional(client, 'new-service'))
  await onAnyNode((client) => make.commit(client, 'new-service'))
}
