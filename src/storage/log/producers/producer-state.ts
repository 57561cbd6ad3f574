/**
 * What a log knows of its producers: the epoch, the last five batches and the open transaction of each.
 *
 * A producer that gets no response cannot know whether its batch was stored, so it sends the batch again. To store it only
 * once, an idempotent producer numbers its records (KIP-98). Say that the log has its sequences 0 to 9 and 10 to 19:
 *
 *   The next batch has   Verdict
 *   20 to 29             it is appended
 *   10 to 19             a duplicate: the response names the offsets that the batch already has
 *   30 to 39             refused, because it would overtake a batch that is missing
 *   an older epoch       refused, because a newer instance of the producer has fenced this one
 *
 * Five batches are kept, because a client may have five in flight. A producer that the log does not know may begin with any
 * sequence, since its state may have expired. `replication/leader/first-batches.ts` keeps such a producer's batches in order.
 *
 * The state follows from the batches in the log, apart from the producers that `ProducerMemory` has forgotten. So it needs no
 * replication of its own: a follower builds it as it appends, and a start replays the log from the last snapshot. Kafka's
 * snapshots hold only each producer's last batch. Ours hold all five, or a crash right after a roll would make the log refuse
 * the retries of batches that it has.
 */
import { assert, type Offset, type ProducerEpoch, type ProducerId } from '../../../foundation/base/index.ts'
import { type BatchView, readMarker } from '../../../foundation/protocol/index.ts'
import type { FileContent } from '../segments/handle-pool.ts'
import type { AbortedTransaction, ActiveProducer, AppendOptions, AppendRefusal } from '../types.ts'
import { earliestArrival, type HeldProducers, type ProducerMemory } from './producer-memory.ts'
import { type ProducerEntry, snapshotPieces } from './producer-snapshot.ts'
import { none, type ProducerRows, ProducerTable } from './producer-table.ts'
import { type EndedTransaction, OpenTransactions } from './transactions.ts'

const noEpoch = -1 as ProducerEpoch
const maxEpoch = 2 ** 15 - 1
/** Always empty. A node may have a hundred thousand logs without a producer. */
const unused = new ProducerTable()

/** A producer's remembered batches below the high watermark. */
export interface CommittedBatches {
  readonly producerEpoch: ProducerEpoch
  /** Last offset of each; none when only the epoch is known; undefined when so much came after them that they aren't remembered. */
  readonly lastOffsets: readonly Offset[] | undefined
}

/** The producer may append; or it sent this batch before; or why it may not. */
export type ProducerVerdict =
  | { readonly kind: 'append' }
  | { readonly kind: 'duplicate'; readonly baseOffset: Offset; readonly lastOffset: Offset; readonly timestamp: number }
  | { readonly kind: AppendRefusal; readonly message: string }

const mayAppend: ProducerVerdict = { kind: 'append' }

export class ProducerState implements HeldProducers {
  readonly number: number
  keptCount: number
  replayedMs = Number.NEGATIVE_INFINITY
  replayedArrival = earliestArrival
  readonly #memory: ProducerMemory
  readonly #openedArrival: number
  #table = unused
  #transactions = new OpenTransactions()
  /** The size and count that `#memory` knows. */
  #reportedBytes = 0
  #reportedCount = 0
  /** The row that `expireSome` examined last. It goes down, so that no row can move past it. */
  #examinedRow = 0
  /** The newest producer has appended again since its arrival was stored. */
  #isArrivalOutdated = false

  /** For `keptCount`, see `HeldProducers`. */
  constructor(memory: ProducerMemory, keptCount = 0) {
    this.#memory = memory
    this.number = memory.nextNumber()
    this.keptCount = keptCount
    this.#openedArrival = memory.arrival
  }

  get transactions(): OpenTransactions {
    return this.#transactions
  }

  get count(): number {
    return this.#table.count
  }

  has(producerId: ProducerId): boolean {
    return this.#table.find(producerId) !== none
  }

