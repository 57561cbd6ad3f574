import type { Offset } from '../../foundation/base/index.ts'
import { doubled, IdTable, type RecordId } from './id-table.ts'

/** A record that was taken from the queue. It is valid until the next change of its id. */
export interface DueRecord {
  readonly id: RecordId
  readonly offset: Offset
  readonly sizeBytes: number
  readonly dueMs: number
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
 *   ended        the scheduler has appended its tombstone, and has not read that yet
 */
const reasons = ['taken', 'unsettled', 'unavailable', 'refused', 'invalid', 'ended'] as const
export type AsideReason = (typeof reasons)[number]

/** `job` is a pending job with `JobOptions`, or the state record `job:ID`. `state` is any other record of the queue's own but a hold. */
const roles = ['other', 'job', 'hold', 'state', 'repeated'] as const
export type RecordRole = (typeof roles)[number]

/** A record that was found by its key. */
export interface IndexedRecord extends Pick<DueRecord, 'offset' | 'sizeBytes' | 'dueMs'> {
  /** Undefined while it is in the queue. */
  readonly asideFor: AsideReason | undefined
}

/** The memory of a pending record, on average: the arrays double. */
export const pendingRecordBytes = 90

/**
 * The pending records of one partition: by id, and in a queue by due time and offset. A record is a slot in typed arrays,
 * which the garbage collector need not visit. They begin with different lengths, so that they grow in different turns.
 *
 * A second instance has the partition's state records. Their due time is their expiry.
 */
export class PendingRecords {
  readonly #ids = new IdTable()
  #dueMs = new Float64Array(64)
  #offsets = new Float64Array(72)
  #sizes = new Int32Array(80)
  /** By slot: its index in `#heap`, or -1 less the index of its reason in `reasons`. */
  #positions = new Int32Array(88)
  /** A binary heap of slots. */
  #heap = new Int32Array(96)
  /** By slot: an index in `roles`. */
  #roles = new Uint8Array(104)
  readonly #roleCounts = roles.map(() => 0)
  #queuedCount = 0
  /** By reason: slots, in the order in which they were set aside. */
  readonly #aside = reasons.map(() => new Set<number>())

  get size(): number {
    return this.#ids.size
  }

  /** The due time of the first record in the queue; Infinity if it is empty. */
  get nextDueMs(): number {
    return this.#queuedCount === 0 ? Number.POSITIVE_INFINITY : this.#dueMs[this.#heap[0]!]!
  }

  has(key: Buffer): boolean {
    return this.#ids.find(key) !== undefined
  }

  find(key: Buffer): IndexedRecord | undefined {
    const slot = this.#ids.find(key)
    if (slot === undefined) return undefined
    const position = this.#positions[slot]!
    return {
      offset: this.#offsets[slot]!,
      sizeBytes: this.#sizes[slot]!,
      dueMs: this.#dueMs[slot]!,
      asideFor: position < 0 ? reasons[-1 - position] : undefined,
    }
  }

  /** Undefined unless the id is pending with a valid time. */
  dueMsOf(key: Buffer): number | undefined {
    const slot = this.#ids.find(key)
    return slot === undefined || this.#asideFor('invalid').has(slot) ? undefined : this.#dueMs[slot]
  }

  /** Adds or replaces a record. Without a due time it is set aside as invalid. */
  set(key: Buffer, offset: Offset, dueMs: number | undefined, sizeBytes: number, role: RecordRole = 'other'): void {
    const { size } = this
    const slot = this.#ids.findOrAdd(key)
    if (this.size > size) this.#makeRoom(slot)
    else this.#forget(slot)
    this.#roles[slot] = roles.indexOf(role)
    this.#roleCounts[this.#roles[slot]]!++
    this.#dueMs[slot] = dueMs ?? 0
    this.#offsets[slot] = offset
    this.#sizes[slot] = sizeBytes
    if (dueMs === undefined) this.#putAside(slot, 'invalid')
    else this.#enqueue(slot)
  }

  delete(key: Buffer): void {
    if (this.size === 0) return
    const slot = this.#ids.find(key)
    if (slot !== undefined) this.remove({ slot })
  }

  remove({ slot }: Pick<DueRecord, 'slot'>): void {
    this.#forget(slot)
    this.#ids.remove(slot)
  }

  /** Takes the first record of the queue if it is due. */
  takeDue(nowMs: number): DueRecord | undefined {
    if (this.nextDueMs > nowMs) return undefined
    const slot = this.#heap[0]!
    this.#detach(slot)
    this.#putAside(slot, 'taken')
    return {
      id: this.#ids.idAt(slot),
      offset: this.#offsets[slot]!,
      sizeBytes: this.#sizes[slot]!,
      dueMs: this.#dueMs[slot]!,
      slot,
    }
  }

