import { Deque } from '../base/index.ts'
import type { Clock, Timers } from '../platform/index.ts'

/** Time limit for serving connections in one turn of the event loop. */
const stretchMs = 8
/** Limit on bytes written in one turn. Writes cost their time later, after the turn's promises have run. */
const stretchBytes = 4 * 1024 * 1024
/** Connections admitted per callback. Their writes, and so their cost, show only after the callback. */
const admittedPerCallback = 8
const maxCallbacksPerTurn = 64
/** Brief requests that an admitted connection may begin. It may begin only one of any other kind. */
const maxBriefAtOnce = 16

/** A connection waiting for its turn to begin a request or write an answer. */
export interface Waiting {
  /** True until the connection has logged in, if it has to. */
  readonly awaitsLogin?: boolean
  /** True if the peer has read many responses quickly. */
  readonly isTrusted?: boolean
  /** Does as much work as the limits allow. */
  advance(): void
}

/**
 * Schedules connections across turns of the event loop. Thousands of sockets can become readable at once, or one append
 * can wake thousands of fetches. Serving them all, at a megabyte each, would block the loop for seconds.
 *
 * Connections proceed at once for the first `stretchMs` of a turn. After that, or while others wait, they queue. A
 * queued connection gets one request, or a few brief ones, at a time. The queue for brief answers alternates with the
 * other, so acknowledgements and heartbeats don't wait behind large reads. Connections that have not logged in get a
 * third queue, so nobody else waits behind a flood of logins. Trusted connections get a fourth for their reads, so
 * followers and running consumers don't wait behind a crowd of new ones.
 */
export class Turns {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #timers: Pick<Timers, 'defer'>
  readonly #brief = new Deque<Waiting>()
  readonly #other = new Deque<Waiting>()
  readonly #logins = new Deque<Waiting>()
  readonly #trusted = new Deque<Waiting>()
  readonly #lines = [this.#brief, this.#trusted, this.#other, this.#logins]
  /** The connections in any queue. */
  readonly #standing = new Set<Waiting>()
  /** When this turn's time is over; undefined until something is done in it. */
  #turnEndMs: number | undefined
  #turnBytes = 0
  #isServing: boolean = false
  /** The connection just taken from a queue, and its remaining request allowance. */
  #admitted: Waiting | undefined
  #admittedLeft = 0
  #nextLine = 0

  constructor({ clock, timers }: { readonly clock: Pick<Clock, 'monotonic'>; readonly timers: Pick<Timers, 'defer'> }) {
    this.#clock = clock
    this.#timers = timers
  }

  /** True if `waiting` may begin a request now. Otherwise it is queued, and advanced when its turn comes. */
  mayBegin(waiting: Waiting, isBrief: boolean): boolean {
    if (this.#admitted === waiting && this.#admittedLeft > 0) {
      this.#admittedLeft -= isBrief ? 1 : maxBriefAtOnce
      return true
    }
    if (this.#standing.size === 0 && this.hasTime()) return true
    this.#stand(waiting, isBrief)
    return false
  }

  /** Like `mayBegin`, for answers. They bypass the queue while the turn has time, so started work finishes first. */
  mayWrite(waiting: Waiting, isBrief: boolean): boolean {
    if (this.hasTime()) return true
    this.#stand(waiting, isBrief)
    return false
  }

  #stand(waiting: Waiting, isBrief: boolean): void {
    if (this.#standing.has(waiting)) return
    this.#standing.add(waiting)
    const forReads = waiting.isTrusted ? this.#trusted : this.#other
    const ordinary = isBrief ? this.#brief : forReads
    const line = waiting.awaitsLogin ? this.#logins : ordinary
    line.pushBack(waiting)
    this.#serve()
  }

  /** Counts bytes handed to a socket in this turn. */
  noteWritten(bytes: number): void {
    this.#turnBytes += bytes
  }

  /** True if the connection is queued. */
  isStanding(waiting: Waiting): boolean {
    return this.#standing.has(waiting)
  }

  /** Removes a closed connection from the queues. */
  forget(waiting: Waiting): void {
    this.#standing.delete(waiting)
  }

  /** False once this turn's time or byte budget is used up. */
  hasTime(): boolean {
    const nowMs = this.#clock.monotonic()
    if (this.#turnEndMs !== undefined) return nowMs < this.#turnEndMs && this.#turnBytes < stretchBytes
    this.#turnEndMs = nowMs + stretchMs
    this.#turnBytes = 0
    this.#timers.defer(() => {
      this.#turnEndMs = undefined
    })
    return true
  }

  /** Serves the queues in separate callbacks, so that one group's writes finish before the next time check. */
  #serve(): void {
    if (this.#isServing) return
    this.#isServing = true
    this.#timers.defer(() => {
      const callbacks = Math.ceil(this.#standing.size / admittedPerCallback)
      for (let i = 1; i < Math.min(callbacks, maxCallbacksPerTurn); i++) this.#timers.defer(() => this.#admitSome())
      this.#admitSome()
      this.#timers.defer(() => {
        this.#isServing = false
        if (this.#standing.size > 0) {
          this.#serve()
        } else {
          for (const line of this.#lines) line.clear() // only closed connections remain
        }
      })
    })
  }

  #admitSome(): void {
    for (let i = 0; i < admittedPerCallback && this.#standing.size > 0 && this.hasTime(); i++) {
      const next = this.#next()
      if (next === undefined) return
      this.#admitted = next
      this.#admittedLeft = maxBriefAtOnce
      next.advance()
      this.#admitted = undefined
    }
  }

  #next(): Waiting | undefined {
    while (this.#standing.size > 0) {
      const next = this.#lines[this.#nextLine]!.popFront()
      this.#nextLine = (this.#nextLine + 1) % this.#lines.length
      if (next !== undefined && this.#standing.delete(next)) return next
    }
    return undefined
  }
}
