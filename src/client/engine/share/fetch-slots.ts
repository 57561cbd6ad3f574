/** A session, as the slots see it. */
export interface SlotUser {
  /** The broker can tell of records without acquiring them. */
  readonly canWatch: boolean
  /** Its last long wait brought nothing, and it can end the next one early. */
  readonly isIdle: boolean
  /** Ends the wait of its fetch. */
  interrupt(): void
  wake(): void
}

/** A further limit on the records that are acquired. Its owner calls the consumer's `wake` when the allowance grows. */
export interface FetchGate {
  /** The number of records that may be acquired now. */
  allowance(): number
  onAcquired(count: number): void
}

/** The limits of one ShareFetch. */
export interface FetchGrant {
  /** 0 makes the fetch a watch: it takes no slot, and ends when the broker has records. */
  readonly maxRecords: number
  readonly maxWaitMs: number
  /** The pause before the session's next fetch, if this one returns nothing. */
  readonly restMs: number
}

export const longWaitMs = 500
const idleWaitMs = 10_000
/** For a fetch that an acknowledgement or another session may be waiting for. */
const shortWaitMs = 100
const restMs = 50
/** With so many free slots for each session, one slot may wait at every leader. That spares a job a round trip. */
const plentySlots = 4

/**
 * The consumer's capacity. A record takes a slot from its fetch to its acknowledgement, and so does each record that a
 * pending fetch may return. Sessions get free slots in the order in which they asked.
 */
export class FetchSlots {
  readonly #capacity: number
  readonly #gate: FetchGate | undefined
  #held = 0
  #reserved = 0
  /** Records that may still be acquired, in total. */
  #remaining: number
  readonly #waiting = new Set<SlotUser>()
  /** Sessions whose last fetch returned records, or told of some. */
  readonly #busy = new Set<SlotUser>()
  /** Idle sessions whose fetch keeps a slot. They give it up when another session needs it. */
  readonly #idle = new Set<SlotUser>()
  /** Sessions that have partitions to fetch. */
  sessionCount = 1
  /** Slots in addition to the capacity. */
  extra = 0
  /** Every session must fetch, even if another has taken the last slot. */
  isStarting = false

  constructor(capacity: number, limit: number, gate?: FetchGate) {
    this.#capacity = capacity
    this.#gate = gate
    this.#remaining = limit
  }

  /** The records that are held, or that a fetch under way may return. */
  get takenCount(): number {
    return this.#held + this.#reserved
  }

  /**
   * Undefined puts the session in line: it is woken at its turn, unless it calls `withdraw`. `doneCount` is the number
   * of slots that the same request frees by its acknowledgements.
   */
  reserve(session: SlotUser, holdsLocks: boolean, doneCount = 0): FetchGrant | undefined {
    if (this.isStarting && !holdsLocks) {
      this.#reserved++
      this.withdraw(session)
      return { maxRecords: 1, maxWaitMs: 0, restMs }
    }
    const waitMs = session.isIdle ? idleWaitMs : longWaitMs
    if (this.#shouldWatch(session, holdsLocks)) {
      this.withdraw(session)
      return { maxRecords: 0, maxWaitMs: holdsLocks ? shortWaitMs : waitMs, restMs: 0 }
    }
    this.#waiting.add(session)
    const free = this.#roomAfter(doneCount) - this.#reserved
    if (free <= 0) for (const idle of this.#idle) idle.interrupt()
    if (free <= 0 || this.#first !== session) return undefined
    const isBusy = this.#busy.has(session)
    const maxRecords = isBusy ? Math.ceil(free / this.#waiting.size) : 1
    this.#reserved += maxRecords
    this.withdraw(session)
    // A waiting fetch would keep slots from a leader that has records.
    const isOtherBusy = this.#busy.size > (isBusy ? 1 : 0)
    if (isOtherBusy || (isBusy && this.sessionCount > 1))
      return { maxRecords, maxWaitMs: 0, restMs: isBusy ? 0 : restMs }
    if (session.isIdle) this.#idle.add(session)
    const isScarce = this.#roomAfter(0) < this.sessionCount
    return { maxRecords, maxWaitMs: holdsLocks || isScarce ? shortWaitMs : waitMs, restMs: 0 }
  }

  /** A consumer without room does not watch, so that the leaders call the idle ones. */
  #shouldWatch(session: SlotUser, holdsLocks: boolean): boolean {
    const room = this.#roomAfter(0)
    if (!session.canWatch || this.sessionCount <= 1 || this.#busy.has(session) || room <= 0) return false
    // Acknowledgements would wait behind the watch, and keep their slots from the leader that has records.
    return this.#busy.size > 0 ? !holdsLocks : room < plentySlots * this.sessionCount
  }

  /**
   * Whether a fetch may carry the acknowledgements of `doneCount` jobs. Their slots are free only after its response. So
   * beside other sessions it must return at once, or keep only a small part of the slots.
   */
  mayCarry(session: SlotUser, doneCount: number): boolean {
    if (this.sessionCount <= 1) return true
    const isSmall = this.#busy.size === 0 && doneCount * plentySlots * this.sessionCount <= this.#roomAfter(0)
    return session.canWatch && (this.#busy.has(session) || isSmall)
  }

  /** Call it before any other request, which may hang and would hold up the line. */
  withdraw(session: SlotUser): void {
    if (this.#waiting.delete(session)) this.wakeFirst()
  }

  /** Ends a reservation. The acquired records keep their slots. `hasRecords`: the broker has told of further ones. */
  fetched(session: SlotUser, { maxRecords }: FetchGrant, acquiredCount: number, hasRecords = false): void {
    this.#reserved -= maxRecords
    this.#idle.delete(session)
    this.#held += acquiredCount
    this.#remaining -= acquiredCount
    if (acquiredCount > 0) this.#gate?.onAcquired(acquiredCount)
    // After a single record, a fetch that finds nothing would only keep the slots from the other leaders.
    const minBusyCount = session.canWatch && this.sessionCount > 1 ? 2 : 1
    if (acquiredCount >= minBusyCount || hasRecords) this.#busy.add(session)
    else this.#busy.delete(session)
    this.wakeFirst()
  }

  /** The session has nothing to fetch any more. */
  leave(session: SlotUser): void {
    this.#busy.delete(session)
    this.withdraw(session)
  }

  /** Frees the slot of one record. */
  release(): void {
    this.#held--
    this.wakeFirst()
  }

  /** Call it when the room for records has grown. */
  wakeFirst(): void {
    if (this.#free > 0) this.#first?.wake()
  }

  #roomAfter(doneCount: number): number {
    if (this.isStarting) return 0
    const allowance = this.#gate?.allowance() ?? Number.POSITIVE_INFINITY
    return Math.min(this.#capacity + this.extra - this.#held + doneCount, this.#remaining, allowance)
  }

  get #free(): number {
    return this.#roomAfter(0) - this.#reserved
  }

  get #first(): SlotUser | undefined {
    return this.#waiting.values().next().value
  }
}
