import type { Cluster } from '../../client/engine/index.ts'
import { type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { BatchView } from '../../foundation/protocol/index.ts'
import { MirrorError } from './errors.ts'
import { endOffsets } from './quiet.ts'
import type { TargetLog } from './target-log.ts'

interface WrittenPartition extends TopicPartition {
  readonly startOffset: Offset
  /** Runs of offsets whose records are lost. */
  readonly gaps: readonly { readonly firstOffset: Offset }[]
}

/** Appends to one partition of the target, and finds its end again after a failure. */
export class PartitionWriter {
  endOffset: Offset
  readonly #target: Cluster
  readonly #log: TargetLog
  readonly #partition: WrittenPartition

  constructor(target: Cluster, log: TargetLog, partition: WrittenPartition, endOffset: Offset) {
    this.#target = target
    this.#log = log
    this.#partition = partition
    this.endOffset = endOffset
  }

  /** Appends the batches that the log lacks, so that it ends at `endOffset`. After a retry a socket may still hold them. */
  async append(batches: Buffer, endOffset: Offset): Promise<'sent-once' | 'retried'> {
    const { topic, partition, startOffset, gaps } = this.#partition
    const topicPartition = { topic, partition }
    const acknowledged = this.endOffset
    let isUnknown = false
    let attempts = 0
    await this.#target.retrying(async () => {
      attempts++
      if (isUnknown)
        this.endOffset = (await endOffsets(this.#target, [topicPartition])).get(partitionName(topicPartition))!
      if (this.endOffset < acknowledged)
        throw new MirrorError(`${partitionName(topicPartition)} has lost restored records. Run this again`)
      if (this.endOffset >= endOffset) return
      const view = new BatchView(batches)
      const nextOffset = Math.max(this.endOffset, startOffset)
      let from = 0
      while (from < batches.length && view.moveTo(batches, from).lastOffset < nextOffset) from += view.sizeBytes
      const chunk = { ...topicPartition, fromOffset: this.endOffset, endOffset, batches: batches.subarray(from) }
      isUnknown = true
      // A lost slice may have held the markers of transactions.
      const followsDeletion = gaps.some((gap) => gap.firstOffset === this.endOffset)
      await this.#log.appendOrThrow([{ ...chunk, followsDeletion }])
      this.endOffset = endOffset
    })
    return attempts === 1 ? 'sent-once' : 'retried'
  }
}
