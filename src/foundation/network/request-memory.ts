/**
 * Bounds the memory of requests over all connections, from a request's first byte to its response.
 *
 * Below the limit every connection reads freely, and only allocated memory counts. Above it each connection still reads
 * a small allowance, so small requests always get in. A larger frame needs a reservation for its whole length.
 * Reservations come from pools on top of the limit, so some frames can always finish:
 *
 *   pool       size                  for
 *   fast       limit / 8             small frames, and connections whose last large frame arrived quickly
 *   untried    limit / 8             connections that are not known to be slow
 *   ordinary   limit / 2             any frame up to limit / 8, oldest first
 *   oversized  one largest request   larger frames, oldest first
 *
 * A frame that has to wait never gets one of the first two. So a backlog of slow or dead peers leaves them to the
 * others. Appends can't fill those two either: with acks=all they hold their memory until a follower's fetch gets in.
 */
import type { Clock, Timers } from '../platform/index.ts'
import { MemoryBudget } from './memory-budget.ts'

const smallReadBytes = 8 * 1024
const largeReadBytes = 256 * 1024
/** A read that filled its buffer is followed by one that is this many times larger. */
const readGrowth = 8
const smallFrameBytes = 64 * 1024
/** Part of the fast and untried pools that appends leave free. */
const fetchShare = 1 / 4
/** A frame that arrives within this time counts as fast. */
const fastFrameMs = 1000
/** Each may have a megabyte to read at once, and other clients wait for the turn of the event loop to end. */
const maxResumedPerTurn = 4

export interface Reservation {
  readonly pool: MemoryBudget
  readonly bytes: number
}

/** One connection's use of request memory. Only `RequestMemory` changes it. */
export class RequestAccount {
  /** Arrived and not answered. */
  heldBytes = 0
  /** Sum of its reservations. */
  reservedBytes = 0
  /** Size of the unfinished frame, length field included; 0 if there is none. */
  frameBytes = 0
  /** The unfilled part of the unfinished frame's buffer. */
  spareBytes = 0
  /** Monotonic time at which the unfinished frame began, or was last resumed. */
  frameSinceMs = 0
  /** For the unfinished frame. */
  reservation: Reservation | undefined
  /** The unfinished frame is paused until there is memory. */
  isWaiting = false
  pace: 'untried' | 'fast' | 'slow' = 'untried'
  readonly onResume: () => void

  constructor(onResume: () => void) {
    this.onResume = onResume
  }
}

interface RequestMemoryOptions {
  readonly platform: { readonly clock: Clock; readonly timers: Timers }
  readonly limitBytes: number
  readonly maxFrameBytes: number
  readonly connectionCount: () => number
  readonly onShortage: () => void
}

export class RequestMemory {
  /** Bytes that a connection may always hold. */
  readonly allowanceBytes: number
  readonly #options: RequestMemoryOptions
  readonly #held: MemoryBudget
  readonly #fast: MemoryBudget
  readonly #untried: MemoryBudget
  readonly #ordinary: MemoryBudget
  readonly #oversized: MemoryBudget
  /** One waiting connection resumes for each such amount that is free below the limit. */
  readonly #stepBytes: number
  /** Accounts whose unfinished frame had to wait, oldest first. Each keeps its place until the frame is whole. */
  readonly #queue = new Set<RequestAccount>()
  #waitingCount = 0
  #isResumePlanned = false

  constructor(options: RequestMemoryOptions) {
    const { limitBytes, maxFrameBytes } = options
    this.#options = options
    this.allowanceBytes = Math.min(smallReadBytes, limitBytes / 32)
    this.#stepBytes = Math.min(largeReadBytes, limitBytes / 8)
    this.#held = new MemoryBudget(limitBytes)
    this.#fast = new MemoryBudget(limitBytes / 8)
    this.#untried = new MemoryBudget(limitBytes / 8)
    this.#ordinary = new MemoryBudget(limitBytes / 2)
    this.#oversized = new MemoryBudget(maxFrameBytes)
  }

  get usedBytes(): number {
    return this.#held.usedBytes
  }

  get waitingCount(): number {
    return this.#waitingCount
  }

  get isShort(): boolean {
    return this.#held.isAbove || this.#waitingCount > 0
  }

  /** A connection that is silent inside a frame stays readable, so its close or its stall is seen. */
  mayRead(account: RequestAccount, isInsideFrame: boolean): boolean {
    return isInsideFrame ? !account.isWaiting : this.#isWithinBounds(account)
  }

