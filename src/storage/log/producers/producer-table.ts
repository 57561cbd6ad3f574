import type { Offset, ProducerEpoch, ProducerId } from '../../../foundation/base/index.ts'
import { PagedRows, type ReadonlyRows } from './paged-rows.ts'

/** The number of a row that does not exist. */
export const none = -1

/** Batches remembered of each producer: a client has at most five requests in flight (KIP-98). */
const maxBatches = 5
const maxEarlierBatches = maxBatches - 1

// A batch. A producer's row begins with its last one.
const lastOffsetAt = 0
const timestampAt = 8
const lastSequenceAt = 16
const offsetDeltaAt = 20
const batchBytes = 24

// The rest of a producer's row.
const idAt = 24
const lastTimestampAt = 32
/** The epoch in the upper half, and the number of batches in that epoch in the lower. See `nextBatchCount`. */
const epochAt = 40
const coordinatorEpochAt = 44
/** Its row of earlier batches, or `none`. */
const earlierAt = 48
/** The neighbours in the order of arrival. */
const newerAt = 52
const olderAt = 56
const arrivalAt = 60
/** The next row in the same hash bucket. */
const nextInBucketAt = 64
/** The first row of the bucket that has this row's number. It stays when a producer moves to another row. */
const bucketAt = 68
export const producerBytes = 72

// A row of earlier batches: a ring of four, and the row of their producer.
const ownerAt = maxEarlierBatches * batchBytes
const earlierBytes = ownerAt + 4

/** The objects of a table that has producers. */
const tableBytes = 800

export interface RememberedBatch {
  readonly lastSequence: number
  readonly lastOffset: Offset
  readonly offsetDelta: number
  readonly timestamp: number
}

/** Reads the producers of a table. A row number is valid until the next removal. */
export class ProducerRows {
  protected readonly rows: ReadonlyRows
  protected readonly earlier: ReadonlyRows
  protected oldestRow: number

  constructor(rows: ReadonlyRows, earlier: ReadonlyRows, oldestRow: number) {
    this.rows = rows
    this.earlier = earlier
    this.oldestRow = oldestRow
  }

  /** The producer whose last batch arrived first; `none` in an empty table. */
  get oldest(): number {
    return this.oldestRow
  }

  /** The producer whose last batch arrived next, or `none`. */
  newer(row: number): number {
    return this.rows.int(row, newerAt)
  }

  id(row: number): ProducerId {
    return this.rows.float(row, idAt) as ProducerId
  }

  epoch(row: number): ProducerEpoch {
    return (this.rows.int(row, epochAt) >> 16) as ProducerEpoch
  }

  /** Epoch of the transaction coordinator that wrote the last marker; -1 without one. */
  coordinatorEpoch(row: number): number {
    return this.rows.int(row, coordinatorEpochAt)
  }

  /** The timestamp of the last batch or marker. */
  lastTimestamp(row: number): number {
    return this.rows.float(row, lastTimestampAt)
  }

  /** -1 if the producer's epoch has no batch. */
  lastSequence(row: number): number {
    return this.rows.int(row, lastSequenceAt)
  }

  /** Oldest first, at most five. */
  batches(row: number): RememberedBatch[] {
    const count = this.batchCount(row)
    const batches: RememberedBatch[] = []
    for (let index = Math.max(0, count - maxBatches); index < count - 1; index++)
      batches.push(batchAt(this.earlier, this.rows.int(row, earlierAt), ringPositionOf(index)))
    if (count > 0) batches.push(batchAt(this.rows, row, 0))
    return batches
  }

  protected batchCount(row: number): number {
    return this.rows.int(row, epochAt) & 0xffff
  }
}

/**
 * The producers of one log, by id and in the order of arrival. A producer takes 72 bytes, and 100 more from its second
 * batch on. Objects in a `Map` took 390 to 800.
 *
 * Rows have no gaps: the last one moves into the place of a removed one. Ids are found by linear hashing (Litwin, 1980)
 * with as many buckets as rows. Each new row splits one bucket and each removal merges two, so the table is never rehashed.
 */
export class ProducerTable extends ProducerRows {
  declare protected readonly rows: PagedRows
  declare protected readonly earlier: PagedRows
  #newestRow = none
  #earlierBatchCount = 0
  /** The last call of `find`. Adding and removing reset it. */
  #foundId = Number.NaN
  #foundRow = none

  constructor() {
    super(new PagedRows(producerBytes), new PagedRows(earlierBytes), none)
  }

  /** The producer whose last batch arrived last; `none` in an empty table. */
  get newest(): number {
    return this.#newestRow
  }

  get count(): number {
    return this.rows.count
  }

