import type { RawPartition, RawPosition } from '../../client/engine/index.ts'
import type { Offset } from '../../foundation/base/index.ts'
import type { Chunk } from './batch-sink.ts'
import { Holes } from './holes.ts'
import { noBytes, wholeBatchesOf } from './raw-fetch.ts'
import type { FollowedTopic, FollowedTopicPartition, ResumePoint, Stop } from './resume-point.ts'

/** A partition's position from one `ResumePoint` on. A response that was asked for with an older cursor is dropped. */
export interface Cursor {
  /** The sink's end after the chunk in flight. */
  sentOffset: Offset
  fetchOffset: Offset
  lastEpoch: number
  /** A hole below this offset may have held a tombstone for a record that was copied. */
  readonly unsafeBelow: Offset
}

/** The state of one partition in a `Follower`, and the rules for its batches. It has no effects. */
export class FollowedPartition implements FollowedTopicPartition {
  readonly topic: string
  readonly partition: number
  of: FollowedTopic
  /** Undefined while the sink's end is unknown. */
  cursor: Cursor | undefined
  /** The epoch of the leader that is asked. Without it, a former leader would go on answering as a follower. */
  leaderEpoch = -1
  stop: Stop | undefined
  /** The sink has all below it. Undefined until the sink has been asked. */
  copiedOffset: Offset | undefined
  /** The source's high watermark at the last response. */
  sourceEndOffset: Offset | undefined
  /** The last time at which `copiedOffset` had reached the source's end. */
  caughtUpMs: number
  sinkStartOffset: Offset = 0
  readonly holes = new Holes()
  /** No more batches are fetched. */
  isFrozen = false
  /** A hole came so late that it may have held the tombstone of a record that was copied. */
  mayKeepDeletedKeys = false
  /** The time of the first chunk for an empty sink. No earlier tombstone matters. */
  #beganMs = 0
  #wantedStartOffset: Offset = 0
  /** An end of the source that the sink has not reached yet, and the time at which it was seen. */
  #goal: { readonly offset: Offset; readonly atMs: number } | undefined

  constructor(of: FollowedTopic, partition: number) {
    this.topic = of.name
    this.partition = partition
    this.of = of
    this.caughtUpMs = of.caughtUpMs
  }

  /** The offset below which the sink should delete records; undefined if it has none there. */
  get dueStartOffset(): Offset | undefined {
    const offset = Math.min(this.#wantedStartOffset, this.copiedOffset ?? 0)
    return offset > this.sinkStartOffset ? offset : undefined
  }

  get position(): RawPosition {
    const { fetchOffset, lastEpoch } = this.cursor!
    const { topic, partition, of } = this
    return {
      topic,
      partition,
      topicId: of.topicId,
      fetchOffset,
      lastFetchedEpoch: lastEpoch,
      currentLeaderEpoch: this.leaderEpoch,
    }
  }

  /** True if the source may have removed tombstones that the sink never got. */
  wasAwayTooLong(nowMs: number): boolean {
    const { isCompacted, tombstoneLifeMs, caughtUpMs } = this.of
    return isCompacted && nowMs - Math.max(caughtUpMs, this.caughtUpMs) > tombstoneLifeMs
  }

  resumeAt({ sink, fetchOffset, lastEpoch, startOffset, sourceEndOffset }: ResumePoint, nowMs: number): void {
    const unsafeBelow = sink.endOffset > 0 && this.wasAwayTooLong(nowMs) ? sourceEndOffset : 0
    this.cursor = { sentOffset: sink.endOffset, fetchOffset, lastEpoch, unsafeBelow }
    this.sinkStartOffset = sink.startOffset
    // Another process has copied these batches, and it may have met holes.
    const seenOffset = this.copiedOffset ?? 0
    if (this.of.isCompacted && sink.endOffset > seenOffset) this.holes.add(seenOffset, sourceEndOffset)
    this.#wantedStartOffset = Math.max(this.#wantedStartOffset, startOffset)
    this.#noteSourceEnd(sourceEndOffset, nowMs)
    this.noteCopied(sink.endOffset)
  }

  noteCopied(endOffset: Offset): void {
    this.copiedOffset = endOffset
    this.holes.noteCopied(endOffset)
    if (this.#goal === undefined || endOffset < this.#goal.offset) return
    this.caughtUpMs = this.#goal.atMs
    this.#goal = undefined
  }

  #noteSourceEnd(offset: Offset, nowMs: number): void {
    this.sourceEndOffset = offset
    this.#goal ??= { offset, atMs: nowMs }
  }

  /** Takes a response without an error. Returns the chunk to append, if any. May set `stop`. */
  take(fetched: RawPartition, nowMs: number): Chunk | undefined {
    const cursor = this.cursor!
    const { sentOffset, fetchOffset } = cursor
    const { divergingEpoch, highWatermark, logStartOffset } = fetched
    if (divergingEpoch.endOffset >= 0) {
      const reason = `The source has lost its records from offset ${divergingEpoch.endOffset} on, which were copied`
      return this.#stopped({ cause: 'diverged', reason })
    }
    this.#wantedStartOffset = Math.max(this.#wantedStartOffset, logStartOffset)
    this.#noteSourceEnd(highWatermark, nowMs)
    this.noteCopied(this.copiedOffset!)
    const { bytes, baseOffset, endOffset, lastEpoch, firstHole, problem } = wholeBatchesOf(
      fetched.records ?? noBytes,
      fetchOffset,
    )
    if (bytes.length === 0) {
      if (problem !== undefined) {
        const text = problem === 'magic' ? 'has a format from before Kafka 0.11' : 'is damaged'
        return this.#stopped({ cause: 'old-format', reason: `The source's batch at offset ${fetchOffset} ${text}` })
      }
      // An empty source needs a copy that ends where it does. With records, the first batch may begin earlier.
      if (sentOffset === fetchOffset || highWatermark > fetchOffset) return undefined
    } else if (baseOffset < sentOffset) {
      const reason = `The copy ends at offset ${sentOffset}, within a batch of the source`
      return this.#stopped({ cause: 'diverged', reason })
    } else if (firstHole < cursor.unsafeBelow) {
      const reason = 'The source was compacted while the copy was behind for longer than delete.retention.ms'
      return this.#stopped({ cause: 'missed-tombstones', reason })
    }
    // Whatever the topic's policy was at the last look: it may have changed since.
    this.holes.add(firstHole, highWatermark)
    if (sentOffset === 0) this.#beganMs = nowMs
    const isLate = this.wasAwayTooLong(nowMs) && nowMs - this.#beganMs > this.of.tombstoneLifeMs
    this.mayKeepDeletedKeys = isLate && firstHole < endOffset
    cursor.sentOffset = endOffset
    cursor.fetchOffset = endOffset
    cursor.lastEpoch = lastEpoch
    const { topic, partition } = this
    const followsDeletion = sentOffset > 0 && sentOffset < fetchOffset
    const mayLackKeys = this.holes.wholeEndFrom(endOffset) > endOffset || firstHole < endOffset
    return { topic, partition, fromOffset: sentOffset, endOffset, batches: bytes, followsDeletion, mayLackKeys }
  }

  #stopped(stop: Stop): undefined {
    this.stop = stop
    return undefined
  }
}
