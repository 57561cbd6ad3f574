import { hash } from 'node:crypto'
import { appendIfEndsAt, type FetchedRecord, type TopicWriter } from '../../client/engine/index.ts'
import { headerOf } from '../../client/jobs/index.ts'
import { isTrue, type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { isSchemaStore, schemasTopic } from '../../foundation/config/index.ts'
import { scheduleHeaders } from '../../foundation/jobs/index.ts'
import { buildBatch } from '../../foundation/protocol/index.ts'
import {
  type DescribedTopic,
  hasSameContent,
  isRetriedList,
  isScheduleTopic,
  MirrorError,
  namesJobs,
  PartitionPositions,
  type PositionMap,
  policiesOf,
  withTranslatedJobs,
} from '../copy/index.ts'
import { withDueTime } from './due-times.ts'
import { RetainedRecords } from './late-records.ts'
import { firstRecordIn, flush, flushBytes, type Range, recordsIn, writerOf } from './record-ranges.ts'

/** The records of a partition since the promotion, in one of the clusters. */
interface Side extends Range {
  readonly topic: DescribedTopic
}

/** The records that one partition of the target got since its promotion, and the offsets that they get in the source. */
export class PartitionReturn {
  readonly topicPartition: TopicPartition
  readonly positions: PartitionPositions
  /** The records that only the source has. */
  readonly kept: RetainedRecords
  records = 0
  differsFrom: Offset | null = null
  readonly #promotedOffset: Offset
  readonly #target: Side
  readonly #source: Side
  readonly #removedHere: Removals
  #nextOffset: Offset

  constructor(topicPartition: TopicPartition, promotedOffset: Offset, target: Side, source: Side) {
    this.topicPartition = topicPartition
    this.positions = new PartitionPositions(promotedOffset)
    this.kept = new RetainedRecords(policiesOf(source.topic.effective).isCompacted)
    this.#promotedOffset = promotedOffset
    this.#target = target
    this.#source = source
    this.#removedHere = new Removals(topicPartition, target, promotedOffset)
    this.#nextOffset = target.from
  }

  get offsetsLeft(): number {
    return this.#target.end - this.#nextOffset
  }

  /**
   * Passes over the records that the source has already. Throws if it has others, unless `keepsLate`. Since an earlier
   * call, retention or compaction may have removed records from either cluster.
   */
  async compare(keepsLate: boolean): Promise<void> {
    const here = this.#removedHere
    const there = new Removals(this.topicPartition, this.#source, this.#promotedOffset)
    const ours = this.#recordsFrom(this.#target.from)
    const next = async () => here.onRead((await ours.next()).value)
    let record: FetchedRecord | undefined
    for await (const theirs of recordsIn(this.topicPartition, this.#source)) {
      there.onRead(theirs)
      record ??= await next()
      const needsTime = (keepsLate || here.hasHoles || there.hasHoles) && !theirs.hasLogAppendTime
      const isCopy = (own: FetchedRecord) => isCopyOf(own, theirs) && (!needsTime || own.timestamp === theirs.timestamp)
      for (; record !== undefined; record = await next()) {
        if (this.kept.covers(record)) this.#nextOffset = record.offset + 1
        // This does not move `#nextOffset`. Unless a later record matches, `write` writes this one.
        else if (isCopy(record) || !(await there.explains(record, theirs, here))) break
      }
      if (record !== undefined && isCopy(record)) {
        this.#note(record, theirs.offset)
        for (const side of [here, there]) side.onMatch()
        record = undefined
        continue
      }
      this.positions.addForeign(theirs.offset)
      if (await here.explains(theirs, record, there)) continue
      if (!keepsLate || this.topicPartition.topic === schemasTopic) throw this.#conflictAt(theirs.offset)
      this.kept.add(theirs)
    }
  }

  /** Leaves out a declared job that has a later record. The source would work out a time of its own, and append it. */
  async *#recordsFrom(from: Offset): AsyncGenerator<FetchedRecord, undefined> {
    const isSchedule = isScheduleTopic(this.#target.topic)
    for await (const record of recordsIn(this.topicPartition, { ...this.#target, from })) {
      const has = (name: string) => headerOf(record, name) !== undefined
      const lacksTime =
        isSchedule && has(scheduleHeaders.repeat) && !has(scheduleHeaders.at) && !has(scheduleHeaders.after)
      if (!lacksTime || (await this.#removedHere.lastOf(record))?.offset === record.offset) yield record
    }
  }

  #conflictAt(offset: Offset): MirrorError {
    const remedy =
      this.topicPartition.topic === schemasTopic
        ? 'Their schema ids may collide, so name only the other topics'
        : "--keep-late puts this cluster's records after it"
    const where = `${partitionName(this.topicPartition)} has a record at offset ${offset} in the cluster of --to`
    return new MirrorError(`${where} that this cluster lacks. Both were written after the promotion. ${remedy}`)
  }

  /** A dead-letter topic may have any name, so a setting or its next record decides. */
  async holdsDeadLetters(): Promise<boolean> {
    if (isTrue(this.#target.topic.effective.get('errors.deadletterqueue.group.enable'))) return true
    const next = await firstRecordIn(this.topicPartition, { ...this.#target, from: this.#nextOffset })
    return next !== undefined && namesJobs(next)
  }

  /** `jobs` has the positions for dead letters. */
  async write(jobs: PositionMap | undefined, onProgress: () => void): Promise<void> {
    const { cluster, topic } = this.#source
    let producer: TopicWriter | undefined
    let offset = this.#source.end
    for await (const own of this.#recordsFrom(this.#nextOffset)) {
      if (this.kept.covers(own)) continue
      const record = isScheduleTopic(topic) ? withDueTime(own) : jobs ? withTranslatedJobs(own, jobs) : own
      if (isSchemaStore(topic.own)) await this.#appendSchema(record, offset)
      else {
        producer ??= await writerOf(cluster, topic)
        producer.add(record, this.topicPartition.partition)
      }
      this.#note(own, offset++)
      if (producer === undefined || producer.pendingBytes < flushBytes) continue
      await flush(producer)
      onProgress()
    }
    if (producer !== undefined) await flush(producer)
    if (producer !== undefined && producer.produced[0]!.lastOffset !== offset - 1) throw this.#otherProducer()
    this.#nextOffset = this.#target.end
    this.positions.endOffset = offset
  }

  /** The topic of Rookery's registry takes only appends that name its end. */
  async #appendSchema({ timestamp, key, value, headers }: FetchedRecord, offset: Offset): Promise<void> {
    const { cluster } = this.#source
    const batch = buildBatch({ records: [{ timestamp, key, value, headers }] })
    const { ok } = await cluster.retrying(() => appendIfEndsAt(cluster, this.topicPartition, offset, batch))
    if (!ok) throw this.#otherProducer()
  }

  #otherProducer(): MirrorError {
    return new MirrorError(`Another producer writes to ${partitionName(this.topicPartition)} in the cluster of --to`)
  }

  #note({ offset }: FetchedRecord, sourceOffset: Offset): void {
    this.positions.add(offset, sourceOffset)
    if (offset !== sourceOffset) this.differsFrom ??= offset
    this.records++
    this.#nextOffset = offset + 1
  }
}

/** A list of retried jobs has other offsets in its copy, and a key of its own. */
function isCopyOf(own: FetchedRecord, copy: FetchedRecord): boolean {
  return isRetriedList(own) ? hasSameContent({ ...own, value: copy.value }, copy) : hasSameContent(own, copy)
}

/** Tells whether retention or compaction in one cluster explains that it lacks a record of the other. */
class Removals {
  readonly #topicPartition: TopicPartition
  readonly #side: Side
  #nextOffset: Offset
  /** Offsets without a record since the last match. Each can explain one record. */
  #holeCount = 0
  /** True until the first match, if the log no longer begins at the promotion. */
  #hasExpired: boolean
  #lastOfKeys: Map<string, Pick<FetchedRecord, 'offset' | 'timestamp'>> | undefined

  constructor(topicPartition: TopicPartition, side: Side, promotedOffset: Offset) {
    this.#topicPartition = topicPartition
    this.#side = side
    this.#nextOffset = promotedOffset
    this.#hasExpired = side.from > promotedOffset
  }

  get hasHoles(): boolean {
    return this.#holeCount > 0 && (this.#hasExpired || policiesOf(this.#side.topic.effective).isCompacted)
  }

  /** Undefined is the end. */
  onRead(record: FetchedRecord | undefined): FetchedRecord | undefined {
    this.#holeCount += Math.max(0, (record?.offset ?? this.#side.end) - this.#nextOffset)
    this.#nextOffset = record === undefined ? this.#side.end : record.offset + 1
    return record
  }

  onMatch(): void {
    this.#holeCount = 0
    this.#hasExpired = false
  }

  /** `absent` is a record of `other`. `next` is this cluster's record where that one should be. */
  async explains(absent: FetchedRecord, next: FetchedRecord | undefined, other: Removals): Promise<boolean> {
    if (!this.hasHoles) return false
    const isExplained =
      (this.#hasExpired && (absent.hasLogAppendTime || absent.timestamp <= (next?.timestamp ?? absent.timestamp))) ||
      (policiesOf(this.#side.topic.effective).isCompacted && (await this.#isSuperseded(absent, next, other)))
    if (isExplained) this.#holeCount--
    return isExplained
  }

  async #isSuperseded(absent: FetchedRecord, next: FetchedRecord | undefined, other: Removals): Promise<boolean> {
    if (absent.value === null || (await other.lastOf(absent))!.offset > absent.offset) return true
    const last = await this.lastOf(absent)
    if (last === undefined || next === undefined || last.offset < next.offset) return false
    return absent.hasLogAppendTime || last.timestamp >= absent.timestamp
  }

  /** The last record with that record's key. The keys are read at the first need. */
  async lastOf(record: FetchedRecord) {
    const digestOf = ({ key }: FetchedRecord) => hash('sha256', key ?? '', 'base64')
    if (this.#lastOfKeys === undefined) {
      this.#lastOfKeys = new Map()
      for await (const each of recordsIn(this.#topicPartition, this.#side))
        this.#lastOfKeys.set(digestOf(each), { offset: each.offset, timestamp: each.timestamp })
    }
    return this.#lastOfKeys.get(digestOf(record))
  }
}
