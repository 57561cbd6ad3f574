import { partitionName, type TopicPartition } from '../base/index.ts'
import {
  BatchView,
  batchPrefixBytes,
  CorruptBatchError,
  checkBatch,
  ErrorCode,
  type KafkaRecord,
  maxConsumedBatchBytes,
  openRecordBytes,
  readRecords,
} from '../protocol/index.ts'
import type { Cluster } from './cluster.ts'
import type { BrokerConnection } from './connection.ts'
import { expectNoError } from './errors.ts'
import { fetchRaw } from './fetch-request.ts'
import { earliest, groupByLeader, listOffsets } from './offsets.ts'
import type { RetryState } from './retry-state.ts'

export interface FetchedRecord extends KafkaRecord {
  readonly topic: string
  readonly partition: number
  readonly hasLogAppendTime?: boolean
}

export interface FetcherHandlers {
  /**
   * One or more records of one partition, in order. Resolves with how many of them were taken: the rest is read again, unless
   * the fetcher was stopped. The next are asked for afterwards.
   */
  onRecords(records: readonly FetchedRecord[]): Promise<number>
  /** The offset that was to be read is gone, or never was; reading goes on at `resumeOffset`. */
  onOutOfRange(place: TopicPartition, fetchOffset: number, resumeOffset: number): void
  /** Set by a caller that shares its event loop. Records are then decoded and handed over a few at a time. */
  readonly slicing?: Slicing
}

interface Slicing {
  /** Undefined leaves the batch out. */
  unpack(batch: BatchView, place: TopicPartition): Promise<Buffer | undefined>
  /** Awaited after each slice. */
  pause(): Promise<void>
}

interface Position extends TopicPartition {
  /** The next to be read. */
  nextOffset: number
  /** Reading ends here, exclusive. */
  readonly endOffset: number
}

const fetchMaxBytes = 8 * 1024 * 1024
const partitionMaxBytes = 1024 * 1024
const maxWaitMs = 500
const sliceRecords = 256
const sliceBytes = 256 * 1024

/** Reads partitions, each leader's in a loop of its own, until each is at its end or `stop` is called. */
export class Fetcher {
  readonly #cluster: Cluster
  readonly #handlers: FetcherHandlers
  readonly #positions: readonly Position[]
  #isStopped = false

  /** `endOffset`: exclusive; Infinity reads until `stop`. */
  constructor(
    cluster: Cluster,
    starts: readonly (TopicPartition & { readonly nextOffset: number; readonly endOffset: number })[],
    handlers: FetcherHandlers,
  ) {
    this.#cluster = cluster
    this.#handlers = handlers
    this.#positions = starts.map((start) => ({ ...start }))
  }

  /** For each partition, the offset after the last accepted record. */
  get positions(): readonly (TopicPartition & { readonly nextOffset: number })[] {
    return this.#positions
  }

  /**
   * Resolves when there is nothing left to read. Throws `RequestRefusedError`, and `UnknownTopicError` for a topic that was deleted and
   * isn't made anew soon.
   */
  async run(): Promise<void> {
    const retryState = this.#cluster.retryState({ topicsWereThere: true })
    while (!this.#isStopped) {
      const left = this.#positions.filter((position) => position.nextOffset < position.endOffset)
      if (left.length === 0) return
      try {
        await this.#readFrom(await groupByLeader(this.#cluster, left), retryState)
      } catch (error) {
        if (!this.#isStopped) await this.#waitAfter(error, retryState)
      }
    }
  }

  /** No record is handed over any more once `run` has resolved. */
  stop(): void {
    this.#isStopped = true
  }

  /** Reads until one leader's partitions are finished or it fails. Leaders may have changed by then. */
  async #readFrom(byLeader: ReadonlyMap<number, readonly Position[]>, retryState: RetryState): Promise<void> {
    let settled = false
    const loops = [...byLeader].map(async ([leaderId, led]) => {
      let hasAnswered = false
      try {
        while (!settled && !this.#isStopped && led.some((each) => each.nextOffset < each.endOffset)) {
          await this.#fetchOnce(await this.#cluster.broker(leaderId), led)
          hasAnswered = true
        }
      } catch (error) {
        // Answers from other leaders do not extend the wait for this one.
        if (hasAnswered) retryState.reset()
        throw error
      } finally {
        if (led.some((each) => each.nextOffset < each.endOffset)) settled = true
      }
    })
    const outcomes = await Promise.allSettled(loops)
    const failed = outcomes.find((outcome) => outcome.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }

  async #waitAfter(error: unknown, retryState: RetryState): Promise<void> {
    try {
      await retryState.wait(error)
      this.#cluster.forgetTopics()
    } catch (final) {
      if (!this.#isStopped) throw final
    }
  }

  async #fetchOnce(connection: BrokerConnection, led: readonly Position[]): Promise<void> {
    const wanted = led.filter((position) => position.nextOffset < position.endOffset)
    const byName = new Map(wanted.map((position) => [partitionName(position), position]))
    const positions = wanted.map(({ topic, partition, nextOffset }) => ({ topic, partition, fetchOffset: nextOffset }))
    const { isolationLevel } = this.#cluster
    const limits = { isolationLevel, maxWaitMs, maxBytes: fetchMaxBytes, partitionMaxBytes }
    for (const [name, { errorCode, records, abortedTransactions }] of await fetchRaw(connection, positions, limits)) {
      if (this.#isStopped) return
      const position = byName.get(name)
      if (position === undefined) continue
      if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) await this.#resume(position)
      else {
        expectNoError(`Fetch of ${name}`, errorCode)
        if (records !== null && records.length > 0) await this.#handOver(position, records, abortedTransactions)
      }
    }
  }

