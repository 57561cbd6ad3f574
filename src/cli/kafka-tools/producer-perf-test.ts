import { readFileSync } from 'node:fs'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { Cluster } from '../../client/engine/index.ts'
import { type OutgoingRecord, Producer, Transactor } from '../../client/engine/producer/index.ts'
import { messageOf } from '../../foundation/base/index.ts'
import type { Random } from '../../foundation/platform/index.ts'
import { Latencies, randomLetters } from '../../operations/bench/index.ts'
import { UsageError } from '../exit.ts'
import type { Properties } from '../settings.ts'
import { write } from '../terminal/output.ts'
import { mebibyte, noteIgnored, positive } from './perf-test.ts'
import { producerSettings } from './producer-settings.ts'
import { exactlyOne, integer, repeated, required, type ToolOptions, toolCommand, withToolCluster } from './tool.ts'

interface Options extends ToolOptions {
  readonly topic: string
  readonly numRecords: number
  readonly throughput: number
  readonly recordSize?: number
  readonly payloadFile?: string
  readonly payloadMonotonic?: boolean
  readonly payloadDelimiter?: RegExp
  readonly keyDistribution: 'none' | 'range' | 'random'
  readonly recordKeyRange?: number
  readonly producerProps?: readonly string[]
  readonly transactionalId?: string
  readonly transactionDurationMs?: number
  readonly warmupRecords: number
  readonly reportingInterval: number
  readonly printMetrics?: boolean
}

type Send = (record: OutgoingRecord) => Promise<unknown>

/** Java's default `buffer.memory`. */
const maxPendingBytes = 32 * mebibyte
const maxPendingRecords = 100_000
/** A broker's default `socket.request.max.bytes`. */
const maxRecordBytes = 100 * mebibyte
const recordsPerTurn = 1000

export function command(): Command {
  const tool = toolCommand('Measure the rate and latency of a producer', { 'producer.config': 'command-config' })
  tool.options.find(({ long }) => long === '--command-property')!.variadic = true
  return tool
    .allowExcessArguments(false)
    .requiredOption('--topic <name>', 'the topic to write to')
    .requiredOption('--num-records <count>', 'the number of records', positive)
    .requiredOption('--throughput <rate>', 'the most records per second; -1 for no limit', parseThroughput)
    .option('--record-size <bytes>', 'values are random letters of this size', parseRecordSize)
    .option('--payload-file <file>', 'values are random lines of this file')
    .option('--payload-delimiter <regex>', 'separates the values in --payload-file (default: \\n)', parseDelimiter)
    .option('--payload-monotonic', 'values count up from 0')
    .addOption(new Option('--key-distribution <kind>').choices(['none', 'range', 'random']).default('none'))
    .option('--record-key-range <count>', 'keys are the numbers below this', positive)
    .option('--producer-props <key=value...>', 'older name of --command-property', repeated)
    .option('--transactional-id <id>', 'write in transactions')
    .option('--transaction-duration-ms <ms>', 'write in transactions of this length (default: 3000)', positive)
    .option('--warmup-records <count>', 'also print a summary without this many first records', integer, 0)
    .option('--reporting-interval <ms>', 'the time between lines of progress', positive, 5000)
    .option('--print-metrics', 'ignored')
    .action(async (options: Options) => {
      exactlyOne(options, ['recordSize', 'payloadFile', 'payloadMonotonic'])
      if (options.keyDistribution !== 'none') required(options.recordKeyRange, 'record-key-range')
      else if (options.recordKeyRange !== undefined) throw new UsageError('--record-key-range needs --key-distribution')
      if (options.warmupRecords >= options.numRecords)
        throw new UsageError('--warmup-records must be less than --num-records')
      const commandProperty = [...(options.producerProps ?? []), ...(options.commandProperty ?? [])]
      await withToolCluster({ ...options, commandProperty }, (cluster, client) => produce(cluster, client, options), {
        takesServersFromSettings: true,
      })
    })
}

function parseThroughput(text: string): number {
  const rate = Number(text)
  if (rate > 0) return rate
  if (rate < 0) return Number.POSITIVE_INFINITY
  throw new InvalidArgumentError('Expected a number above 0, or -1.')
}

function parseRecordSize(text: string): number {
  if (positive(text) > maxRecordBytes) throw new InvalidArgumentError(`Expected at most ${maxRecordBytes}.`)
  return Number(text)
}

function parseDelimiter(text: string): RegExp {
  try {
    return new RegExp(text)
  } catch (error) {
    throw new InvalidArgumentError(messageOf(error))
  }
}

async function produce(cluster: Cluster, client: Properties, options: Options): Promise<void> {
  const { topic, transactionDurationMs } = options
  const transactionalId = options.transactionalId ?? client.get('transactional.id')?.trim()
  const settings = producerSettings(client)
  const isTransactional = transactionalId !== undefined || transactionDurationMs !== undefined
  if (isTransactional && settings.acks !== -1) throw new UsageError(`acks=${settings.acks}: transactions need all`)
  noteIgnored(client, ['acks', 'compression.type', 'transactional.id'], options.printMetrics ? ['--print-metrics'] : [])
  const test = new ProducerTest(options, recordMaker(cluster.platform.random, options))
  if (isTransactional) {
    const id = transactionalId ?? `performance-producer-${cluster.platform.random.uuid()}`
    const transactor = new Transactor(cluster, settings, id)
    const durationMs = transactionDurationMs ?? 3000
    while (!test.isAllSent) {
      await transactor.run(durationMs + 60_000, (open) =>
        test.sendFor(durationMs, (record) => open.send(topic, record)),
      )
    }
  } else {
    const producer = new Producer(cluster, settings)
    await test.sendFor(Number.POSITIVE_INFINITY, (record) => producer.send(topic, record))
    await producer.idle()
  }
  await write(test.summary())
}

