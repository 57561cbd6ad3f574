/**
 * Real clients while one broker is isolated: it turns its clients away, and the others give a notice. Partition 2 of
 * `orders` loses its leader. Its other partitions and `calm` have no replica there, so with Kafka their clients would notice nothing.
 */
import { join } from 'node:path'
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import type { KafkaClient } from '../../src/foundation/network/index.ts'
import { apis } from '../../src/foundation/protocol/index.ts'
import { type BrokerLogger, startCluster } from '../../src/index.ts'
import { connect } from '../support/clients/kafka-connection.ts'
import { until } from '../support/condition.ts'
import { builtApps, describeWithPeer, type Peer } from '../support/processes/peers.ts'
import { startProgram } from '../support/processes/programs.ts'
import { appTimeoutMs } from './programs.ts'

interface Writer {
  write(values: readonly string[]): void
  /** Rejects if a record has failed. */
  finish(): Promise<void>
}

const confluentMain = join(builtApps, 'confluent-node/main.cjs')
const goMain = join(builtApps, 'go-clients/main')

/** A program that writes each line of its input. */
function program(command: string, args: readonly string[]): Writer {
  const running = startProgram(command, args)
  onTestFinished(() => running.kill('SIGKILL'))
  return {
    write: (values) => running.write(`${values.join('\n')}\n`),
    async finish() {
      running.endInput()
      const { exitCode, output } = await running.ended(appTimeoutMs)
      expect(exitCode, output).toBe(0)
    },
  }
}

/** A client of this process, with one call at a time. */
function inTurn(send: (values: readonly string[]) => Promise<unknown>, close: () => Promise<void>): Writer {
  let last: Promise<unknown> = Promise.resolve()
  return {
    write(values) {
      last = last.then(() => send(values))
      last.catch(() => undefined) // reported by `finish`
    },
    finish: () => last.finally(close).then(() => undefined),
  }
}

async function writersOf(brokers: string[], kafkaTools: Peer): Promise<Record<string, Writer>> {
  const servers = brokers.join(',')
  const go = (client: string, count: number) => program(goMain, [client, servers, `${count}`])
  const settings = [
    'client.id=producer-1',
    'enable.idempotence=true',
    'acks=all',
    'retries=100',
    'request.timeout.ms=30000',
  ]
  const java = () =>
    program(kafkaTools.command, [
      ...[...kafkaTools.args, 'org.apache.kafka.tools.ConsoleProducer', '--bootstrap-server', servers],
      ...['--topic', 'orders', ...settings.flatMap((each) => ['--command-property', each])],
    ])
  // Like its default partitioner, this one gives a record without a key another partition in a retry.
  let turn = 0
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
  const kafkajs = kafka.producer({ idempotent: true, metadataMaxAge: 1000, createPartitioner: () => () => turn++ % 2 })
  await kafkajs.connect()
  const options = { clientId: 'platformatic', bootstrapBrokers: brokers, serializers: stringSerializers }
  const platformatic = new Producer({ ...options, idempotent: true })
  return {
    kafkajs: inTurn(
      (values) => kafkajs.send({ topic: 'orders', messages: values.map((value) => ({ value })) }),
      () => kafkajs.disconnect(),
    ),
    platformatic: inTurn(
      (values) => platformatic.send({ messages: values.map((value) => ({ topic: 'orders', value })) }),
      () => platformatic.close(),
    ),
    'franz-go': go('franz-go', 3),
    sarama: go('sarama', 2),
    confluent: program(process.execPath, [confluentMain, 'produce', servers]),
    java: java(),
    'java-twin': java(),
  }
}

interface Reader {
  readonly topic: 'orders' | 'calm'
  /** The values so far. Throws if the consumer has failed. */
  values(): string[]
}

/** A program that prints each value of `orders`. */
function printing(command: string, args: readonly string[]): Reader {
  const running = startProgram(command, args)
  onTestFinished(() => running.kill('SIGKILL'))
  let failure: string | undefined
  void running.ended(2 ** 31 - 1).then(({ stderr }) => {
    failure = `${command} has ended: ${stderr}`
  })
  return { topic: 'orders', values: () => (failure === undefined ? running.lines() : expect.fail(failure)) }
}

/** A consumer of `calm` in this process. With any broker, these rejoin or fail when one of their leaders moves. */
function collecting(read: (add: (value: string) => void, fail: (error: unknown) => void) => Promise<void>): Reader {
  const values: string[] = []
  const errors: unknown[] = []
  const fail = (error: unknown) => void errors.push(error)
  read((value) => values.push(value), fail).catch(fail)
  return {
    topic: 'calm',
    values() {
      if (errors.length > 0) throw errors[0]
      return values
    },
  }
}

