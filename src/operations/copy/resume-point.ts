/** Decides where a copy of a partition goes on, and whether it may. */

import type { Cluster } from '../../client/engine/index.ts'
import {
  earliest,
  latest,
  type OffsetResult,
  RequestRefusedError,
  tryListOffsets,
  UnknownTopicError,
} from '../../client/engine/index.ts'
import {
  forEachBounded,
  type Offset,
  partitionName,
  type TopicPartition,
  type Uuid,
} from '../../foundation/base/index.ts'
import {
  apis,
  BatchView,
  ErrorCode,
  type KafkaRecord,
  maxConsumedBatchBytes,
  openRecordBytes,
  readRecords,
} from '../../foundation/protocol/index.ts'
import type { BatchSink, SinkPosition } from './batch-sink.ts'
import { batchAt } from './raw-fetch.ts'

/** A topic of the source, as a `Follower` needs it. */
export interface FollowedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
  /** Names the copy. If it changes, the follower forgets all about the topic. */
  readonly identity: string
  /** Also true if the topic was compacted when the copy last went on. */
  readonly isCompacted: boolean
  /** `delete.retention.ms`. */
  readonly tombstoneLifeMs: number
  /** The last time at which the copy was complete, or else the time of its start. */
  readonly caughtUpMs: number
  /** A new copy begins with the first record of this time. */
  readonly sinceMs?: number | undefined
  /** Records that the source deleted before they were copied don't stop a partition. */
  readonly skipsDeleted: boolean
}

export interface FollowedTopicPartition extends TopicPartition {
  readonly of: FollowedTopic
}

export interface ResumePoint {
  readonly sink: SinkPosition
  /** Above the sink's end at the start of a copy, and after records that the source has deleted. */
  readonly fetchOffset: Offset
  /** The source's leader epoch of the batch before `fetchOffset`; -1 if it is unknown. */
  readonly lastEpoch: number
  /** The sink should have no records below it. */
  readonly startOffset: Offset
  readonly sourceEndOffset: Offset
}

type StopCause = 'overtaken' | 'diverged' | 'missed-tombstones' | 'old-format' | 'refused'

/** A partition that cannot go on without a decision of the operator. */
export interface Stop {
  readonly cause: StopCause
  readonly reason: string
}

const maxConcurrentComparisons = 32

/** By `partitionName`. An error is worth a retry, unless it says otherwise. */
export async function findResumePoints(
  source: Cluster,
  sink: Pick<BatchSink, 'locate'>,
  topicPartitions: readonly FollowedTopicPartition[],
): Promise<ReadonlyMap<string, ResumePoint | Stop | Error>> {
  // The sink first: the source's end is then never below a position that was copied from it.
  const positions = await sink.locate(topicPartitions)
  const starts = await tryListOffsets(source, topicPartitions, earliest, 0)
  const ends = await tryListOffsets(source, topicPartitions, latest, 0)
  const firstsSince = await offsetsSince(source, topicPartitions)
  const found = new Map<string, ResumePoint | Stop | Error>()
  await forEachBounded(topicPartitions, maxConcurrentComparisons, async (topicPartition) => {
    const name = partitionName(topicPartition)
    try {
      const [position, start, end] = [known(positions, name), known(starts, name), known(ends, name)]
      if (position.endOffset > 0) {
        const sureEnd = position.endOffset > end ? await confirmedEndOffset(source, topicPartition) : end
        found.set(name, await resume(source, topicPartition, position, start, sureEnd))
        return
      }
      const since = topicPartition.of.sinceMs === undefined ? start : known(firstsSince, name)
      const fetchOffset = since < 0 ? end : Math.max(start, since)
      found.set(name, { sink: position, fetchOffset, lastEpoch: -1, startOffset: fetchOffset, sourceEndOffset: end })
    } catch (error) {
      found.set(name, error as Error)
    }
  })
  return found
}

function known<T>(results: ReadonlyMap<string, T>, name: string): Exclude<T, Error> {
  const result = results.get(name) ?? new UnknownTopicError(name, undefined)
  if (result instanceof Error) throw result
  return result as Exclude<T, Error>
}

/**
 * A leader that is cut off from its cluster doesn't know that it has been replaced, and its log may be shorter than the
 * copy. This throws a retriable error if the broker with the newest metadata names another leader.
 */
