import { Deque, partitionName, RookeryError, type TopicPartition, type Uuid } from '../../../foundation/base/index.ts'
import { isForOtherGroup, retryMarkLastByte } from '../../../foundation/jobs/index.ts'
import {
  type BatchView,
  CorruptBatchError,
  maxConsumedBatchBytes,
  openRecordBytes,
  RecordCursor,
} from '../../../foundation/protocol/index.ts'
import { type AbortedTransactions, batchesOf, type FetchedBatch } from './batches.ts'
import { LazyRecord } from './lazy-record.ts'

/** A position between two records of a partition. */
export interface Position {
  /** The next offset to read. */
  readonly offset: number
  /** The leader epoch of the batch that holds `offset - 1`, or -1 if it is unknown. It reveals a truncation (KIP-320). */
  readonly leaderEpoch: number
}

/** A position, or a timestamp of ListOffsets that the leader resolves. */
export type Start = Position | bigint

export function positionAt(offset: number): Position {
  return { offset, leaderEpoch: -1 }
}

const lossTexts = {
  OFFSET_OUT_OF_RANGE: 'is out of range: its records were deleted, or it lies beyond the end',
  LOG_TRUNCATED: 'is gone: the log was truncated',
  TOPIC_RECREATED: 'is gone: the topic was deleted and created again',
}

/** The next record of a partition cannot be read, so going on may skip or repeat records. */
export class LostPositionError extends RookeryError {
  override readonly code: keyof typeof lossTexts
  readonly topicPartition: TopicPartition
  readonly offset: number
  /** For a truncation: the first offset at which the log differs from what was read. */
  readonly divergesAt: number | undefined

  constructor(code: keyof typeof lossTexts, { topic, partition }: TopicPartition, offset: number, divergesAt?: number) {
    const subject = offset < 0 ? 'The position' : `Offset ${offset}`
    const where = divergesAt === undefined ? '' : ` to offset ${divergesAt}`
    super(`${subject} of ${partitionName(topic, partition)} ${lossTexts[code]}${where}`)
    this.code = code
    this.topicPartition = { topic, partition }
    this.offset = offset
    this.divergesAt = divergesAt
  }
}

/** The fetched batches of one partition. The `Prefetcher` appends to them, and one reader takes them in order. */
export class Feed implements TopicPartition {
  readonly topic: string
  readonly partition: number
  /** Its `partitionName`. */
  readonly name: string
  /** Exclusive. Infinity reads without end. */
  readonly endOffset: number
  /** The reader's group. It passes over the records that were retried for another one. */
  groupId: string | undefined
  /** Learned from the first metadata. */
  topicId: Uuid | undefined
  /** The start of the next fetch. It is replaced, never changed, so its identity tells whether a response is stale. */
  fetchFrom: Start
  /** The position behind everything that `nextRecord` has passed. The offset is -1 until the start is resolved. */
  offset = -1
  leaderEpoch = -1
  /** The end of the readable records, as a broker last told it. -1 until then. */
  knownEndOffset = -1
  /** The monotonic time until which `knownEndOffset` counts as current. */
  endKnownUntilMs = 0
  /** The broker may be cut off: such a one answers a single fetch on each connection. */
  hasJustFailed = false
  /** The size of the last record from `nextRecord`. */
  recordBytes = 0
  /** The position comes from outside, and nothing was read behind it yet. A tool may have committed any epoch with it. */
  isEpochForeign = true
  /** The epoch of a position that the leader has not known, or -1. The leader may be the one that is behind. */
  unverifiedEpoch = -1
  /** The leader's refusals of `fetchFrom` itself, in a row. */
  refusalCount = 0
  /** For a start at a time: the end before the search. It is the start if no record is that late. */
  endBeforeSearch: number | undefined
  /** The reason why nothing follows the buffered batches. */
  error: LostPositionError | CorruptBatchError | undefined
  /** Set while the prefetcher waits for the buffer to fall below `#roomBytes`. */
  #onRoom: (() => void) | undefined
  #roomBytes = 0
  readonly #batches = new Deque<FetchedBatch>()
  #bufferedBytes = 0
  /** Inside the first of `#batches`. */
  #cursor: RecordCursor | undefined
  #cursorEpoch = -1
  /** False for a log whose epochs are ahead of its leader's, as after a restore of older metadata. They prove nothing. */
  #hasSoundEpochs = true