/** No consumer commits, so one that rejoins its group reads its records twice. */
function readersOf(brokers: string[], groupIds: string[], kafkaTools: Peer, stack: AsyncDisposableStack) {
  const servers = brokers.join(',')
  return {
    kafkajs: collecting(async (add, fail) => {
      const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
      const consumer = kafka.consumer({ groupId: groupIds.pop()!, maxWaitTimeInMs: 500 })
      stack.defer(() => consumer.disconnect())
      consumer.on(consumer.events.CRASH, ({ payload }) => fail(payload.error))
      await consumer.subscribe({ topic: 'calm', fromBeginning: true })
      await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => add(String(message.value)) })
    }),
    platformatic: collecting(async (add) => {
      const options = { clientId: 'platformatic', bootstrapBrokers: brokers, deserializers: stringDeserializers }
      const consumer = new Consumer({ ...options, groupId: groupIds.pop()!, maxWaitTime: 500 })
      stack.defer(async () => void (await consumer.close(true)))
      const stream = await consumer.consume({ topics: ['calm'], mode: 'earliest', autocommit: false })
      for await (const { value } of stream) add(value)
    }),
    'franz-go': printing(goMain, ['franz-go', servers, 'consume']),
    sarama: printing(goMain, ['sarama', servers, 'consume']),
    confluent: printing(process.execPath, [confluentMain, 'consume', servers, groupIds.pop()!]),
    java: printing(kafkaTools.command, [
      ...[...kafkaTools.args, 'org.apache.kafka.tools.consumer.ConsoleConsumer', '--bootstrap-server', servers],
      ...['--topic', 'orders', '--from-beginning', '--group', groupIds.pop()!],
      ...['--command-property', 'enable.auto.commit=false'],
    ]),
  }
}

function hasAll(values: readonly string[], awaited: readonly string[]): boolean {
  const found = new Set(values)
  return awaited.every((value) => found.has(value))
}

/** Group ids whose coordinator is not `nodeId`. */
async function groupsAwayFrom(admin: KafkaClient, nodeId: number): Promise<string[]> {
  const coordinatorKeys = Array.from({ length: 30 }, (_, i) => `group-${i}`)
  const find = async () => (await admin.request(apis.FindCoordinator, 4, { keyType: 0, coordinatorKeys })).coordinators
  await until(async () => (await find()).every(({ errorCode }) => errorCode === 0), 'the groups have coordinators')
  return (await find()).filter((found) => found.nodeId !== nodeId).map(({ key }) => key)
}

describeWithPeer('all-apps', 'a notice and a cut-off', (kafkaTools) => {
  test('make no client lose, double or fail a record', { timeout: 3 * appTimeoutMs }, async () => {
    const logged = new Set<string>()
    const add = (_: unknown, message: string) => void logged.add(message)
    const logger: BrokerLogger = { child: () => logger, debug() {}, info: add, warn: add, error: add }
    await using cluster = await startCluster({ nodes: 3, logger })
    const victim = [1, 2, 3].find((id) => id !== cluster.controllerId)!
    const [one, two] = [1, 2, 3].filter((id) => id !== victim) as [number, number]
    const assignments = [
      [one, two],
      [two, one],
      [victim, one],
    ].map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const configs = [{ name: 'min.insync.replicas', value: '1' }]
    const admin = await connect(`localhost:${cluster.node(one).port}`)
    await using stack = new AsyncDisposableStack()
    stack.defer(() => admin.close())
    const orders = { name: 'orders', numPartitions: -1, replicationFactor: -1, assignments, configs }
    const topics = [orders, { ...orders, name: 'calm', assignments: assignments.slice(0, 1) }]
    await admin.request(apis.CreateTopics, 5, { topics, timeoutMs: 60_000 })
    const groupIds = await groupsAwayFrom(admin, victim)

    const brokers = [victim, one, two].map((id) => `localhost:${cluster.node(id).port}`)
    const writers = Object.entries(await writersOf(brokers, kafkaTools))
    const readers = Object.entries(readersOf(brokers, groupIds, kafkaTools, stack))
    const stored = async (topic = 'orders') => (await cluster.records(topic)).map(({ valueText }) => valueText!)
    const sent: string[] = []
    // kafkajs drops records when a leader moves, with any broker. The start of the other programs can take so much of the
    // processor that nodes miss each other, so it begins after them.
    let writing = writers.filter(([name]) => name !== 'kafkajs')
    const writeRound = () =>
      writing.map(([name, writer]) => {
        const values = Array.from({ length: 5 }, (_, i) => `${name}:${sent.length + i}`)
        sent.push(...values)
        writer.write(values)
        return values[0]!
      })
    const writeUntil = (what: string, isDone: () => boolean | Promise<boolean>) =>
      until(() => writeRound() && isDone(), what, appTimeoutMs, 300)
    const allWrite = async (what: string, except = '') => {
      const awaited = writeRound().filter((value) => value.split(':')[0] !== except)
      let missing = awaited
      await writeUntil(what, async () => {
        const values = new Set(await stored())
        missing = awaited.filter((value) => !values.has(value))
        return missing.length === 0
      }).catch((cause) => {
        throw new Error(`Missing: ${missing}`, { cause })
      })
    }

    const allRead = async (what: string) => {
      await cluster.produce('calm', { value: what })
      const awaited = { orders: await stored(), calm: await stored('calm') }
      for (const [name, { topic, values }] of readers) {
        await until(() => hasAll(values(), awaited[topic]), `${name} reads ${what}`, appTimeoutMs)
      }
    }

    await allWrite('the first records')
    await allRead('the first records')
    writing = writers
    await allWrite('records of every client')
    await allRead('records of every client')
    cluster.isolate(victim)
    for (const line of ['making clients refresh their metadata', 'broker is cut off from the cluster']) {
      await writeUntil(line, () => logged.has(line))
    }
    // It believes the stale metadata of its first bootstrap server, as it would Kafka's.
    for (let round = 0; round < 3; round++) await allWrite('records during the cut-off', 'platformatic')
    await allRead('records during the cut-off')
    cluster.healLinks()
    await Promise.all(writers.map(([, writer]) => writer.finish()))
    expect((await stored()).sort()).toEqual(sent.sort())
    await allRead('the last records')
    for (const [name, { topic, values }] of readers) {
      expect(values().toSorted(), name).toEqual((await stored(topic)).sort())
    }
  })
})