async function confirmedEndOffset(source: Cluster, { topic, partition }: TopicPartition): Promise<Offset> {
  const name = partitionName({ topic, partition })
  const viewOf = async (brokerId: number) => {
    const request = { topics: [{ name: topic }], allowAutoTopicCreation: false }
    const { topics } = await (await source.broker(brokerId)).call(apis.Metadata, request)
    return topics[0]?.partitions.filter(({ partitionIndex }) => partitionIndex === partition) ?? []
  }
  const views = await Promise.allSettled([...source.addresses.keys()].map(viewOf))
  const [newest] = views
    .flatMap((view) => (view.status === 'fulfilled' ? view.value : []))
    .sort((left, right) => right.leaderEpoch - left.leaderEpoch)
  if (newest?.leaderId !== (await source.leaderIdOf(topic, partition))) {
    throw new RequestRefusedError(`End offset of ${name}`, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
  return known(await tryListOffsets(source, [{ topic, partition }], latest, 0), name)
}

async function offsetsSince(
  source: Cluster,
  topicPartitions: readonly FollowedTopicPartition[],
): Promise<Map<string, OffsetResult>> {
  const results = new Map<string, OffsetResult>()
  for (const [sinceMs, own] of Map.groupBy(topicPartitions, ({ of }) => of.sinceMs)) {
    if (sinceMs === undefined) continue
    for (const [name, result] of await tryListOffsets(source, own, BigInt(sinceMs), 0)) results.set(name, result)
  }
  return results
}

async function resume(
  source: Cluster,
  topicPartition: FollowedTopicPartition,
  sink: SinkPosition,
  sourceStartOffset: Offset,
  sourceEndOffset: Offset,
): Promise<ResumePoint | Stop> {
  const { endOffset, lastBatch } = sink
  if (endOffset > sourceEndOffset) {
    return { cause: 'diverged', reason: `The copy ends at offset ${endOffset}, but the source at ${sourceEndOffset}` }
  }
  if (endOffset < sourceStartOffset && !topicPartition.of.skipsDeleted) {
    const reason = `The source deleted offsets ${endOffset} to ${sourceStartOffset - 1} before they were copied`
    return { cause: 'overtaken', reason }
  }
  const fetchOffset = Math.max(endOffset, sourceStartOffset)
  const point = { sink, fetchOffset, lastEpoch: -1, startOffset: sourceStartOffset, sourceEndOffset }
  if (lastBatch === undefined || endOffset <= sourceStartOffset) return point
  const theirs = await batchAt(source, {
    ...topicPartition,
    topicId: topicPartition.of.topicId,
    fetchOffset: endOffset - 1,
  })
  if (theirs === undefined) return point
  const [copy, original] = [new BatchView(lastBatch), new BatchView(theirs)]
  if (!isSameBatch(copy, original, topicPartition.of.isCompacted)) {
    return { cause: 'diverged', reason: `The copy and the source have different records at offset ${endOffset - 1}` }
  }
  return original.baseOffset < endOffset ? { ...point, lastEpoch: original.leaderEpoch } : point
}

/** Compaction may have removed records from either batch, or the whole original. */
export function isSameBatch(copy: BatchView, original: BatchView, isCompacted: boolean): boolean {
  if (copy.recordCount === 0) return true
  if (original.baseOffset > copy.lastOffset) return isCompacted
  if (original.lastOffset !== copy.lastOffset) return false
  if (copy.recordBytes.equals(original.recordBytes) && copy.maxTimestamp === original.maxTimestamp) return true
  const originals = new RecordSeeker(original)
  for (const record of readRecords(copy, openRecordBytes(copy, maxConsumedBatchBytes))) {
    const other = originals.at(record.offset)
    const isSame =
      other === undefined ? isCompacted : other.timestamp === record.timestamp && hasSameContent(record, other)
    if (!isSame) return false
  }
  return true
}

/** Finds the records of a batch at ascending offsets. A map of them could have millions of entries. */
export class RecordSeeker {
  readonly #records: Iterator<KafkaRecord, void>
  #record: KafkaRecord | undefined

  constructor(batch: BatchView) {
    this.#records = readRecords(batch, openRecordBytes(batch, maxConsumedBatchBytes))
    this.#record = this.#records.next().value ?? undefined
  }

  at(offset: number): KafkaRecord | undefined {
    while (this.#record !== undefined && this.#record.offset < offset)
      this.#record = this.#records.next().value ?? undefined
    return this.#record?.offset === offset ? this.#record : undefined
  }
}

export function hasSameContent(left: KafkaRecord, right: KafkaRecord): boolean {
  const isEqual = (a: Buffer | null, b: Buffer | null) => (a === null || b === null ? a === b : a.equals(b))
  return isEqual(left.key, right.key) && isEqual(left.value, right.value)
}
