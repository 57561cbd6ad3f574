import {
  assert,
  type LeaderEpoch,
  type Offset,
  type ProducerId,
  type Uuid,
} from '../../../../src/foundation/base/index.ts'
import { type ObjectStore, ObjectStoreError } from '../../../../src/foundation/platform/index.ts'
import { BatchView, buildBatch } from '../../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { EpochCache } from '../../../../src/storage/log/epoch-cache.ts'
import {
  type AbortedTransaction,
  encodeProducerSnapshot,
  type ReadOptions,
  type ReadResult,
} from '../../../../src/storage/log/index.ts'
import {
  createTieredStorage,
  type TieredLog,
  type TieredPartition,
  type TieredReplica,
  type TieredSettings,
} from '../../../../src/storage/tiered/index.ts'
import { faultyStore, type Objects } from '../../../simulation/operations/copies/faulty-store.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'

export const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid
/** Each batch has two records and this size, so a block holds two batches and a slice eight. */
export const batchBytes = 10_000

/** A replica whose log is an array. It keeps all batches, so that a test can compare reads with them. */
export class FakeReplica implements TieredReplica, TieredLog {
  readonly retentionHolds = () => undefined
  ageStartOf: TieredLog['ageStartOf'] = (newestMs) => newestMs
  readonly topic = 'orders'
  readonly topicId = topicId
  readonly isReadable = true
  readonly log = this
  readonly tiering = this
  readonly epochs = new EpochCache()
  batches: Buffer[] = []
  aborted: AbortedTransaction[] = []
  segmentStarts: Offset[] = []
  partition = 0
  generation = 1
  isLeader = true
  leaderEpoch = 0 as LeaderEpoch
  logStartOffset = 0
  localStartOffset = 0
  logEndOffset = 0
  awaitedUploadOffset = -1
  delayedUploadOffset = Number.POSITIVE_INFINITY
  lowWatermark = -1
  openTransactionOffset = Number.POSITIVE_INFINITY
  locallyExpiredOffset = 0
  settings = { isCopyDisabled: false, retentionMs: -1, retentionBytes: -1 }

  get highWatermark(): Offset {
    return this.logEndOffset
  }

  get lastStableOffset(): Offset {
    return Math.min(this.logEndOffset, this.openTransactionOffset)
  }

  /** Appends batches in the current epoch. Their first record's timestamp is its offset, unless one is given. */
  append(count: number, options: { timestamp?: number; producerId?: number } = {}): this {
    for (let index = 0; index < count; index++) {
      const { timestamp = this.logEndOffset, producerId } = options
      const value = Buffer.alloc(batchBytes - 81, `epoch ${this.leaderEpoch}`)
      const records = [
        { timestamp, key: null, value },
        { timestamp: timestamp + 1, key: null, value: Buffer.from('xx') },
      ]
      const view = new BatchView(buildBatch({ records, ...(producerId === undefined ? {} : { producerId }) }))
      view.stampBaseOffset(this.logEndOffset)
      view.stampLeaderEpoch(this.leaderEpoch)
      this.epochs.assign(this.leaderEpoch, this.logEndOffset)
      this.batches.push(view.bytes)
      this.logEndOffset += 2
    }
    return this
  }

  abort(producerId: number, firstOffset: Offset, lastOffset: Offset): void {
    this.aborted.push({ producerId: producerId as ProducerId, firstOffset, lastOffset, lastStableOffset: 0 })
  }

  elect(leaderEpoch: number): this {
    this.isLeader = true
    this.leaderEpoch = leaderEpoch as LeaderEpoch
    this.epochs.assign(this.leaderEpoch, this.logEndOffset)
    return this
  }

  /** A follower with the records below `endOffset`. */
  follower(endOffset = this.logEndOffset): FakeReplica {
    const copy = Object.assign(new FakeReplica(), { batches: this.batches, isLeader: false })
    copy.epochs.load(this.epochs.entries)
    return copy.truncate(endOffset)
  }

  truncate(endOffset: Offset): this {
    this.batches = this.between(0, endOffset)
    this.logEndOffset = endOffset
    this.epochs.truncateFromEnd(endOffset)
    return this
  }

  between(startOffset: Offset, endOffset: Offset): Buffer[] {
    return this.batches.filter((batch) => {
      const view = new BatchView(batch)
      return view.lastOffset >= startOffset && view.baseOffset < endOffset
    })
  }

  admitsExpiry = true
  areHeadersRight = () => true
  admitExpiry = () => this.admitsExpiry
  policy = () => this.settings
  leaderEpochs = () => this.epochs.entries
  epochForOffset = (offset: Offset) => this.epochs.epochAt(offset)
  bytesFrom = async (offset: Offset) => this.between(offset, this.logEndOffset).length * batchBytes
  expiredOffset = async () => this.locallyExpiredOffset

  async expireBefore(offset: Offset): Promise<void> {
    this.logStartOffset = offset
    this.localStartOffset = Math.max(this.localStartOffset, offset)
    this.epochs.truncateFromStart(offset)
  }

  read({ fetchOffset, endOffset, maxBytes }: ReadOptions): ReadResult {
    assert(fetchOffset >= this.localStartOffset, 'an upload reads the disk')
    const bytes = Buffer.concat(this.between(fetchOffset, endOffset).slice(0, Math.ceil(maxBytes / batchBytes) + 1))
    const abortedTransactions = this.aborted.filter(({ lastOffset }) => lastOffset >= fetchOffset)
    return { chunks: [bytes], sizeBytes: bytes.length, abortedTransactions, release: () => bytes.fill(0) }
  }

