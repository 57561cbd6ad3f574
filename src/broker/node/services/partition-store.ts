import type { LeaderEpoch, Offset, TopicPartition } from '../../../foundation/base/index.ts'
import type { AppendRefusal } from '../../../storage/log/index.ts'
import type {
  PartitionStore,
  ProducerRefusal,
  StoreAppendResult,
  StoreBounds,
  StoreFailure,
} from '../../coordinators/runtime/index.ts'
import type { LeadershipProofs, Partition, ReplicaManager } from '../../replication/index.ts'

interface LedPartitionStoreOptions {
  readonly replicas: ReplicaManager
  readonly proofs: LeadershipProofs
  readonly maxBatchBytes: (topic: string) => number
  readonly isCutOff: () => boolean
}

/** The coordinators' view of the partitions that this broker leads. */
export class LedPartitionStore implements PartitionStore {
  readonly isCutOff: () => boolean
  readonly #replicas: ReplicaManager
  readonly #proofs: LeadershipProofs
  readonly #maxBatchBytes: (topic: string) => number

  constructor({ replicas, proofs, maxBatchBytes, isCutOff }: LedPartitionStoreOptions) {
    this.#replicas = replicas
    this.#proofs = proofs
    this.#maxBatchBytes = maxBatchBytes
    this.isCutOff = isCutOff
  }

  append(
    target: TopicPartition,
    leaderEpoch: LeaderEpoch,
    batch: Buffer,
    transactionVersion?: number,
  ): StoreAppendResult {
    const partition = this.#replicas.led(target.topic, target.partition, leaderEpoch)
    if (partition === undefined) return { ok: false, reason: 'not-leader' }
    if (!partition.hasEnoughInSync) return { ok: false, reason: 'not-enough-replicas' }
    try {
      const result = partition.appendNow(batch, transactionVersion)
      if (!result.ok) return { ok: false, reason: failureOf(result.reason) }
      return { ok: true, baseOffset: result.baseOffset, committed: this.#committed(partition, result.lastOffset + 1) }
    } catch (error) {
      // Reports the error unless the log already did. Nothing was appended, so the coordinator rolls back.
      partition.refusalOf(error)
      return { ok: false, reason: 'storage-error' }
    }
  }

  async #committed(partition: Partition, endOffset: Offset): Promise<'committed' | StoreFailure> {
    const outcome = await partition.waitCommitted(endOffset)
    if (outcome === 'reached') return 'committed'
    return outcome === 'not-leader-or-follower' ? 'not-leader' : outcome
  }

  async read(
    target: TopicPartition,
    leaderEpoch: LeaderEpoch,
    fromOffset: Offset,
    maxBytes: number,
  ): Promise<readonly Buffer[] | 'not-leader'> {
    const partition = this.#replicas.led(target.topic, target.partition, leaderEpoch)
    if (partition === undefined) return 'not-leader'
    const endOffset = partition.highWatermark
    if (fromOffset >= endOffset) return []
    const fetchOffset = Math.max(fromOffset, partition.log.logStartOffset)
    const read = await partition.log.read({ fetchOffset, endOffset, maxBytes, minOneBatch: true })
    if ('outOfRange' in read) return [] // truncated or deleted meanwhile: the epoch has ended, the next call says so
    const copies = read.chunks.map((chunk) => Buffer.from(chunk))
    read.release()
    return copies
  }

  bounds(target: TopicPartition, leaderEpoch: LeaderEpoch): StoreBounds | undefined {
    const partition = this.#replicas.led(target.topic, target.partition, leaderEpoch)
    if (partition === undefined) return undefined
    const { highWatermark, log } = partition
    return { startOffset: log.logStartOffset, highWatermark, logEndOffset: log.logEndOffset }
  }

  proveLeadership(target: TopicPartition, leaderEpoch: LeaderEpoch): boolean | Promise<boolean> {
    return this.#proofs.prove(target, leaderEpoch)
  }

  maxBatchBytes(target: TopicPartition): number {
    return this.#maxBatchBytes(target.topic)
  }
}

function failureOf(reason: AppendRefusal): StoreFailure | ProducerRefusal {
  if (reason === 'invalid-producer-epoch' || reason === 'transaction-coordinator-fenced') return reason
  return reason === 'message-too-large' || reason === 'record-list-too-large' ? 'record-too-large' : 'storage-error'
}
