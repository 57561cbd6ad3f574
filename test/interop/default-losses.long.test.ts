/**
 * Ways to lose records with default settings, tried on Apache Kafka and on Rookery. The results must be those of the
 * table in docs/guarantees.md. A refusal counts as safe, and so does an error that stops the reader.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import kafkajs, { type Admin } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../support/condition.ts'
import { BrokerProcess, type Settings } from '../support/processes/broker-process.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { kafkaSystem } from '../support/processes/kafka-system.ts'
import { builtApps, describeWithPeer, kafkaJars, type Peer } from '../support/processes/peers.ts'
import { startProgram } from '../support/processes/programs.ts'

const { ConfigResourceTypes, Kafka, logLevel } = kafkajs
const manual = readFileSync(join(import.meta.dirname, '../../docs/guarantees.md'), 'utf8')
const offsetsTopic = '__consumer_offsets'
const timeoutMs = 120_000
const entriesOf = (settings: Settings) => Object.entries(settings).map(([name, value]) => ({ name, value: `${value}` }))

type System = 'Kafka' | 'Rookery'

interface Reader {
  values(): readonly string[]
  hasFailed(): boolean
  stop(): Promise<unknown>
}

type OpenReader = (node: Node, topic: string) => Reader | Promise<Reader>

/** One node. Only its checks of retention come sooner than by default. */
class Node implements AsyncDisposable {
  readonly #parent = mkdtempSync(join(tmpdir(), 'rookery-losses-'))
  readonly system: System
  readonly #ports: readonly number[]
  #process: BrokerProcess | undefined
  #sentCount = 0

  private constructor(system: System, ports: readonly number[]) {
    this.system = system
    this.#ports = ports
  }

  static async start(system: System): Promise<Node> {
    const node = new Node(system, await freePorts(2))
    await node.#launch()
    return node
  }

  get address(): string {
    return `127.0.0.1:${this.#ports[0]}`
  }

  get client() {
    return new Kafka({ brokers: [this.address], connectionTimeout: 20_000, logLevel: logLevel.NOTHING })
  }