  /** The number of remembered batches that are not the last of their producer. */
  get earlierBatchCount(): number {
    return this.#earlierBatchCount
  }

  get sizeBytes(): number {
    return tableBytes + this.rows.count * producerBytes + this.earlier.count * earlierBytes
  }

  /** The time that was last given to `touch`. */
  arrival(row: number): number {
    return this.rows.int(row, arrivalAt)
  }

  /** `none` for an unknown id. */
  find(id: number): number {
    const { rows } = this
    // An append looks for its producer twice, and a log often gets several batches from one.
    if (id === this.#foundId) return this.#foundRow
    if (rows.count === 0) return none
    let row = rows.int(this.#bucketOf(id), bucketAt)
    while (row !== none && rows.float(row, idAt) !== id) row = rows.int(row, nextInBucketAt)
    this.#foundId = id
    this.#foundRow = row
    return row
  }

  /** Adds an unknown producer as the newest, without batches. */
  add(id: number, epoch: ProducerEpoch): number {
    const { rows } = this
    const row = rows.push()
    this.#foundId = Number.NaN
    rows.setLink(row, bucketAt, none)
    if (row > 0) this.#spread(this.#takeBucket(parentOf(row)))
    rows.setFloat(row, idAt, id)
    this.#beginEpoch(row, epoch)
    rows.setInt(row, coordinatorEpochAt, -1)
    rows.setInt(row, earlierAt, none)
    this.#putInBucket(row)
    this.#link(this.#newestRow, row)
    this.#link(row, none)
    return row
  }

  /** Makes the producer the newest. `arrival` is an int32 that never falls. */
  touch(row: number, arrival: number): void {
    const { rows } = this
    const newest = this.#newestRow
    if (row === newest) {
      rows.setLink(row, arrivalAt, arrival)
      return
    }
    const page = rows.writablePage(row)
    const at = rows.positionOf(row)
    this.#link(page.getInt32(at + olderAt, true), page.getInt32(at + newerAt, true))
    page.setInt32(at + olderAt, newest, true)
    page.setInt32(at + newerAt, none, true)
    page.setInt32(at + arrivalAt, arrival, true)
    rows.setInt(newest, newerAt, row)
    this.#newestRow = row
  }

  /** A new epoch forgets the batches. */
  setEpoch(row: number, epoch: ProducerEpoch): void {
    if (epoch === this.epoch(row)) return
    this.#removeEarlier(row)
    this.#beginEpoch(row, epoch)
  }

  #beginEpoch(row: number, epoch: ProducerEpoch): void {
    this.rows.setInt(row, epochAt, epoch << 16)
    this.rows.setInt(row, lastSequenceAt, -1)
  }

  setCoordinatorEpoch(row: number, coordinatorEpoch: number): void {
    this.rows.setInt(row, coordinatorEpochAt, coordinatorEpoch)
  }

  setLastTimestamp(row: number, timestamp: number): void {
    this.rows.setFloat(row, lastTimestampAt, timestamp)
  }

  /** Remembers a batch, in place of the sixth last. Every append calls this, so it looks up each page once. */
  addBatch(row: number, lastSequence: number, lastOffset: Offset, offsetDelta: number, timestamp: number): void {
    const page = this.rows.writablePage(row)
    const at = this.rows.positionOf(row)
    const epochAndCount = page.getInt32(at + epochAt, true)
    const count = epochAndCount & 0xffff
    if (count > 0) this.#moveToEarlier(row, page, at, count - 1)
    page.setInt32(at + epochAt, epochAndCount - count + nextBatchCount(count), true)
    page.setFloat64(at + lastOffsetAt, lastOffset, true)
    page.setFloat64(at + timestampAt, timestamp, true)
    page.setFloat64(at + lastTimestampAt, timestamp, true)
    page.setInt32(at + lastSequenceAt, lastSequence, true)
    page.setInt32(at + offsetDeltaAt, offsetDelta, true)
  }

  remove(row: number): void {
    const { rows } = this
    const last = rows.count - 1
    this.#foundId = Number.NaN
    this.#removeEarlier(row)
    this.#takeFromBucket(row)
    this.#link(rows.int(row, olderAt), this.newer(row))
    if (row !== last) {
      this.#takeFromBucket(last)
      rows.copy(last, row, nextInBucketAt)
      this.#putInBucket(row)
      this.#link(rows.int(row, olderAt), row)
      this.#link(row, this.newer(row))
      const earlier = rows.int(row, earlierAt)
      if (earlier !== none) this.earlier.setLink(earlier, ownerAt, row)
    }
    const merged = this.#takeBucket(last)
    rows.pop()
    this.#spread(merged)
  }

  /** The producers as they are now. It copies no rows, and later changes don't affect the result. */
  freeze(): ProducerRows {
    return new ProducerRows(this.rows.freeze(), this.earlier.freeze(), this.oldestRow)
  }

  /** The row begins at `at` in `page`. `index` is the number of its batch within its epoch. */
  #moveToEarlier(row: number, page: DataView, at: number, index: number): void {
    const { earlier } = this
    if (index === 0) {
      const added = earlier.push()
      earlier.setLink(added, ownerAt, row)
      page.setInt32(at + earlierAt, added, true)
    }
    if (index < maxEarlierBatches) this.#earlierBatchCount++
    const ring = page.getInt32(at + earlierAt, true)
    const target = earlier.writablePage(ring)
    const to = earlier.positionOf(ring) + ringPositionOf(index)
    target.setFloat64(to + lastOffsetAt, page.getFloat64(at + lastOffsetAt, true), true)
    target.setFloat64(to + timestampAt, page.getFloat64(at + timestampAt, true), true)
    target.setInt32(to + lastSequenceAt, page.getInt32(at + lastSequenceAt, true), true)
    target.setInt32(to + offsetDeltaAt, page.getInt32(at + offsetDeltaAt, true), true)
  }

