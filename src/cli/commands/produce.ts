import { isUtf8 } from 'node:buffer'
import { setTimeout as sleep } from 'node:timers/promises'
import { ensureScheduleTopic, knownOrCreated, partitionOfKey, TopicWriter } from '../../client/engine/index.ts'
import { counted } from '../../foundation/base/index.ts'
import { type Codec, filterHeaders } from '../../foundation/protocol/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { endSignals, UsageError } from '../exit.ts'
import { type DataFormat, parseData, schemaParts } from '../records/data-format.ts'
import { type LineFormat, type LineRecord, parseHeader, parseJsonLine, parseTextLine } from '../records/record-text.ts'
import { scheduledLines } from '../records/scheduled-lines.ts'
import { type InputLine, type LineInput, openLineInput, readLines } from '../terminal/line-input.ts'
import { clearProgress, note, Progress, show } from '../terminal/output.ts'

export interface ProduceOptions extends ClusterCommandOptions {
  readonly file?: string
  readonly key?: string
  readonly keySeparator?: string
  readonly keyFormat: DataFormat
  readonly valueFormat: DataFormat
  /** For the format `schema`: a subject or an id, and the name of a Protobuf message. */
  readonly keySchema?: string
  readonly keyMessage?: string
  readonly valueSchema?: string
  readonly valueMessage?: string
  /** The text that stands for null. */
  readonly null?: string
  readonly header?: readonly string[]
  readonly partition?: number
  readonly partitionByKey?: boolean
  readonly max?: number
  /** Records in a second. */
  readonly rate?: number
  readonly delay?: string
  readonly at?: string
  readonly compression: Codec
  readonly acks: 'all' | '1' | '0'
}

/** Pending records are sent when they reach this size. */
const flushBytes = 1024 * 1024

export async function produce(topic: string, options: ProduceOptions): Promise<void> {
  checkOptions(options)
  const schedule = scheduledLines(options)
  const parsePlain = await withSchemas(lineParser(options), topic, options)
  const parse: LineParser = schedule === undefined ? parsePlain : (line) => schedule(parsePlain(line), line.location)
  const input = await openLineInput(options.file)
  const summary = input.isRegularFile ? await checkFile(options, parse).finally(clearProgress) : undefined
  await withCluster(options, async (cluster) => {
    const acks = options.acks === 'all' ? -1 : (Number(options.acks) as 0 | 1)
    // Scheduled records would wait for a missing target without a word.
    if (schedule !== undefined && (await knownOrCreated(cluster, topic)).isCreated) note(`Topic ${topic} was created`)
    const written = schedule === undefined ? topic : await ensureScheduleTopic(cluster, topic)
    const producer = await TopicWriter.open(cluster, { topic: written, acks, codec: options.compression })
    if (producer.isTopicCreated) {
      note(`Topic ${topic} was created with ${counted(producer.partitionCount, 'partition')}`)
    }
    if (summary !== undefined) {
      producer.checkPartition(summary.highestPartition)
      if (summary.largest !== undefined) await producer.checkSize(summary.largest.record, summary.largest.location)
    }
    if (input.stream === process.stdin && process.stdin.isTTY)
      note(`Each line becomes a record in ${topic}; press Ctrl-D to finish`)
    const lines = new LineProducer(input, producer, options, parse)
    // The lines read so far are sent and reported. A second signal meets no handler and ends the process.
    const stop = () => {
      cluster.stopWaiting()
      lines.stop()
    }
    for (const signal of endSignals) process.once(signal, stop)
    let failure: unknown
    try {
      await lines.run(summary?.count)
    } catch (error) {
      failure = error
    } finally {
      for (const signal of endSignals) process.off(signal, stop)
    }
    // Report after a failure too, since acknowledged records are stored.
    await report(written, options, producer)
    if (failure !== undefined) throw failure
  })
}