  async #launch(): Promise<void> {
    const isKafka = this.system === 'Kafka'
    const controller = `127.0.0.1:${this.#ports[1]}`
    const ofKafka = {
      'process.roles': 'broker,controller',
      'node.id': 1,
      'controller.quorum.voters': `1@${controller}`,
      'controller.listener.names': 'CONTROLLER',
      'offsets.topic.replication.factor': 1,
    }
    this.#process = await BrokerProcess.start({
      system: isKafka ? kafkaSystem(kafkaJars) : undefined,
      folder: join(this.#parent, 'data'),
      listeners: `PLAINTEXT://${this.address}${isKafka ? `,CONTROLLER://${controller}` : ''}`,
      config: { 'log.initial.task.delay.ms': 500, 'log.retention.check.interval.ms': 500, ...(isKafka && ofKafka) },
    })
  }

  /** `harm` gets the `.log` files of the topic's first partition. */
  async restart(how: 'stop' | 'kill', topic: string, harm: (paths: string[]) => void): Promise<void> {
    await this.#process![how]()
    const folder = join(this.#parent, 'data', `${topic}-0`)
    const names = readdirSync(folder).filter((name) => name.endsWith('.log'))
    harm(names.sort().map((name) => join(folder, name)))
    await this.#launch()
    // A reader that meets a loading coordinator fails too, which would pass for a report of the harm.
    const hasLoaded = () => this.admin((admin) => admin.describeGroups([topic])).then(Boolean, () => false)
    await until(hasLoaded, 'the coordinator has loaded', timeoutMs)
  }

  async admin<T>(use: (admin: Admin) => Promise<T>): Promise<T> {
    const admin = this.client.admin()
    await admin.connect()
    return await use(admin).finally(() => admin.disconnect())
  }

  async untilOffsets(topic: string, isDone: (offsets: { low: string; high: string }[]) => boolean): Promise<void> {
    const check = () => this.admin((admin) => admin.fetchTopicOffsets(topic)).then(isDone, () => false)
    await until(check, `${topic} has the expected offsets`, timeoutMs)
  }

  async create(topic: string, numPartitions = 1, settings: Settings = {}): Promise<void> {
    const topics = [{ topic, numPartitions, configEntries: entriesOf(settings) }]
    await this.admin((admin) => admin.createTopics({ topics, waitForLeaders: false }))
    await this.untilOffsets(topic, ({ length }) => length === numPartitions)
  }

  async replaceSettings(name: string, settings: Settings): Promise<void> {
    const resources = [{ type: ConfigResourceTypes.TOPIC, name, configEntries: entriesOf(settings) }]
    await this.admin((admin) => admin.alterConfigs({ resources, validateOnly: false }))
  }

  async setting(type: number, name: string, key: string): Promise<string> {
    const request = { resources: [{ type, name, configNames: [key] }], includeSynonyms: false }
    return (await this.admin((admin) => admin.describeConfigs(request))).resources[0]!.configEntries[0]!.configValue
  }

  /** Sends each record by itself, and returns the values. */
  async send(topic: string, count: number, more: { partition?: number; timestamp?: string; size?: number } = {}) {
    const { size = 0, ...fields } = more
    const producer = this.client.producer()
    await producer.connect()
    const values = Array.from({ length: count }, () => `<${this.#sentCount++}>`.padEnd(size, 'x'))
    try {
      for (const value of values)
        await producer.send({ topic, messages: [{ key: value.slice(0, 10), value, partition: 0, ...fields }] })
    } finally {
      await producer.disconnect()
    }
    return values
  }

  /** Resolves when retention has twice emptied a topic that is younger than all others. */
  async passRetention(name: string): Promise<void> {
    for (const topic of [`${name}-first`, `${name}-second`]) {
      await this.create(topic, 1, { 'retention.ms': 1 })
      await this.send(topic, 1)
      await this.untilOffsets(topic, ([offsets]) => offsets!.low === '1')
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process?.kill()
    rmSync(this.#parent, { recursive: true, force: true })
  }
}

const withKafkajs =
  ({ fromBeginning = false, mayRestart = false } = {}): OpenReader =>
  async (node, topic) => {
    const consumer = node.client.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
    const values: string[] = []
    let hasFailed = false
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      hasFailed ||= !(mayRestart && payload.restart)
    })
    await consumer.subscribe({ topic, fromBeginning })
    await consumer.run({ eachMessage: async ({ message }) => void values.push(`${message.value}`) })
    return { values: () => values, hasFailed: () => hasFailed, stop: () => consumer.disconnect() }
  }

function readerOf(program: ReturnType<typeof startProgram>): Reader {
  const stop = () => {
    program.kill('SIGTERM')
    return program.ended()
  }
  return { values: () => program.lines(), hasFailed: () => false, stop }
}

const withJava =
  ({ command, args }: Peer, protocol: string): OpenReader =>
  ({ address }, topic) => {
    const words = ['--bootstrap-server', address, '--topic', topic, '--group', topic]
    const main = ['org.apache.kafka.tools.consumer.ConsoleConsumer', '--command-property', `group.protocol=${protocol}`]
    return readerOf(startProgram(command, [...args, ...main, ...words]))
  }

const pythonConsumer = `
import signal, sys
from confluent_kafka import Consumer
address, topic, protocol = sys.argv[1:]
ends = []
signal.signal(signal.SIGTERM, lambda *_: ends.append(True))
consumer = Consumer({'bootstrap.servers': address, 'group.id': topic, 'group.protocol': protocol})
consumer.subscribe([topic])
while not ends:
    message = consumer.poll(0.1)
    if message is not None and not message.error():
        print(message.value().decode(), flush=True)
consumer.close()
`

const withLibrdkafka =
  (protocol: string): OpenReader =>
  ({ address }, topic) =>
    readerOf(
      startProgram('python3', ['-c', pythonConsumer, address, topic, protocol], {
        env: { PYTHONPATH: join(builtApps, 'confluent-kafka') },
      }),
    )

