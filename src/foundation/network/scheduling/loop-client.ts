import type { ChargedAccount, Clock } from '../../platform/index.ts'
import { ConnectionClosedError } from '../errors.ts'
import { type Account, type Accounts, KindQueues, notLoggedIn } from './accounts.ts'
import { unknownKind, type WorkKind } from './work-kind.ts'

/** The part of `LoopScheduler` that a client calls. */
interface Scheduler {
  readonly accounts: Accounts
  readonly clock: Clock
  tryTurn(client: LoopClient, kind: WorkKind): boolean
  enqueue(client: LoopClient, kind: WorkKind, run: () => void): void
  enqueueSlice(client: LoopClient, kind: WorkKind, run: () => void): void
  charge(client: LoopClient, kind: WorkKind, usedMs: number): void
}

/** Bounds the memory of a connection that uses many APIs. */
const maxKinds = 8

/** A connection, or another source of work, as the scheduler sees it. It has not logged in until `identify` names a user. */
export class LoopClient implements ChargedAccount {
  readonly address: string
  software = ''
  /** The kind of its latest request. */
  kind: WorkKind = unknownKind
  /** The API with which it replicates. Set it only for a follower that is authorized for ClusterAction. */
  replicationApi: string | undefined
  /** Is told of all time that the client uses, for its quota. */
  meter: { count(usedMs: number, nowMs: number): void } | undefined
  account: Account
  queues: KindQueues
  readonly #scheduler: Scheduler
  readonly #isConnection: boolean
  #user: string | undefined
  #clientId = ''
  #isClosed = false
  #wantsReads = true
  #waitingSliceCount = 0
  #lastSliceMs = Number.NEGATIVE_INFINITY

  constructor(scheduler: Scheduler, address: string, isConnection: boolean) {
    this.#scheduler = scheduler
    this.address = address
    this.#isConnection = isConnection
    this.account = scheduler.accounts.of(notLoggedIn, '', this)
    this.queues = new KindQueues(this.account.queues, maxKinds)
    this.#countClient(1)
  }

  /** False once the peer is gone. Its changes still run. */
  get wantsReads(): boolean {
    return this.#wantsReads
  }

  /** Moves the client to another account. `user` is undefined before the login. */
  identify(user: string | undefined, clientId: string): void {
    if ((user === this.#user && clientId === this.#clientId) || this.#isClosed) return
    this.#user = user
    this.#clientId = clientId
    this.#countClient(-1)
    this.account = this.#scheduler.accounts.of(user ?? notLoggedIn, clientId, this)
    this.queues = new KindQueues(this.account.queues, maxKinds)
    this.#countClient(1)
  }

  /**
   * Undefined if the caller may work now, and otherwise a promise of its turn. In both cases the client is charged until
   * the caller waits for I/O or a timer.
   */
  turn(kind: WorkKind = this.kind): Promise<void> | undefined {
    return this.#scheduler.tryTurn(this, kind) ? undefined : this.queueTurn(kind)
  }

  queueTurn(kind: WorkKind = this.kind): Promise<void> {
    return new Promise((resolve) => this.#scheduler.enqueue(this, kind, resolve))
  }

  /** Like `turn`, for a request that has slept. */
  wake(): Promise<void> | undefined {
    this.kind = this.kind.woken ?? this.kind
    return this.turn()
  }

  /** Lets others work between two slices of long work. */
  nextTurn(kind: WorkKind = this.kind): Promise<void> {
    this.#waitingSliceCount++
    return new Promise((resolve) =>
      this.#scheduler.enqueueSlice(this, kind, () => {
        this.#waitingSliceCount--
        this.#lastSliceMs = this.#scheduler.clock.monotonic()
        resolve()
      }),
    )
  }

  /** The time since the latest slice of its long work began. It is 0 while a slice waits for its turn. */
  get msSinceSlice(): number {
    return this.#waitingSliceCount > 0 ? 0 : this.#scheduler.clock.monotonic() - this.#lastSliceMs
  }

  /** Like `nextTurn`, for work that changes nothing. Throws `ConnectionClosedError` if nobody waits for the result any more. */
  async nextReadTurn(): Promise<void> {
    if (this.#wantsReads) await this.nextTurn()
    if (!this.#wantsReads) throw new ConnectionClosedError()
  }

  /** Charges work that has just been done. Does nothing during the client's turn, which is charged as a whole. */
  charge(usedMs: number, kind: WorkKind = this.kind): void {
    this.#scheduler.charge(this, kind, usedMs)
  }

  chargeWorker(usedMs: number): void {
    const nowMs = this.#scheduler.clock.monotonic()
    this.account.periodAt(nowMs).workerMs += usedMs
    this.meter?.count(usedMs, nowMs)
  }

  /** Counts time of an event loop for `ClientUsage` and the quota. Unlike `charge`, it does not delay the client's next turn. */
  countLoopTime(usedMs: number, nowMs: number, kind: WorkKind = this.kind): void {
    this.account.charge(this, kind, usedMs, nowMs)
    this.meter?.count(usedMs, nowMs)
  }

  /** Counts traffic for `ClientUsage`. `nowMs` is monotonic. */
  count(nowMs: number, requests: number, bytesIn: number, bytesOut: number): void {
    const period = this.account.periodAt(nowMs)
    period.requests += requests
    period.bytesIn += bytesIn
    period.bytesOut += bytesOut
  }

  /** The peer is gone. See `nextReadTurn`. */
  endReads(): void {
    this.#wantsReads = false
  }

  /** Work that has begun still gets its turns. */
  close(): void {
    if (!this.#isClosed) this.#countClient(-1)
    this.#isClosed = true
    this.endReads()
  }

  #countClient(change: 1 | -1): void {
    this.account.clients += change
    if (this.#isConnection) this.account.connections += change
  }
}
