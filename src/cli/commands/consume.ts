import { isDeepStrictEqual } from 'node:util'
import {
  beyondEndText,
  type Cluster,
  type FetchedRecord,
  Fetcher,
  type FetcherHandlers,
  type Froms,
  fromOf,
  GroupReader,
  matchingTopics,
  missingText,
  parseFroms,
  type Range,
  startingOffsets,
  startingOffsetsEach,
  tailReader,
} from '../../client/engine/index.ts'
import { counted, parseExactJson, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { copyHeaders } from '../../foundation/protocol/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { endSignals, UsageError } from '../exit.ts'
import { type DataFormat, formatData, parseData, schemaParts } from '../records/data-format.ts'
import { noteOpenTransactions, OpenTransactions } from '../records/open-transactions.ts'
import { compilePattern, formatJson, formatText, type PrintedRecord } from '../records/record-text.ts'
import type { SchemaReading } from '../records/schema-data.ts'
import { isTerminal, note, Progress, whenReaderIsGone, write } from '../terminal/output.ts'

export interface ConsumeOptions extends ClusterCommandOptions {
  /** Defaults to the beginning for a bounded read, and to new records otherwise. */
  readonly from?: string
  /** Exclusive; past the partitions' end it is the end. */
  readonly until?: string
  readonly last?: number
  readonly partition?: readonly number[]
  readonly max?: number
  readonly exit?: boolean
  readonly group?: string
  /** `group` is a share group. */
  readonly share?: boolean
  /** False: `--no-commit`. */
  readonly commit: boolean
  /** Only records with this key. */
  readonly key?: string
  readonly keySeparator?: string
  readonly keyFormat: DataFormat
  readonly valueFormat: DataFormat
  readonly null: string
  readonly details?: boolean
  readonly format?: string
}

/** A reader that ends by itself or at `stop`. */
interface Reading {
  run(): Promise<void>
  stop(): void
  /** Leaves the group at once, so that other members do not wait. */
  abandon?(): Promise<void>
}

export async function consume(topics: readonly string[], options: ConsumeOptions): Promise<void> {
  checkOptions(options)
  const hasEnd = options.exit === true || options.until !== undefined
  const from = parseFroms('--from', options.from ?? (hasEnd ? 'beginning' : 'latest'), Date.now())
  const until = options.until === undefined ? undefined : parseFroms('--until', options.until, Date.now())
  const print = printFunction(options)
  const isolation = options.isolation ?? (options.share === true ? 'read_uncommitted' : 'read_committed')
  await withCluster({ ...options, isolation }, async (cluster) => {
    let reading: Reading | undefined
    const parts = schemaParts(options)
    const schemas =
      parts.length === 0
        ? undefined
        : await (await import('../records/schema-data.ts')).SchemaReading.open(cluster, parts)
    const printer = new Printer(print, schemas, options, () => reading?.stop())
    const names = await matchingTopics(cluster, topics)
    reading = await createReading(cluster, names, { from, until }, options, printer)
    const open = isolation === 'read_committed' ? new OpenTransactions(cluster, names, options.partition) : undefined
    const isBounded = hasEnd || options.last !== undefined
    const heldBack = isBounded ? await open?.find() : undefined
    const stop = () => {
      cluster.stopWaiting()
      reading.stop()
    }
    whenReaderIsGone(async () => {
      cluster.stopWaiting()
      await reading.abandon?.()
    })
    // A second signal meets no handler and ends the process.
    for (const signal of endSignals) process.once(signal, stop)
    if (isTerminal() && options.exit !== true && options.last === undefined && until === undefined) {
      const earlier = options.share === true ? '' : '--from beginning to see earlier records, and '
      note(`Waiting for new records in ${names.join(', ')}. Use ${earlier}Ctrl-C to stop`)
    }
    try {
      if (!isBounded) open?.watch()
      await reading.run()
      await printer.end()
      if (heldBack !== undefined && printer.count !== options.max) noteOpenTransactions(heldBack)
    } finally {
      open?.stop()
      for (const signal of endSignals) process.off(signal, stop)
    }
    note(`${counted(printer.count, 'record')} read from ${names.join(', ')}`)
  })
}

function checkOptions(options: ConsumeOptions): void {
  const { group, partition, last, until, json, keySeparator, details, format, keyFormat, valueFormat } = options
  if (options.share === true) checkShareOptions(options)
  if (group !== undefined && partition !== undefined) {
    throw new UsageError('--partition cannot be used with --group: the group assigns the partitions')
  }
  if (group !== undefined && (last !== undefined || until !== undefined)) {
    throw new UsageError('--last and --until cannot be used with --group: a group resumes from its committed offsets')
  }
  if (group === undefined && !options.commit) throw new UsageError('--no-commit requires --group')
  if (last !== undefined && (options.from !== undefined || until !== undefined)) {
    throw new UsageError('--last cannot be used with --from or --until')
  }
  if (format !== undefined && (json === true || keySeparator !== undefined || details === true)) {
    throw new UsageError('--format cannot be used with --json, --key-separator or --details')
  }
  const isBinary = (each: DataFormat) => each === 'hex' || each === 'base64'
  if (json === true && (isBinary(valueFormat) || (isBinary(keyFormat) && options.key === undefined))) {
    throw new UsageError(
      'The hex and base64 formats cannot be used with --json, which prints binary data as keyBase64 and valueBase64',
    )
  }
}

function checkShareOptions({ group, from, exit, commit, key, isolation }: ConsumeOptions): void {
  const refuse = (option: string, reason: string) => new UsageError(`${option} cannot be used with --share: ${reason}`)
  if (group === undefined) throw new UsageError('--share requires --group')
  if (from !== undefined && !shareStarts.has(from)) throw refuse(`--from ${from}`, 'expected beginning or latest')
  if (exit === true) throw refuse('--exit', 'a queue has no end, because records may come back. Use --max')
  if (!commit) throw refuse('--no-commit', 'every delivery counts toward the limit. Omit --share and --group to look')
  if (key !== undefined) throw refuse('--key', 'the records with other keys would be lost to the group')
  if (isolation === 'read_committed') throw refuse('--isolation', "the group's share.isolation.level decides")
}

/** The values of `share.auto.offset.reset`, by those of `--from`. */
const shareStarts = new Map<string | undefined, 'earliest' | 'latest'>([
  ['beginning', 'earliest'],
  ['earliest', 'earliest'],
  ['latest', 'latest'],
  ['end', 'latest'],
])

async function createReading(
  cluster: Cluster,
  topics: readonly string[],
  { from, until }: { readonly from: Froms; readonly until: Froms | undefined },
  options: ConsumeOptions,
  handlers: FetcherHandlers,
): Promise<Reading> {
  const untilEnd = options.exit === true
  if (options.group !== undefined && options.share === true) {
    const { ShareReader } = await import('../../client/engine/share/index.ts')
    const { group: groupId, max: limit } = options
    const onProblem = (text: string) => note(`rookery: ${text}`)
    return new ShareReader(cluster, {
      groupId,
      topics,
      from: shareStarts.get(options.from),
      limit,
      handlers,
      onProblem,
    })
  }
  if (options.group !== undefined) {
    if (!('all' in from)) throw new UsageError('--from with partition numbers cannot be used with --group')
    const { group: groupId, commit: commits } = options
    const start = options.from === undefined && !untilEnd ? undefined : from.all
    return new GroupReader(cluster, { groupId, topics, from: start, untilEnd, commits, handlers })
  }
  const topicPartitions = await wantedPartitions(cluster, topics, from, options)
  if (options.last !== undefined) {
    return tailReader(
      cluster,
      await startingOffsets(cluster, topicPartitions, { kind: 'beginning' }),
      options.last,
      handlers,
    )
  }
  const ranges = await startingOffsetsEach(cluster, topicPartitions, from)
  const beyond = beyondEndText(from, ranges)
  if (beyond !== undefined) note(`rookery: ${beyond}`)
  const ends = until === undefined ? undefined : await startingOffsetsEach(cluster, topicPartitions, until)
  const endBy = new Map(ends?.map((range) => [partitionName(range), range.nextOffset]))
  const starts = ranges.map((range): Range => {
    const endOffset = untilEnd || until !== undefined ? range.endOffset : Number.POSITIVE_INFINITY
    return { ...range, endOffset: Math.min(endOffset, endBy.get(partitionName(range)) ?? endOffset) }
  })
  return new Fetcher(cluster, starts, handlers)
}

/** The partitions that `--partition` and `--from` name, or all. Throws `UsageError` for one that isn't there. */
async function wantedPartitions(
  cluster: Cluster,
  topics: readonly string[],
  from: Froms,
  options: ConsumeOptions,
): Promise<readonly TopicPartition[]> {
  const topicPartitions: TopicPartition[] = []
  for (const topic of topics) {
    const { partitions } = await cluster.topic(topic)
    const named = [...(options.partition ?? []), ...('all' in from ? [] : from.byPartition.keys())]
    const unknown = named.find((wanted) => !partitions.some(({ partition }) => partition === wanted))
    if (unknown !== undefined) {
      throw new UsageError(missingText(topic, unknown, partitions.length))
    }
    for (const { partition } of partitions) {
      const isNamed = options.partition?.includes(partition) ?? true
      if (isNamed && fromOf(from, partition) !== undefined) topicPartitions.push({ topic, partition })
    }
  }
  return topicPartitions
}

function printFunction(options: ConsumeOptions): (record: PrintedRecord) => Uint8Array {
  const { keySeparator, keyFormat, valueFormat, null: nullText, details = false } = options
  const format = { keySeparator, keyFormat, valueFormat, nullText, details, printableOnly: isTerminal() }
  if (options.format !== undefined) return compilePattern(options.format, format)
  if (options.json === true) return (record) => Buffer.from(formatJson(record, valueFormat))
  return (record) => formatText(record, format)
}

/** Prints records as they come; with `last` only the last ones, in the order of their times, at the end. */
class Printer implements FetcherHandlers {
  readonly #print: (record: PrintedRecord) => Uint8Array
  readonly #schemas: SchemaReading | undefined
  /** The JSON value of `--key`, if keys have the format `schema`. */
  readonly #decodedKey: unknown
  readonly #key: Buffer | undefined
  readonly #last: number | undefined
  readonly #max: number
  readonly #onMax: () => void
  readonly #progress = new Progress()
  /** For `last`. */
  #kept: PrintedRecord[] = []
  /** Records that were printed. */
  count = 0

  constructor(
    print: (record: PrintedRecord) => Uint8Array,
    schemas: SchemaReading | undefined,
    options: ConsumeOptions,
    onMax: () => void,
  ) {
    this.#print = (record) => {
      schemas?.noteProblems(record)
      return print(record)
    }
    this.#schemas = schemas
    this.#key = options.key === undefined ? undefined : parseData(Buffer.from(options.key), options.keyFormat, '--key')
    if (options.key !== undefined && options.keyFormat === 'schema') this.#decodedKey = parseExactJson(options.key)
    this.#last = options.last
    this.#max = options.max ?? Number.POSITIVE_INFINITY
    this.#onMax = onMax
  }

  async onRecords(fetched: readonly FetchedRecord[]): Promise<number> {
    const records = this.#schemas === undefined ? fetched : await this.#schemas.decode(fetched)
    if (this.#last !== undefined) {
      for (const record of records) if (this.#isWanted(record)) this.#kept.push(ownBytes(record))
      if (this.#kept.length > 2 * this.#last + 10_000) this.#keepLast(this.#last)
      return records.length
    }
    const texts: Uint8Array[] = []
    let taken = 0
    for (const record of records) {
      if (this.count >= this.#max) break
      taken++
      if (!this.#isWanted(record)) continue
      texts.push(this.#print(record))
      this.count++
    }
    if (this.count >= this.#max) this.#onMax()
    if (texts.length > 0) await write(Buffer.concat(texts))
    if (!isTerminal()) this.#progress.show(() => `${counted(this.count, 'record')} read`)
    return taken
  }

  onOutOfRange(topicPartition: TopicPartition, fetchOffset: number, resumeOffset: number): void {
    note(
      `rookery: Offset ${fetchOffset} is out of range for ${partitionName(topicPartition)}: resuming from ${resumeOffset}`,
    )
  }

  /** Call after the last record. */
  async end(): Promise<void> {
    this.#progress.clear()
    if (this.#last === undefined) return
    this.#keepLast(Math.min(this.#last, this.#max))
    this.count = this.#kept.length
    for (let at = 0; at < this.count; at += 1000) {
      await write(Buffer.concat(this.#kept.slice(at, at + 1000).map(this.#print)))
    }
  }

  #isWanted({ key, decoded }: PrintedRecord): boolean {
    if (this.#key === undefined || key === null) return this.#key === undefined
    if (this.#decodedKey === undefined) return key.equals(this.#key)
    const json = decoded?.key?.json ?? formatData(key, 'schema').toString()
    return isDeepStrictEqual(parseExactJson(json), this.#decodedKey)
  }

  #keepLast(count: number): void {
    const [first] = this.#kept
    const isOnePartition = this.#kept.every((each) => each.partition === first?.partition && each.topic === first.topic)
    // Within a partition the order is by offset, regardless of timestamps.
    if (isOnePartition) this.#kept.sort((left, right) => left.offset - right.offset)
    else this.#kept.sort((left, right) => left.timestamp - right.timestamp || left.offset - right.offset)
    this.#kept = this.#kept.slice(Math.max(0, this.#kept.length - count))
  }
}

/** Copies the record's bytes, so that it does not pin the whole response. */
function ownBytes(record: PrintedRecord): PrintedRecord {
  const own = (bytes: Buffer | null) => (bytes === null ? null : Buffer.from(bytes))
  const headers = copyHeaders(record.headers)
  return { ...record, key: own(record.key), value: own(record.value), headers }
}
