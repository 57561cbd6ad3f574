import { FairQueue } from '../../base/index.ts'
import type { Clock, Time, Timers } from '../../platform/index.ts'
import { Accounts, type ClientUsage, KindQueues, type Task } from './accounts.ts'
import { LoopClient } from './loop-client.ts'
import { Stretch } from './stretch.ts'
import { bulkBytes, type WorkKind } from './work-kind.ts'

/** A client may begin further requests for this long in its turn, so that cheap ones share a write. */
const quantumMs = 1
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
 *
 * Replication passes the queue. So does a *light* request, like a sparse flow in fq_codel: it is not bulk, and its kind is
 * cheap and has no backlog. An append then joins the commit of the last stretch, and a woken fetch does not wait for the next.
 */
export class LoopScheduler {
  readonly accounts: Accounts
  readonly clock: Clock
  readonly #timers: Timers
  readonly #queue = new FairQueue<Task>()
  readonly #kinds = new KindQueues(this.#queue)
  /** Slices of replication, which run before all other tasks. */
  readonly #replicationQueue = new FairQueue<Task>()
  /** The slices that are queued. */
  readonly #sliceCounts = new Map<WorkKind, number>()
  /** Replication's token bucket, as the time at which it is full again. */
  #replicationPaidMs = Number.NEGATIVE_INFINITY
  #running: Work | undefined
  #runningSinceMs = 0
  #awaitsPromises = false
  /** Undefined between stretches. While it is set, a call of `#serveBacklog` is planned, or the queue is being served. */
  #stretch: Stretch | undefined
  /** The time at which the last stretch gave the loop back. */
  #yieldedMs = 0
  #lastLightMs = Number.NEGATIVE_INFINITY
  /** The clients whose responses are being written outside their turns. They share the time that nobody else is charged. */
  readonly #responders: LoopClient[] = []
  #respondingSinceMs = 0
  #isServing = false

