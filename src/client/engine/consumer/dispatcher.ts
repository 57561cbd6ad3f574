import { Deque, maxTimerMs, partitionName } from '../../../foundation/base/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import { ClientError } from '../client-error.ts'
import type { Backlog } from './backlog.ts'
import type { Feed } from './feed.ts'
import { LazyRecord } from './lazy-record.ts'
import { Attempt, OwnedPartition } from './owned-partition.ts'
import type { Assigned } from './ownership.ts'

/** The application's side of a consumer. */
export interface Handling {
  /** The most handlers that run at a time, over all partitions. */
  readonly concurrency: number
  /** If set, a handler gets an array of up to this many records, and a partition has one handler at a time. */
  readonly maxRecords?: number | undefined
  /** The time that a batch waits for `maxRecords`, from its first record. Default: 0. */
  readonly maxWaitMs?: number | undefined
  /** May return a promise. */
  handle(attempt: Attempt): unknown
  /** Returns the wait before the next attempt, or undefined after the last one. */
  onFailure(attempt: Attempt, error: unknown): number | undefined
  /** Called after the last attempt. The task is finished if this resolves. A rejection stops the consumer. */
  giveUp(attempt: Attempt, error: unknown): Promise<void>
}

export interface DispatcherOptions {
  readonly platform: Pick<Platform, 'clock' | 'timers'>
  readonly handling: Handling
  readonly backlog: Backlog
  /** For at most once: resolves when the attempt's offset is committed, or its partition is lost. */
  readonly claim: ((attempt: Attempt) => Promise<void>) | undefined
  /** Called before handlers start in a new turn, so also after any pause of the process. It may abort partitions, and `hold`. */
  onTurn(): void
  /** The finished prefix has grown. */
  onProgress(partition: OwnedPartition): void
  /** Every record of the feed is finished, and no more will come. */
  onExhausted(partition: OwnedPartition, feed: Feed): void
  onFatal(error: unknown): void
}

/** The window of a partition. It bounds memory, and the work that a crash repeats. */
const minWindowEntries = 1000
const windowEntriesPerHandler = 10
const windowBytes = 16 * 1024 * 1024
/** Batches that wait to fill hold at most this much together. Beyond it they start as they are. */
const maxFillingBytes = 32 * 1024 * 1024
/** Handlers that never wait would starve heartbeats and fetches, so the event loop gets a turn after this time. */
const turnMs = 10
/** In a release, records that hold back the commit of later ones may start for this long. */
const catchUpMs = 5000

/** Runs the handlers. The partitions take turns, one task each. */
export class Dispatcher {
  readonly #options: DispatcherOptions
  readonly #handling: Handling
  /** Partitions that may have a task to start. */
  readonly #queue = new Deque<OwnedPartition>()
  readonly #backlog: Backlog
  /** Partitions that wait for room in the backlog. */
  readonly #backedUp = new Set<OwnedPartition>()
  #fillingBytes = 0
  /** The handlers that have returned a promise and still count. */
  #busyCount = 0
  #maxBusyCount: number
  #holdCount = 0
  #isPaused = true
  /** `#pump` is running, or will run in the next turn. */
  #isPumping = false
  #turnEndMs = Number.NEGATIVE_INFINITY

  /** It begins paused. */
  constructor(options: DispatcherOptions) {
    this.#options = options
    this.#handling = options.handling
    this.#backlog = options.backlog
    this.#maxBusyCount = options.handling.concurrency
  }