function checkOptions(options: ProduceOptions): void {
  const { json, keySeparator, key, keyFormat, valueFormat, null: nullText } = options
  for (const part of ['key', 'value'] as const) {
    if (options[`${part}Format`] === 'schema' || (options[`${part}Schema`] ?? options[`${part}Message`]) === undefined)
      continue
    throw new UsageError(`--${part}-schema and --${part}-message require --${part}-format schema`)
  }
  if (keySeparator === '') throw new UsageError('--key-separator must not be empty')
  if (keySeparator !== undefined && key !== undefined) {
    throw new UsageError('--key cannot be used with --key-separator, which takes the key from each line')
  }
  if (options.partitionByKey === true && options.partition !== undefined)
    throw new UsageError('--partition-by-key cannot be used with --partition')
  if (json !== true) return
  if (keySeparator !== undefined) {
    throw new UsageError('--key-separator cannot be used with --json: use the key field')
  }
  if (nullText !== undefined) throw new UsageError("--null cannot be used with --json: use JSON's null")
  const isAllowed = (format: DataFormat) => format === 'text' || format === 'schema'
  if (!isAllowed(valueFormat) || (!isAllowed(keyFormat) && key === undefined)) {
    throw new UsageError('--key-format and --value-format cannot be used with --json: use keyBase64 and valueBase64')
  }
}

/** Returns undefined for a line that is skipped. Throws `UsageError`. */
type LineParser = (line: InputLine) => LineRecord | undefined

function lineParser(options: ProduceOptions): LineParser {
  const { keySeparator, keyFormat, valueFormat, null: nullText } = options
  const headers = (options.header ?? []).map(parseHeader)
  const key = options.key === undefined ? null : parseData(Buffer.from(options.key), keyFormat, '--key')
  const format: LineFormat = { keySeparator, key, keyFormat, valueFormat, nullText, headers, now: Date.now }
  const read = options.json === true ? parseJsonLine : parseTextLine
  return ({ bytes, location }) => {
    try {
      const { record, partition } = read(bytes, location, format)
      const isByKey = options.partitionByKey === true && record.key !== null
      return { record, partition: options.partition ?? (isByKey ? undefined : partition) }
    } catch (error) {
      // A blank line is a value where the format allows that, and is skipped elsewhere.
      if (bytes.toString().trim() === '') return undefined
      throw error
    }
  }
}

/** Encodes the JSON that `parse` leaves in the parts with the format `schema`. */
async function withSchemas(parse: LineParser, topic: string, options: ProduceOptions): Promise<LineParser> {
  const parts = schemaParts(options)
  if (parts.length === 0) return parse
  const { openEncoders } = await import('../records/schema-data.ts')
  const choices = new Map(
    parts.map((part) => [part, { schema: options[`${part}Schema`], messageName: options[`${part}Message`] }]),
  )
  const encoders = await withCluster(options, (cluster) => openEncoders(cluster, topic, choices))
  return (line) => {
    const parsed = parse(line)
    if (parsed === undefined) return undefined
    const record = { ...parsed.record }
    for (const part of parts) record[part] &&= encoders[part]!(Buffer.from(record[part]), line.location)
    // A copied header would name another schema than the one that was used here.
    record.headers = filterHeaders(record.headers ?? [], (key) => parts.every((part) => key !== `__${part}_schema_id`))
    return { ...parsed, record }
  }
}

/** The facts about a file that can only be checked against the topic. */
interface FileSummary {
  count: number
  highestPartition: number
  largest: (InputLine & LineRecord) | undefined
}

/** Parses the file before anything is sent, so that a refused file leaves no records behind. */
async function checkFile(options: ProduceOptions, parse: LineParser): Promise<FileSummary> {
  const summary: FileSummary = { count: 0, highestPartition: 0, largest: undefined }
  const input = await openLineInput(options.file)
  const progress = new Progress()
  let readBytes = 0
  let isAllUtf8 = true
  for await (const lines of readLines(input)) {
    progress.show(() => `${counted(summary.count, 'line')} checked`, readBytes / (input.sizeBytes ?? 0))
    for (const line of lines) {
      readBytes += line.bytes.length + 1
      const parsed = parse(line)
      if (parsed === undefined) continue
      if (isAllUtf8 && !isUtf8(line.bytes)) {
        isAllUtf8 = false
        note(`rookery: ${line.location} is not UTF-8: its bytes are stored unchanged`)
      }
      summary.highestPartition = Math.max(summary.highestPartition, parsed.partition ?? 0)
      if (line.bytes.length > (summary.largest?.bytes.length ?? 0)) summary.largest = { ...line, ...parsed }
      if (++summary.count === options.max) return summary
    }
  }
  return summary
}