/** A member of the topic's group reads until it has a fresh record of each of `partitions`, commits and leaves. */
async function visit(node: Node, topic: string, { open = withKafkajs(), partitions = [0] } = {}) {
  const reader = await open(node, topic)
  try {
    for (const partition of partitions) {
      const marks: string[] = []
      const hasPassed = async () => {
        if (marks.some((mark) => reader.values().includes(mark)) || reader.hasFailed()) return true
        marks.push(...(await node.send(topic, 1, { partition }).catch(() => [])))
        return false
      }
      await until(hasPassed, `the group has reached the end of ${topic}`, timeoutMs, 500)
    }
  } finally {
    await reader.stop()
  }
  return reader
}

const hasAll = (reader: Reader, sent: readonly string[]) =>
  reader.hasFailed() || sent.every((value) => reader.values().includes(value))
const isRefused = (call: Promise<unknown>) =>
  call.then(
    () => false,
    (error: Error) => error.name === 'KafkaJSProtocolError' || Promise.reject(error),
  )

/** Resolves with true if no record is lost silently. */
type Trap = (node: Node, topic: string) => Promise<boolean>

const addedPartition =
  (open: OpenReader): Trap =>
  async (node, topic) => {
    await node.create(topic)
    await visit(node, topic, { open })
    await node.admin((admin) => admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] }))
    await node.untilOffsets(topic, ({ length }) => length === 2)
    const sent = await node.send(topic, 10, { partition: 1 })
    return hasAll(await visit(node, topic, { open, partitions: [1] }), sent)
  }

/** kafkajs would notice the partition after five minutes. A second member makes the group rebalance before that. */
const addedUnderRunningGroup: Trap = async (node, topic) => {
  await node.create(topic)
  const first = await withKafkajs()(node, topic)
  try {
    await visit(node, topic, { open: () => ({ ...first, stop: async () => undefined }) })
    await node.admin((admin) => admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] }))
    await node.untilOffsets(topic, ({ length }) => length === 2)
    const sent = await node.send(topic, 10, { partition: 1 })
    const second = await withKafkajs()(node, topic)
    const both = { ...second, values: () => [...first.values(), ...second.values()] }
    return hasAll(await visit(node, topic, { open: () => both, partitions: [1] }), sent)
  } finally {
    await first.stop()
  }
}

/** Node 1 is the controller. The record is safe if it is refused, since only node 2 could have it. */
const withOneOfThreeReplicas: Trap = async ({ system }, topic) => {
  await using cluster = await ClusterProcesses.start({
    system: system === 'Kafka' ? kafkaSystem(kafkaJars) : undefined,
    nodeCount: 4,
    controllerCount: 1,
    startTimeoutMs: 2 * timeoutMs,
  })
  const client = new Kafka({ brokers: [cluster.address(2)], connectionTimeout: 20_000, logLevel: logLevel.NOTHING })
  const [admin, producer] = [client.admin(), client.producer({ retry: { retries: 0 } })]
  try {
    const replicaAssignment = [{ partition: 0, replicas: [2, 3, 4] }]
    await until(async () => (await admin.describeCluster()).brokers.length === 3, 'all brokers have joined', timeoutMs)
    await admin.createTopics({ topics: [{ topic, replicaAssignment }], waitForLeaders: false })
    await cluster.untilInSync([topic])
    await producer.connect()
    await producer.send({ topic, messages: [{ value: 'with three replicas' }] })
    for (const id of [3, 4]) await cluster.node(id).stop()
    await cluster.untilInSync([topic], [2])
    return await producer.send({ topic, messages: [{ value: 'with one replica' }] }).then(
      () => false,
      (error: Error) => error.message.includes('fewer in-sync replicas') || Promise.reject(error),
    )
  } finally {
    await Promise.all([admin.disconnect(), producer.disconnect()])
  }
}

const omitted =
  (settings: Settings): Trap =>
  async (node, topic) => {
    await node.create(topic, 1, settings)
    // They expire in a moment by the default. Older ones would count as imported, and stay in Rookery for that reason.
    const expiryMs = Date.now() + 5000
    const sent = await node.send(topic, 20, { timestamp: `${expiryMs - 7 * 86_400_000}` })
    await until(() => Date.now() > expiryMs, 'the records are 7 days old', timeoutMs)
    await node.replaceSettings(topic, { 'max.message.bytes': 2_000_000 })
    await node.passRetention(topic)
    return hasAll(await visit(node, topic, { open: withKafkajs({ fromBeginning: true }) }), sent)
  }

