/**
 * Bounds the memory of responses over all connections, from reading the log to the socket.
 *
 * The size of a response is known only afterwards. So a request with a large response begins only while one of these
 * pools has room:
 *
 *   pool      size        for
 *   main      limit       any connection; waiting ones come first
 *   trusted   limit / 4   connections that have read many responses quickly
 *   reserve   limit / 4   connections that are not known to be slow
 *
 * Half of the reserve is only for requests that have just come and have no other request behind them, as a consumer
 * sends them. So a backlog of peers that do not read leaves room for a new client.
 */
import type { Timers } from '../platform/index.ts'
import { MemoryBudget } from './memory-budget.ts'
import type { ResponseLoan } from './request-handler.ts'

/** Lent even if less is free, because a response holds at least one whole batch. */
const minLoanBytes = 1024 * 1024
/** One response takes at most this part of the free memory. */
const maxSharePart = 0.25
/** One response takes at most this many equal shares of the limit. */
const maxEqualShares = 4
/** The system's buffers take the first responses even if the peer never reads, so trust takes more than a few. */
const trustedExchanges = 16
/** A peer that takes longer than this to read a response counts as slow. */
const slowWriteMs = 1000
const keptReservePart = 0.5
/** Admitted requests may take their memory only later in the turn. */
const maxAdmittedPerTurn = 8

/** One connection's use of response memory. Only `ResponseMemory` changes it. */
export interface ResponseAccount {
  /** Responses and loans; all are charged to `pool`. */
  heldBytes: number
  pool: MemoryBudget
  /** Requests since the last slow write that had no other request right behind them. */
  exchanges: number
  /** The last write was slow. */
  isSlow: boolean
  /** It had to wait, and has had more requests lined up ever since. */
  isBacklogged: boolean
}

interface ResponseMemoryOptions {
  readonly timers: Timers
  readonly limitBytes: number
  readonly connectionCount: () => number
  /** False when this turn of the event loop has lasted long enough. */
  readonly hasTime: () => boolean
  readonly onShortage: () => void
}

export class ResponseMemory {
  readonly #options: ResponseMemoryOptions
  readonly #main: MemoryBudget
  readonly #trusted: MemoryBudget
  readonly #reserve: MemoryBudget
  /** Oldest first, each with its callback. */
  readonly #waiting = new Map<ResponseAccount, () => void>()
  #isNewestNext = false
  #isAdmissionPlanned = false

  constructor(options: ResponseMemoryOptions) {
    this.#options = options
    this.#main = new MemoryBudget(options.limitBytes)
    this.#trusted = new MemoryBudget(options.limitBytes / 4)
    this.#reserve = new MemoryBudget(options.limitBytes / 4)
  }

  get usedBytes(): number {
    return this.#main.usedBytes + this.#trusted.usedBytes + this.#reserve.usedBytes
  }

  get waitingCount(): number {
    return this.#waiting.size
  }

  get isShort(): boolean {
    return this.#main.isAbove || this.#waiting.size > 0
  }