  /**
   * Size of a connection's next read. It is fixed right after the previous read, maybe long before more data comes. So
   * with many connections it is large only if more data is likely to be there now. `filledBytes`: size of the previous
   * read if that filled its buffer, else 0.
   */
  nextReadBytes(account: RequestAccount, missingBytes: number, filledBytes: number): number {
    if (account.reservation !== undefined) return Math.min(missingBytes, largeReadBytes)
    if (this.#held.isAbove) return Math.min(missingBytes || smallReadBytes, smallReadBytes)
    if (this.#options.connectionCount() * largeReadBytes <= this.#held.limitBytes / 4) return largeReadBytes
    // A read that may come much later must not make the frame's buffer grow.
    if (filledBytes === 0) return Math.min(account.spareBytes || smallReadBytes, smallReadBytes)
    return Math.max(smallReadBytes, Math.min(filledBytes * readGrowth, largeReadBytes))
  }

  add(account: RequestAccount, bytes: number): void {
    account.heldBytes += bytes
    this.#held.add(bytes)
    if (this.#held.isAbove) this.#options.onShortage()
  }

  /** Called after a read that left a frame unfinished. Above the limit the frame gets a reservation or waits. */
  continueFrame(account: RequestAccount, frameBytes: number, spareBytes: number, mayBeAppend: boolean): void {
    this.#setSpare(account, spareBytes)
    if (account.frameBytes === 0) account.frameSinceMs = this.#options.platform.clock.monotonic()
    account.frameBytes = frameBytes
    if (account.reservation !== undefined || this.#isWithinBounds(account)) return
    if (!this.#queue.has(account)) {
      const keptShare = mayBeAppend ? fetchShare : 0
      const isFast = account.pace === 'fast' || frameBytes <= smallFrameBytes
      if (isFast && this.#reserve(account, this.#fast, keptShare)) return
      if (account.pace !== 'slow' && this.#reserve(account, this.#untried, keptShare)) return
      this.#queue.add(account)
    }
    this.#setWaiting(account, true)
    this.#planResume()
  }

  /** Called when a frame is whole. The caller passes the returned reservation to `release` later. */
  finishFrame(account: RequestAccount, frameBytes: number): Reservation | undefined {
    if (frameBytes > this.allowanceBytes) account.pace = this.#paceOf(account)
    return this.leaveFrame(account)
  }

  /** Like `finishFrame`, for a frame that will never be whole. */
  leaveFrame(account: RequestAccount): Reservation | undefined {
    if (account.frameBytes === 0) return undefined
    const { reservation } = account
    this.#setSpare(account, 0)
    account.frameBytes = 0
    account.reservation = undefined
    this.#setWaiting(account, false)
    if (this.#queue.delete(account)) this.#planResume()
    return reservation
  }

  release(account: RequestAccount, bytes: number, reservation?: Reservation): void {
    account.heldBytes -= bytes
    this.#held.remove(bytes)
    if (reservation !== undefined) {
      const { pool } = reservation
      account.reservedBytes -= reservation.bytes
      pool.remove(reservation.bytes)
      if (pool === this.#ordinary || pool === this.#oversized) this.#planResume()
    }
    if (this.#held.freeBytes >= this.#stepBytes) this.#planResume()
  }

  #isWithinBounds(account: RequestAccount): boolean {
    return !this.#held.isAbove || account.heldBytes - account.reservedBytes < this.allowanceBytes
  }

  #paceOf(account: RequestAccount): RequestAccount['pace'] {
    if (account.frameBytes === 0) return 'fast' // it came in one read
    if (this.#options.platform.clock.monotonic() - account.frameSinceMs > fastFrameMs) return 'slow'
    // The system buffered the frame while it waited, so its speed says nothing about the peer.
    return this.#queue.has(account) ? 'untried' : 'fast'
  }

  #reserve(account: RequestAccount, pool: MemoryBudget, keptShare = 0): boolean {
    const bytes = account.frameBytes
    if (bytes > pool.freeBytes - pool.limitBytes * keptShare) return false
    pool.add(bytes)
    account.reservation = { pool, bytes }
    account.reservedBytes += bytes
    return true
  }

  #setSpare(account: RequestAccount, spareBytes: number): void {
    this.#held.remove(account.spareBytes)
    this.#held.add(spareBytes)
    account.spareBytes = spareBytes
    if (this.#held.isAbove) this.#options.onShortage()
  }

  #setWaiting(account: RequestAccount, isWaiting: boolean): void {
    if (account.isWaiting !== isWaiting) this.#waitingCount += isWaiting ? 1 : -1
    account.isWaiting = isWaiting
  }

  /** Deferred, because the caller is in the middle of a connection's work. */
  #planResume(): void {
    if (this.#waitingCount === 0 || this.#isResumePlanned) return
    this.#isResumePlanned = true
    this.#options.platform.timers.defer(this.#resumeSome)
  }

  /** A field for speed: a closure in `#planResume` would cost each call a context, even one that returns early. */
  readonly #resumeSome = (): void => {
    this.#isResumePlanned = false
    this.#resumeOldest()
    this.#resumeNewest()
  }

  /** No frame overtakes another in its pool, so each gets its turn. */
  #resumeOldest(): void {
    const full = new Set<MemoryBudget>()
    let count = 0
    for (const account of this.#queue) {
      const pool = account.frameBytes > this.#held.limitBytes / 8 ? this.#oversized : this.#ordinary
      if (!account.isWaiting || full.has(pool)) continue
      if (!this.#reserve(account, pool)) {
        full.add(pool)
        continue
      }
      this.#resume(account)
      if (++count === maxResumedPerTurn) break
    }
    if (count === maxResumedPerTurn) this.#planResume()
  }

  /** Room below the limit goes to the newest frames, so a new client does not wait for a whole backlog of dead ones. */
  #resumeNewest(): void {
    const count = Math.min(maxResumedPerTurn, Math.floor(this.#held.freeBytes / this.#stepBytes))
    if (count < 1) return
    const newest = [...this.#queue].filter(({ isWaiting }) => isWaiting).slice(-count)
    for (const account of newest.reverse()) this.#resume(account)
    this.#planResume() // they may leave the room unused
  }

  #resume(account: RequestAccount): void {
    this.#setWaiting(account, false)
    account.frameSinceMs = this.#options.platform.clock.monotonic()
    account.onResume()
  }
}