/** 40 records in four segments. */
const onDisk =
  (how: 'stop' | 'kill', harm: (paths: string[], sent: readonly string[]) => void): Trap =>
  async (node, topic) => {
    await node.create(topic, 1, { 'segment.bytes': 1 << 20 })
    const sent = await node.send(topic, 40, { size: 100_000 })
    await node.restart(how, topic, (paths) => harm(paths, sent))
    const reading = visit(node, topic, { open: withKafkajs({ fromBeginning: true }) })
    return await reading.then(
      (reader) => hasAll(reader, sent),
      // The partition is offline, and kafkajs gets no offsets to start from.
      (error: Error) => error.name.startsWith('KafkaJS') || Promise.reject(error),
    )
  }

const damaging = (index: number) => (paths: string[], sent: readonly string[]) => {
  const path = paths.find((each) => readFileSync(each).includes(sent[index]!))!
  const bytes = readFileSync(path)
  bytes.write('damaged', bytes.indexOf(sent[index]!) + 5000)
  writeFileSync(path, bytes)
}

/** By the first cell of the manual's row. They share a node, so the first needs a new one, and the last spoils it. */
const traps: Record<string, Trap> = {
  async 'A client creates `__consumer_offsets` first, and retention deletes the offsets'(node) {
    await node.create(offsetsTopic, 50)
    return (await node.setting(ConfigResourceTypes.TOPIC, offsetsTopic, 'cleanup.policy')) === 'compact'
  },
  async 'A client creates `__consumer_offsets` first, with one partition'({ system }, topic) {
    await using node = await Node.start(system)
    await node.create(offsetsTopic)
    await node.create(topic)
    const isCompacted = (await node.setting(ConfigResourceTypes.TOPIC, offsetsTopic, 'cleanup.policy')) === 'compact'
    const canForm = await visit(node, topic).then(
      (reader) => !reader.hasFailed(),
      (error: Error) => (error.name.startsWith('KafkaJS') ? false : Promise.reject(error)),
    )
    expect(canForm).toBe(system === 'Rookery')
    return isCompacted || !canForm
  },
  'A partition is added, and gets records before the group notices it': addedPartition(withKafkajs()),
  'The same happens while the group runs': addedUnderRunningGroup,
  'A record is written while two of three replicas are down': withOneOfThreeReplicas,
  'One setting of a compacted topic is changed': omitted({ 'cleanup.policy': 'compact' }),
  'One setting of a topic with `retention.ms=-1` is changed': omitted({ 'retention.ms': -1 }),
  async 'Records have their timestamps in seconds'(node, topic) {
    await node.create(topic)
    const sending = node.send(topic, 20, { timestamp: `${Math.floor(Date.now() / 1000)}` })
    if (await isRefused(sending)) return true
    await node.passRetention(topic)
    return hasAll(await visit(node, topic, { open: withKafkajs({ fromBeginning: true }) }), await sending)
  },
  async "Last month's events are imported with their own timestamps"(node, topic) {
    await node.create(topic)
    const sent = await node.send(topic, 20, { timestamp: `${Date.now() - 30 * 86_400_000}` })
    await node.passRetention(topic)
    return hasAll(await visit(node, topic, { open: withKafkajs({ fromBeginning: true }) }), sent)
  },
  async 'A group starts on an empty topic, commits one partition, and restarts'(node, topic) {
    await node.create(topic, 2)
    await visit(node, topic)
    const sent = await node.send(topic, 10, { partition: 1 })
    return hasAll(await visit(node, topic, { partitions: [1] }), sent)
  },
  async 'A group is away for 8 days'(node) {
    const { brokers } = await node.admin((admin) => admin.describeCluster())
    const minutes = await node.setting(ConfigResourceTypes.BROKER, `${brokers[0]!.nodeId}`, 'offsets.retention.minutes')
    return Number(minutes) > 8 * 24 * 60
  },
  async 'A group has committed only some of its partitions, and the others had records before it'(node, topic) {
    await node.create(topic, 2)
    await node.send(topic, 1, { partition: 1 })
    await visit(node, topic)
    const sent = await node.send(topic, 10, { partition: 1 })
    return hasAll(await visit(node, topic, { partitions: [1] }), sent)
  },
  async 'Records arrive before a new group starts'(node, topic) {
    await node.create(topic)
    const sent = await node.send(topic, 20)
    return hasAll(await visit(node, topic), sent)
  },
  async "Retention passes a stopped group's offset, and newer records follow"(node, topic) {
    await node.create(topic, 1, { 'retention.ms': -1 })
    await visit(node, topic)
    await node.send(topic, 1)
    await node.replaceSettings(topic, { 'retention.ms': 1 })
    await node.untilOffsets(topic, ([offsets]) => offsets!.low === offsets!.high)
    await node.replaceSettings(topic, { 'retention.ms': 604_800_000 })
    const isLong = async () => (await node.setting(ConfigResourceTypes.TOPIC, topic, 'retention.ms')) !== '1'
    await until(isLong, 'the retention is long again', timeoutMs)
    const sent = await node.send(topic, 20)
    return hasAll(await visit(node, topic), sent)
  },
  async 'A topic is deleted and created again while its group is stopped'(node, topic) {
    await node.create(topic)
    await visit(node, topic)
    await node.admin((admin) => admin.deleteTopics({ topics: [topic] }))
    await until(async () => !(await node.admin((admin) => admin.listTopics())).includes(topic), 'it is gone', timeoutMs)
    await node.create(topic)
    const sent = await node.send(topic, 20)
    return hasAll(await visit(node, topic), sent)
  },
  "The only copy of a partition's oldest segment is removed": onDisk('stop', (paths) => rmSync(paths[0]!)),
  'The only copy of a middle segment is removed': onDisk('stop', (paths) => rmSync(paths[1]!)),
  'Bytes of an old segment are damaged': onDisk('stop', damaging(15)),
  'Bytes of the newest segment are damaged, and the broker is killed': onDisk('kill', damaging(32)),
  async 'A client deletes `__consumer_offsets`'(node, topic) {
    await node.create(topic)
    await visit(node, topic)
    const sent = await node.send(topic, 20)
    if (await isRefused(node.admin((admin) => admin.deleteTopics({ topics: [offsetsTopic] })))) return true
    // The reader may crash while the coordinator goes and comes back. It starts again by itself, and has reported no loss.
    return hasAll(await visit(node, topic, { open: withKafkajs({ mayRestart: true }) }), sent)
  },
}