  open(): ResponseAccount {
    return { heldBytes: 0, pool: this.#main, exchanges: 0, isSlow: false, isBacklogged: false }
  }

  isTrusted(account: ResponseAccount): boolean {
    return account.exchanges >= trustedExchanges
  }

  /** True if it holds a part of the reserve, and none is left for new clients. */
  blocksNewClients(account: ResponseAccount): boolean {
    return account.pool === this.#reserve && !this.#hasReserve(0)
  }

  /** True if a large response may be made now. `isPipelined`: the peer has sent another request already. */
  hasRoom(account: ResponseAccount, isPipelined: boolean): boolean {
    return this.#poolFor(account, isPipelined) !== undefined
  }

  /** Like `hasRoom`, and moves the account to the pool that has the room. */
  admit(account: ResponseAccount, isPipelined: boolean): boolean {
    const pool = this.#poolFor(account, isPipelined)
    if (pool !== undefined) this.#move(account, pool)
    return pool !== undefined
  }

  /** `onAdmitted` runs when there is room, and has to begin the response in that turn. The result ends the wait. */
  wait(account: ResponseAccount, onAdmitted: () => void): () => void {
    account.isBacklogged = true
    this.#waiting.set(account, onAdmitted)
    this.#planAdmission()
    return () => void this.#waiting.delete(account)
  }

  /** Notes a request with no other one behind it: the peer seems to wait for its responses. */
  noteExchange(account: ResponseAccount): void {
    account.exchanges++
    account.isBacklogged = false
  }

  noteWrite(account: ResponseAccount, tookMs: number): void {
    account.isSlow = tookMs > slowWriteMs
    if (account.isSlow) account.exchanges = 0
  }

  lend(account: ResponseAccount, maxBytes: number): ResponseLoan {
    const { limitBytes, connectionCount } = this.#options
    const ofAll = (limitBytes / Math.max(1, connectionCount())) * maxEqualShares
    const share = Math.max(minLoanBytes, Math.floor(Math.min(this.#main.freeBytes * maxSharePart, ofAll)))
    const bytes = Math.max(1, Math.min(maxBytes, share))
    this.add(account, bytes)
    return { bytes, giveBack: () => this.remove(account, bytes) }
  }

  add(account: ResponseAccount, bytes: number): void {
    account.heldBytes += bytes
    account.pool.add(bytes)
    if (this.isShort) this.#options.onShortage()
  }

  remove(account: ResponseAccount, bytes: number): void {
    account.heldBytes -= bytes
    account.pool.remove(bytes)
    this.#planAdmission()
  }

  #poolFor(account: ResponseAccount, isPipelined: boolean): MemoryBudget | undefined {
    if (!this.isShort) return this.#main
    if (this.isTrusted(account) && !this.#trusted.isAbove) return this.#trusted
    if (account.isSlow || account.isBacklogged) return undefined
    return this.#hasReserve(isPipelined ? keptReservePart : 0) ? this.#reserve : undefined
  }

  #hasReserve(keptPart: number): boolean {
    // Bytes above the main pool's limit count against the reserve.
    return this.#reserve.freeBytes + Math.min(0, this.#main.freeBytes) > this.#reserve.limitBytes * keptPart
  }

  get #hasRoomForWaiting(): boolean {
    return !this.#main.isAbove || this.#hasReserve(keptReservePart)
  }

  #move(account: ResponseAccount, pool: MemoryBudget): void {
    const { heldBytes } = account
    if (pool === account.pool) return
    this.remove(account, heldBytes)
    account.pool = pool
    this.add(account, heldBytes)
  }

  #planAdmission(): void {
    if (this.#waiting.size === 0 || !this.#hasRoomForWaiting || this.#isAdmissionPlanned) return
    this.#isAdmissionPlanned = true
    this.#options.timers.defer(this.#runAdmission)
  }

  /** A field for speed: a closure in `#planAdmission` would cost each call a context, even one that returns early. */
  readonly #runAdmission = (): void => {
    this.#admitWaiting()
    this.#isAdmissionPlanned = false
    this.#planAdmission()
  }

  /**
   * Takes the oldest and the newest in turn: nobody starves, and a new client does not wait for a whole backlog of dead
   * ones. The reserve goes to the newest only.
   */
  #admitWaiting(): void {
    const accounts = [...this.#waiting.keys()]
    for (let i = 0; i < maxAdmittedPerTurn && this.#hasRoomForWaiting; i++) {
      const isMain = !this.#main.isAbove
      const account = this.#isNewestNext || !isMain ? accounts.pop() : accounts.shift()
      if (account === undefined) return
      if (isMain) this.#isNewestNext = !this.#isNewestNext
      this.#move(account, isMain ? this.#main : this.#reserve)
      const onAdmitted = this.#waiting.get(account)
      this.#waiting.delete(account)
      onAdmitted?.()
      if (!this.#options.hasTime()) return
    }
  }
}
