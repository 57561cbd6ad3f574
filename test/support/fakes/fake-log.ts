import type { LeaderEpoch, Offset, Uuid } from '../../../src/foundation/base/index.ts'
import type {
  AppendResult,
  LogDisk,
  LogListener,
  LogRemoval,
  PartitionLog,
  ReadResult,
} from '../../../src/storage/log/index.ts'

/**
 * A log whose syncs end when the test says so. Each "batch" is a buffer that stands for one record per byte; nothing is
 * checked, stamped or stored on a disk.
 */
export class FakeLog implements PartitionLog {
  readonly retentionHolds = () => undefined
  readonly disk: LogDisk = {
    isLimit: false,
    wasLimitLately: false,
    hasCommits: false,
    syncBytes: 1024 * 1024,
    turn: async () => ({ end: () => {} }),
    run: (_user, _sizeBytes, work) => work(),
  }
  readonly isInMemory = () => true
  isCatchingUp = false
  readonly topic: string
  readonly topicId = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid
  readonly partition = 0
  logStartOffset: Offset = 0
  logEndOffset: Offset = 0
  flushedOffset: Offset = 0
  highWatermark: Offset = 0
  readonly cleanedOffset: Offset = 0
  latestEpoch = -1 as LeaderEpoch
  acksWaitForFlush = true
  isOnline = true
  isReadable = true
  activeListener: LogListener | undefined
  /** The records below it have expired. */
  expiredOffset: Offset = 0

  ageStartOf(newestMs: number): number {
    return newestMs
  }

  hasExpiredBelow(offset: Offset): Promise<boolean> {
    return Promise.resolve(offset <= this.expiredOffset)
  }

  readonly batches: { readonly baseOffset: Offset; readonly bytes: Buffer }[] = []
  releasedReads = 0
  openReads = 0

  constructor(topic = 'orders') {
    this.topic = topic
  }

  get localStartOffset(): Offset {
    return this.logStartOffset
  }

  get tiering(): never {
    throw new Error('A fake log is not tiered')
  }

  get lastStableOffset(): Offset {
    return this.highWatermark
  }

  get sizeBytes(): number {
    return this.batches.reduce((sum, batch) => sum + batch.bytes.length, 0)
  }

  setListener(listener: LogListener | undefined): void {
    this.activeListener = listener
  }

  appendAsLeader(records: Buffer): AppendResult {
    const baseOffset = this.logEndOffset
    this.batches.push({ baseOffset, bytes: Buffer.from(records) })
    this.logEndOffset += records.length
    return {
      ok: true,
      baseOffset,
      lastOffset: this.logEndOffset - 1,
      logAppendTimeMs: -1,
      logStartOffset: this.logStartOffset,
      duplicate: false,
    }
  }

  appendAsFollower(records: Buffer): void {
    this.appendAsLeader(records)
  }

  /** What a sync's completion does. */
  completeFlush(): void {
    this.flushedOffset = this.logEndOffset
    this.activeListener?.onFlushed(this.flushedOffset)
  }

  get storedOffset(): Offset {
    return this.acksWaitForFlush ? this.flushedOffset : this.logEndOffset
  }

  whenStored(): Promise<void> {
    return this.flush()
  }

  async flush(): Promise<void> {
    this.completeFlush()
  }

  read(options: { fetchOffset: Offset; endOffset: Offset; maxBytes: number; minOneBatch: boolean }): ReadResult {
    const chunks: Buffer[] = []
    let sizeBytes = 0
    for (const { baseOffset, bytes } of this.batches) {
      if (baseOffset + bytes.length <= options.fetchOffset || baseOffset >= options.endOffset) continue
      const isFirst = chunks.length === 0 && options.minOneBatch
      if (!isFirst && sizeBytes + bytes.length > options.maxBytes) break
      chunks.push(bytes)
      sizeBytes += bytes.length
    }
    this.openReads++
    return { chunks, sizeBytes, release: () => void this.releasedReads++ }
  }

  async offsetForTimestamp(): Promise<undefined> {
    return undefined
  }

  async offsetOfMaxTimestamp(): Promise<undefined> {
    return undefined
  }

  forgetCutTransactions(): void {}

  assignEpochStart(leaderEpoch: LeaderEpoch): void {
    this.latestEpoch = leaderEpoch
  }

  async verify(): Promise<void> {}

  endOffsetForEpoch(leaderEpoch: LeaderEpoch): { leaderEpoch: LeaderEpoch; endOffset: Offset } {
    return { leaderEpoch, endOffset: this.logEndOffset }
  }

  epochForOffset(): LeaderEpoch {
    return this.latestEpoch
  }

  async remove({ cause, offset }: LogRemoval): Promise<boolean> {
    if (cause === 'divergence') this.logEndOffset = offset
    else if (cause === 'start-over') {
      this.batches.length = 0
      this.logStartOffset = this.logEndOffset = offset
    } else if (offset > this.logStartOffset) {
      this.logStartOffset = offset
      this.activeListener?.onLogStartMoved(offset)
    }
    return true
  }

  async startWithin(): Promise<void> {}

  setHighWatermark(offset: Offset): void {
    this.highWatermark = offset
  }

  readonly hasProducer = () => false
  readonly hasOpenTransactions = false

  hasOpenTransaction(): boolean {
    return false
  }

  activeProducers(): [] {
    return []
  }
}