function isSafeInManual(title: string, system: System): boolean {
  const cells = manual
    .split('\n')
    .find((line) => line.startsWith(`| ${title} |`))!
    .split(' | ')
  return !cells[system === 'Kafka' ? 1 : 2]!.startsWith('Loses')
}

describeWithPeer('kafka', 'with default settings', (java) => {
  describeWithPeer('apps', 'on', () => {
    describe.each<System>(['Kafka', 'Rookery'])('%s', (system) => {
      const titles = Object.keys(traps)
      const added = 'A partition is added, and gets records before the group notices it'
      let node: Node
      beforeAll(async () => {
        node = await Node.start(system)
      }, timeoutMs)
      afterAll(() => node[Symbol.asyncDispose]())
      const check = (name: string, title: string, trap: Trap, topic: string) =>
        test(name, { timeout: 3 * timeoutMs }, async () => {
          expect(await trap(node, topic)).toBe(isSafeInManual(title, system))
        })

      for (const [index, title] of titles.entries()) {
        check(title, title, traps[title]!, `trap${index}`)
        for (const protocol of title === added ? ['classic', 'consumer'] : []) {
          check(`${title}: Java, ${protocol}`, title, addedPartition(withJava(java, protocol)), `java-${protocol}`)
          check(`${title}: librdkafka, ${protocol}`, title, addedPartition(withLibrdkafka(protocol)), `c-${protocol}`)
        }
      }
    })
  })
})
