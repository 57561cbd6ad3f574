import { FairQueue } from '../../base/index.ts'
import type { Time } from '../../platform/index.ts'
import { Accounts, type ClientUsage, KindQueues, type Task } from './accounts.ts'
import { AppendWindow } from './append-window.ts'
import { LoopClient } from './loop-client.ts'
import { Rivalry } from './rivalry.ts'
import type { WorkKind } from './work-kind.ts'

/** Clients work for this long before the event loop polls for I/O again. */
const stretchMs = 8
/**
 * A backlog gets this many times as long as the loop has just spent on other work, like Netty's `ioRatio`. A commit and
 * two pushes of many partitions take several stretches, however few requests they serve.
 */
const backlogRatio = 1.5
const maxStretchMs = 16
/** The part of a stretch that is used beside a rival, whose record needs about five polls on its way to a consumer. */
const rivalPart = 0.25
/** Writes cost their time later, when the promises of their callback have run. */
const stretchBytes = 4 * 1024 * 1024
/** Ends a stretch even if the clock stands still, as a test's may. */
const stretchTasks = 512
/** A client may begin further requests for this long in its turn, so that cheap ones share a write. */
const quantumMs = 1
/**
 * Between two stretches, a few cheap requests may begin at once if their kind has no backlog, like fq_codel's sparse flows.
 * An append then joins the commit of the last stretch, and a woken fetch does not wait for the next one.
 */
const sparsePasses = 4
/** A half-done request holds memory. Beyond this many of a kind, a request is finished before the next one begins. */
const maxInterleaved = 4
/** Replication passes the queue for this part of the time, and for this long at once. Beyond that it takes turns too. */
const replicationShare = 0.75
const replicationBurstMs = 200

/** Work that is charged to a client. */
interface Work {
  readonly client: LoopClient
  readonly kind: WorkKind
  readonly queue: FairQueue<Task>
}

/**
 * Shares the time of one event loop: by kind of work, then by user, client id and connection.
 *
 * Work begins at once while nothing is queued and the stretch has time. Otherwise it is queued, and runs after the I/O of
 * this iteration of the loop. Tasks run one at a time, each with the promises that it settles, and are charged that time.
 */
export class LoopScheduler {
  readonly accounts: Accounts
  readonly #time: Time
  readonly #queue = new FairQueue<Task>()
  readonly #kinds = new KindQueues(this.#queue)
  /** Slices of replication, which run before all other tasks. */
  readonly #replicationQueue = new FairQueue<Task>()
  /** The slices that are queued. */
  readonly #sliceCounts = new Map<WorkKind, number>()
  readonly #windows = new Map<WorkKind, AppendWindow>()
  readonly #rivalry = new Rivalry()
  readonly #appendRivalry = new Rivalry()
  /** Replication's token bucket, as the time at which it is full again. */
  #replicationPaidMs = Number.NEGATIVE_INFINITY
  #running: Work | undefined
  #runningSinceMs = 0
  #awaitsPromises = false
  /** Undefined between stretches. While it is set, `#onPolled` is deferred or the queue is being served. */
  #stretchEndMs: number | undefined
  #writtenBytes = 0
  #servedTasks = 0
  /** The end that the stretch would have without a rival. */
  #fullStretchEndMs = 0
  /** The time at which the last stretch gave the loop back. */
  #yieldedMs = 0
  #passesLeft = 0
  #isServing = false

