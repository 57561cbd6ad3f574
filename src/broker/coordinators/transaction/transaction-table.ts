import { mapEntryBytes, stringBytes } from '../../../foundation/base/index.ts'
import { type IdKey, idBytes, type KeptText, keepText, keyOfId, outsideTextBytes, textOf } from '../runtime/index.ts'
import { isInProgress, noPartitions, producerOf, type Transaction, transactionStates } from './transaction.ts'

/** The state of an id without a transaction in progress, as a string of bytes. See `pack`. */
type Packed = string

const scratch = Buffer.alloc(40)
const packedBytes = 16 + scratch.length
/** The objects of a transaction in progress with its timer, and those for each of its topics and partitions. */
const inProgressBytes = 700
const topicBytes = 250
const partitionBytes = 25

/**
 * Transactions by transactional id. Most ids are idle, and stay for a week. Their state is packed, which takes a quarter of
 * the memory of its objects. A transaction in progress keeps its identity.
 */
export class TransactionTable {
  readonly #byId = new Map<IdKey, Transaction | Packed>()
  /** The ids whose key is a digest. */
  readonly #longIds = new Map<IdKey, KeptText>()
  #sizeBytes = 0
  #idleBytes = 0
  #outsideBytes = 0

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** The part of `sizeBytes` for ids without a transaction in progress, less their `outsideBytes`. */
  get idleBytes(): number {
    return this.#idleBytes
  }

  /** The part of `sizeBytes` outside the heap. */
  get outsideBytes(): number {
    return this.#outsideBytes
  }

  has(transactionalId: string): boolean {
    return this.#byId.has(keyOfId(transactionalId))
  }

  get(transactionalId: string): Transaction | undefined {
    const stored = this.#byId.get(keyOfId(transactionalId))
    return stored === undefined ? undefined : unpack(transactionalId, stored)
  }

  /** Null removes the id. */
  set(transactionalId: string, transaction: Transaction | null): void {
    const stored = transaction === null ? undefined : pack(transaction)
    const key = keyOfId(transactionalId)
    const id = this.#idOf(key) ?? keepText(transactionalId)
    this.#count(id, this.#byId.get(key), -1)
    this.#count(id, stored, 1)
    if (stored === undefined) {
      this.#byId.delete(key)
      this.#longIds.delete(key)
    } else {
      this.#byId.set(key, stored)
      if (key !== id) this.#longIds.set(key, id)
    }
  }

  #idOf(key: IdKey): KeptText | undefined {
    return typeof key === 'string' ? key : this.#longIds.get(key)
  }

  #count(id: KeptText, stored: Transaction | Packed | undefined, sign: 1 | -1): void {
    if (stored === undefined) return
    const bytes = sign * sizeOf(id, stored)
    const outsideBytes = sign * outsideTextBytes(id)
    this.#sizeBytes += bytes
    this.#outsideBytes += outsideBytes
    if (typeof stored === 'string') this.#idleBytes += bytes - outsideBytes
  }

  /** Follows changes, as the iterator of a `Map` does. */
  *ids(): Generator<string, undefined> {
    for (const key of this.#byId.keys()) yield textOf(this.#idOf(key)!)
  }

  inProgress(): Transaction[] {
    const found: Transaction[] = []
    for (const stored of this.#byId.values()) if (typeof stored !== 'string') found.push(stored)
    return found
  }

  /** All transactions as they are now. Each is unpacked when it is read. */
  all(): Iterable<Transaction> {
    return unpackAll(
      [...this.#byId.keys()].map((key) => this.#idOf(key)!),
      [...this.#byId.values()],
    )
  }
}

/** The memory that an id takes from the budget of the heap when it has just been initialized. */
export function idleBytesOf(transactionalId: string): number {
  const id = keepText(transactionalId)
  return sizeOf(id, '') - outsideTextBytes(id)
}

function sizeOf(id: KeptText, stored: Transaction | Packed): number {
  const isLong = typeof id !== 'string'
  const keyBytes = (isLong ? 2 : 1) * mapEntryBytes + idBytes(id)
  if (typeof stored === 'string') return keyBytes + packedBytes
  let bytes = keyBytes + inProgressBytes + (isLong ? stringBytes(stored.transactionalId) : 0)
  for (const { size } of stored.partitions.values()) bytes += topicBytes + size * partitionBytes
  return bytes
}

function pack(transaction: Transaction): Transaction | Packed {
  if (isInProgress(transaction)) return transaction
  const { producer, previous } = transaction
  scratch.writeDoubleLE(producer.producerId, 0)
  scratch.writeDoubleLE(previous?.producerId ?? Number.NaN, 8)
  // Six bytes hold every time up to the year 6400.
  scratch.writeIntLE(clampTime(transaction.startMs), 16, 6)
  scratch.writeIntLE(clampTime(transaction.updatedMs), 22, 6)
  scratch.writeInt32LE(transaction.timeoutMs, 28)
  scratch.writeInt16LE(producer.producerEpoch, 32)
  scratch.writeInt16LE(previous?.producerEpoch ?? 0, 34)
  scratch.writeInt16LE(transactionStates.indexOf(transaction.state), 36)
  scratch.writeInt16LE(transaction.version, 38)
  return scratch.toString('latin1')
}

function clampTime(timeMs: number): number {
  return Math.max(-1, Math.min(timeMs, 2 ** 47 - 1))
}

function unpack(transactionalId: string, stored: Transaction | Packed): Transaction {
  if (typeof stored !== 'string') return stored
  scratch.write(stored, 'latin1')
  const previousId = scratch.readDoubleLE(8)
  return {
    transactionalId,
    state: transactionStates[scratch.readInt16LE(36)]!,
    producer: producerOf({ producerId: scratch.readDoubleLE(0), producerEpoch: scratch.readInt16LE(32) }),
    previous: Number.isNaN(previousId)
      ? undefined
      : producerOf({ producerId: previousId, producerEpoch: scratch.readInt16LE(34) }),
    nextProducerId: undefined,
    timeoutMs: scratch.readInt32LE(28),
    partitions: noPartitions,
    startMs: scratch.readIntLE(16, 6),
    updatedMs: scratch.readIntLE(22, 6),
    version: scratch.readInt16LE(38),
  }
}

function* unpackAll(ids: readonly KeptText[], stored: readonly (Transaction | Packed)[]): Generator<Transaction> {
  for (const [index, id] of ids.entries()) yield unpack(textOf(id), stored[index]!)
}
