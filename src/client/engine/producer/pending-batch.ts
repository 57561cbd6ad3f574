import {
  type BatchStamps,
  batchHeaderBytes,
  type Codec,
  GrowingBatch,
  type RecordParts,
} from '../../../foundation/protocol/index.ts'
import type { SpareMemory } from './spare-memory.ts'

export interface OutgoingRecord extends RecordParts {
  readonly partition?: number | undefined
  /** Milliseconds since 1970. Default: the time of the call. */
  readonly timestamp?: number | undefined
}

/** Where a record was stored. */
export interface SentRecord {
  readonly partition: number
  readonly offset: number
}

/** Settles the promise of one record. A rejected promise as the argument rejects it, which saves a second function. */
export type Settle = (result: SentRecord | Promise<never>) => void

/** The memory of a producer's unfinished batches. */
export interface BufferUse {
  bytes: number
  readonly spare: SpareMemory
}

export interface BatchNumbers {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
}

const noNumbers: BatchNumbers = { producerId: -1, producerEpoch: -1, baseSequence: -1 }
const fallbackCodecs = ['gzip', 'zstd', 'lz4', 'snappy'] as const

/** The heap that a record's promise takes, roughly. */
export const promiseBytes = 160

/** The records of one batch, from their calls until their results. */
export class PendingBatch {
  /** The awake time of the first record. */
  readonly sinceMs: number
  /** Further records may be added. */
  isOpen = true
  isInFlight = false
  /** It has its result. */
  isDone = false
  /** An earlier attempt ended without proof that the broker has not stored the batch. */
  mayBeStored = false
  /** A broker has refused the producer id of an attempt. */
  wasIdRefused = false
  /** The current attempt has no unfinished batch before it, so a wrong sequence is not the fault of another batch. */
  isFirstInLine = false
  readonly #records: GrowingBatch
  readonly #settles: Settle[] = []
  readonly #buffer: BufferUse
  #heldBytes = 0
  #numbers: BatchNumbers | undefined
  #sealed: Buffer | undefined

  constructor(buffer: BufferUse, sinceMs: number, expectedBytes: number) {
    this.#buffer = buffer
    this.sinceMs = sinceMs
    this.#records = new GrowingBatch(buffer.spare.take(Math.max(expectedBytes, batchHeaderBytes)))
  }

  get recordCount(): number {
    return this.#settles.length
  }

  get sizeBytes(): number {
    return this.#records.sizeBytes
  }

  get maxTimestamp(): number {
    return this.#records.maxTimestamp
  }

  get numbers(): BatchNumbers | undefined {
    return this.#numbers
  }

  set numbers(numbers: BatchNumbers | undefined) {
    this.#numbers = numbers
    this.#sealed = undefined
  }

  /** Returns false if the record does not fit into `maxBytes`. */
  add(record: RecordParts, timestamp: number, settle: Settle, maxBytes: number): boolean {
    if (!this.#records.add(record, timestamp, maxBytes)) return false
    const heldBytes = this.#records.sizeBytes + this.#settles.push(settle) * promiseBytes
    this.#buffer.bytes += heldBytes - this.#heldBytes
    this.#heldBytes = heldBytes
    return true
  }

  /** The bytes to send. Above `fitBytes` the other codecs are tried too. */
  seal(stamps: Pick<BatchStamps, 'codec' | 'transactional'>, fitBytes: number): Buffer {
    if (this.#sealed !== undefined) return this.#sealed
    let sealed = this.#sealWith(stamps.codec, stamps.transactional)
    for (const codec of fallbackCodecs) {
      if (sealed.length <= fitBytes) break
      const other = this.#sealWith(codec, stamps.transactional)
      if (other.length < sealed.length) sealed = other
    }
    this.#sealed = sealed
    return sealed
  }

  #sealWith(codec: Codec = 'none', transactional = false): Buffer {
    const { producerId, producerEpoch, baseSequence } = this.#numbers ?? noNumbers
    return this.#records.seal({ codec, transactional, producerId, producerEpoch, baseSequence })
  }

  /** `baseOffset` is -1 with acks=0. */
  resolve(partition: number, baseOffset: number): void {
    const settles = this.#settles
    for (let i = 0; i < settles.length; i++) settles[i]!({ partition, offset: baseOffset < 0 ? -1 : baseOffset + i })
    // Only a response proves that the socket has written the bytes. An unanswered attempt may still be on its way.
    if (baseOffset >= 0 && !this.mayBeStored) this.#buffer.spare.give(this.#records.memory)
    this.#finish()
  }

  reject(error: unknown): void {
    const rejected = Promise.reject(error)
    for (const settle of this.#settles) settle(rejected)
    this.#finish()
  }

  /** Moves the records to two new batches without numbers. The first gets those for which `isInFirst` is true. */
  divide(isInFirst: (index: number) => boolean): [PendingBatch, PendingBatch] {
    const part = () => {
      const batch = new PendingBatch(this.#buffer, this.sinceMs, this.sizeBytes >> 1)
      batch.isOpen = false
      batch.mayBeStored = this.mayBeStored
      return batch
    }
    const parts: [PendingBatch, PendingBatch] = [part(), part()]
    for (const [index, record] of this.#records.records().entries()) {
      parts[isInFirst(index) ? 0 : 1].add(record, record.timestamp, this.#settles[index]!, Number.POSITIVE_INFINITY)
    }
    this.#finish()
    return parts
  }

  #finish(): void {
    this.isDone = true
    this.isOpen = false
    this.#buffer.bytes -= this.#heldBytes
    this.#heldBytes = 0
  }
}
