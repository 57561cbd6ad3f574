import {
  type HeapAccount,
  type HeapBudget,
  type HeapClient,
  nextTurn,
  type Time,
  trustedNow,
} from '../../../foundation/platform/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { LogMetrics } from '../metrics.ts'
import { producerBytes } from './producer-table.ts'
import { RefusedProducers } from './refused-producers.ts'

/** The part of the budget that idle producers may fill. */
const idleShare = 0.25
/** Idle producers also go while less than this part of the budget is free, so that other state finds room. */
const freeShare = 0.2
/** A replay may fill `idleShare` times this factor, so that a restart keeps every producer that the running node had. */
const replayMargin = 1.1
/** A replay leaves every log at least this many producers. */
const minKeptCount = 16
/** Producers that are examined or forgotten in one turn of the event loop. */
const producersPerTurn = 10_000
const warningIntervalMs = 3_600_000
/** An arrival is stored as an int32. */
export const earliestArrival = -(2 ** 31)

/** The producers of one log, as `ProducerMemory` sees them. */
export interface HeldProducers {
  /** Unique in a thread. */
  readonly number: number
  readonly count: number
  /** Arrival of the longest idle producer; infinity if there is none. A replayed one counts from the replay's start. */
  readonly oldestArrival: number
  /** As `oldestArrival`, but a replayed producer has the `replayedArrival` of its last batch. */
  readonly oldestEstimate: number
  /**
   * The largest replayed timestamp, and the same time as an arrival. A log doesn't record arrivals, and a batch's own
   * timestamp may be years old. But a batch did arrive after all that precede it.
   */
  readonly replayedMs: number
  readonly replayedArrival: number
  /** The producers that a replay must keep. Infinity after an append, since arrivals are then known. */
  readonly keptCount: number
  /** Forgets the longest idle producer. One with an open transaction stays, and gets the given arrival. */
  forgetOldest(arrival: number): boolean
  /**
   * Examines `count` producers, beginning where the previous call ended and starting over after the last one. Forgets those
   * whose timestamp is at most `untilMs` and whose arrival is at most `untilArrival`.
   */
  expireSome(count: number, untilMs: number, untilArrival?: number): void
}

interface ProducerMemoryOptions extends Time {
  readonly heap: HeapBudget
  readonly logger: Logger
  readonly metrics: LogMetrics
}

interface ProducerSettings {
  /** `producer.id.expiration.ms` */
  readonly producerIdExpirationMs: number
  /** `producer.id.retry.window.ms` */
  readonly producerIdRetryWindowMs: number
}

/**
 * Bounds the producers of all logs of a thread, led or followed, in three steps:
 *
 * 1. A producer expires by the timestamp of its last batch, as in Kafka. That timestamp may be old on arrival, so the producer
 *    must also have been idle for the retry window, or for the expiration time if that is shorter.
 * 2. When memory is short, the longest idle producers are forgotten early. This goes by arrival, and spares producers
 *    within the retry window. A forgotten producer that returns may go on with any sequence, so it notices nothing.
 * 3. If that frees too little, the budget refuses the new producers of the client that floods.
 *
 * Steps 1 and 2 spare producers with an open transaction. An *arrival* is a monotonic time in whole seconds.
 */
export class ProducerMemory {
  settings: ProducerSettings
  readonly #options: ProducerMemoryOptions
  readonly #account: HeapAccount
  readonly #refused: RefusedProducers
  /** The logs that have producers. */
  readonly #logs = new Set<HeldProducers>()
  /** The logs whose oldest arrival was below `#idleBefore`, the oldest last. An entry's arrival may be outdated. */
  #idleLogs: { readonly log: HeldProducers; readonly arrival: number }[] = []
  #idleBefore = Number.NEGATIVE_INFINITY
  #nextNumber = 0
  #replayedUntilCheck = 0
  #warnedMs = Number.NEGATIVE_INFINITY

  constructor(options: ProducerMemoryOptions, settings: ProducerSettings) {
    this.#options = options
    this.settings = settings
    this.#account = options.heap.open('producers')
    this.#refused = new RefusedProducers(options.clock)
  }