/** Makes records of lines. Each chunk is sent before the next is read, so that a typed line goes out at once. */
class LineProducer {
  readonly #input: LineInput
  readonly #producer: TopicWriter
  readonly #options: Pick<ProduceOptions, 'max' | 'rate' | 'partition'>
  readonly #parse: LineParser
  readonly #progress = new Progress()
  readonly #startMs = performance.now()
  /** Lines that became records. */
  #count = 0
  #isStopped = false
  #hasMisplacedKey = false

  constructor(
    input: LineInput,
    producer: TopicWriter,
    options: Pick<ProduceOptions, 'max' | 'rate' | 'partition'>,
    parse: LineParser,
  ) {
    this.#input = input
    this.#producer = producer
    this.#options = options
    this.#parse = parse
  }

  /** Until the input ends, enough lines were read, or `stop`. Throws `UsageError` for a line that can't be used. */
  async run(expectedCount = Number.NaN): Promise<void> {
    try {
      for await (const lines of readLines(this.#input)) {
        for (const line of lines) {
          await this.#add(line, expectedCount)
          if (this.#isStopped) return
        }
        await this.#producer.flush()
      }
    } catch (error) {
      // A stream that `stop` closed says that it ended early.
      if (!this.#isStopped) throw error
    } finally {
      this.#progress.clear()
      // Send the valid lines before the invalid one.
      await this.#producer.flush()
      this.#input.stream.destroy()
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#input.stream.destroy()
  }

  async #add(line: InputLine, expectedCount: number): Promise<void> {
    const { max = Number.POSITIVE_INFINITY, rate } = this.#options
    if (rate !== undefined) await this.#pace(rate)
    if (this.#isStopped) return
    const parsed = this.#parse(line)
    if (parsed === undefined) return
    this.#producer.add(parsed.record, parsed.partition)
    this.#noteMisplacedKey(parsed, line.location)
    this.#count++
    if (this.#count >= max) this.#isStopped = true
    if (this.#producer.pendingBytes >= flushBytes) await this.#producer.flush()
    if (this.#input.stream !== process.stdin || !process.stdin.isTTY) {
      this.#progress.show(() => `${counted(this.#count, 'record')} sent`, this.#count / expectedCount)
    }
  }

  /** A replay into a topic with more partitions would leave a key's history in one partition, and its new records in another. */
  #noteMisplacedKey({ record: { key }, partition }: LineRecord, location: string): void {
    if (this.#hasMisplacedKey || !key || partition === undefined || this.#options.partition !== undefined) return
    const byKey = partitionOfKey(key, this.#producer.partitionCount)
    if (byKey === partition) return
    this.#hasMisplacedKey = true
    note(
      `Warning: ${location} goes to its partition ${partition}, but Java's producer and kafkajs send its key to partition ${byKey}. If one of those will write these keys to this topic, use --partition-by-key`,
    )
  }

  /** Waits until the next record is due, and sends pending records meanwhile. */
  async #pace(rate: number): Promise<void> {
    const dueMs = this.#startMs + (this.#count / rate) * 1000
    if (performance.now() >= dueMs) return
    await this.#producer.flush()
    for (;;) {
      const leftMs = dueMs - performance.now() // read the clock once, since the deadline may pass meanwhile
      if (this.#isStopped || leftMs <= 0) return
      await sleep(Math.min(200, leftMs))
    }
  }
}

async function report(topic: string, options: ProduceOptions, producer: TopicWriter): Promise<void> {
  const partitions = producer.produced
  const records = partitions.reduce((sum, range) => sum + range.records, 0)
  const result = { topic, records, partitions }
  if (options.json === true) await show(options, result, () => '')
  else note(`${counted(records, 'record')} written to ${topic}`)
}