  /** The records that were set aside, and then those that are due next. An invalid one has no due time. */
  first(maxCount: number): { readonly offset: Offset; readonly dueMs: number | undefined }[] {
    const slots: number[] = []
    for (const aside of this.#aside) {
      if (aside === this.#asideFor('ended')) continue
      for (const slot of aside) {
        if (slots.length === maxCount) break
        slots.push(slot)
      }
    }
    // The next record is always a child of one that was taken.
    for (const frontier = this.#queuedCount > 0 ? [0] : []; slots.length < maxCount && frontier.length > 0;) {
      const position = frontier.reduce((best, each) =>
        this.#isBefore(this.#heap[each]!, this.#heap[best]!) ? each : best,
      )
      const children = [2 * position + 1, 2 * position + 2].filter((child) => child < this.#queuedCount)
      frontier.splice(frontier.indexOf(position), 1, ...children)
      slots.push(this.#heap[position]!)
    }
    const invalid = this.#asideFor('invalid')
    return slots.map((slot) => ({
      offset: this.#offsets[slot]!,
      dueMs: invalid.has(slot) ? undefined : this.#dueMs[slot],
    }))
  }

  /**
   * The lowest offsets below `endOffset` of records that don't repeat: those that are due at `nowMs`, or the others. An invalid
   * record is never due. Neighbours in the log share batches, which are then read only once.
   */
  offsetsOf(isDue: boolean, nowMs: number, endOffset: Offset, maxCount: number): Offset[] {
    if (endOffset <= 0) return []
    const offsets = new Float64Array(this.size)
    let count = 0
    const repeated = roles.indexOf('repeated')
    const addFrom = (slots: Iterable<number>, isValid = true) => {
      for (const slot of slots) {
        const isMeant = (isValid && this.#dueMs[slot]! <= nowMs) === isDue && this.#roles[slot] !== repeated
        if (isMeant && this.#offsets[slot]! < endOffset) offsets[count++] = this.#offsets[slot]!
      }
    }
    for (const reason of reasons) if (reason !== 'ended') addFrom(this.#asideFor(reason), reason !== 'invalid')
    if (!isDue || this.nextDueMs <= nowMs) addFrom(this.#heap.subarray(0, this.#queuedCount))
    return Array.from(offsets.subarray(0, count).sort().subarray(0, maxCount))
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

  countOfRole(role: RecordRole): number {
    return this.#roleCounts[roles.indexOf(role)]!
  }

  /** The due time of the record that was set aside first; Infinity if there is none. */
  firstDueMsOf(reason: AsideReason): number {
    const [slot] = this.#asideFor(reason)
    return slot === undefined ? Number.POSITIVE_INFINITY : this.#dueMs[slot]!
  }

  #asideFor(reason: AsideReason): Set<number> {
    return this.#aside[reasons.indexOf(reason)]!
  }

  #makeRoom(slot: number): void {
    if (slot === this.#dueMs.length) this.#dueMs = doubled(this.#dueMs)
    if (slot === this.#offsets.length) this.#offsets = doubled(this.#offsets)
    if (slot === this.#sizes.length) this.#sizes = doubled(this.#sizes)
    if (slot === this.#positions.length) this.#positions = doubled(this.#positions)
    if (slot === this.#heap.length) this.#heap = doubled(this.#heap)
    if (slot === this.#roles.length) this.#roles = doubled(this.#roles)
  }

  /** Call before a record is replaced or removed. */
  #forget(slot: number): void {
    this.#detach(slot)
    this.#roleCounts[this.#roles[slot]!]!--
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
      this.#put(heap[(position - 1) >> 1]!, position)
      position = (position - 1) >> 1
    }
    for (let child = 2 * position + 1; child < this.#queuedCount; child = 2 * position + 1) {
      if (child + 1 < this.#queuedCount && this.#isBefore(heap[child + 1]!, heap[child]!)) child++
      if (!this.#isBefore(heap[child]!, slot)) break
      this.#put(heap[child]!, position)
      position = child
    }
    this.#put(slot, position)
  }

  #put(slot: number, position: number): void {
    this.#heap[position] = slot
    this.#positions[slot] = position
  }

  #isBefore(left: number, right: number): boolean {
    const difference = this.#dueMs[left]! - this.#dueMs[right]!
    return difference < 0 || (difference === 0 && this.#offsets[left]! < this.#offsets[right]!)
  }
}
