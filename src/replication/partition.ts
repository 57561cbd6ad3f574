import { assert, type BrokerEpoch, type BrokerId, type LeaderEpoch, messageOf, type Offset } from '../base/index.ts'
import {
  type AppendResult,
  type Confirmation,
  type LogListener,
  type PartitionLog,
  startsWithin,
} from '../log/index.ts'
import type { PartitionImage } from '../metadata/index.ts'
import type { Platform } from '../platform/index.ts'
import { isTransactionalBatch } from '../protocol/index.ts'
import { appendOptionsOf, type LogSettings } from './append-options.ts'
import { type FollowerFetch, InSyncReplicas, type IsrAnswer, type WantedIsr } from './in-sync-replicas.ts'
import { logRefusalOf } from './log-refusal.ts'
import { LowWatermarkWaiters } from './low-watermark-waiters.ts'
import { MissedDeletions } from './missed-deletions.ts'
import { type OffsetWaiter, OffsetWaiters, type WaitOutcome } from './offset-waiters.ts'
import { PartitionChanges } from './partition-changes.ts'
import { effectiveMinIsr, highWatermarkAfter } from './partition-state.ts'
import { type PartitionWatcher, PartitionWatchers } from './partition-watchers.ts'
import type { TopicTraffic } from './probe.ts'
import { ReadableBytes, type ReadLimit } from './readable-bytes.ts'
import type { AppendOutcome, AppendSettings, DeleteRecordsOutcome, ReplicaRefusal, ReplicaRefused } from './service.ts'
import type { PartitionTiering } from './tiering/partition-tiering.ts'
import type { TransactionMembership } from './transaction-membership.ts'
import { TransactionalAppends } from './transactional-appends.ts'
import { type Truncation, truncate } from './truncation.ts'

/** A partition, or the reason why there is none. A promise while its log opens. */
export type Found = Partition | ReplicaRefused | Promise<Partition | ReplicaRefused>

export interface PartitionOptions {
  readonly topic: string
  readonly partition: number
  readonly localId: BrokerId
  readonly platform: Platform
  readonly log: PartitionLog
  /** The log was put in place of another, in the same leader epoch: readers may be at offsets, and know epochs, of the one before. */
  readonly wasEmptied: boolean
  /**
   * An ISR that was requested and not refused before the log was reopened. It may be in force. Its answer also goes to
   * `onIsrAnswer`.
   */
  readonly askedIsr?: WantedIsr | undefined
  /** Without it, transactional batches of clients are refused. */
  readonly membership?: TransactionMembership | undefined
  readonly traffic?: TopicTraffic
  /** The topic's min.insync.replicas now. */
  readonly minInSyncReplicas: () => number
  /** True if the broker may join an ISR with the broker epoch of its last fetch. */
  readonly mayJoinIsr: (replica: BrokerId, brokerEpoch: BrokerEpoch | undefined) => boolean
  /** Another ISR is to be asked for; the answer goes to `onIsrAnswer`. */
  readonly onIsrWanted: (partition: Partition, wanted: WantedIsr) => void
  /** This leader has stored records that are not committed. */
  readonly onHeld?: ((partition: Partition) => void) | undefined
  /** The leader lacks committed records. Returns false if the controller cannot be told. */
  readonly onAhead?: () => boolean
  /** Reports an exception that is a bug and not a disk fault. */
  readonly onFault: (error: unknown) => void
}

/**
 * One replica of one partition and its role.
 *
 * States: following (after construction too, when no leader is known), leading in an epoch, failed (its log did).
 * `becomeLeader` and `becomeFollower` move between the first two as the metadata says; the log's failure ends in the third.
 *
 * `logStartOffset <= highWatermark <= counted offset <= LEO`, where the counted offset is the flushed offset when
 * acknowledgements wait for syncs and the LEO otherwise. Every answer that waits is answered exactly once: when its
 * offset is reached, its time is up, or the epoch in which it was appended ends.
 */
