/**
 * The real clients behind one interface. Each topic gets an idempotent producer of its own, whose client id is the topic.
 *
 * A client in another language is a program that prints `ready`, and then answers each line of its input with one line:
 *
 *     TOPIC TIMEOUT_MS a:1000:key,b:1000: c:2000:key    two sends, of records with a name, a size and maybe a key
 *     TOPIC RecordTooLargeException ok ok               the outcome of each record
 */
import { join } from 'node:path'
import { Producer } from '@platformatic/kafka'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { connect } from '../../../src/client.ts'
import { errorName } from '../../../src/foundation/protocol/index.ts'
import { builtApps, quickJvmFlags } from '../../support/processes/peers.ts'
import { startProgram } from '../../support/processes/programs.ts'

export interface SentRecord {
  /** The value is this name, padded with spaces. */
  readonly name: string
  readonly sizeBytes: number
  readonly hasKey: boolean
}

export interface Sender extends AsyncDisposable {
  /**
   * Begins all sends to partition 0 without waiting between them. A client that makes its own batches fills up to 16 KiB.
   * Resolves with 'ok' or the client's name of the error, for each record. A topic's first call sets its timeout.
   */
  send(topic: string, timeoutMs: number, sends: readonly (readonly SentRecord[])[]): Promise<string[]>
  /** The number of times that the topic's producer was refused and has tried again. Only aiokafka and @platformatic/kafka count. */
  retryCountOf(topic: string): number
}

const javaPath = `${join(builtApps, 'java-groups')}:${join(builtApps, 'java-groups/jars/*')}`
const javaFlags = ['-Xmx256m', ...quickJvmFlags, '-Dorg.slf4j.simpleLogger.defaultLogLevel=off', '-cp', javaPath]
const python = join(builtApps, 'python-senders/main.py')

export const senders = {
  java: (servers) => ofProgram('java', [...javaFlags, 'Sender', servers]),
  librdkafka: (servers) => ofProgram('python3', [python, 'librdkafka', servers]),
  aiokafka: (servers) => ofProgram('python3', [python, 'aiokafka', servers]),
  'franz-go': (servers) => ofProgram(join(builtApps, 'franz-go/main'), ['send', servers]),
  kafkajs: (servers) =>
    inProcess(async (topic) => {
      const kafka = new Kafka({ clientId: topic, brokers: [servers], logLevel: logLevel.NOTHING })
      const retry = { retries: 3 }
      const producer = kafka.producer({ idempotent: true, retry, createPartitioner: Partitioners.DefaultPartitioner })
      await producer.connect()
      return {
        send: (records) => forAll(records, producer.send({ topic, messages: records.map(messageOf) })),
        close: () => producer.disconnect(),
      }
    }),
  platformatic: (servers) =>
    inProcess(async (topic, _timeoutMs, onRetry) => {
      const producer = new Producer({ clientId: topic, bootstrapBrokers: [servers], idempotent: true, timeout: 60_000 })
      producer.on('client:performWithRetry:retry', onRetry)
      return {
        send: (records) =>
          forAll(records, producer.send({ messages: records.map((each) => ({ ...messageOf(each), topic })) })),
        close: () => producer.close(),
      }
    }),
  rookery: (servers) =>
    inProcess(async (topic, timeoutMs) => {
      const client = await connect({ bootstrapServers: servers, clientId: topic, timeoutMs })
      return {
        send: (records) => records.map((each) => client.send(topic, messageOf(each))),
        close: () => client.close(),
      }
    }),
} satisfies Record<string, (servers: string) => Promise<Sender>>

export type ClientName = keyof typeof senders

async function ofProgram(command: string, args: readonly string[]): Promise<Sender> {
  const program = startProgram(command, args)
  const stop = async () => {
    program.kill('SIGKILL')
    await program.ended()
  }
  await program.until(({ stdout }) => stdout.includes('ready'), 'it is ready')
  const textOf = ({ name, sizeBytes, hasKey }: SentRecord) => `${name}:${sizeBytes}:${hasKey ? name : ''}`
  return {
    async send(topic, timeoutMs, sends) {
      const answers = () => program.lines().filter((line) => line.startsWith(`${topic} `))
      const count = answers().length
      program.write(`${topic} ${timeoutMs} ${sends.map((records) => records.map(textOf).join()).join(' ')}\n`)
      await program.until(() => answers().length > count, `the sends to ${topic} have ended`, 120_000)
      return answers()[count]!.split(' ').slice(1)
    },
    retryCountOf: (topic) => program.lines().filter((line) => line === `retrying ${topic}`).length,
    [Symbol.asyncDispose]: stop,
  }
}

interface LocalProducer {
  /** One promise for each record. */
  send(records: readonly SentRecord[]): Promise<unknown>[]
  close(): Promise<unknown>
}

async function inProcess(
  open: (topic: string, timeoutMs: number, onRetry: () => void) => Promise<LocalProducer>,
): Promise<Sender> {
  const producers = new Map<string, LocalProducer>()
  const retried: string[] = []
  return {
    retryCountOf: (topic) => retried.filter((each) => each === topic).length,
    async send(topic, timeoutMs, sends) {
      const producer = producers.get(topic) ?? (await open(topic, timeoutMs, () => retried.push(topic)))
      producers.set(topic, producer)
      const pending = sends.flatMap((records) => producer.send(records))
      return await Promise.all(pending.map((each) => each.then(() => 'ok', nameOf)))
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([...producers.values()].map((each) => each.close()))
    },
  }
}

function messageOf({ name, sizeBytes, hasKey }: SentRecord) {
  return { partition: 0, value: Buffer.from(name.padEnd(sizeBytes)), ...(hasKey && { key: Buffer.from(name) }) }
}

function forAll(records: readonly SentRecord[], sending: Promise<unknown>): Promise<unknown>[] {
  return records.map(() => sending)
}

interface ClientError extends Error {
  /** Kafka's name of the error, in @platformatic/kafka and in kafkajs. */
  readonly apiId?: string
  readonly type?: string
  readonly errorCode?: number
  readonly code?: unknown
  readonly errors?: readonly ClientError[]
  readonly cause?: ClientError
}

/** The clients wrap the broker's error in those of their retries. */
function nameOf(error: ClientError): string {
  const inner = error.errors?.at(-1) ?? error.cause
  const own = error.apiId ?? error.type ?? (error.errorCode === undefined ? undefined : errorName(error.errorCode))
  return own ?? (inner === undefined ? String(error.code ?? error.name) : nameOf(inner))
}
