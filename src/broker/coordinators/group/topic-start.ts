import type { Uuid } from '../../../foundation/base/index.ts'
import type { CommittedOffset } from './records.ts'

export type StartTags = Pick<CommittedOffset, 'firstPartitionCount' | 'emptyPartitions'>

/** A value of `emptyPartitions` without any. Unlike '', it is stored, and so replaces an earlier one. */
export const noPartitions = '\0'

/**
 * The partitions of a topic whose first record came after the group. Once the group has an offset in the topic, it is at 0 in
 * those of them where it has none. A client's `latest` would skip the records that arrive there while the client restarts, or
 * before it notices the partition. A group that never commits gets no zeros, since it would replay the topic at each restart.
 *
 * The group's offsets in the topic store it. Before the first one it is only in memory, and the next coordinator takes it anew.
 */
export class TopicStart {
  readonly topicId: Uuid
  /** The partitions from this one on were added after the group came. */
  partitionCount: number
  /** A bitmap, with one character for eight partitions and the lowest bit first. A buffer would take 200 bytes more. */
  emptyPartitions = ''
  /** This coordinator has asked the partitions' leaders, or is asking them. */
  isAsked: boolean = false
  /** It counts a full bitmap, so that it never changes. */
  readonly sizeBytes: number

  constructor(topicId: Uuid, partitionCount: number) {
    this.topicId = topicId
    this.partitionCount = partitionCount
    this.sizeBytes = 64 + Math.floor(partitionCount / 8)
  }

  get tags(): StartTags {
    const { partitionCount: firstPartitionCount, emptyPartitions } = this
    return emptyPartitions === '' ? { firstPartitionCount } : { firstPartitionCount, emptyPartitions }
  }

  /** True if the group came before the partition's first record. */
  precedes(partition: number): boolean {
    if (partition >= this.partitionCount) return true
    return (this.emptyPartitions.charCodeAt(partition >> 3) & (1 << (partition & 7))) !== 0
  }

  addEmpty(partitions: readonly number[]): void {
    const bitmap = Buffer.alloc(Math.ceil(this.partitionCount / 8))
    bitmap.write(this.emptyPartitions, 'latin1')
    for (const partition of partitions) bitmap[partition >> 3]! |= 1 << (partition & 7)
    this.emptyPartitions = bitmap.toString('latin1')
  }
}
