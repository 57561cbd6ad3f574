import { noLeader } from '../../../control-plane/metadata/index.ts'
import { messageOf, type Offset, RepeatedLines } from '../../../foundation/base/index.ts'
import { jobHeaders } from '../../../foundation/jobs/index.ts'
import {
  apis,
  batchHeaderBytes,
  buildBatch,
  ErrorCode,
  errorName,
  filterHeaders,
  headersSizeOf,
  isUnreadableBatch,
  type KafkaRecord,
  lastHeader,
  maxUnpackedBytes,
  openRecordBytesOff,
  RecordCursor,
  type RecordInput,
  withHeaders,
} from '../../../foundation/protocol/index.ts'
import type { LedReplica } from '../../replication/index.ts'
import type { Offsets } from './offset-window.ts'
import type { ShareOptions } from './options.ts'
import { batchesOf } from './record-selection.ts'
import type { DeadLetterRange } from './share-partition.ts'

/** The share partition that dead letters come from. */
interface Source {
  readonly groupId: string
  readonly topicId: string
  readonly replica: LedReplica
  /** `errors.deadletterqueue.copy.record.enable`. */
  readonly copies: boolean
}

type Copied = Pick<KafkaRecord, 'key' | 'value' | 'headers' | 'timestamp'>

const headerPrefix = '__dlq.errors.'
/** Kafka's texts, which readers of dead letters compare. */
const causes = { rejected: 'Offset rejected by client.', exhausted: 'Offset delivery count exceeded the threshold.' }
const maxLettersPerBatch = 500
const readBytes = 1024 * 1024
/** Upper bounds for the lengths and deltas of one record, and for the two lengths of a header. */
const framingBytes = 40
const headerFramingBytes = 10

/** Writes dead letters (KIP-1191) to the leader of their topic, on this broker or another. */
export class DeadLetters {
  readonly #options: ShareOptions
  readonly #warnings: RepeatedLines

  constructor(options: ShareOptions) {
    this.#options = options
    this.#warnings = new RepeatedLines(options.platform.clock)
  }

  /** Writes the first of `ranges`, as many as fit one batch. Resolves with the committed ones. Never rejects. */
  async write(topic: string, source: Source, ranges: readonly DeadLetterRange[]): Promise<readonly Offsets[]> {
    let problem: string | undefined
    try {
      const target = await this.#options.ensureDeadLetterTopic(topic)
      if ('problem' in target) problem = target.problem
      else {
        const letters = await this.#lettersOf(source, ranges, target.maxBatchBytes)
        problem = await this.#append(topic, source.replica.partition, buildBatch({ records: [...letters.values()] }))
        if (problem === undefined)
          return [...letters.keys()].map((offset) => ({ firstOffset: offset, lastOffset: offset }))
      }
    } catch (error) {
      problem = messageOf(error)
    }
    const { groupId } = source
    if (this.#warnings.admits(`${groupId} ${topic}`)) {
      this.#options.logger.warn({ groupId, topic, problem }, 'dead letters cannot be written')
    }
    return []
  }

