import { hash } from 'node:crypto'
import type { Brand, Offset } from '../base/index.ts'

/** A record's key as a short string. */
export type RecordId = Brand<string, 'RecordId'>

const maxPlainIdBytes = 64

/** A long key is replaced by its digest, which has 88 characters and so equals no short key. */
export function idOf(key: Buffer): RecordId {
  return (key.length <= maxPlainIdBytes ? key.toString('latin1') : hash('sha512', key, 'base64')) as RecordId
}

/** A record that was taken from the queue. It is valid until the next change of its id. */
export interface DueRecord {
  readonly id: RecordId
  readonly offset: Offset
  readonly slot: number
}

/**
 * Why a record is not in the queue:
 *
 *   taken        it is being delivered
 *   unsettled    the log has a later record of its id, which is not committed or aborted yet
 *   unavailable  its partition of the target takes no writes
 *   refused      the target would refuse it
 *   invalid      it has no valid due time
 */
const reasons = ['taken', 'unsettled', 'unavailable', 'refused', 'invalid'] as const
export type AsideReason = (typeof reasons)[number]

/** A `Map` rehashes all its entries at once when it grows, which takes too long with a million. */
const shardCount = 64
const initialCapacity = 64

/**
 * The pending records of one partition: by id, and in a queue by due time and offset. A record is a slot in typed arrays,
 * so the garbage collector sees only its id.
 */
export class PendingRecords {
  readonly #slotsById: (Map<RecordId, number> | undefined)[] = new Array(shardCount)
  readonly #ids: (RecordId | undefined)[] = []
  readonly #freeSlots: number[] = []
  #dueMs = new Float64Array(initialCapacity)
  #offsets = new Float64Array(initialCapacity)
  #sizes = new Int32Array(initialCapacity)
  /** By slot: its index in `#heap`, or -1 less the index of its reason in `reasons`. */
  #positions = new Int32Array(initialCapacity)
  /** A binary heap of slots. */
  #heap = new Int32Array(initialCapacity)
  #queuedCount = 0
  /** By reason: slots, in the order in which they were set aside. */
  readonly #aside = reasons.map(() => new Set<number>())

  get size(): number {
    return this.#ids.length - this.#freeSlots.length
  }

  /** The due time of the first record in the queue; Infinity if it is empty. */
  get nextDueMs(): number {
    return this.#queuedCount === 0 ? Number.POSITIVE_INFINITY : this.#dueMs[this.#heap[0]!]!
  }

  has(id: RecordId): boolean {
    return this.#shardOf(id).has(id)
  }

  /** Adds or replaces a record. Without a due time it is set aside as invalid. */
  set(id: RecordId, offset: Offset, dueMs: number | undefined, sizeBytes: number): void {
    const shard = this.#shardOf(id)
    let slot = shard.get(id)
    if (slot === undefined) {
      slot = this.#allocate()
      this.#ids[slot] = id
      shard.set(id, slot)
    } else this.#detach(slot)
    this.#dueMs[slot] = dueMs ?? 0
    this.#offsets[slot] = offset
    this.#sizes[slot] = sizeBytes
    if (dueMs === undefined) this.#putAside(slot, 'invalid')
    else this.#enqueue(slot)
  }

  delete(id: RecordId): void {
    const shard = this.#shardOf(id)
    const slot = shard.get(id)
    if (slot === undefined) return
    shard.delete(id)
    this.#detach(slot)
    this.#ids[slot] = undefined
    this.#freeSlots.push(slot)
  }

