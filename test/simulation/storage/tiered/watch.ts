import { batchesOf } from '../../../../src/broker/coordinators/share/record-selection.ts'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import { decodeFooter } from '../../../../src/storage/tiered/slices/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import type { Script } from '../../simulator/cluster/script.ts'
import { type Bucket, sliceOf } from './bucket.ts'

export const invariants = {
  committed: 'only committed records are uploaded, and a slice never changes',
  history: 'a slice counts only within the history of its reader',
  covered: 'a local segment goes only if slices cover it',
  needed: 'a slice goes only if no replica that may lead needs it',
  outage: 'a store that is away delays no write, and makes no reader skip',
} as const

interface WatchedCluster extends Script {
  /** By the newest metadata; 0 while tiering is off. */
  readonly generation: number
}

const brokerIds = [1, 2, 3]
/** A log that starts at a state changes its offsets and its epochs in different events. */
const settleMs = 300

/** Checks the invariants that show in the store's calls and in the logs. */
export class TieredWatch {
  readonly counts = { slices: 0, deletedSlices: 0 }
  /** By partition: the highest local start when tiering was last switched off. */
  readonly forgottenBelow = [0, 0]
  /** By partition: the epoch of the last slice that was sent. */
  readonly uploadedEpochs: number[] = []
  /** The highest offsets that each replica has had, by `<broker>/<partition>`. */
  readonly #highest = new Map<string, { logStart: number; localStart: number }>()
  readonly #uncoveredSinceMs = new Map<string, number>()
  readonly #cluster: WatchedCluster
  readonly #bucket: Bucket
  #nextLookMs = 0

  constructor(cluster: WatchedCluster, bucket: Bucket) {
    this.#cluster = cluster
    this.#bucket = bucket
  }

  fail(property: string, message: string): void {
    this.#cluster.world.history.fail(new PropertyViolation(property, message))
  }

  /** The highest of all replicas so far. */
  highest(partition: number, kind: 'logStart' | 'localStart'): number {
    this.#noteStarts()
    return Math.max(...brokerIds.map((id) => this.#highest.get(`${id}/${partition}`)?.[kind] ?? 0))
  }

  onPut(brokerId: number, key: string, content: Buffer): void {
    const slice = sliceOf(key)
    if (slice === undefined) return
    this.counts.slices++
    this.uploadedEpochs[slice.partition] = slice.leaderEpoch
    const stableOffset = this.#cluster.logOf(brokerId, slice.partition)?.lastStableOffset ?? slice.endOffset
    if (slice.endOffset > stableOffset)
      this.fail(invariants.committed, `n${brokerId} uploads ${key} above ${stableOffset}`)
    const batchesIn = (object: Buffer) => object.subarray(0, decodeFooter(object)!.position)
    const before = this.#bucket.objects.get(key)?.content
    if (before && !batchesIn(before).equals(batchesIn(content))) this.fail(invariants.committed, `${key} changes`)
    for (const { leaderEpoch } of batchesOf([batchesIn(content)])) {
      if (leaderEpoch !== slice.leaderEpoch) this.fail(invariants.history, `${key} has a batch of epoch ${leaderEpoch}`)
    }
  }

  onDelete(brokerId: number, key: string): void {
    const slice = sliceOf(key)
    if (slice === undefined) return
    this.counts.deletedSlices++
    const { leader, isr, elr } = this.#cluster.partitions[slice.partition]!
    if (slice.generation !== this.#cluster.generation) return
    this.#noteStarts()
    // A leader that was replaced may still finish a deletion, which was right when it began.
    for (const id of leader === brokerId ? [...isr, ...elr] : [brokerId]) {
      const logStart = this.#highest.get(`${id}/${slice.partition}`)?.logStart ?? 0
      if (logStart < slice.endOffset)
        this.fail(invariants.needed, `n${brokerId} deletes ${key}, and n${id} starts at ${logStart}`)
    }
  }

  /** Call it after each event. */
  look(nowMs: number): void {
    if (nowMs < this.#nextLookMs) return
    this.#nextLookMs = nowMs + settleMs / 3
    this.#noteStarts()
    for (const { partition } of this.#cluster.partitions) {
      for (const id of brokerIds) {
        const log = this.#cluster.logOf(id, partition)
        const offset = log && this.#firstUncovered(log)
        const key = `n${id} has no record at offset ${offset} of partition ${partition}`
        if (offset === undefined) continue
        if (!this.#uncoveredSinceMs.has(key)) this.#uncoveredSinceMs.set(key, nowMs)
        if (nowMs - this.#uncoveredSinceMs.get(key)! >= settleMs) this.fail(invariants.covered, key)
      }
    }
  }

  #noteStarts(): void {
    for (const { partition } of this.#cluster.partitions) {
      for (const id of brokerIds) {
        const log = this.#cluster.logOf(id, partition)
        if (log === undefined) continue
        const { logStart = 0, localStart = 0 } = this.#highest.get(`${id}/${partition}`) ?? {}
        this.#highest.set(`${id}/${partition}`, {
          logStart: Math.max(logStart, log.logStartOffset),
          localStart: Math.max(localStart, log.localStartOffset),
        })
      }
    }
  }

  /** The first offset below the local start that no replica has deleted, and that no slice of the log's history has. */
  #firstUncovered(log: PartitionLog): number | undefined {
    const { generation } = this.#cluster
    // A broker that was away when tiering was switched off learns that only from the metadata.
    if (generation === 0 || log.localStartOffset < this.forgottenBelow[log.partition]!) return undefined
    let offset = Math.max(this.highest(log.partition, 'logStart'), this.forgottenBelow[log.partition]!)
    if (offset >= log.localStartOffset) return undefined
    for (const { firstOffset, endOffset, leaderEpoch } of this.#bucket.slicesOf(log.partition, generation)) {
      if (firstOffset > offset || endOffset <= offset || log.epochForOffset(offset) !== leaderEpoch) continue
      offset = Math.min(endOffset, log.endOffsetForEpoch(log.epochForOffset(offset)).endOffset)
    }
    return offset < log.localStartOffset ? offset : undefined
  }
}
