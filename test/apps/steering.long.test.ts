/**
 * Real producers while one broker is isolated: it turns its clients away, and the others give a notice. Partitions 0 and 1
 * have no replica there, so with Kafka their producers would notice nothing. Partition 2 loses its leader.
 */
import { join } from 'node:path'
import { Producer, stringSerializers } from '@platformatic/kafka'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { type BrokerLogger, startCluster } from '../../src/index.ts'
import { apis } from '../../src/protocol/index.ts'
import { until } from '../support/condition.ts'
import { connect } from '../support/kafka-connection.ts'
import { builtApps, describeWithPeer, type Peer } from '../support/peers.ts'
import { startProgram } from '../support/programs.ts'
import { patienceMs } from './programs.ts'

interface Writer {
  write(values: readonly string[]): void
  /** Rejects if a record has failed. */
  finish(): Promise<void>
}

/** A program that writes each line of its input. */
function program(command: string, args: readonly string[]): Writer {
  const running = startProgram(command, args)
  onTestFinished(() => running.kill('SIGKILL'))
  return {
    write: (values) => running.write(`${values.join('\n')}\n`),
    async finish() {
      running.endInput()
      const { exitCode, output } = await running.ended(patienceMs)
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
  const go = (client: string, count: number) =>
    program(join(builtApps, 'go-producers/main'), [client, servers, `${count}`])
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
    // The library of Confluent's clients. kcat reads its input in blocks of 1 KiB.
    librdkafka: program('kcat', ['-P', '-E', '-b', servers, '-t', 'orders', '-X', 'enable.idempotence=true']),
    java: java(),
    'java-twin': java(),
  }
}

describeWithPeer('all-apps', 'a notice and a cut-off', (kafkaTools) => {
  test('make no producer lose, double or fail a record', { timeout: 3 * patienceMs }, async () => {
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
    const topics = [{ name: 'orders', numPartitions: -1, replicationFactor: -1, assignments, configs }]
    await admin.request(apis.CreateTopics, 5, { topics, timeoutMs: 60_000 }).finally(() => admin.close())

    const brokers = [victim, one, two].map((id) => `localhost:${cluster.node(id).port}`)
    const writers = Object.entries(await writersOf(brokers, kafkaTools))
    const stored = async () => (await cluster.records('orders')).map(({ valueText }) => valueText!.trim())
    const sent: string[] = []
    const writeRound = () =>
      writers.map(([name, writer]) => {
        const values = Array.from({ length: 5 }, (_, i) => `${name}:${sent.length + i}`)
        sent.push(...values)
        writer.write(values.map((value) => value.padEnd(100)))
        return values[0]!
      })
    const writeUntil = (what: string, isDone: () => boolean | Promise<boolean>) =>
      until(() => writeRound() && isDone(), what, patienceMs, 300)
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

    await allWrite('the first records')
    cluster.isolate(victim)
    for (const line of ['making clients refresh their metadata', 'broker is cut off from the cluster']) {
      await writeUntil(line, () => logged.has(line))
    }
    // It believes the stale metadata of its first bootstrap server, as it would Kafka's.
    for (let round = 0; round < 3; round++) await allWrite('records during the cut-off', 'platformatic')
    cluster.healLinks()
    await Promise.all(writers.map(([, writer]) => writer.finish()))
    expect((await stored()).sort()).toEqual(sent.sort())
  })
})