export class Partition implements LogListener {
  readonly topic: string
  readonly partition: number
  readonly log: PartitionLog
  readonly wasEmptied: boolean
  readonly traffic: TopicTraffic | undefined
  readonly changes: PartitionChanges = new PartitionChanges()
  /** The topic's settings name this replica in `leader.replication.throttled.replicas`. */
  isThrottledAsLeader: boolean = false
  /** Likewise in `follower.replication.throttled.replicas`. */
  isThrottledAsFollower: boolean = false
  /** Undefined unless this replica leads. */
  deletionWatch: MissedDeletions | undefined
  /** Undefined unless the topic is tiered. */
  tiered: PartitionTiering | undefined
  /** See `truncateToLeader`. Ends with the leader epoch. */
  isAhead: boolean = false
  isTruncating: boolean = false
  readonly #askedIsr: WantedIsr | undefined
  readonly #localId: BrokerId
  readonly #platform: Platform
  readonly minInSyncReplicas: () => number
  readonly #mayJoinIsr: (replica: BrokerId) => boolean
  readonly #onIsrWanted: PartitionOptions['onIsrWanted']
  readonly #onHeld: PartitionOptions['onHeld']
  readonly #onFault: (error: unknown) => void
  readonly #onAhead: () => boolean

  /** ISR state of the current leadership; undefined unless this replica leads. */
  #inSync: InSyncReplicas | undefined
  #leaderEpoch = -1 as LeaderEpoch
  #leaderId = -1 as BrokerId
  #replicaCount = 1
  /** This replica is in ISR or ELR. */
  #isEligible = false
  /** From the last answer of the leader, while this replica follows. */
  #leaderHighWatermark: Offset = 0
  #highWatermark: Offset
  /** The LEO when this replica took over as leader. No earlier leader had a higher high watermark. */
  #takeoverOffset: Offset = 0
  #failure: Error | undefined
  /**
   * The disk filled up while this replica led. It serves reads until the epoch ends. In another epoch, or as a
   * follower, its high watermark would be stuck, maybe below a value that clients have seen.
   */
  #isReadOnly: boolean = false
  #isRemoved = false

  readonly #membership: TransactionMembership | undefined
  /** Created for the first transactional batch of a client. */
  #transactional: TransactionalAppends | undefined
  readonly #readable = new ReadableBytes()
  readonly #commitWaiters = new OffsetWaiters()
  readonly #flushWaiters = new OffsetWaiters()
  readonly #watchers = new PartitionWatchers()
  readonly #lowWatermarkWaiters = new LowWatermarkWaiters()

