/** Applications on kafkajs and on `rookery/client`, which start while a node is cut off. */
import { randomUUID } from 'node:crypto'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { connect } from '../../../src/client.ts'
import { until } from '../../support/condition.ts'
import type { Violation } from '../judge/history.ts'
import { pause } from './session.ts'

const transactionTimeoutMs = 10_000
const requestTimeoutMs = 5000
const restMs = 2000
const writersPerLibrary = 6

interface Writer {
  /** Resolves when the commit is confirmed. */
  commit(topic: string, value: string): Promise<unknown>
  close(): Promise<unknown>
}

interface Library {
  writer(brokers: string[]): Promise<Writer>
  /** Starts a new read_committed group. The result stops it. */
  consume(brokers: string[], topic: string, onValue: (value: string) => void): Promise<() => Promise<unknown>>
}

function kafkajsOf(brokers: string[]): Kafka {
  const timeouts = { connectionTimeout: requestTimeoutMs, requestTimeout: requestTimeoutMs }
  return new Kafka({ brokers, logLevel: logLevel.NOTHING, ...timeouts, retry: { maxRetryTime: 1000 } })
}

const libraries = {
  kafkajs: {
    async writer(brokers) {
      const producer = kafkajsOf(brokers).producer({
        transactionalId: randomUUID(),
        transactionTimeout: transactionTimeoutMs,
        maxInFlightRequests: 1,
        createPartitioner: Partitioners.DefaultPartitioner,
        retry: { retries: 5 },
      })
      return {
        async commit(topic, value) {
          await producer.connect()
          const transaction = await producer.transaction()
          await transaction.send({ topic, messages: [{ key: value, value }] })
          await transaction.commit()
        },
        close: () => producer.disconnect(),
      }
    },
    async consume(brokers, topic, onValue) {
      const consumer = kafkajsOf(brokers).consumer({
        groupId: randomUUID(),
        maxWaitTimeInMs: 500,
        sessionTimeout: 10_000,
      })
      const stop = () => consumer.disconnect()
      const start = async () => {
        await consumer.subscribe({ topic, fromBeginning: true })
        await consumer.run({ eachMessage: async ({ message }) => onValue(`${message.value}`) })
      }
      await start().catch((error: unknown) => stop().then(() => Promise.reject(error)))
      return stop
    },
  },
  'rookery/client': {
    async writer(bootstrapServers) {
      const kafka = await connect({ bootstrapServers, timeoutMs: requestTimeoutMs })
      return {
        commit: (topic, value) =>
          kafka.transaction(({ send }) => send(topic, { key: value, value: Buffer.from(value) }), {
            timeoutMs: transactionTimeoutMs,
          }),
        close: () => kafka.close(),
      }
    },
    async consume(bootstrapServers, topics, onValue) {
      const kafka = await connect({ bootstrapServers, timeoutMs: requestTimeoutMs })
      const stop = () => kafka.close()
      const options = { group: randomUUID(), topics, from: 'earliest', onError: () => undefined } as const
      await kafka
        .consume(options, ({ valueText }) => onValue(`${valueText}`))
        .catch((error: unknown) => stop().then(() => Promise.reject(error)))
      return stop
    },
  },
} satisfies Record<string, Library>

type LibraryName = keyof typeof libraries
const libraryNames = Object.keys(libraries) as LibraryName[]

interface Consumer {
  readonly library: LibraryName
  readonly firstBroker: string
  readonly values: Set<string>
}

export class Applications implements AsyncDisposable {
  readonly violations: Violation[] = []
  readonly #brokers: readonly string[]
  readonly #topic: string
  readonly #confirmed: { readonly library: LibraryName; readonly value: string; readonly startedMs: number }[] = []
  readonly #consumers: Consumer[] = []
  readonly #running: Promise<void>[] = []
  readonly #stops: (() => Promise<unknown>)[] = []
  #sentCount = 0
  #isEnding = false