  /** Takes the first due records, in order. The first is taken whatever its size. */
  takeDue(nowMs: number, maxCount: number, maxBytes: number): DueRecord[] {
    const taken: DueRecord[] = []
    for (let sizeBytes = 0; this.nextDueMs <= nowMs && taken.length < maxCount && sizeBytes < maxBytes; ) {
      const slot = this.#heap[0]!
      this.#detach(slot)
      this.#putAside(slot, 'taken')
      sizeBytes += this.#sizes[slot]!
      taken.push({ id: this.#ids[slot]!, offset: this.#offsets[slot]!, slot })
    }
    return taken
  }

  setAside({ slot }: DueRecord, reason: AsideReason): void {
    this.#detach(slot)
    this.#putAside(slot, reason)
  }

  /** Puts at most `maxCount` records back into the queue. */
  requeue(reason: AsideReason, maxCount: number): void {
    let count = 0
    for (const slot of this.#asideFor(reason)) {
      if (count++ === maxCount) return
      this.#detach(slot)
      this.#enqueue(slot)
    }
  }

  countOf(reason: AsideReason): number {
    return this.#asideFor(reason).size
  }

  /** The due time of the record that was set aside first; Infinity if there is none. */
  firstDueMsOf(reason: AsideReason): number {
    const [slot] = this.#asideFor(reason)
    return slot === undefined ? Number.POSITIVE_INFINITY : this.#dueMs[slot]!
  }

  #shardOf(id: RecordId): Map<RecordId, number> {
    let sum = 0
    for (let i = 0; i < id.length; i++) sum = (sum * 31 + id.charCodeAt(i)) % shardCount
    this.#slotsById[sum] ??= new Map()
    return this.#slotsById[sum]!
  }

  #asideFor(reason: AsideReason): Set<number> {
    return this.#aside[reasons.indexOf(reason)]!
  }

  #allocate(): number {
    const slot = this.#freeSlots.pop() ?? this.#ids.length
    if (slot === this.#dueMs.length) {
      this.#dueMs = copied(this.#dueMs, new Float64Array(2 * slot))
      this.#offsets = copied(this.#offsets, new Float64Array(2 * slot))
      this.#sizes = copied(this.#sizes, new Int32Array(2 * slot))
      this.#positions = copied(this.#positions, new Int32Array(2 * slot))
      this.#heap = copied(this.#heap, new Int32Array(2 * slot))
    }
    return slot
  }

  #putAside(slot: number, reason: AsideReason): void {
    this.#positions[slot] = -1 - reasons.indexOf(reason)
    this.#asideFor(reason).add(slot)
  }

  #enqueue(slot: number): void {
    this.#sift(slot, this.#queuedCount++)
  }

  /** Takes a slot out of the queue or out of its set. */
  #detach(slot: number): void {
    const position = this.#positions[slot]!
    if (position < 0) {
      this.#aside[-1 - position]!.delete(slot)
      return
    }
    const last = this.#heap[--this.#queuedCount]!
    if (last !== slot) this.#sift(last, position)
  }

  /** Moves `slot` up or down from the free position `from` to its place. */
  #sift(slot: number, from: number): void {
    const heap = this.#heap
    let position = from
    while (position > 0 && this.#isBefore(slot, heap[(position - 1) >> 1]!)) {
      this.#place(heap[(position - 1) >> 1]!, position)
      position = (position - 1) >> 1
    }
    for (let child = 2 * position + 1; child < this.#queuedCount; child = 2 * position + 1) {
      if (child + 1 < this.#queuedCount && this.#isBefore(heap[child + 1]!, heap[child]!)) child++
      if (!this.#isBefore(heap[child]!, slot)) break
      this.#place(heap[child]!, position)
      position = child
    }
    this.#place(slot, position)
  }

  #place(slot: number, position: number): void {
    this.#heap[position] = slot
    this.#positions[slot] = position
  }

  #isBefore(left: number, right: number): boolean {
    const difference = this.#dueMs[left]! - this.#dueMs[right]!
    return difference < 0 || (difference === 0 && this.#offsets[left]! < this.#offsets[right]!)
  }
}

function copied<Numbers extends Float64Array | Int32Array>(source: Numbers, target: Numbers): Numbers {
  target.set(source)
  return target
}