  open(topicPartition: Assigned): OwnedPartition {
    const { concurrency, maxRecords } = this.#handling
    const isSerial = concurrency === 1 || maxRecords !== undefined
    const limits = {
      maxEntries: isSerial ? 1 : Math.max(minWindowEntries, windowEntriesPerHandler * concurrency),
      maxBytes: windowBytes,
      overtakes: this.#options.claim === undefined,
    }
    return new OwnedPartition(topicPartition, limits, this.#backlog)
  }

  set isPaused(isPaused: boolean) {
    this.#isPaused = isPaused
    this.#pump()
  }

  /** At most `Handling.concurrency`. Handlers that run already go on. */
  set concurrency(count: number) {
    this.#maxBusyCount = count
    this.#pump()
  }

  /** Starts no handler until `until` has resolved. */
  hold(until: Promise<unknown>): void {
    this.#holdCount++
    void until.then(() => {
      this.#holdCount--
      this.#pump()
    })
  }

  /** Outputs have left the backlog. */
  onRoom(): void {
    for (const partition of this.#backedUp) this.#enqueue(partition)
    this.#backedUp.clear()
    this.#pump()
  }

  /** The partition's feed has changed, or a retry is due. */
  wake(partition: OwnedPartition): void {
    this.#followFeed(partition)
    this.#enqueue(partition)
    this.#pump()
  }

  /** Admits no more records. Resolves when no handler runs, or aborts the handlers after `timeoutMs` and leaves them behind. */
  drain(partition: OwnedPartition, timeoutMs: number): Promise<void> {
    const { timers } = this.#options.platform
    const { window, backoffs, running } = partition
    partition.drained ??= Promise.withResolvers()
    window.close()
    this.#dropFilling(partition)
    for (const [entry, timer] of backoffs) {
      timer.cancel()
      window.abandon(entry)
    }
    backoffs.clear()
    const catchUp = timers.set(this.#isPaused ? 0 : Math.min(catchUpMs, timeoutMs / 2), () => {
      window.halt()
      this.#checkDrained(partition)
    })
    const giveUp = () => {
      const message = `The handler has not ended within ${timeoutMs} ms of the release of ${partitionName(partition.topicPartition)}. A handler must not await stop() or close(), which wait for it`
      this.abort(partition, new ClientError('PARTITION_REVOKED', message))
      for (const attempt of running) this.#end(attempt)
    }
    const deadline = timers.set(Math.min(timeoutMs, maxTimerMs), giveUp, { keepsAlive: true })
    this.#checkDrained(partition)
    return partition.drained.promise.finally(() => {
      catchUp.cancel()
      deadline.cancel()
    })
  }

  /** Starts nothing more in the partition, and ignores the results of its running handlers. */
  abort(partition: OwnedPartition, reason: unknown): void {
    partition.window.halt()
    this.#dropFilling(partition)
    for (const attempt of partition.running) attempt.abort(reason)
    this.#checkDrained(partition)
  }

  #enqueue(partition: OwnedPartition): void {
    if (partition.isQueued) return
    partition.isQueued = true
    this.#queue.pushBack(partition)
  }

  #pump(): void {
    if (this.#isPumping) return
    const { clock, timers } = this.#options.platform
    this.#isPumping = true
    while (this.#busyCount < this.#maxBusyCount && this.#queue.length > 0 && !this.#isPaused && this.#holdCount === 0) {
      if (clock.monotonic() >= this.#turnEndMs) {
        timers.defer(() => {
          this.#options.onTurn()
          this.#turnEndMs = clock.monotonic() + turnMs
          this.#isPumping = false
          this.#pump()
        })
        return
      }
      const partition = this.#queue.popFront()!
      partition.isQueued = false
      if (!this.#admit(partition)) continue
      this.#enqueue(partition)
      this.#start(new Attempt(partition, partition.window.take()))
    }
    this.#isPumping = false
  }

  /** Moves records from the feed to the window until a task is ready. Returns false if none is. */
  #admit(partition: OwnedPartition): boolean {
    const { window, feed } = partition
    try {
      while (!window.hasReady) {
        if (feed === undefined || !window.hasRoom) return false
        if (this.#backlog.isFull) {
          this.#backedUp.add(partition)
          return false
        }
        if (this.#admitNext(partition, feed)) continue
        this.#followFeed(partition)
        return false
      }
      return true
    } catch (error) {
      // The feed may have passed records that no task holds.
      partition.feed = undefined
      this.#options.onFatal(error)
      return false
    }
  }

  #admitNext(partition: OwnedPartition, feed: Feed): boolean {
    const { concurrency, maxRecords } = this.#handling
    if (maxRecords !== undefined) return this.#admitBatch(partition, feed, maxRecords)
    const record = feed.nextRecord()
    if (record === undefined) return false
    const key = concurrency === 1 ? undefined : LazyRecord.keyIdOf(record)
    partition.window.add({ input: record, attemptCount: 0, outputs: undefined }, key, feed.recordBytes, feed)
    return true
  }