function recordMaker(random: Random, options: Options): (index: number) => OutgoingRecord & { value: Buffer } {
  const { keyDistribution, recordKeyRange = 1 } = options
  const valueAt = valueMaker(random, options)
  if (keyDistribution === 'none') return (index) => ({ key: null, value: valueAt(index) })
  const keyAt = (index: number) => (keyDistribution === 'range' ? index % recordKeyRange : random.int(recordKeyRange))
  return (index) => ({ key: String(keyAt(index)), value: valueAt(index) })
}

function valueMaker(random: Random, { recordSize, payloadFile, payloadDelimiter }: Options): (index: number) => Buffer {
  if (recordSize !== undefined) {
    const count = Math.ceil((2 * mebibyte) / recordSize)
    const letters = randomLetters(random, count * recordSize)
    return (index) => letters.subarray((index % count) * recordSize, ((index % count) + 1) * recordSize)
  }
  if (payloadFile === undefined) return (index) => Buffer.from(String(index))
  const texts = readFileSync(payloadFile, 'utf8').split(payloadDelimiter ?? '\n')
  const values = texts.filter((text) => text !== '').map((text) => Buffer.from(text))
  if (values.length === 0) throw new UsageError(`--payload-file ${payloadFile} is empty`)
  return () => values[random.int(values.length)]!
}

/** As in Kafka's tool, a record's latency counts from the moment at which it is sent. */
class ProducerTest {
  readonly #options: Options
  readonly #recordAt: ReturnType<typeof recordMaker>
  readonly #total = new Stats()
  #window = new Stats()
  #steady: Stats | undefined
  #sentCount = 0
  #pendingBytes = 0
  #failure: { readonly error: unknown } | undefined

  constructor(options: Options, recordAt: ReturnType<typeof recordMaker>) {
    this.#options = options
    this.#recordAt = recordAt
  }

  get isAllSent(): boolean {
    return this.#sentCount === this.#options.numRecords
  }

  async sendFor(durationMs: number, send: Send): Promise<void> {
    const endMs = performance.now() + durationMs
    while (!this.isAllSent && performance.now() < endMs) {
      this.#throwFailure()
      const dueMs = this.#total.startMs + (this.#sentCount * 1000) / this.#options.throughput
      const isFull = this.#pendingBytes >= maxPendingBytes || this.#sentCount - this.#total.count >= maxPendingRecords
      if (isFull || performance.now() < dueMs) await sleep(1)
      else {
        this.#sendNext(send)
        if (this.#sentCount % recordsPerTurn === 0) await nextTurn()
      }
    }
  }

  summary(): string {
    this.#throwFailure()
    return this.#total.summary('') + (this.#steady?.summary(' steady state') ?? '')
  }

  #sendNext(send: Send): void {
    const { warmupRecords, reportingInterval } = this.#options
    if (warmupRecords > 0 && this.#sentCount === warmupRecords) this.#steady = new Stats()
    const steady = this.#steady
    const record = this.#recordAt(this.#sentCount++)
    const sizeBytes = record.value.length
    const sentMs = performance.now()
    this.#pendingBytes += sizeBytes
    const onStored = () => {
      const nowMs = performance.now()
      this.#pendingBytes -= sizeBytes
      for (const stats of [this.#total, this.#window, steady]) stats?.add(nowMs - sentMs, sizeBytes)
      if (nowMs - this.#window.startMs < reportingInterval) return
      void write(this.#window.progress())
      this.#window = new Stats()
    }
    send(record).then(onStored, (error: unknown) => {
      this.#failure ??= { error }
    })
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error
  }
}

class Stats {
  readonly startMs = performance.now()
  count = 0
  readonly #latencies = new Latencies()
  #bytes = 0

  add(latencyMs: number, sizeBytes: number): void {
    this.count++
    this.#bytes += sizeBytes
    this.#latencies.add(latencyMs)
  }

  progress(): string {
    return `${this.count} records sent, ${this.#figures(1, 1)}.\n`
  }

  summary(kind: string): string {
    const percentiles = [50, 95, 99, 99.9].map(
      (each) => `${Math.round(this.#latencies.percentileMs(each))} ms ${each}th`,
    )
    return `${this.count}${kind} records sent, ${this.#figures(6, 2)}, ${percentiles.join(', ')}.\n`
  }

  #figures(rateDigits: number, latencyDigits: number): string {
    const seconds = (performance.now() - this.startMs) / 1000
    return [
      `${(this.count / seconds).toFixed(rateDigits)} records/sec (${(this.#bytes / mebibyte / seconds).toFixed(2)} MB/sec)`,
      `${this.#latencies.meanMs.toFixed(latencyDigits)} ms avg latency`,
      `${this.#latencies.percentileMs(100).toFixed(latencyDigits)} ms max latency`,
    ].join(', ')
  }
}