  #removeEarlier(row: number): void {
    const { rows, earlier } = this
    const ring = rows.int(row, earlierAt)
    if (ring === none) return
    this.#earlierBatchCount -= Math.min(this.batchCount(row), maxBatches) - 1
    const last = earlier.count - 1
    earlier.copy(last, ring, earlierBytes)
    rows.setInt(earlier.int(ring, ownerAt), earlierAt, ring)
    rows.setInt(row, earlierAt, none)
    earlier.pop()
  }

  /** Makes two rows neighbours in the order of arrival. `none` stands for an end of that list. */
  #link(older: number, newer: number): void {
    if (older === none) this.oldestRow = newer
    else this.rows.setInt(older, newerAt, newer)
    if (newer === none) this.#newestRow = older
    else this.rows.setLink(newer, olderAt, older)
  }

  #bucketOf(id: number): number {
    const { count } = this.rows
    const bucket = hashOf(id) & (0x7fff_ffff >>> (Math.clz32(count) - 1))
    return bucket < count ? bucket : parentOf(bucket)
  }

  #putInBucket(row: number): void {
    const { rows } = this
    const bucket = this.#bucketOf(this.id(row))
    rows.setLink(row, nextInBucketAt, rows.int(bucket, bucketAt))
    rows.setLink(bucket, bucketAt, row)
  }

  #takeFromBucket(row: number): void {
    const { rows } = this
    let before = this.#bucketOf(this.id(row))
    let field = bucketAt
    for (; rows.int(before, field) !== row; field = nextInBucketAt) before = rows.int(before, field)
    rows.setLink(before, field, rows.int(row, nextInBucketAt))
  }

  /** Empties a bucket, and returns its first row. */
  #takeBucket(bucket: number): number {
    const first = this.rows.int(bucket, bucketAt)
    this.rows.setLink(bucket, bucketAt, none)
    return first
  }

  /** Puts the rows of a former bucket into their current buckets. */
  #spread(first: number): void {
    for (let row = first; row !== none;) {
      const next = this.rows.int(row, nextInBucketAt)
      this.#putInBucket(row)
      row = next
    }
  }
}

/** The count goes back from 9 to 5, which keeps it small and the positions in the ring unchanged. */
function nextBatchCount(count: number): number {
  return count + 1 === maxBatches + maxEarlierBatches ? maxBatches : count + 1
}

function ringPositionOf(index: number): number {
  return (index % maxEarlierBatches) * batchBytes
}

function batchAt(rows: ReadonlyRows, row: number, at: number): RememberedBatch {
  return {
    lastSequence: rows.int(row, at + lastSequenceAt),
    lastOffset: rows.float(row, at + lastOffsetAt),
    offsetDelta: rows.int(row, at + offsetDeltaAt),
    timestamp: rows.float(row, at + timestampAt),
  }
}

/** The bucket from which `bucket`, 1 or more, was split: its number without the highest bit. */
function parentOf(bucket: number): number {
  return bucket ^ (0x8000_0000 >>> Math.clz32(bucket))
}

/** Mixes both halves of an id, with the finalizer of MurmurHash3. */
function hashOf(id: number): number {
  let hash = (id | 0) ^ Math.imul((id / 0x1_0000_0000) | 0, 0x9e37_79b1)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35)
  return hash ^ (hash >>> 16)
}