  async #handOver(position: Position, bytes: Buffer, aborted: AbortedTransactions): Promise<void> {
    const { slicing } = this.#handlers
    if (slicing === undefined) {
      await this.#offer(position, recordsOf(bytes, position, aborted))
      return
    }
    for await (const slice of slicesOf(bytes, position, aborted, slicing)) {
      if (this.#isStopped) return
      await this.#offer(position, slice)
      await slicing.pause()
      if (position.nextOffset < slice.nextOffset || position.nextOffset >= position.endOffset) return
    }
  }

  async #offer(position: Position, { records, nextOffset }: Slice): Promise<void> {
    const fresh = records.filter(({ offset }) => offset >= position.nextOffset && offset < position.endOffset)
    const taken = fresh.length === 0 ? 0 : await this.#handlers.onRecords(fresh)
    if (taken < fresh.length) position.nextOffset = fresh[taken]!.offset
    else position.nextOffset = Math.max(position.nextOffset, Math.min(nextOffset, position.endOffset))
  }

  async #resume(position: Position): Promise<void> {
    const places = [position]
    const firstOffset = (await listOffsets(this.#cluster, places, earliest)).get(partitionName(position)) ?? 0
    this.#handlers.onOutOfRange(position, position.nextOffset, firstOffset)
    position.nextOffset = firstOffset
  }
}

/** Brokers send this list only for `read_committed`. */
type AbortedTransactions = readonly { readonly producerId: number; readonly firstOffset: number }[] | null

interface Slice {
  readonly records: readonly FetchedRecord[]
  /** The offset at which reading continues. */
  readonly nextOffset: number
}

/** The records of fetched bytes, without markers and aborted records. The last batch may be cut short: it comes again. */
export function recordsOf(bytes: Buffer, place: TopicPartition, aborted: AbortedTransactions = null): Slice {
  const records: FetchedRecord[] = []
  let nextOffset = 0
  for (const { batch, isVisible } of batchesOf(bytes, place, aborted)) {
    const visible = isVisible ? readRecords(batch, openRecordBytes(batch, maxConsumedBatchBytes)) : []
    for (const record of visible) records.push(located(record, place, batch))
    nextOffset = batch.lastOffset + 1
  }
  return { records, nextOffset }
}

/** `recordsOf` in small parts. */
async function* slicesOf(
  bytes: Buffer,
  place: TopicPartition,
  aborted: AbortedTransactions,
  { unpack }: Slicing,
): AsyncGenerator<Slice> {
  for (const { batch, isVisible } of batchesOf(bytes, place, aborted)) {
    const records: FetchedRecord[] = []
    let size = 0
    const unpacked = isVisible ? await unpack(batch, place) : undefined
    for (const record of unpacked === undefined ? [] : readRecords(batch, unpacked)) {
      records.push(located(record, place, batch))
      size += (record.key?.length ?? 0) + (record.value?.length ?? 0)
      if (records.length < sliceRecords && size < sliceBytes) continue
      yield { records: records.splice(0), nextOffset: record.offset + 1 }
      size = 0
    }
    yield { records, nextOffset: batch.lastOffset + 1 }
  }
}

export function located(
  { offset, timestamp, key, value, headers }: KafkaRecord,
  { topic, partition }: TopicPartition,
  { hasLogAppendTime }: BatchView,
): FetchedRecord {
  return { offset, timestamp, key, value, headers, topic, partition, hasLogAppendTime }
}

/** The whole batches of fetched bytes. Markers and aborted batches are not visible. */
function* batchesOf(
  bytes: Buffer,
  place: TopicPartition,
  aborted: AbortedTransactions,
): Generator<{ readonly batch: BatchView; readonly isVisible: boolean }> {
  const ahead = (aborted ?? []).toSorted((left, right) => right.firstOffset - left.firstOffset)
  // Producers between the first offset of an aborted transaction and its marker.
  const aborting = new Set<number>()
  let position = 0
  while (bytes.length - position >= batchPrefixBytes) {
    const check = checkBatch(bytes, position, bytes.length)
    if (check === 'truncated') break
    if (check !== 'ok') throw new CorruptBatchError(`A batch of ${partitionName(place)} is damaged (${check})`)
    const batch = new BatchView(bytes, position)
    while (ahead.length > 0 && ahead.at(-1)!.firstOffset <= batch.lastOffset) aborting.add(ahead.pop()!.producerId)
    if (batch.isControl) aborting.delete(batch.producerId)
    yield { batch, isVisible: !batch.isControl && !(batch.isTransactional && aborting.has(batch.producerId)) }
    position += batch.sizeBytes
  }
}