  constructor(brokers: readonly string[], topic: string) {
    this.#brokers = brokers
    this.#topic = topic
  }

  startWriters(): void {
    for (const library of libraryNames)
      for (let index = 0; index < writersPerLibrary; index++)
        this.#running.push(this.#write(library, this.#brokersFrom(index)))
  }

  /** Each node is the first bootstrap server of one consumer of each library. */
  startConsumers(): void {
    for (const library of libraryNames)
      for (const index of this.#brokers.keys()) this.#running.push(this.#consume(library, this.#brokersFrom(index)))
  }

  /** Waits for commits by writers of each library that have started since `sinceMs`. Returns the values of all such commits. */
  async untilCommitted(sinceMs: number): Promise<string[]> {
    const recent = () => this.#confirmed.filter(({ startedMs }) => startedMs >= sinceMs)
    for (const name of libraryNames)
      await until(
        () => recent().filter(({ library }) => library === name).length >= writersPerLibrary,
        `${name} commits`,
      )
    return recent().map(({ value }) => value)
  }

  /** kafkajs may stay with a cut-off leader until its metadata expires, so it need not get all values. */
  async expectProgress(values: readonly string[]): Promise<void> {
    const of = (name: LibraryName) => this.#consumers.filter(({ library }) => library === name)
    await until(() => of('kafkajs').some((each) => values.some((value) => each.values.has(value))), 'kafkajs consumes')
    await this.#expectRead('a client that reaches a majority goes on', of('rookery/client'), values)
  }

  /** Stops the writers. Every consumer must then get every confirmed value. Returns a summary. */
  async finish(): Promise<string> {
    this.#isEnding = true
    await Promise.all(this.#running)
    await this.#expectRead(
      'lost transaction',
      this.#consumers,
      this.#confirmed.map(({ value }) => value),
    )
    return [...Map.groupBy(this.#confirmed, ({ library }) => library)]
      .map(([name, { length }]) => `${length} commits by ${name}`)
      .join(', ')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isEnding = true
    await Promise.all(this.#running)
    await Promise.allSettled(this.#stops.map((stop) => stop()))
  }

  async #expectRead(property: string, consumers: readonly Consumer[], wanted: readonly string[]): Promise<void> {
    const gaps = () =>
      consumers.flatMap(({ library, firstBroker, values }) => {
        const missing = wanted.filter((value) => !values.has(value))
        return missing.length === 0
          ? []
          : [`A consumer on ${library} that began at ${firstBroker} lacks ${missing.length}: ${missing.slice(0, 5)}`]
      })
    await until(() => gaps().length === 0, 'consumers get all values', 60_000).catch(() => {
      this.violations.push(...gaps().map((message) => ({ property, message })))
    })
  }

  #brokersFrom(first: number): string[] {
    return this.#brokers.map((_, index, all) => all[(first + index) % all.length]!)
  }

  /** After an error the program is started again. */
  async #write(library: LibraryName, brokers: string[]): Promise<void> {
    const commitAll = async (writer: Writer, startedMs: number) => {
      for (; !this.#isEnding; await pause(restMs)) {
        const value = `${library}#${this.#sentCount++}`
        await writer.commit(this.#topic, value)
        this.#confirmed.push({ library, value, startedMs })
      }
    }
    while (!this.#isEnding) {
      const startedMs = performance.now()
      await libraries[library]
        .writer(brokers)
        .then((writer) => commitAll(writer, startedMs).finally(() => writer.close()))
        .catch(() => pause(restMs))
    }
  }

  async #consume(library: LibraryName, brokers: string[]): Promise<void> {
    const values = new Set<string>()
    this.#consumers.push({ library, firstBroker: brokers[0]!, values })
    for (; !this.#isEnding; await pause(restMs)) {
      const stop = await libraries[library]
        .consume(brokers, this.#topic, (value) => void values.add(value))
        .catch(() => undefined)
      if (stop !== undefined) return void this.#stops.push(stop)
    }
  }
}