  async stateAtSegmentStart(after: Offset, atMost: Offset) {
    const offset = this.segmentStarts.findLast((start) => start > after && start <= atMost)
    if (offset === undefined) return undefined
    const epochs = this.epochs.entries.filter(({ startOffset }) => startOffset < offset)
    return { offset, logStartOffset: this.logStartOffset, epochs, producerSnapshot: encodeProducerSnapshot([]) }
  }
}

/** Tiered storage in virtual time, over a store in memory whose calls take up to 20 ms. */
export function setUp(changes: Partial<TieredSettings> = {}, objects: Objects = new Map()) {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform } = simulation.host('broker')
  const healthy = faultyStore(objects, platform, () => false)
  const calls: string[] = []
  const faults = new Map<string, 'fails' | 'hangs' | 'loses the response'>()
  /** The keys that cannot be deleted. */
  const locked: { pattern?: RegExp | undefined } = {}
  const call = async <T>(name: string, key: string, work: () => Promise<T>): Promise<T> => {
    calls.push(`${name} ${key}`)
    const fault = name === 'delete' && locked.pattern?.test(key) ? 'fails' : faults.get(name)
    if (fault === 'hangs') await new Promise(() => undefined)
    if (fault === undefined) return await work()
    if (fault === 'loses the response') await work()
    throw new ObjectStoreError(`Cannot ${name}`, { retriable: true })
  }
  const store: ObjectStore = {
    ...healthy,
    put: (key, chunks) => call('put', key, () => healthy.put(key, chunks)),
    get: (key, range) => call('get', key, () => healthy.get(key, range)),
    delete: (key) => call('delete', key, () => healthy.delete(key)),
    list: (prefix, options) =>
      call('list', options?.after ?? prefix, async () =>
        (await healthy.list(prefix, options)).slice(0, options?.limit),
      ),
  }
  const counts = { copiedBytes: 0, fetchedBytes: 0, deletes: 0, errors: 0 }
  const onError = () => void counts.errors++
  const settings = {
    ...{ taskIntervalMs: 30_000, copyIntervalMs: 3_600_000, listOffsetsTimeoutMs: 5000 },
    ...{ copyMaxBytesPerSecond: Number.POSITIVE_INFINITY, fetchMaxBytesPerSecond: Number.POSITIVE_INFINITY },
    ...{ sliceBytes: 8 * batchBytes, blockBytes: 2 * batchBytes, cacheBytes: 64 * batchBytes, ...changes },
  }
  const storage = createTieredStorage({
    ...{ platform, store, settings, clusterId: 'shop', logger: silentLogger },
    metrics: {
      ...{ onCopyError: onError, onFetchError: onError, onDeleteError: onError, onDelete: () => void counts.deletes++ },
      onCopy: (_, sizeBytes) => {
        counts.copiedBytes += sizeBytes
      },
      onFetch: (_, sizeBytes) => {
        counts.fetchedBytes += sizeBytes
      },
    },
  })
  const run = <T>(work: Promise<T>) => simulation.run(work, { maxVirtualMs: 600_000 })
  /** Opens a replica, uploads all of it, and removes it from the disk. */
  const tiered = async (replica: FakeReplica) => {
    const partition = storage.open(replica)
    await run(partition.catchUp())
    replica.localStartOffset = partition.uploadedEndOffset
    return partition
  }
  /** The file names, without leading zeros and timestamps. */
  const names = () =>
    [...objects.keys()].sort().map((key) =>
      key
        .replace(/.*\//, '')
        .replace(/\b0+(?=\d)/g, '')
        .replace(/-\d+\.slice/, ''),
    )
  return { simulation, platform, storage, settings, objects, calls, faults, locked, counts, run, tiered, names }
}

export async function readOnce(partition: TieredPartition, options: Partial<ReadOptions>): Promise<ReadResult> {
  for (;;) {
    const read = partition.read({
      fetchOffset: 0,
      endOffset: 1e9,
      maxBytes: 2 * batchBytes,
      minOneBatch: true,
      ...options,
    })
    if (!('pending' in read)) return read
    await read.pending
  }
}

export function endOffsetOf(batches: Buffer): Offset {
  const view = new BatchView(batches)
  for (let at = view.sizeBytes; at < batches.length; at += view.sizeBytes) view.moveTo(batches, at)
  return view.lastOffset + 1
}

/** True if the store gives exactly the replica's batches below its local start. */
export async function readsBack(
  partition: TieredPartition,
  replica: FakeReplica,
  maxBytes = 2 * batchBytes,
): Promise<boolean> {
  const { logStartOffset, localStartOffset: endOffset } = replica
  const chunks: Buffer[] = []
  for (let fetchOffset = logStartOffset; fetchOffset < endOffset; fetchOffset = endOffsetOf(chunks.at(-1)!)) {
    chunks.push(...(await readOnce(partition, { fetchOffset, endOffset, maxBytes })).chunks)
  }
  return chunks.length > 0 && Buffer.concat(chunks).equals(Buffer.concat(replica.between(logStartOffset, endOffset)))
}