  /** One letter or more, by the offset of their record. */
  async #lettersOf(source: Source, ranges: readonly DeadLetterRange[], maxBatchBytes: number) {
    const wanted = firstRecordsOf(ranges)
    const copied = source.copies ? await this.#copy(source.replica, wanted) : undefined
    const timestamp = this.#options.ruleTime.clock.now()
    const letters = new Map<Offset, RecordInput>()
    let leftBytes = maxBatchBytes - batchHeaderBytes
    for (const [offset, range] of wanted) {
      if (copied !== undefined && offset >= copied.endOffset) break
      const bare = { timestamp, headers: headersOf(source, offset, range) }
      const record = copied?.records.get(offset)
      // A record that no batch of the topic can hold must not stop the queue.
      const fits = (letter: RecordInput) => sizeOf(letter) <= maxBatchBytes - batchHeaderBytes
      const letter = (record && copiesOf(record, bare).find(fits)) ?? bare
      leftBytes -= sizeOf(letter)
      if (leftBytes < 0 && letters.size > 0) break
      letters.set(offset, letter)
    }
    return letters
  }

  /** The wanted records that one read finds. One that is missing below `endOffset` was deleted, or cannot be unpacked. */
  async #copy({ log, highWatermark }: LedReplica, wanted: ReadonlyMap<Offset, unknown>) {
    const offsets = [...wanted.keys()]
    const fetchOffset = offsets[0]!
    const records = new Map<Offset, Copied>()
    if (fetchOffset >= highWatermark && fetchOffset < log.logEndOffset)
      throw new Error('The records are not committed yet')
    const read = await log.read({ fetchOffset, endOffset: highWatermark, maxBytes: readBytes, minOneBatch: true })
    let endOffset = Math.max(fetchOffset + 1, 'outOfRange' in read ? read.logStartOffset : 0)
    if ('outOfRange' in read) return { records, endOffset }
    const chunks = read.chunks.map((chunk) => Buffer.from(chunk))
    read.release()
    let unpackedBytes = 0
    for (const batch of batchesOf(chunks)) {
      const { baseOffset, lastOffset } = batch
      if (unpackedBytes >= readBytes || baseOffset > offsets.at(-1)!) break
      endOffset = lastOffset + 1
      if (!offsets.some((offset) => baseOffset <= offset && offset <= lastOffset)) continue
      try {
        const recordBytes = await openRecordBytesOff(batch, maxUnpackedBytes, this.#options.platform.offload)
        unpackedBytes += recordBytes.length
        const cursor = new RecordCursor(batch, recordBytes)
        while (cursor.next(false) && cursor.offset <= offsets.at(-1)!) {
          if (wanted.has(cursor.offset))
            records.set(cursor.offset, { ...cursor.content(), timestamp: cursor.timestamp })
        }
      } catch (error) {
        if (!isUnreadableBatch(error)) throw error
      }
    }
    return { records, endOffset }
  }

  /** Resolves with the reason if the batch may not be committed. */
  async #append(topic: string, sourcePartition: number, records: Buffer): Promise<string | undefined> {
    const { brokers, replicas, writeTimeoutMs: timeoutMs } = this.#options
    const partitions = brokers.image().topics.byName(topic)?.partitions
    const { partition = -1, leader = noLeader } = partitions?.[sourcePartition % partitions.length] ?? {}
    if (leader === noLeader) return 'The partition has no leader'
    if (leader === brokers.localId) {
      const appended = await replicas.append({
        topic,
        partition,
        records,
        requiredAcks: -1,
        timeoutMs,
        origin: 'client',
      })
      return appended.ok ? undefined : (appended.message ?? appended.reason)
    }
    const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
    const { responses } = await brokers.ask(leader, apis.Produce, 11, {
      transactionalId: null,
      acks: -1,
      timeoutMs,
      topicData,
    })
    const { errorCode, errorMessage } = responses[0]!.partitionResponses[0]!
    return errorCode === ErrorCode.NONE ? undefined : (errorMessage ?? errorName(errorCode))
  }
}

function firstRecordsOf(ranges: readonly DeadLetterRange[]): Map<Offset, DeadLetterRange> {
  const records = new Map<Offset, DeadLetterRange>()
  for (const range of ranges) {
    for (let offset = range.firstOffset; offset <= range.lastOffset; offset++) {
      if (records.set(offset, range).size === maxLettersPerBatch) return records
    }
  }
  return records
}

function headersOf(
  { groupId, topicId, replica }: Source,
  offset: Offset,
  { deliveryCount, isRejected }: DeadLetterRange,
) {
  const fields = {
    topic: replica.topic,
    partition: replica.partition,
    offset,
    group: groupId,
    'delivery.count': deliveryCount,
    message: isRejected ? causes.rejected : causes.exhausted,
    // Kafka has no such header. It tells the jobs of two topics with one name apart.
    'topic.id': topicId,
  }
  return Object.entries(fields).map(([name, value]) => headerOf(name, value))
}

function headerOf(name: string, value: string | number) {
  return { key: headerPrefix + name, value: Buffer.from(String(value)) }
}

/**
 * The letters that a record could get, the most complete first. Kafka copies no headers, but a job needs them when it is retried
 * after its record has expired. The header `timestamp` tells `queues retry` that the copy is whole.
 */
function copiesOf(record: Copied, bare: { timestamp: number; headers: ReturnType<typeof headersOf> }): RecordInput[] {
  const { key, value, headers, timestamp } = record
  const own = filterHeaders(headers, (name) => !name.startsWith(headerPrefix))
  const id = lastHeader(headers, jobHeaders.id)
  const partial = [...(id === undefined ? [] : [id]), ...bare.headers, headerOf('omitted', 'too-large')]
  return [
    { ...bare, key, value, headers: withHeaders(own, [...bare.headers, headerOf('timestamp', timestamp)]) },
    { ...bare, key, value, headers: partial },
    { ...bare, headers: partial },
  ]
}

function sizeOf({ key, value, headers = [] }: RecordInput): number {
  const listBytes = Array.isArray(headers) ? headers.length * headerFramingBytes : 0
  return framingBytes + listBytes + (key?.length ?? 0) + (value?.length ?? 0) + headersSizeOf(headers)
}