  constructor(time: Time) {
    this.clock = time.clock
    this.#timers = time.timers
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

  /** True if the work need not queue. Asking has no effect. */
  mayBegin(client: LoopClient, kind: WorkKind, nowMs: number): boolean {
    const stretch = this.#stretch
    if (stretch === undefined || this.#hasPriority(client, kind, nowMs)) return true
    const runningMs = this.#running === undefined ? 0 : nowMs - this.#runningSinceMs
    const isNext = this.#queue.isEmpty || (this.#isRunning(client, kind) && runningMs < quantumMs)
    if (isNext && stretch.hasTime(nowMs, this.#lastLightMs)) return true
    return this.#isLight(kind) && stretch.hasLightTime(runningMs)
  }

  #isLight(kind: WorkKind): boolean {
    if (kind.isBulk) return false
    const queue = this.#kinds.of(kind)
    return queue.isEmpty && queue.isCheap && queue.knownCost !== undefined
  }

  /** Begins the client's turn if it need not wait. */
  tryTurn(client: LoopClient, kind: WorkKind): boolean {
    const nowMs = this.clock.monotonic()
    if (!this.mayBegin(client, kind, nowMs)) return false
    this.beginTurn(client, kind, nowMs)
    return true
  }

  /**
   * Call this before a request's handler, and `afterRequest` when it has returned. A small append has done its work by then,
   * so it takes no turn: the end of a turn costs a promise and two ticks.
   */
  beforeRequest(client: LoopClient, kind: WorkKind, sizeBytes: number, nowMs: number): void {
    if (kind.isAppend && sizeBytes < bulkBytes) this.#stretchAt(nowMs)
    else this.beginTurn(client, kind, nowMs)
  }

  afterRequest(client: LoopClient, kind: WorkKind, tookMs: number, nowMs: number): void {
    client.count(nowMs, 1, 0, 0)
    if (!kind.isAppend) return
    this.#stretchAt(nowMs).noteAppend(tookMs, kind.isBulk === true)
    this.charge(client, kind, tookMs, nowMs)
  }

  /** A response has become ready after a wait. Those of one commit are timed together, and each pays an equal part. */
  noteResponse(client: LoopClient, nowMs: number): void {
    if (this.#running !== undefined) return
    if (this.#responders.push(client) === 1) this.#respondingSinceMs = nowMs
    this.#awaitPromises()
  }

  /** Begins the turn of work that cannot wait. */
  beginTurn(client: LoopClient, kind: WorkKind, nowMs: number = this.clock.monotonic()): void {
    this.#stretchAt(nowMs)
    if (!this.#isRunning(client, kind)) this.#begin(this.#workOf(client, kind, nowMs), nowMs)
  }

  /** Calls `run` in the client's turn. Returns a function that cancels that. */
  enqueue(client: LoopClient, kind: WorkKind, run: () => void): () => void {
    const nowMs = this.clock.monotonic()
    const work = this.#workOf(client, kind, nowMs)
    return this.#push(work.queue, work, run, nowMs)
  }

  /** Like `enqueue`, for the next slice of work that has begun. */
  enqueueSlice(client: LoopClient, kind: WorkKind, run: () => void): void {
    const nowMs = this.clock.monotonic()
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
    this.#stretchAt(nowMs)
    return () => queue.delete(task)
  }

  /** True if a large response may be written now. It passes the queue, so that work that has begun ends first. */
  mayWrite(client: LoopClient, kind: WorkKind, nowMs: number): boolean {
    if (this.hasTime(nowMs) || this.#hasPriority(client, kind, nowMs)) return true
    return this.#isRunning(client, kind) && this.#stretchAt(nowMs).hasBytes
  }

  noteWritten(bytes: number): void {
    if (this.#stretch !== undefined) this.#stretch.writtenBytes += bytes
  }

  /** False once the time or the bytes of this stretch are used up. */
  hasTime(nowMs: number = this.clock.monotonic()): boolean {
    return this.#stretchAt(nowMs).hasTime(nowMs, this.#lastLightMs)
  }

  /** See `LoopClient.charge`. */
  charge(client: LoopClient, kind: WorkKind, usedMs: number, nowMs: number = this.clock.monotonic()): void {
    if (this.#running?.client === client) return
    this.#runningSinceMs = Math.min(nowMs, this.#runningSinceMs + usedMs)
    this.#charge(this.#workOf(client, kind, nowMs), usedMs, nowMs)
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
    this.#awaitPromises()
  }

  #awaitPromises(): void {
    if (this.#awaitsPromises) return
    this.#awaitsPromises = true
    const timers = this.#timers
    if (timers.afterPromises === undefined) timers.defer(this.#onPromisesRun)
    else timers.afterPromises(this.#onPromisesRun)
  }

  #end(nowMs: number): void {
    if (this.#running !== undefined) this.#charge(this.#running, nowMs - this.#runningSinceMs, nowMs)
    this.#running = undefined
  }

  #charge({ client, kind, queue }: Work, usedMs: number, nowMs: number): void {
    client.countLoopTime(usedMs, nowMs, kind)
    this.#respondingSinceMs += usedMs
    if (queue === this.#replicationQueue) {
      this.#replicationPaidMs = Math.max(this.#replicationPaidMs, nowMs - usedMs) + usedMs / replicationShare
      return
    }
    // Without a backlog nobody has lost the time, and the queues need only learn of a change in cost.
    if (!this.#queue.isEmpty || !queue.staysCheapWith(usedMs)) queue.charge(usedMs)
    if (this.#isLight(kind)) {
      this.#lastLightMs = nowMs
      if (!this.#isServing && this.#stretch !== undefined) this.#stretch.lightMs += usedMs
    }
  }

  /** The current stretch. Begins one if there is none. */
  #stretchAt(nowMs: number): Stretch {
    if (this.#stretch === undefined) {
      this.#stretch = new Stretch(nowMs)
      this.#timers.defer(this.#afterOpeningStretch)
    }
    return this.#stretch
  }

  /** An iteration of the loop whose I/O has used up a stretch gets no second one. */
  readonly #afterOpeningStretch = (): void => {
    this.#yieldedMs = this.clock.monotonic()
    if (this.#isIdle || this.hasTime(this.#yieldedMs)) this.#serveBacklog()
    else this.#timers.defer(this.#serveBacklog)
  }

  /** The callbacks that the last stretch and this poll have deferred come before the next stretch: commits, pushes and wake-ups. */
  readonly #afterServedStretch = (): void => this.#timers.defer(this.#serveBacklog)

  get #isIdle(): boolean {
    return this.#queue.isEmpty && this.#replicationQueue.isEmpty
  }

  readonly #serveBacklog = (): void => {
    this.#stretch = undefined
    if (this.#isIdle) return
    const nowMs = this.clock.monotonic()
    this.#stretch = new Stretch(nowMs, nowMs - this.#yieldedMs)
    this.#isServing = true
    this.#serveNext(nowMs)
  }

  readonly #onPromisesRun = (): void => {
    const nowMs = this.clock.monotonic()
    this.#awaitsPromises = false
    this.#end(nowMs)
    const responders = this.#responders
    const eachMs = Math.max(0, nowMs - this.#respondingSinceMs) / responders.length
    while (responders.length > 0) responders.pop()!.countLoopTime(eachMs, nowMs)
    if (this.#isServing) this.#serveNext(nowMs)
  }

  #serveNext(nowMs: number): void {
    const task = this.hasTime(nowMs) ? (this.#replicationQueue.take() ?? this.#queue.take()) : undefined
    if (task === undefined) {
      this.#isServing = false
      this.#yieldedMs = nowMs
      if (this.#isIdle) this.#stretch = undefined
      else this.#timers.defer(this.#afterServedStretch)
      return
    }
    this.#stretchAt(nowMs).servedTasks++
    task(nowMs)
  }
}