  constructor({ topic, partition }: TopicPartition, start: Start, endOffset = Number.POSITIVE_INFINITY) {
    this.topic = topic
    this.partition = partition
    this.name = partitionName(topic, partition)
    this.endOffset = endOffset
    this.fetchFrom = start
    if (typeof start !== 'bigint') this.startAt(start)
  }

  /** Nothing more will be fetched. */
  get isComplete(): boolean {
    return this.error !== undefined || (typeof this.fetchFrom !== 'bigint' && this.fetchFrom.offset >= this.endOffset)
  }

  /** Nothing more can be read. */
  get isExhausted(): boolean {
    return this.#batches.length === 0 && this.isComplete
  }

  /** The reader is behind, so nothing is fetched for now. */
  get isFull(): boolean {
    return this.#onRoom !== undefined
  }

  startAt(position: Position): void {
    this.fetchFrom = position
    this.offset = position.offset
    this.leaderEpoch = position.leaderEpoch
  }

  /** If the buffer holds `maxBytes` or more, `onRoom` is called once it holds less. */
  hasRoom(maxBytes: number, onRoom: () => void): boolean {
    if (this.#bufferedBytes < maxBytes) return true
    this.#roomBytes = maxBytes
    this.#onRoom = onRoom
    return false
  }

  /** Appends the whole batches of a response from the leader of `currentLeaderEpoch`. Returns false if it has none. */
  append(bytes: Buffer, aborted: AbortedTransactions, currentLeaderEpoch = -1): boolean {
    // A slice keeps its whole response alive, which would defeat the bound on the buffer.
    const own = bytes.length * 2 < bytes.buffer.byteLength ? Buffer.from(bytes) : bytes
    let last: BatchView | undefined
    try {
      for (const fetched of batchesOf(own, this, aborted)) {
        const { batch } = fetched
        const { lastOffset } = batch
        if (lastOffset < (this.fetchFrom as Position).offset) continue
        if (currentLeaderEpoch >= 0 && batch.leaderEpoch > currentLeaderEpoch) this.#hasSoundEpochs = false
        last = batch
        this.#batches.pushBack(fetched)
        this.#bufferedBytes += batch.sizeBytes
        if (lastOffset + 1 >= this.endOffset) break
      }
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
      this.error = error
    }
    // The header's last offset outlasts compaction, so this also passes records that were removed.
    if (last === undefined) return false
    this.fetchFrom = { offset: last.lastOffset + 1, leaderEpoch: this.#epochOf(last) }
    this.isEpochForeign = false
    this.unverifiedEpoch = -1
    return true
  }

  /** The next record, or undefined if none is buffered. Throws if a batch cannot be unpacked. */
  nextRecord(): LazyRecord | undefined {
    for (;;) {
      const cursor = this.#cursor
      while (cursor?.next() === true && cursor.offset < this.endOffset) {
        // A fetch returns whole batches, so the first one may begin before the position.
        if (cursor.offset < this.offset) continue
        this.offset = cursor.offset + 1
        this.leaderEpoch = this.#cursorEpoch
        this.recordBytes = cursor.end - cursor.start
        const record = new LazyRecord(this, cursor)
        const mayBeRetry = cursor.bytes[cursor.end - 1] === retryMarkLastByte && this.groupId !== undefined
        if (!mayBeRetry || !isForOtherGroup(record, this.groupId!)) return record
      }
      const first = this.#batches.front()
      if (first === undefined) return undefined
      const { batch, isVisible } = first
      if (cursor === undefined && isVisible) {
        this.#cursor = new RecordCursor(batch, openRecordBytes(batch, maxConsumedBatchBytes))
        this.#cursorEpoch = this.#epochOf(batch)
        continue
      }
      this.#cursor = undefined
      this.offset = Math.min(batch.lastOffset + 1, this.endOffset)
      this.leaderEpoch = batch.baseOffset < this.offset ? this.#epochOf(batch) : -1
      this.#dropFirst()
    }
  }

  /** All buffered batches, for a reader that unpacks them itself instead of calling `nextRecord`. */
  takeBatches(): FetchedBatch[] {
    return Array.from({ length: this.#batches.length }, () => this.#dropFirst())
  }

  #epochOf({ leaderEpoch }: BatchView): number {
    return this.#hasSoundEpochs ? leaderEpoch : -1
  }

  #dropFirst(): FetchedBatch {
    const first = this.#batches.popFront()!
    this.#bufferedBytes -= first.batch.sizeBytes
    const onRoom = this.#onRoom
    if (onRoom !== undefined && this.#bufferedBytes < this.#roomBytes) {
      this.#onRoom = undefined
      onRoom()
    }
    return first
  }
}