  constructor(options: PartitionOptions) {
    this.topic = options.topic
    this.partition = options.partition
    this.log = options.log
    this.traffic = options.traffic
    this.wasEmptied = options.wasEmptied
    this.#askedIsr = options.askedIsr
    this.#membership = options.membership
    this.#localId = options.localId
    this.#platform = options.platform
    this.minInSyncReplicas = options.minInSyncReplicas
    this.#mayJoinIsr = (replica) => options.mayJoinIsr(replica, this.brokerEpochOf(replica))
    this.#onIsrWanted = options.onIsrWanted
    this.#onHeld = options.onHeld
    this.#onFault = options.onFault
    this.#onAhead = options.onAhead ?? (() => false)
    const { highWatermark, localStartOffset, logEndOffset } = options.log
    this.#highWatermark = Math.min(Math.max(highWatermark, localStartOffset), logEndOffset)
    options.log.setListener(this)
    options.log.setHighWatermark(this.#highWatermark)
  }

  get isLeader(): boolean {
    return this.#inSync !== undefined && this.#failure === undefined
  }

  get inSync(): InSyncReplicas | undefined {
    return this.isLeader ? this.#inSync : undefined
  }

  get leaderEpoch(): LeaderEpoch {
    return this.#leaderEpoch
  }

  get leaderId(): BrokerId {
    return this.#leaderId
  }

  /** The log failed. A recovery opens a new log object. */
  get hasFailed(): boolean {
    return this.#failure !== undefined || !this.log.isOnline
  }

  /** The log failed and can't be read. */
  get isOffline(): boolean {
    return this.#failure !== undefined && !this.#isReadOnly
  }

  /** The topic is gone, or its replica here. */
  get isRemoved(): boolean {
    return this.#isRemoved
  }

  /** First offset not yet on disk at every in-sync replica; consumers read below it. Exclusive. Only grows while one leader lasts. */
  get highWatermark(): Offset {
    return this.#highWatermark
  }

  /** False while this replica leads with a high watermark that may be below an earlier leader's (KIP-207). */
  get isEndKnown(): boolean {
    return this.#inSync === undefined || this.#highWatermark >= this.#takeoverOffset
  }

  /** Committed records that this follower is known to lack. */
  get followerLag(): number {
    return Math.max(0, this.#leaderHighWatermark - this.log.logEndOffset)
  }

  /** read_committed consumers read below it. Exclusive. */
  get lastStableOffset(): Offset {
    return this.log.lastStableOffset
  }

  /** Whether an append with acks=-1 is taken: the ISR has min.insync.replicas, or every replica there is. */
  get hasEnoughInSync(): boolean {
    const isrCount = this.#inSync?.committed.length ?? 0
    return isrCount >= effectiveMinIsr(this.minInSyncReplicas(), this.#replicaCount)
  }

  /** The largest set that may be the ISR; empty where this replica doesn't lead. */
  get maximalIsr(): readonly BrokerId[] {
    return this.#inSync?.maximal ?? []
  }

  /** Running count of readable bytes since this object was created, for waiting fetches. */
  readableBytes(limit: ReadLimit): number {
    if (limit === 'appended') return this.#readable.appended
    return limit === 'committed' ? this.#readable.committed : this.#readable.stable
  }

  /** The offset below which a reader may read. */
  endOffsetFor(limit: ReadLimit): Offset {
    if (limit === 'appended') return this.log.logEndOffset
    return limit === 'committed' ? this.#highWatermark : this.lastStableOffset
  }

  /** See `ReadableBytes.stableJumps`. */
  get stableJumps(): number {
    return this.#readable.stableJumps
  }

  /** Takes the role that the metadata gives this replica; harmless when nothing changed. */
  applyImage(image: PartitionImage): void {
    this.changes.tell()
    this.#replicaCount = image.replicas.length
    this.#leaderId = image.leader
    this.#isEligible = image.isr.includes(this.#localId) || image.elr.includes(this.#localId)
    if (image.leader === this.#localId) this.#becomeLeader(image)
    else this.#becomeFollower(image)
    this.tiered?.remote.wake()
  }

  #becomeLeader(image: PartitionImage): void {
    if (this.#inSync !== undefined && image.leaderEpoch === this.#leaderEpoch) {
      this.#inSync.applyImage(image)
      if (this.#inSync.recover()) this.requestIsr(this.#inSync)
      this.#maybeAdvanceHighWatermark()
      this.#lowWatermarkWaiters.lookAgain()
      return
    }
    assert(image.leaderEpoch > this.#leaderEpoch, 'a leader epoch never goes back')
    const staysLeader = this.#inSync !== undefined && image.leaderEpoch === this.#leaderEpoch + 1
    if (!staysLeader) this.#takeoverOffset = this.log.logEndOffset
    // After a skipped epoch, a follower may have copied from another leader.
    if (image.leaderEpoch > this.#leaderEpoch + 1) this.deletionWatch = undefined
    this.deletionWatch ??= new MissedDeletions(this.#platform.clock, this.log.logEndOffset)
    this.#endEpoch()
    this.#leaderEpoch = image.leaderEpoch
    this.log.assignEpochStart(image.leaderEpoch)
    const nowMs = this.#platform.clock.monotonic()
    this.#inSync = new InSyncReplicas(image, this.#localId, this.log.logEndOffset, nowMs, this.#askedIsr)
    if (this.#inSync.recover()) this.requestIsr(this.#inSync)
    this.#maybeAdvanceHighWatermark()
  }

  #becomeFollower(image: PartitionImage): void {
    if (this.#inSync === undefined && image.leaderEpoch === this.#leaderEpoch) return
    this.#inSync = undefined
    this.deletionWatch = undefined
    this.#leaderEpoch = image.leaderEpoch
    this.#endEpoch()
  }

  /** The topic is gone: waiting appends and fetches are answered, and nothing more is served. */
  remove(): void {
    this.#isRemoved = true
    this.#inSync = undefined
    this.#endEpoch()
    this.log.setListener(undefined)
    this.tiered?.close()
  }

  /**
   * Checks that this replica may serve a request as the leader (KIP-320). `currentLeaderEpoch` is -1 if the request has
   * none.
   */
  checkLeader(currentLeaderEpoch: LeaderEpoch | -1): ReplicaRefused | undefined {
    const refused = this.checkReplica(currentLeaderEpoch)
    if (refused !== undefined) return refused
    return this.#inSync === undefined ? { ok: false, reason: 'not-leader-or-follower' } : undefined
  }

  /** Whether a request that any replica may answer can be served here. */
  checkReplica(currentLeaderEpoch: LeaderEpoch | -1): ReplicaRefused | undefined {
    if (this.#isRemoved) return { ok: false, reason: 'unknown-topic-or-partition' }
    if (this.isOffline) return this.#storageRefusal
    if (this.tiered?.isRestoring) return { ok: false, reason: 'not-leader-or-follower' }
    if (currentLeaderEpoch !== -1 && currentLeaderEpoch !== this.#leaderEpoch) {
      const reason: ReplicaRefusal =
        currentLeaderEpoch < this.#leaderEpoch ? 'fenced-leader-epoch' : 'unknown-leader-epoch'
      return { ok: false, reason }
    }
    return undefined
  }

  /** As `checkLeader`, for requests that change the log. */
  #checkWriter(currentLeaderEpoch: LeaderEpoch | -1): ReplicaRefused | undefined {
    return this.checkLeader(currentLeaderEpoch) ?? this.#storageRefusal
  }

  /** Undefined unless its log failed. */
  get #storageRefusal(): ReplicaRefused | undefined {
    if (this.#failure === undefined) return undefined
    return { ok: false, reason: 'storage-error', message: messageOf(this.#failure) }
  }

  /** Appends one batch if this replica may, without waiting for acknowledgements. Never throws or rejects. */
  append(records: Buffer, settings: AppendSettings): AppendOutcome | Promise<AppendOutcome> {
    const isProduced = settings.origin === 'client' && settings.mirrorSource === undefined
    const isTransactional = isProduced && isTransactionalBatch(records)
    return isTransactional ? this.#appendTransactional(records, settings) : this.#tryAppend(records, settings)
  }

  #appendTransactional(records: Buffer, settings: AppendSettings): AppendOutcome | Promise<AppendOutcome> {
    const { transactionalId, produceVersion } = settings
    if (this.#membership === undefined || transactionalId === undefined) {
      return { ok: false, reason: 'transactional-id-authorization-failed' }
    }
    const refused = this.#checkWriter(settings.leaderEpoch ?? -1)
    if (refused !== undefined) return refused
    const leaderEpoch = this.#leaderEpoch
    this.#transactional ??= new TransactionalAppends(this.log, this.#membership)
    const batch = { topic: this.topic, partition: this.partition, records, produceVersion }
    // Another leader may have appended a marker while the batch waited.
    return this.#transactional.admit(batch, transactionalId, (confirmation) =>
      leaderEpoch === this.#leaderEpoch
        ? this.#tryAppend(records, settings, confirmation)
        : { ok: false, reason: 'not-leader-or-follower' },
    )
  }

  #tryAppend(
    records: Buffer,
    settings: AppendSettings,
    confirmation?: Confirmation,
  ): AppendOutcome | Promise<AppendOutcome> {
    const refused = this.#checkWriter(settings.leaderEpoch ?? -1)
    if (refused !== undefined) return refused
    if (settings.requiredAcks === -1 && !this.hasEnoughInSync) return { ok: false, reason: 'not-enough-replicas' }
    if (settings.mirrorSource !== undefined && this.tiered !== undefined && this.log.tiering.waitsForSpace) {
      return { ok: false, reason: 'not-enough-replicas', message: 'The disk is nearly full until records are uploaded' }
    }
    try {
      const result = this.#append(records, settings, confirmation)
      return result instanceof Promise ? this.#outcomeLater(result) : this.#outcomeOf(result)
    } catch (error) {
      return this.refusalOf(error)
    }
  }

  #outcomeLater(result: Promise<AppendResult>): Promise<AppendOutcome> {
    return result.then(
      (done) => this.#outcomeOf(done),
      (error: unknown) => this.refusalOf(error),
    )
  }

  #outcomeOf(result: AppendResult): AppendOutcome {
    return result.ok ? result : { ...result, logStartOffset: this.log.logStartOffset }
  }

  /** Maps an exception of the log to a client's error, and reports a bug. */
  refusalOf(error: unknown): ReplicaRefused {
    const refused = logRefusalOf(error)
    if (refused === undefined) this.#onFault(error)
    return refused ?? { ok: false, reason: 'unknown-server-error' }
  }

  /**
   * Moves the log start up to `beforeOffset`, or to the high watermark for -1; nothing happens when it is there already.
   * Durable here when it resolves, and every follower that `isAlive` or may come to lead has done the same. Nobody waits for them
   * any more once it is `overdue`: then it never resolves. Never rejects.
   */
  async deleteRecords(
    beforeOffset: Offset | -1,
    isAlive: (replica: BrokerId) => boolean = () => true,
    overdue?: AbortSignal,
  ): Promise<DeleteRecordsOutcome> {
    const refused = this.#checkWriter(-1)
    if (refused !== undefined) return refused
    const offset = beforeOffset === -1 ? this.#highWatermark : beforeOffset
    if (offset < 0 || offset > this.#highWatermark) return { ok: false, reason: 'offset-out-of-range' }
    try {
      await this.log.deleteRecordsBefore(offset, this.#highWatermark)
    } catch (error) {
      return this.refusalOf(error)
    }
    return await this.#lowWatermarkWaiters.wait(() => {
      const lowWatermark = this.#inSync?.lowWatermark(this.log.logStartOffset, isAlive) ?? -1
      return this.#checkWriter(-1) ?? (lowWatermark < offset ? undefined : { ok: true, lowWatermark })
    }, overdue)
  }

  /**
   * Appends a coordinator's batch at once, ahead of client appends that wait for decompression; the caller has checked
   * that this replica leads. Throws `StorageError`.
   */
  appendNow(records: Buffer, transactionVersion?: number): AppendResult {
    const result = this.#append(records, { origin: 'coordinator', transactionVersion })
    assert(!(result instanceof Promise), "a coordinator's batch needs no decompression")
    return result
  }

  /** Appends to the log and counts the bytes. Throws `StorageError`. */
  #append(records: Buffer, settings: LogSettings, confirmation?: Confirmation): AppendResult | Promise<AppendResult> {
    const { origin, transactionVersion } = settings
    const result = this.log.appendAsLeader(records, appendOptionsOf(settings, this.#leaderEpoch, confirmation))
    if (result instanceof Promise) return this.#countLater(result, records.length)
    if (result.ok && origin === 'coordinator') this.#transactional?.noteCoordinatorBatch(records, transactionVersion)
    this.#onAppended(result, records.length)
    return result
  }

  #countLater(result: Promise<AppendResult>, sizeBytes: number): Promise<AppendResult> {
    return result.then((appended) => {
      this.#onAppended(appended, sizeBytes)
      return appended
    })
  }

  #onAppended(result: AppendResult, sizeBytes: number): void {
    if (!result.ok || result.duplicate) return
    this.traffic?.countAppended(result.lastOffset + 1 - result.baseOffset, sizeBytes)
    this.#noteAppended(result.lastOffset + 1, sizeBytes)
    this.#watchers.wake('appended')
    // A batch that is written at once stores all before it too, without an event of the log.
    this.onFlushed()
  }

  /**
   * Waits in the current leader epoch until the records below `endOffset` are stored here, or committed. Returns the
   * outcome if it is known already; otherwise `waiter` gets it.
   */
  waitFor(
    level: 'stored' | 'committed',
    endOffset: Offset,
    waiter: OffsetWaiter,
    slot: number,
  ): WaitOutcome | undefined {
    const isCommit = level === 'committed'
    if (endOffset <= (isCommit ? this.#highWatermark : this.log.storedOffset)) return 'reached'
    if (this.#failure !== undefined) return 'storage-error'
    if (this.#inSync === undefined) return 'not-leader-or-follower'
    const waiters = isCommit ? this.#commitWaiters : this.#flushWaiters
    waiters.add(endOffset, waiter, slot)
    return undefined
  }

  stopWaiting(waiter: OffsetWaiter, slot: number): void {
    this.#commitWaiters.remove(waiter, slot)
    this.#flushWaiters.remove(waiter, slot)
  }

  /** `waitFor` a commit, as a promise. */
  waitCommitted(endOffset: Offset): Promise<WaitOutcome> {
    return new Promise((onWaited) => {
      const outcome = this.waitFor('committed', endOffset, { onWaited }, 0)
      if (outcome !== undefined) onWaited(outcome)
    })
  }

  // ---- as a leader: its followers ----

  /** Records a follower's progress, which may bring it into the ISR. The caller has checked that this replica leads. */
  onFollowerFetch(fetch: FollowerFetch, nowMs: number): void {
    const inSync = this.#inSync
    if (inSync === undefined || this.#failure !== undefined) return
    inSync.onFetch(fetch, this.log.logEndOffset, nowMs)
    this.deletionWatch?.onFetch(fetch, this.#highWatermark)
    if (inSync.expand(fetch.replica, this.#highWatermark, this.#mayJoinIsr)) this.requestIsr(inSync)
    this.#maybeAdvanceHighWatermark()
    this.#lowWatermarkWaiters.lookAgain()
  }

  /** Takes followers that lag out of the ISR; called now and then. */
  shrinkIsr(maxLagMs: number): void {
    const inSync = this.#inSync
    if (inSync === undefined || this.#failure !== undefined) return
    if (inSync.shrink(this.log.logEndOffset, this.#platform.clock.monotonic(), maxLagMs)) this.requestIsr(inSync)
  }

  /** The controller's answer to `wanted`. */
  onIsrAnswer(wanted: WantedIsr, answer: IsrAnswer): void {
    this.changes.tell()
    this.#inSync?.onAnswer(wanted, answer)
    this.#maybeAdvanceHighWatermark()
  }

  /** A lower min.insync.replicas may commit records. Followers report nothing about an idle partition. */
  onMinInSyncChanged(): void {
    this.#maybeAdvanceHighWatermark()
  }

  /** DeleteRecords does not wait for a fenced broker, even if its fence leaves this partition as it is. */
  onBrokerFenced(): void {
    this.#lowWatermarkWaiters.lookAgain()
  }

  /** Broker epoch of the fetches that showed the follower to be in sync. */
  brokerEpochOf(replica: BrokerId): BrokerEpoch | undefined {
    return this.#inSync?.brokerEpochOf(replica)
  }

  /** In the ISR that the controller knows, while this replica leads. */
  isInSync(replica: BrokerId): boolean {
    return this.#inSync?.committed.includes(replica) ?? false
  }

  /** Another broker that has a replica, while this one leads. */
  mayFollow(replica: BrokerId): boolean {
    return this.#inSync?.mayFollow(replica) ?? false
  }

  requestIsr({ wanted }: InSyncReplicas): void {
    assert(wanted !== undefined, 'an ISR is wanted')
    this.#onIsrWanted(this, wanted)
  }

  // ---- as a follower ----

  /**
   * Appends records from the leader of `leaderEpoch` and adopts its high watermark. Does nothing and returns false if
   * this replica follows another epoch by now. Throws `StorageError` and `CorruptBatchError`.
   */
  appendFetched(leaderEpoch: LeaderEpoch, records: Buffer | null, highWatermark: Offset): boolean {
    if (!this.follows(leaderEpoch)) return false
    if (records !== null && records.length > 0) {
      this.log.appendAsFollower(records)
      this.traffic?.countReplicated(records.length)
      this.#noteAppended(this.log.logEndOffset, records.length)
    }
    this.#leaderHighWatermark = highWatermark
    const committed = Math.min(highWatermark, this.log.logEndOffset)
    if (committed > this.#highWatermark) this.#moveHighWatermark(committed)
    return true
  }

  /** True if this replica is empty and starts inside the first fetched batch, as the leader's log does. */
  startsWithin(records: Buffer | null): records is Buffer {
    return records !== null && startsWithin(this.log, records)
  }

  /** As `appendFetched`, when `startsWithin` is true for the records. */
  async appendFirst(leaderEpoch: LeaderEpoch, records: Buffer, highWatermark: Offset): Promise<void> {
    if (!this.follows(leaderEpoch)) return
    await this.rewriteLog(() => this.log.startWithin(records))
    this.traffic?.countReplicated(records.length)
    this.#noteAppended(this.log.logEndOffset, records.length)
    this.appendFetched(leaderEpoch, null, highWatermark)
  }

  /** The leader deleted the records below `logStartOffset`. */
  async followLogStart(leaderEpoch: LeaderEpoch, logStartOffset: Offset): Promise<void> {
    if (!this.follows(leaderEpoch) || logStartOffset <= this.log.logStartOffset) return
    await this.log.deleteRecordsBefore(Math.min(logStartOffset, this.#highWatermark), this.#highWatermark)
  }

  /**
   * Drops records that the leader of `leaderEpoch` lacks, and lowers the high watermark with the log end. A member of
   * ISR or ELR keeps committed records, and is `isAhead` instead: only a leader that has lost them would ask that.
   */
  async truncateToLeader(leaderEpoch: LeaderEpoch, truncation: Truncation): Promise<void> {
    if (!this.follows(leaderEpoch)) return
    this.isAhead = this.#isEligible && truncation.divergesAt < this.#highWatermark
    this.isAhead &&= this.#onAhead()
    if (!this.isAhead) await this.rewriteLog(() => truncate(this.log, truncation))
  }

  /** Runs `work`, which truncates or empties the log. A follower fetches nothing meanwhile. */
  async rewriteLog(work: () => Promise<void>): Promise<void> {
    this.isTruncating = true
    await work().finally(() => {
      this.isTruncating = false
    })
    this.changes.tell()
    this.tiered?.remote.wake()
    const { localStartOffset, logEndOffset } = this.log
    this.#highWatermark = Math.max(Math.min(this.#highWatermark, logEndOffset), localStartOffset)
    this.log.setHighWatermark(this.#highWatermark)
    this.#readable.reset(this.#highWatermark, this.lastStableOffset)
  }

  follows(leaderEpoch: LeaderEpoch): boolean {
    return (
      this.#inSync === undefined && this.#leaderEpoch === leaderEpoch && this.#failure === undefined && !this.#isRemoved
    )
  }

  // ---- readable records ----

  watch(limit: ReadLimit, watcher: PartitionWatcher): void {
    this.#watchers.add(limit, watcher)
  }

  unwatch(limit: ReadLimit, watcher: PartitionWatcher): void {
    this.#watchers.remove(limit, watcher)
  }

  #noteAppended(endOffset: Offset, sizeBytes: number): void {
    this.changes.tell('appended')
    this.#readable.noteAppended(endOffset, sizeBytes)
  }

  onFlushed(): void {
    this.#flushWaiters.reach(this.log.storedOffset)
    this.#maybeAdvanceHighWatermark()
  }

  onFailed(error: Error): void {
    this.#failure = error
    this.#isReadOnly = this.#inSync !== undefined && this.log.isReadable
    this.#answerAll('storage-error')
  }

  onLogStartMoved(logStartOffset: Offset): void {
    if (logStartOffset > this.#highWatermark) this.#moveHighWatermark(logStartOffset)
    else this.#countReadable()
    this.changes.tell()
    this.#watchers.tellLogStartMoved()
  }

  #maybeAdvanceHighWatermark(): void {
    const inSync = this.#inSync
    if (inSync === undefined || this.#failure !== undefined) return
    const localOffset = this.log.storedOffset
    if (localOffset <= this.#highWatermark) return
    const offset = highWatermarkAfter({
      current: this.#highWatermark,
      localOffset,
      localId: this.#localId,
      maximalIsr: inSync.maximal,
      committedIsrCount: inSync.committed.length,
      followers: inSync,
      minInSyncReplicas: this.minInSyncReplicas(),
      replicaCount: this.#replicaCount,
    })
    if (offset > this.#highWatermark) this.#moveHighWatermark(offset)
    if (offset < localOffset && this.#replicaCount > 2) this.#onHeld?.(this)
  }

  #moveHighWatermark(offset: Offset): void {
    this.#highWatermark = offset
    this.log.setHighWatermark(offset)
    this.#countReadable()
    this.#commitWaiters.reach(offset)
    this.#watchers.wake('committed')
  }

  #countReadable(): void {
    this.changes.tell('committed')
    if (this.#readable.advance(this.#highWatermark, this.lastStableOffset)) this.#watchers.wake('stable')
  }

  /** Uncommitted appends of the ending epoch are never acknowledged. */
  #endEpoch(): void {
    this.#leaderHighWatermark = 0
    this.isAhead = false
    this.#isReadOnly = false
    this.#answerAll('not-leader-or-follower')
    this.#readable.reset(this.#highWatermark, this.lastStableOffset)
  }

  #answerAll(outcome: WaitOutcome): void {
    this.changes.tell()
    this.#commitWaiters.answerAll(outcome)
    this.#flushWaiters.answerAll(outcome)
    this.#watchers.wake('stable')
    this.#watchers.wake('committed')
    this.#watchers.wake('appended')
    this.#lowWatermarkWaiters.lookAgain()
  }
}
