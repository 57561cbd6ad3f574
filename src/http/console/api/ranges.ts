import {
  type Cluster,
  earliest,
  latest,
  missingText,
  type Range,
  tryListOffsets,
} from '../../../client/engine/index.ts'
import { partitionName, type TopicPartition, UsageError } from '../../../foundation/base/index.ts'
import type { Input } from './input.ts'

interface ReadableRanges {
  readonly ranges: readonly Range[]
  /** Partitions without a leader that answers. */
  readonly unreadable: readonly TopicPartition[]
  /** Offsets beyond the ranges that an open transaction hides from a `read_committed` client. */
  readonly unstable: number
}

/** The first offset and the end of each partition of the topics, or of partition `only`. */
export async function readableRanges(
  cluster: Cluster,
  topics: readonly string[],
  only?: number,
): Promise<ReadableRanges> {
  const led: TopicPartition[] = []
  const unreadable: TopicPartition[] = []
  for (const topic of topics) {
    const { partitions } = await cluster.topic(topic)
    if (only !== undefined && only >= partitions.length)
      throw new UsageError(missingText(topic, only, partitions.length))
    for (const { partition, leaderId } of partitions) {
      const list = leaderId < 0 ? unreadable : led
      if (only === undefined || only === partition) list.push({ topic, partition })
    }
  }
  // High watermarks are asked for before the ends, so that a record that arrives between the two is not counted.
  const [highWatermarks, firsts, ends] = await Promise.all([
    tryListOffsets(cluster, cluster.isolationLevel === 1 ? led : [], latest, 0),
    tryListOffsets(cluster, led, earliest),
    tryListOffsets(cluster, led, latest),
  ])
  let unstable = 0
  const ranges: Range[] = []
  for (const topicPartition of led) {
    const name = partitionName(topicPartition)
    const nextOffset = firsts.get(name)
    const endOffset = ends.get(name)
    if (typeof nextOffset !== 'number' || typeof endOffset !== 'number') {
      unreadable.push(topicPartition)
      continue
    }
    ranges.push({ topic: topicPartition.topic, partition: topicPartition.partition, nextOffset, endOffset })
    const highWatermark = highWatermarks.get(name)
    if (typeof highWatermark === 'number') unstable += Math.max(0, highWatermark - endOffset)
  }
  return { ranges, unreadable, unstable }
}

/** The end offsets in a call's input, by partition. */
export function endsOf(list: readonly Input[]): Map<number, number> {
  return new Map(list.map((each) => [each.number('partition'), each.offset('endOffset')]))
}