  #admitBatch(partition: OwnedPartition, feed: Feed, maxRecords: number): boolean {
    const { maxWaitMs = 0 } = this.#handling
    const batch = partition.filling ?? { records: [], sizeBytes: 0, timer: undefined, isDue: maxWaitMs === 0 }
    const { records } = batch
    let { sizeBytes } = batch
    this.#fillingBytes -= sizeBytes
    while (records.length < maxRecords && sizeBytes < windowBytes) {
      const next = feed.nextRecord()
      if (next === undefined) break
      records.push(next)
      sizeBytes += feed.recordBytes
    }
    if (records.length === 0) return false
    batch.sizeBytes = sizeBytes
    const isFull = records.length >= maxRecords || sizeBytes >= windowBytes
    if (batch.isDue || isFull || feed.isExhausted || this.#fillingBytes + batch.sizeBytes > maxFillingBytes) {
      batch.timer?.cancel()
      partition.filling = undefined
      partition.window.add({ input: records, attemptCount: 0, outputs: undefined }, undefined, batch.sizeBytes, feed)
      return true
    }
    this.#fillingBytes += batch.sizeBytes
    partition.filling = batch
    batch.timer ??= this.#options.platform.timers.set(maxWaitMs, () => {
      batch.isDue = true
      this.wake(partition)
    })
    return false
  }

  /** The batch's records stay unfinished. */
  #dropFilling(partition: OwnedPartition): void {
    const { filling } = partition
    if (filling === undefined) return
    filling.timer?.cancel()
    this.#fillingBytes -= filling.sizeBytes
    partition.filling = undefined
    partition.isBehindFeed = true
  }

  /** Passes markers and aborted records, so that a group at the end of a partition shows no lag. */
  #followFeed(partition: OwnedPartition): void {
    const { window, feed } = partition
    if (feed === undefined || partition.filling !== undefined || partition.isBehindFeed) return
    partition.topicId ??= feed.topicId
    if (window.skipTo(feed)) this.#options.onProgress(partition)
    if (!window.isEmpty || !feed.isExhausted || partition.drained !== undefined) return
    partition.feed = undefined
    this.#options.onExhausted(partition, feed)
  }

  #start(attempt: Attempt): void {
    const { partition } = attempt
    const { claim } = this.#options
    let result: unknown
    partition.runningCount++
    try {
      if (claim === undefined) result = this.#handling.handle(attempt)
      else result = claim(attempt).then(() => attempt.isAborted || this.#handling.handle(attempt))
    } catch (error) {
      result = Promise.reject(error)
    }
    if (typeof (result as PromiseLike<unknown> | undefined)?.then !== 'function') {
      partition.runningCount--
      this.#finish(attempt)
      this.#checkDrained(partition)
      return
    }
    this.#busyCount++
    partition.running.add(attempt)
    Promise.resolve(result).then(
      () => this.#succeeded(attempt),
      (error: unknown) => this.#failed(attempt, error),
    )
  }

  #succeeded(attempt: Attempt): void {
    if (!attempt.isAborted) this.#finish(attempt)
    this.#end(attempt)
  }

  #finish({ partition, entry, outputs }: Attempt): void {
    entry.work.outputs = outputs
    if (partition.window.finish(entry)) this.#options.onProgress(partition)
  }

  #failed(attempt: Attempt, error: unknown): void {
    const { partition, entry } = attempt
    attempt.outputs = undefined
    const waitMs = attempt.isAborted ? 0 : this.#handling.onFailure(attempt, error)
    if (waitMs === undefined) {
      this.#handling.giveUp(attempt, error).then(
        () => this.#succeeded(attempt),
        (fatal: unknown) => {
          partition.window.abandon(entry)
          this.#options.onFatal(fatal)
          this.#end(attempt)
        },
      )
      return
    }
    if (attempt.isAborted || partition.drained !== undefined) partition.window.abandon(entry)
    else {
      const timer = this.#options.platform.timers.set(waitMs, () => {
        partition.backoffs.delete(entry)
        partition.window.retry(entry)
        this.wake(partition)
      })
      partition.backoffs.set(entry, timer)
    }
    this.#end(attempt)
  }

  /** Frees the attempt's place. Has no effect on one that was left behind. */
  #end(attempt: Attempt): void {
    const { partition } = attempt
    if (!partition.running.delete(attempt)) return
    partition.runningCount--
    this.#busyCount--
    this.#checkDrained(partition)
    this.#enqueue(partition)
    this.#pump()
  }

  #checkDrained({ drained, runningCount, window }: OwnedPartition): void {
    if (drained !== undefined && runningCount === 0 && !window.hasReady) drained.resolve()
  }
}
