/**
 * Compares a copy with a partition of the cluster, record by record. Nothing less shows that the cluster has the copy's records:
 * after a rescue, a restore or an unclean election, other records can have the same offsets, and even the same leader epochs.
 */
import { hash } from 'node:crypto'
import type { Cluster } from '../../client/engine/index.ts'
import { type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { refillSourceOf } from '../../foundation/config/index.ts'
import {
  BatchView,
  type KafkaRecord,
  maxConsumedBatchBytes,
  openRecordBytes,
  readMarker,
  readRecords,
} from '../../foundation/protocol/index.ts'
import {
  type DescribedTopic,
  hasSameContent,
  mirrorSettingsOf,
  noBytes,
  policiesOf,
  RecordSeeker,
  recordsAt,
  TargetLog,
  wholeBatchesOf,
} from '../copy/index.ts'
import type { OutsiderCheck } from '../writers/index.ts'
import { BestReplica, type Loss } from './best-replica.ts'
import type { FoundLog } from './found-logs.ts'

/**
 * 'present': the cluster has its records. 'damaged': it has the readable ones, and may lack some that are damaged. An expert
 * can still save those. 'expired': it has deleted the oldest of them. 'missing': it lacks some.
 */
export type Presence = 'present' | 'damaged' | 'expired' | 'missing'

/** The offsets that a partition of the cluster has. The end is exclusive. */
interface Bounds {
  readonly startOffset: Offset
  readonly endOffset: Offset
}

const fetchBytes = 1024 * 1024
/** Bounds the memory of a comparison. A copy with more unmatched keys counts as missing. */
const maxAbsentKeys = 1_000_000

/** Looks for the records of one directory in its topic, and in the refills of that topic. */
export async function presenceOf(
  target: Cluster,
  log: FoundLog,
  described: readonly DescribedTopic[],
  hasOutsiders: OutsiderCheck,
): Promise<Presence> {
  if (log.kind !== 'records' && log.kind !== 'log') return 'missing'
  if (log.kind === 'records' && log.sizeBytes === 0) return 'present'
  const copy = await BestReplica.of([log])
  const holders = described.filter(
    (topic) =>
      (topic.topicId === log.topicId || refillSourceOf(topic.own)?.topicId === log.topicId) &&
      log.partition < topic.partitionCount &&
      (mirrorSettingsOf(topic)?.state ?? 'promoted') === 'promoted',
  )
  const found: Presence[] = []
  for (const topic of holders) {
    // Another team could make a copy, have the last log discarded, and delete the copy.
    if (await hasOutsiders(topic.name, log.topic)) continue
    const topicPartition = { topic: topic.name, partition: log.partition }
    const bounds = await target.retrying(async () => {
      const position = (await new TargetLog(target, () => undefined).locate([topicPartition])).get(
        partitionName(topicPartition),
      )!
      if (position instanceof Error) throw position
      return position
    })
    if (bounds.endOffset >= copy.endOffset) found.push(await compareRecords(target, topic, bounds, copy))
  }
  return (['present', 'damaged', 'expired'] as const).find((presence) => found.includes(presence)) ?? 'missing'
}

/** Compares the records that `copy` has on disk below the partition's end. */
export async function compareRecords(
  target: Cluster,
  topic: DescribedTopic,
  bounds: Bounds,
  copy: BestReplica,
): Promise<Presence> {
  const firstOffset = Math.max(copy.startOffset, copy.localStartOffset)
  const startOffset = Math.max(firstOffset, bounds.startOffset)
  const absent = policiesOf(topic.effective).isCompacted ? new AbsentKeys() : undefined
  const topicPartition = { topic: topic.name, partition: copy.log.partition }
  const live = new LiveBatches(target, topicPartition, { startOffset, endOffset: bounds.endOffset }, absent)
  let isDamaged = copy.hasUnreadableEnd
  for await (const next of copy.read(startOffset)) {
    if (!('bytes' in next)) {
      // Another copy may have filled these offsets in a refill. The records behind them show that it had the same history.
      const mayBeFilled = topic.topicId !== copy.log.topicId && next.endOffset < copy.endOffset
      isDamaged ||= !mayBeFilled || !(await live.fills(next))
    } else if (next.baseOffset >= bounds.endOffset) break
    else if (!(await live.has(new BatchView(next.bytes)))) return 'missing'
  }
  if (!(await live.supersedesAbsent())) return 'missing'
  if (Math.min(startOffset, copy.endOffset) > firstOffset) return 'expired'
  return isDamaged ? 'damaged' : 'present'
}

/** Reads a partition of the cluster forward. */
class LiveBatches {
  readonly #target: Cluster
  readonly #topicPartition: TopicPartition
  readonly #bounds: Bounds
  /** Undefined unless the topic is compacted. */
  readonly #absent: AbsentKeys | undefined
  #fetched = noBytes
  #nextOffset: Offset

  constructor(target: Cluster, topicPartition: TopicPartition, bounds: Bounds, absent: AbsentKeys | undefined) {
    this.#target = target
    this.#topicPartition = topicPartition
    this.#bounds = bounds
    this.#absent = absent
    this.#nextOffset = bounds.startOffset
  }

  /** False if the partition lacks a record of the batch, unless compaction may explain that. */
  async has(ours: BatchView): Promise<boolean> {
    let theirs = await this.#seek(ours.baseOffset)
    const isAligned = theirs?.baseOffset === ours.baseOffset && theirs.maxTimestamp === ours.maxTimestamp
    if (isAligned && theirs!.recordBytes.equals(ours.recordBytes)) return true
    let others = theirs && new RecordSeeker(theirs)
    for (const record of recordsOf(ours)) {
      if (record.offset < this.#bounds.startOffset) continue
      if (theirs !== undefined && theirs.lastOffset < record.offset) {
        theirs = await this.#seek(record.offset)
        others = theirs && new RecordSeeker(theirs)
      }
      const other = others?.at(record.offset)
      if (other === undefined) {
        if (this.#absent === undefined || !(ours.isControl || this.#absent.add(record))) return false
      } else if (ours.isControl) {
        // A transaction that was committed in the copy and aborted in the cluster is lost to its readers.
        if (!theirs!.isControl || readMarker(theirs!)?.result !== readMarker(ours)?.result) return false
      } else if (other.timestamp !== record.timestamp || !hasSameContent(record, other)) return false
    }
    return true
  }

  /** True if the partition has a record at each of these offsets. */
  async fills({ firstOffset, endOffset }: Loss): Promise<boolean> {
    for (let offset = firstOffset; offset < endOffset;) {
      const batch = await this.#seek(offset)
      if (batch === undefined || batch.baseOffset > offset || batch.recordCount <= batch.lastOffsetDelta) return false
      offset = batch.lastOffset + 1
    }
    return true
  }

  /** Reads on until every absent record has met a newer one with its key. */
  async supersedesAbsent(): Promise<boolean> {
    let batch = await this.#seek(this.#nextOffset)
    while (batch !== undefined && this.#absent?.size) batch = await this.#seek(batch.lastOffset + 1)
    return !this.#absent?.size
  }

  /** The first batch that ends above `offset`. */
  async #seek(offset: Offset): Promise<BatchView | undefined> {
    while (this.#nextOffset < this.#bounds.endOffset) {
      if (this.#fetched.length === 0) {
        const position = { ...this.#topicPartition, fetchOffset: this.#nextOffset }
        const records = await this.#target.retrying(() => recordsAt(this.#target, position, fetchBytes))
        this.#fetched = wholeBatchesOf(records, this.#nextOffset).bytes
        if (this.#fetched.length === 0) break
      }
      const batch = new BatchView(this.#fetched)
      if (batch.lastOffset >= offset) return batch
      this.#absent?.onLiveBatch(batch)
      this.#nextOffset = batch.lastOffset + 1
      this.#fetched = this.#fetched.subarray(batch.sizeBytes)
    }
    return undefined
  }
}

type Version = Pick<KafkaRecord, 'offset' | 'timestamp'>

/** The copy's records at gaps of a compacted partition. Compaction explains a gap only if the key has a newer record. */
class AbsentKeys {
  readonly #versions = new Map<string, Version>()
  /** Newer records that count once their transaction commits, by producer id. */
  readonly #undecided = new Map<number, Map<string, Version>>()

  get size(): number {
    return this.#versions.size
  }

  /** Returns false if the record cannot be superseded. */
  add({ key, offset, timestamp }: KafkaRecord): boolean {
    if (key === null || this.size >= maxAbsentKeys) return false
    this.#versions.set(digestOf(key), { offset, timestamp })
    return true
  }

  onLiveBatch(batch: BatchView): void {
    const { producerId, isControl, isTransactional } = batch
    if (this.size === 0) return void this.#undecided.clear()
    const newer = this.#undecided.get(producerId) ?? new Map<string, Version>()
    for (const { key, offset, timestamp } of isControl ? [] : recordsOf(batch)) {
      const digest = key === null ? '' : digestOf(key)
      if (this.#versions.has(digest)) newer.set(digest, { offset, timestamp })
    }
    if (isTransactional && !isControl) return void this.#undecided.set(producerId, newer)
    this.#undecided.delete(producerId)
    if (isControl && readMarker(batch)?.result !== 'commit') return
    for (const [digest, { offset, timestamp }] of newer) {
      const own = this.#versions.get(digest)
      // In another history, a higher offset can have the older value.
      if (own !== undefined && offset > own.offset && timestamp >= own.timestamp) this.#versions.delete(digest)
    }
  }
}

function digestOf(key: Buffer): string {
  return hash('sha256', key, 'base64')
}

function recordsOf(batch: BatchView): Iterable<KafkaRecord> {
  return readRecords(batch, openRecordBytes(batch, maxConsumedBatchBytes))
}
