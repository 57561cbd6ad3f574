/** Reads and produces single records, where batches cannot be copied with their offsets. */

import {
  batchesOf,
  type Cluster,
  earliest,
  expectNoError,
  type FetchedRecord,
  fetchRaw,
  listOffsets,
  RequestRefusedError,
  slicesOf,
  TopicWriter,
} from '../../client/engine/index.ts'
import { type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import type { DescribedTopic } from '../copy/index.ts'
import { endOffsets, MirrorError, noBytes } from '../copy/index.ts'

export interface Range {
  readonly cluster: Cluster
  readonly from: Offset
  /** Exclusive. */
  readonly end: Offset
}

/** Returns a look-up of the whole range of each of the partitions. */
export async function rangesIn(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
): Promise<(topicPartition: TopicPartition) => Range> {
  const [starts, ends] = [
    await listOffsets(cluster, topicPartitions, earliest),
    await endOffsets(cluster, topicPartitions),
  ]
  return (topicPartition) => ({
    cluster,
    from: starts.get(partitionName(topicPartition))!,
    end: ends.get(partitionName(topicPartition))!,
  })
}

export function fromOffset(range: Range, offset: Offset): Range {
  return { ...range, from: Math.max(range.from, offset) }
}

export const flushBytes = 4 * 1024 * 1024
export const maxConcurrentPartitions = 8

/** A writer whose batches fit the topic's limits. */
export function writerOf(cluster: Cluster, { name: topic, effective }: DescribedTopic): Promise<TopicWriter> {
  const limits = ['max.message.bytes', 'segment.bytes'].map((key) => Number(effective.get(key) ?? 2 ** 31))
  return TopicWriter.open(cluster, { topic, maxBatchBytes: Math.min(...limits) })
}

/** The records keep their old timestamps, which a topic may refuse. */
export async function flush(writer: TopicWriter): Promise<void> {
  try {
    await writer.flush()
  } catch (error) {
    if (!(error instanceof RequestRefusedError) || error.errorCode !== ErrorCode.INVALID_TIMESTAMP) throw error
    throw new MirrorError(
      `${error.message}. Raise the receiving topic's message.timestamp.before.max.ms, and run this again`,
    )
  }
}

/** The first record of the range, committed or not. */
export async function firstRecordIn(topicPartition: TopicPartition, range: Range): Promise<FetchedRecord | undefined> {
  return (await recordsIn(topicPartition, range, 0, 4096).next()).value
}

/** By default only the committed records. */
export async function* recordsIn(
  topicPartition: TopicPartition,
  { cluster, from, end }: Range,
  isolationLevel: 0 | 1 = 1,
  maxBytes = 1 << 20,
): AsyncGenerator<FetchedRecord, undefined> {
  const readLimits = { maxWaitMs: 100, maxBytes, partitionMaxBytes: maxBytes, isolationLevel }
  const name = partitionName(topicPartition)
  for (let fetchOffset = from; fetchOffset < end;) {
    const batches = await cluster.retrying(async () => {
      const leader = await cluster.leaderOf(topicPartition.topic, topicPartition.partition)
      const position = { ...topicPartition, fetchOffset, currentLeaderEpoch: cluster.leaderEpochOf(topicPartition) }
      const fetched = (await fetchRaw(leader, [position], readLimits)).get(name)
      expectNoError(`Fetch of ${name}`, fetched?.errorCode ?? ErrorCode.THROTTLING_QUOTA_EXCEEDED)
      const found = [...batchesOf(fetched!.records ?? noBytes, topicPartition, fetched!.abortedTransactions)]
      if ((found.at(-1)?.batch.lastOffset ?? -1) >= fetchOffset) return found
      throw new RequestRefusedError(`Fetch of ${name}`, ErrorCode.OFFSET_NOT_AVAILABLE, 'A transaction is open')
    })
    for (const { records } of slicesOf(batches, topicPartition))
      for (const record of records) if (record.offset >= fetchOffset && record.offset < end) yield record
    fetchOffset = batches.at(-1)!.batch.lastOffset + 1
  }
}