  hasOpenTransaction(producerId: ProducerId, producerEpoch: number): boolean {
    const row = this.#isInTransaction(producerId) ? this.#table.find(producerId) : none
    return row !== none && this.#table.epoch(row) === producerEpoch
  }

  #isInTransaction(producerId: ProducerId): boolean {
    return this.#transactions.firstOffsetOf(producerId) !== undefined
  }

  // Checking

  /** Decides whether a leader may append a batch that has a producer id. Changes nothing of that producer. */
  check(view: BatchView, options: AppendOptions): ProducerVerdict {
    const row = this.#table.find(view.producerId)
    const verdict = this.#checkRules(view, row, options)
    if (row !== none || verdict.kind !== 'append' || options.client === undefined) return verdict
    const message = this.#memory.refusalOf(this, view, options.client)
    return message === undefined ? verdict : { kind: 'too-many-producers', message }
  }

  #checkRules(view: BatchView, row: number, options: AppendOptions): ProducerVerdict {
    const producerId = view.producerId as ProducerId
    const { producerEpoch } = view
    const epoch = row === none ? noEpoch : this.#table.epoch(row)
    if (epoch !== noEpoch && producerEpoch < epoch) {
      const message = `Epoch ${producerEpoch} of producer ${producerId} is older than its current epoch ${epoch}`
      return { kind: 'invalid-producer-epoch', message }
    }
    if (view.isControl) return this.#checkMarker(view, row, options.transactionVersion)
    if (options.origin !== 'client') return mayAppend
    const { confirmation } = options
    // The state may have expired or gone with retention, so any sequence can be the first.
    const verdict =
      epoch === noEpoch
        ? expectSequence(view, confirmation?.firstSequence ?? view.baseSequence)
        : this.#checkSequence(view, row, epoch)
    if (verdict.kind === 'duplicate') return verdict
    if (view.isTransactional) {
      if (this.hasOpenTransaction(producerId, producerEpoch) || confirmation?.isCurrent() === true) return verdict
      return { kind: 'invalid-txn-state', message: `Producer ${producerId} has no open transaction in this partition` }
    }
    if (verdict.kind !== 'append' || !this.#isInTransaction(producerId)) return verdict
    const message = `Producer ${producerId} has an open transaction, but the batch is not transactional`
    return { kind: 'invalid-txn-state', message }
  }

  #checkMarker(view: BatchView, row: number, transactionVersion = 0): ProducerVerdict {
    const marker = readMarker(view)
    if (marker === undefined || row === none) return mayAppend
    const { producerId, producerEpoch, coordinatorEpoch } = marker
    // In version 2 a marker with the open transaction's own epoch belongs to the transaction before it.
    if (transactionVersion >= 2 && producerEpoch < maxEpoch && this.hasOpenTransaction(producerId, producerEpoch)) {
      const message = `Marker epoch ${producerEpoch} of producer ${producerId} is not above that of its open transaction`
      return { kind: 'invalid-producer-epoch', message }
    }
    const known = this.#table.coordinatorEpoch(row)
    if (coordinatorEpoch >= known) return mayAppend
    const message = `Coordinator epoch ${coordinatorEpoch} for producer ${producerId} is older than ${known}`
    return { kind: 'transaction-coordinator-fenced', message }
  }

  #checkSequence(view: BatchView, row: number, epoch: ProducerEpoch): ProducerVerdict {
    if (view.producerEpoch > epoch) return expectSequence(view, 0)
    const last = this.#table.lastSequence(row)
    // An epoch without batches began with a marker.
    const nextSequence = last < 0 ? 0 : addSequence(last, 1)
    if (view.baseSequence === nextSequence) return mayAppend
    return this.#duplicateOf(view, row) ?? expectSequence(view, nextSequence)
  }

  #duplicateOf({ baseSequence, recordCount }: BatchView, row: number): ProducerVerdict | undefined {
    const sentLast = addSequence(baseSequence, recordCount - 1)
    for (const { lastSequence, lastOffset, offsetDelta, timestamp } of this.#table.batches(row)) {
      if (lastSequence === sentLast && subtractSequence(lastSequence, offsetDelta) === baseSequence)
        return { kind: 'duplicate', baseOffset: lastOffset - offsetDelta, lastOffset, timestamp }
    }
    return undefined
  }

  // Following the log

  /** Notes a batch that was just appended. Returns the transaction that it aborts, if any. */
  append(view: BatchView): AbortedTransaction | undefined {
    const producerId = view.producerId as ProducerId
    if (producerId < 0) return undefined
    this.keptCount = Number.POSITIVE_INFINITY
    let row = this.#table.find(producerId)
    // Most appends repeat the log's last producer, and a look at the clock would be a quarter of their cost here.
    if (row !== none && row === this.#table.newest) this.#isArrivalOutdated = true
    else row = this.#arrive(view)
    const aborted = this.#note(view, row)
    if (this.#report() > 0) this.#memory.makeRoom()
    return aborted
  }

  /** Makes the batch's producer the newest, as of now. Returns its row. */
  #arrive(view: BatchView): number {
    this.#updateArrival()
    return this.#touch(view.producerId as ProducerId, view.producerEpoch as ProducerEpoch, this.#memory.arrival)
  }

  /** The stored arrival may be later than the true one, which only keeps the producer longer. */
  #updateArrival(): void {
    if (!this.#isArrivalOutdated) return
    this.#isArrivalOutdated = false
    if (this.count > 0) this.#table.touch(this.#table.newest, this.#memory.arrival)
  }

  /** As `append`, for a batch that was read from the log. A control batch must be whole. */
  replay(view: BatchView): AbortedTransaction | undefined {
    this.#noteReplayedTime(view.headerTimestamp)
    if (view.producerId < 0) return undefined
    const row = this.#touch(view.producerId as ProducerId, view.producerEpoch as ProducerEpoch, this.replayedArrival)
    const aborted = this.#note(view, row)
    if (this.#report() <= 0) return aborted
    this.#memory.expireReplayed(this)
    this.#memory.boundReplay(this)
    return aborted
  }

  /**
   * Takes the next entry of a snapshot, which may be Kafka's and have only the last batch of each producer. Nothing
   * expires here, because a running node held all entries.
   */
  load(entry: ProducerEntry): void {
    const { producerId, producerEpoch, lastSequence, lastOffset, offsetDelta, currentTxnFirstOffset } = entry
    if (producerEpoch === noEpoch && lastSequence < 0 && lastOffset >= 0) {
      this.#transactions.loadEnded({ producerId, firstOffset: lastOffset - offsetDelta, lastOffset })
      return
    }
    this.#noteReplayedTime(entry.timestamp)
    const row = this.#touch(producerId, producerEpoch, this.replayedArrival)
    this.#table.setEpoch(row, producerEpoch)
    if (lastSequence >= 0) this.#table.addBatch(row, lastSequence, lastOffset, offsetDelta, entry.timestamp)
    else this.#table.setLastTimestamp(row, entry.timestamp)
    this.#table.setCoordinatorEpoch(row, entry.coordinatorEpoch)
    if (currentTxnFirstOffset >= 0) this.#transactions.noteBatch(producerId, currentTxnFirstOffset)
    if (this.#report() > 0) this.#memory.boundReplay(this)
  }

  #noteReplayedTime(timestamp: number): void {
    // Arrivals are whole seconds, so most batches need no look at the clock.
    const arrival = timestamp < this.replayedMs + 1000 ? undefined : this.#memory.arrivalAt(timestamp)
    if (arrival === undefined) return
    this.replayedMs = timestamp
    this.replayedArrival = Math.max(arrival, this.replayedArrival)
  }

  #note(view: BatchView, row: number): AbortedTransaction | undefined {
    this.#table.setEpoch(row, view.producerEpoch as ProducerEpoch)
    if (view.isControl) return this.#noteMarker(view, row)
    if (view.isTransactional) this.#transactions.noteBatch(view.producerId as ProducerId, view.baseOffset)
    this.#table.addBatch(row, view.lastSequence, view.lastOffset, view.lastOffsetDelta, view.headerTimestamp)
    return undefined
  }

  #noteMarker(view: BatchView, row: number): AbortedTransaction | undefined {
    this.#table.setLastTimestamp(row, view.maxTimestamp)
    const marker = readMarker(view)
    if (marker === undefined) return undefined
    this.#table.setCoordinatorEpoch(row, marker.coordinatorEpoch)
    const ended = this.#transactions.noteMarker(marker.producerId, view.lastOffset)
    if (ended === undefined || marker.result === 'commit') return undefined
    return { ...ended, lastStableOffset: this.#transactions.firstOpenOffset ?? ended.lastOffset + 1 }
  }

  /** Finds or adds a producer, and makes it the newest. Returns its row. */
  #touch(producerId: ProducerId, epoch: ProducerEpoch, arrival: number): number {
    if (this.#table === unused) this.#table = new ProducerTable()
    const table = this.#table
    const found = table.find(producerId)
    const row = found === none ? table.add(producerId, epoch) : found
    table.touch(row, arrival)
    return row
  }

  /** Tells `#memory` of a changed size. Returns the bytes by which it has grown. */
  #report(): number {
    const { count } = this.#table
    const bytes = (count === 0 ? 0 : this.#table.sizeBytes) - this.#reportedBytes
    if (bytes === 0) return 0
    this.#memory.onResized(this, bytes, count - this.#reportedCount)
    this.#reportedBytes += bytes
    this.#reportedCount = count
    if (count === 0) this.#table = unused
    return bytes
  }

  // Forgetting

  get oldestArrival(): number {
    return Math.max(this.oldestEstimate, this.#openedArrival)
  }

  get oldestEstimate(): number {
    this.#updateArrival()
    return this.count === 0 ? Number.POSITIVE_INFINITY : this.#table.arrival(this.#table.oldest)
  }

  forgetOldest(arrival: number): boolean {
    this.#updateArrival()
    const table = this.#table
    const isOpen = this.#isInTransaction(table.id(table.oldest))
    if (isOpen) table.touch(table.oldest, arrival)
    else table.remove(table.oldest)
    this.#report()
    return !isOpen
  }

  expireSome(count: number, untilMs: number, untilArrival = Number.POSITIVE_INFINITY): void {
    this.#updateArrival()
    const table = this.#table
    let row = this.#examinedRow
    for (let left = count; left > 0 && table.count > 0; left--) {
      row = (row === 0 ? table.count : Math.min(row, table.count)) - 1
      const isExpired = table.lastTimestamp(row) <= untilMs && table.arrival(row) <= untilArrival
      if (isExpired && !this.#isInTransaction(table.id(row))) table.remove(row)
    }
    this.#examinedRow = row
    this.#report()
  }

  /** Gives the memory of all producers back. The transactions stay, and so does the last stable offset. */
  release(): void {
    this.#table = unused
    this.#report()
  }

  // Reading

  /**
   * The state as it is now, with one entry for each remembered batch. The longest idle producer comes first, and its
   * oldest batch. A producer with only an epoch gets an entry without a batch.
   *
   * Kafka stores only the last batch. A crash right after a roll would then forget the four before it, and their
   * retries would be refused although they are in the log. Kafka can still read this file: it keeps each producer's
   * last entry.
   */
  snapshot(): FileContent {
    const table = this.#table
    const ended = [...this.#transactions.ended]
    const entries = snapshotEntries(table.freeze(), this.#transactions.copyOpen(), ended)
    return snapshotPieces(ended.length + table.count + table.earlierBatchCount, entries)
  }

  /** Undefined for an unknown producer. Batches at or above the high watermark may yet be truncated. */
  committedBatches(producerId: number, highWatermark: Offset): CommittedBatches | undefined {
    const row = this.#table.find(producerId)
    if (row === none) return undefined
    const batches = this.#table.batches(row)
    const lastOffsets = batches.map(({ lastOffset }) => lastOffset).filter((lastOffset) => lastOffset < highWatermark)
    const isForgotten = lastOffsets.length === 0 && batches.length > 0
    return { producerEpoch: this.#table.epoch(row), lastOffsets: isForgotten ? undefined : lastOffsets }
  }

  /** The producers as they are now, the longest idle first. */
  active(): Iterable<ActiveProducer> {
    return activeProducers(this.#table.freeze(), this.#transactions.copyOpen())
  }
}

function* snapshotEntries(
  rows: ProducerRows,
  open: ReadonlyMap<ProducerId, Offset>,
  ended: readonly EndedTransaction[],
): Generator<ProducerEntry> {
  for (const each of ended) yield endedEntry(each)
  for (let row = rows.oldest; row !== none; row = rows.newer(row)) {
    const producerId = rows.id(row)
    const batches = rows.batches(row)
    if (batches.length === 0) batches.push({ lastSequence: -1, lastOffset: -1, offsetDelta: 0, timestamp: -1 })
    for (const batch of batches) {
      yield {
        producerId,
        producerEpoch: rows.epoch(row),
        lastSequence: batch.lastSequence,
        lastOffset: batch.lastOffset,
        offsetDelta: batch.offsetDelta,
        // Expiry counts from the last entry, and a marker may have followed its batch.
        timestamp: batch === batches.at(-1) ? rows.lastTimestamp(row) : batch.timestamp,
        coordinatorEpoch: rows.coordinatorEpoch(row),
        currentTxnFirstOffset: open.get(producerId) ?? -1,
      }
    }
  }
}

function* activeProducers(rows: ProducerRows, open: ReadonlyMap<ProducerId, Offset>): Generator<ActiveProducer> {
  for (let row = rows.oldest; row !== none; row = rows.newer(row)) {
    const producerId = rows.id(row)
    yield {
      producerId,
      producerEpoch: rows.epoch(row),
      lastSequence: rows.lastSequence(row),
      lastTimestampMs: rows.lastTimestamp(row),
      coordinatorEpoch: rows.coordinatorEpoch(row),
      transactionStartOffset: open.get(producerId) ?? -1,
    }
  }
}

/**
 * Kafka's format has no field for a transaction whose marker is not committed yet. It is stored as an entry without epoch
 * and sequence that spans the transaction. The producer's own entries follow, so Kafka's reader drops it.
 */
function endedEntry({ producerId, firstOffset, lastOffset }: EndedTransaction): ProducerEntry {
  const offsetDelta = Math.min(lastOffset - firstOffset, 2 ** 31 - 1)
  const absent = { lastSequence: -1, timestamp: -1, coordinatorEpoch: -1, currentTxnFirstOffset: -1 }
  return { producerId, producerEpoch: noEpoch, lastOffset, offsetDelta, ...absent }
}

function expectSequence(view: BatchView, expected: number): ProducerVerdict {
  if (view.baseSequence === expected) return mayAppend
  const { producerId, producerEpoch, baseSequence } = view
  return {
    kind: 'out-of-order-sequence',
    message: `Producer ${producerId} (epoch ${producerEpoch}) sent sequence ${baseSequence}; expected ${expected}`,
  }
}

/** Sequences count from 0 to 2147483647 and go on with 0. `sequence` and `count` are in that range. */
function addSequence(sequence: number, count: number): number {
  assert(sequence >= 0 && count >= 0, 'sequences are not negative')
  return (sequence + count) & 0x7fff_ffff
}

function subtractSequence(sequence: number, count: number): number {
  return (sequence - count + 2 ** 31) % 2 ** 31
}