  get arrival(): number {
    return Math.floor(this.#options.clock.monotonic() / 1000)
  }

  /** The arrival at a wall time. Undefined for a time well in the future, which says nothing about an arrival. */
  arrivalAt(timeMs: number): number | undefined {
    const { clock } = this.#options
    const ageMs = clock.now() - timeMs
    if (ageMs < -this.settings.producerIdRetryWindowMs) return undefined
    return Math.max(earliestArrival, Math.ceil((clock.monotonic() - Math.max(0, ageMs)) / 1000))
  }

  /** Producers that arrived before this are beyond the retry window. */
  get #windowStart(): number {
    return Math.floor((this.#options.clock.monotonic() - this.settings.producerIdRetryWindowMs) / 1000)
  }

  nextNumber(): number {
    return this.#nextNumber++
  }

  /** A log's producers have changed by `bytes` and by `count`. */
  onResized(log: HeldProducers, bytes: number, count: number): void {
    this.#account.add(bytes)
    this.#options.metrics.producerIds.value += count
    if (log.count === 0) this.#logs.delete(log)
    else if (log.count === count) this.#logs.add(log)
  }

  /** Returns undefined if a client may add the producer of `view` to `log`, or else a message for the client. */
  refusalOf(log: HeldProducers, view: BatchView, client: HeapClient): string | undefined {
    this.makeRoom()
    const key = `${log.number} ${view.producerId}`
    const refusal = this.#refused.mayOvertake(key, view, client)
      ? `An earlier batch of producer ${view.producerId} may have been refused for lack of memory, and must come first`
      : this.#options.heap.refusalOf('producers', producerBytes, client)
    if (refusal === undefined) this.#refused.remove(key)
    else this.#refused.add(key, view, client)
    return refusal
  }

  /** Forgets up to `maxCount` idle producers while memory is short. Returns true if there may be more. */
  makeRoom(maxCount = 4): boolean {
    const { heap } = this.#options
    for (let count = 0; count < maxCount; count++) {
      const isShort = this.#account.bytes > idleShare * heap.limitBytes || heap.freeBytes < freeShare * heap.limitBytes
      const log = isShort ? this.#longestIdle() : undefined
      if (log === undefined) return false
      this.#forgetOldest(log, this.arrival)
    }
    return true
  }

  /** Repeats `makeRoom` until it is done. Call it regularly, because other state may grow while no producer comes. */
  async forgetIdle(): Promise<void> {
    while (this.makeRoom(producersPerTurn)) await nextTurn(this.#options.timers)
  }

  /** Forgets the expired producers of all logs. A test's manual clock ages no arrival, so only the timestamps count then. */
  expire({ hasManualClock }: { readonly hasManualClock: boolean }): Promise<void> {
    if (hasManualClock) return this.expireIn([...this.#logs])
    const idleMs = Math.min(this.settings.producerIdRetryWindowMs, this.settings.producerIdExpirationMs)
    const untilArrival = Math.floor((this.#options.clock.monotonic() - idleMs) / 1000)
    // A log that was replayed since then has only estimates of its arrivals.
    return this.expireIn(
      [...this.#logs].filter((log) => log.oldestArrival <= untilArrival),
      untilArrival,
    )
  }

  /** Forgets the producers of `logs` whose timestamps have expired, and whose arrival is at most `untilArrival`. */
  async expireIn(logs: Iterable<HeldProducers>, untilArrival?: number): Promise<void> {
    const { clock, timers } = this.#options
    let room = producersPerTurn
    for (const log of logs) {
      for (let left = log.count; left > 0;) {
        const count = Math.min(left, room)
        log.expireSome(count, trustedNow(clock) - this.settings.producerIdExpirationMs, untilArrival)
        left -= count
        room -= count
        if (room > 0) continue
        await nextTurn(timers)
        room = producersPerTurn
      }
    }
  }

  /**
   * Expires a few producers after a replay has added one to `log`. "Now" is the largest timestamp replayed so far, because
   * the running node had reached that time too. It does nothing once the replay is within the retry window.
   */
  expireReplayed(log: HeldProducers): void {
    if (log.count <= minKeptCount || log.replayedArrival >= this.#windowStart) return
    const expirationMs = this.settings.producerIdExpirationMs
    // Each new producer pays for examining 8 others. So one pass over a log's 80,000 producers takes 10,000 new ones,
    // and at most about an eighth of the producers in memory are expired ones that the pass has not reached yet.
    log.expireSome(8, log.replayedMs - expirationMs, log.replayedArrival - expirationMs / 1000)
  }

  /** Keeps all replays within the budget. Call it when one has added a producer to `log`. */
  boundReplay(log: HeldProducers): void {
    if (log.count <= minKeptCount || this.#replayedUntilCheck-- > 0) return
    const { heap } = this.#options
    const maxBytes = replayMargin * idleShare * heap.limitBytes
    const stepCount = Math.min(producersPerTurn, Math.ceil(maxBytes / producerBytes / 64))
    this.#replayedUntilCheck = stepCount
    const excessBytes = Math.max(this.#account.bytes - maxBytes, -heap.freeBytes)
    if (excessBytes > 0) this.#trimReplayed(Math.min(3 * stepCount, Math.ceil(excessBytes / producerBytes)))
  }

  /**
   * Forgets `count` producers during a replay: the oldest ones of the logs that have the most producers. It cannot take the
   * oldest of all logs, because each log estimates arrivals from its own timestamps. Producers within the retry window
   * are forgotten only if the budget is used up.
   */
  #trimReplayed(count: number): void {
    const windowStart = this.#windowStart
    const isFull = this.#options.heap.freeBytes < 0
    const mayShrink = (log: HeldProducers) =>
      log.count > Math.max(minKeptCount, log.keptCount) && (isFull || log.oldestEstimate < windowStart)
    const logs = [...this.#logs].filter(mayShrink).sort((a, b) => b.count - a.count)
    const level = levelAfter(count, logs)
    for (const log of logs) {
      for (let left = log.count - level; left > 0 && mayShrink(log); left--)
        this.#forgetOldest(log, log.replayedArrival)
    }
  }

  /** The log with the longest idle producer, if that is beyond the retry window. */
  #longestIdle(): HeldProducers | undefined {
    const idleBefore = this.#windowStart
    if (idleBefore < this.#idleBefore || (idleBefore > this.#idleBefore && this.#idleLogs.length === 0)) {
      this.#idleBefore = idleBefore
      this.#idleLogs = [...this.#logs]
        .filter((log) => log.oldestArrival < idleBefore)
        .map((log) => ({ log, arrival: log.oldestArrival }))
        .sort((a, b) => b.arrival - a.arrival)
    }
    const idle = this.#idleLogs
    for (let last = idle.at(-1); last !== undefined; last = idle.at(-1)) {
      const { log } = last
      const arrival = log.oldestArrival
      if (arrival === last.arrival) return log
      idle.pop()
      if (arrival < this.#idleBefore)
        idle.splice(idle.findLastIndex((each) => each.arrival >= arrival) + 1, 0, { log, arrival })
    }
    return idleBefore > this.#idleBefore ? this.#longestIdle() : undefined
  }

  #forgetOldest(log: HeldProducers, arrival: number): void {
    if (!log.forgetOldest(arrival)) return
    const { clock, logger, metrics } = this.#options
    metrics.forgottenProducers.value++
    if (clock.monotonic() - this.#warnedMs < warningIntervalMs) return
    this.#warnedMs = clock.monotonic()
    const fields = { producers: metrics.producerIds.value, bytes: this.#account.bytes }
    logger.warn(fields, 'memory is short: forgetting idle producers before producer.id.expiration.ms')
  }
}

/** The count to which the largest of `logs`, which are in descending order, must shrink to lose `count` in all. */
function levelAfter(count: number, logs: readonly HeldProducers[]): number {
  let sum = -count
  for (const [index, log] of logs.entries()) {
    sum += log.count
    const level = Math.floor(sum / (index + 1))
    if (level >= (logs[index + 1]?.count ?? 0)) return level
  }
  return 0
}