  constructor(time: Time) {
    this.#time = time
    this.accounts = new Accounts(time.clock, this.#kinds)
  }

  /** The caller must close the client. `isConnection` is false if `ClientUsage` should not count it as one. */
  open(address: string, { isConnection = true } = {}): LoopClient {
    return new LoopClient(this, address, isConnection)
  }

  /** The clients that are connected or were active lately, the largest share first. */
  usage(): ClientUsage[] {
    return this.accounts.usage()
  }

  /** Begins the client's turn if it need not wait. */
  tryTurn(client: LoopClient, kind: WorkKind): boolean {
    const nowMs = this.#time.clock.monotonic()
    if (!this.#hasPriority(client, kind, nowMs) && !this.#mayPassQueue(client, kind, nowMs)) return false
    this.beginTurn(client, kind, nowMs)
    return true
  }

  #mayPassQueue(client: LoopClient, kind: WorkKind, nowMs: number): boolean {
    const queue = this.#kinds.of(kind)
    if (queue.isHeld) return false
    const isInQuantum = this.#isRunning(client, kind) && nowMs - this.#runningSinceMs < quantumMs
    if ((this.#queue.isEmpty || isInQuantum) && this.hasTime(nowMs)) return true
    return queue.isEmpty && queue.isCheap && this.#passesLeft-- > 0
  }

  /** Begins the turn of work that cannot wait. */
  beginTurn(client: LoopClient, kind: WorkKind, nowMs: number = this.#time.clock.monotonic()): void {
    if (!this.#isRunning(client, kind)) this.#begin(this.#workOf(client, kind, nowMs), nowMs)
  }

  /** Calls `run` in the client's turn. Returns a function that cancels that. */
  enqueue(client: LoopClient, kind: WorkKind, run: () => void): () => void {
    const nowMs = this.#time.clock.monotonic()
    const work = this.#workOf(client, kind, nowMs)
    return this.#push(work.queue, work, run, nowMs)
  }

  /** Like `enqueue`, for the next slice of work that has begun. */
  enqueueSlice(client: LoopClient, kind: WorkKind, run: () => void): void {
    const nowMs = this.#time.clock.monotonic()
    const work = this.#workOf(client, kind, nowMs)
    const counts = this.#sliceCounts
    const count = counts.get(kind) ?? 0
    counts.set(kind, count + 1)
    const goesFirst = count >= maxInterleaved && work.queue !== this.#replicationQueue
    const runSlice = (): void => {
      counts.set(kind, counts.get(kind)! - 1)
      run()
    }
    this.#push(goesFirst ? this.#kinds.of(kind) : work.queue, work, runSlice, nowMs)
  }

  #push(queue: FairQueue<Task>, work: Work, run: () => void, nowMs: number): () => void {
    const task: Task = (begunMs) => {
      this.#begin(work, begunMs)
      run()
    }
    queue.push(task)
    this.#ensureStretch(nowMs)
    return () => queue.delete(task)
  }

  /** True if a large response may be written now. It passes the queue, so that work that has begun ends first. */
  mayWrite(client: LoopClient, kind: WorkKind, nowMs: number): boolean {
    if (this.hasTime(nowMs) || this.#hasPriority(client, kind, nowMs)) return true
    return this.#isRunning(client, kind) && this.#writtenBytes < stretchBytes
  }

  noteWritten(bytes: number): void {
    this.#writtenBytes += bytes
  }

  /** False once the time or the bytes of this stretch are used up. */
  hasTime(nowMs: number = this.#time.clock.monotonic()): boolean {
    this.#ensureStretch(nowMs)
    return nowMs < this.#stretchEndMs! && this.#writtenBytes < stretchBytes
  }

  /** See `LoopClient.charge`. */
  charge(client: LoopClient, kind: WorkKind, usedMs: number): void {
    if (this.#running?.client === client) return
    const nowMs = this.#time.clock.monotonic()
    this.#runningSinceMs = Math.min(nowMs, this.#runningSinceMs + usedMs)
    this.#charge(this.#workOf(client, kind, nowMs), usedMs, nowMs)
  }

  /** Notes an append that took `costMs` to begin. The result, if any, must be called when the append has its response. */
  noteAppend(client: LoopClient, kind: WorkKind, costMs: number, nowMs: number): (() => void) | undefined {
    if (client.replicationApi === kind.name) return undefined
    // Costly appends keep the long stretch beside a rival. They would lose half their rate if each had its own commit.
    if (this.#isServing && !this.#kinds.of(kind).isCheap)
      this.#stretchEndMs = Math.min(this.#stretchEndMs! + costMs, this.#fullStretchEndMs)
    this.#appendRivalry.note(client, kind, nowMs)
    return costMs > 0 && this.#appendRivalry.existsAt(nowMs) ? this.#windowOf(kind).add(costMs) : undefined
  }

  #windowOf(kind: WorkKind): AppendWindow {
    const known = this.#windows.get(kind)
    if (known !== undefined) return known
    const window = new AppendWindow(this.#time.timers, (isFull) => {
      this.#kinds.of(kind).isHeld = isFull
      this.#ensureStretch(this.#time.clock.monotonic())
    })
    this.#windows.set(kind, window)
    return window
  }

  #hasPriority(client: LoopClient, kind: WorkKind, nowMs: number): boolean {
    return client.replicationApi === kind.name && this.#replicationPaidMs - nowMs < replicationBurstMs
  }

  #workOf(client: LoopClient, kind: WorkKind, nowMs: number): Work {
    return {
      client,
      kind,
      queue: this.#hasPriority(client, kind, nowMs) ? this.#replicationQueue : client.queues.of(kind),
    }
  }

  #isRunning(client: LoopClient, kind: WorkKind): boolean {
    return this.#running?.client === client && this.#running.kind === kind
  }

  #begin(work: Work, nowMs: number): void {
    this.#end(nowMs)
    this.#running = work
    this.#runningSinceMs = nowMs
    if (this.#awaitsPromises) return
    this.#awaitsPromises = true
    const { timers } = this.#time
    if (timers.afterPromises === undefined) timers.defer(this.#onPromisesRun)
    else timers.afterPromises(this.#onPromisesRun)
  }

  #end(nowMs: number): void {
    if (this.#running !== undefined) this.#charge(this.#running, nowMs - this.#runningSinceMs, nowMs)
    this.#running = undefined
  }

  #charge({ client, kind, queue }: Work, usedMs: number, nowMs: number): void {
    client.account.charge(client, kind, usedMs, nowMs)
    if (queue === this.#replicationQueue) {
      this.#replicationPaidMs = Math.max(this.#replicationPaidMs, nowMs - usedMs) + usedMs / replicationShare
    } else {
      queue.charge(usedMs)
      this.#rivalry.note(client, kind, nowMs)
    }
  }

  #ensureStretch(nowMs: number): void {
    if (this.#stretchEndMs !== undefined) return
    this.#stretchEndMs = this.#endOfStretch(nowMs, stretchMs)
    this.#writtenBytes = 0
    this.#passesLeft = 0
    this.#time.timers.defer(this.#onFirstPolled)
  }

  #endOfStretch(nowMs: number, fullMs: number): number {
    return nowMs + fullMs * (this.#rivalry.existsAt(nowMs) ? rivalPart : 1)
  }

  /** An iteration of the loop whose I/O has used up a stretch gets no second one. */
  readonly #onFirstPolled = (): void => {
    this.#yieldedMs = this.#time.clock.monotonic()
    if (this.#isIdle || this.hasTime(this.#yieldedMs)) this.#onPolled()
    else this.#time.timers.defer(this.#onPolled)
  }

  /** The callbacks that the last stretch and this poll have deferred come before the next stretch: commits, pushes and wake-ups. */
  readonly #onPolledOnce = (): void => this.#time.timers.defer(this.#onPolled)

  get #isIdle(): boolean {
    return this.#queue.isEmpty && this.#replicationQueue.isEmpty
  }

  readonly #onPolled = (): void => {
    this.#stretchEndMs = undefined
    if (this.#isIdle) return
    const nowMs = this.#time.clock.monotonic()
    const fullMs = Math.min(maxStretchMs, Math.max(stretchMs, backlogRatio * (nowMs - this.#yieldedMs)))
    this.#fullStretchEndMs = nowMs + fullMs
    this.#stretchEndMs = this.#endOfStretch(nowMs, fullMs)
    this.#writtenBytes = 0
    this.#servedTasks = 0
    this.#passesLeft = sparsePasses
    this.#isServing = true
    this.#serveNext(nowMs)
  }

  readonly #onPromisesRun = (): void => {
    const nowMs = this.#time.clock.monotonic()
    this.#awaitsPromises = false
    this.#end(nowMs)
    if (this.#isServing) this.#serveNext(nowMs)
  }

  #serveNext(nowMs: number): void {
    const mayServe = this.hasTime(nowMs) && this.#servedTasks++ < stretchTasks
    const task = mayServe ? (this.#replicationQueue.take() ?? this.#queue.take()) : undefined
    if (task === undefined) {
      this.#isServing = false
      this.#yieldedMs = nowMs
      if (this.#isIdle) this.#stretchEndMs = undefined
      else this.#time.timers.defer(this.#onPolledOnce)
      return
    }
    task(nowMs)
  }
}
