/**
 * Decides what a leader does about a follower that lags.
 *
 * A write with `acks=all` waits for every member of the ISR. With Kafka's rule alone, one follower with a cut link would hold
 * every write for `replica.lag.time.max.ms`, 30 s by default. Simply lowering that setting would also expel healthy followers
 * whenever the leader itself is slow (KAFKA-8733). So this file compares the replicas with each other.
 *
 * Say that leader 1 and follower 2 have stored a record, and follower 3 has not. If follower 3 still lacks the record after
 * `maxDelayMs`, it leaves the ISR, and the write is acknowledged. That is done only while enough replicas remain:
 * `min.insync.replicas`, and a majority with the leader included. After three times the delay, exactly half of the replicas
 * will do in place of a majority, such as one of two. `min.insync.replicas` always holds. If instead the leader stays behind
 * all its followers, it gives the partition up.
 *
 * Under light load even a slow follower soon reaches the high watermark again, and would stall the next write. So it returns
 * only after a probation: it must keep up for 5 s, and for twice as long after each repeat.
 *
 * The opposite problem comes when producers saturate the disks. A follower that is behind must write all that they write, and
 * its backlog too, so it may never catch up. The leader then helps it by delaying the responses to all producers of this
 * thread, whatever disk they use. A follower that cannot keep up even so gets no more help for a while.
 *
 *   state       producers                     ends when the follower                                       next state
 *   awaited     wait for it in its ISRs       lacks a record that enough replicas had for `maxDelayMs`     behind
 *                                             leaves an ISR for another reason, such as a restart          behind
 *   behind      run freely                    doesn't gain on producers that saturate the disk             helped
 *                                             has caught up, and its probation is over                     awaited
 *   helped      are slowed, so that it gains  has caught up, or gains without help                         behind
 *                                             would fall behind again beside free producers                too-slow
 *   too-slow    run freely                    has had its rest                                             behind
 *
 * A follower is `awaited` in each partition by itself, and `InSyncReplicas` holds that state. The other states are kept by
 * broker.
 *
 * Only partitions with uncommitted records are examined. Time is counted in timer ticks, so a pause of this event loop counts
 * as one tick. A busy disk is not a faulty one, so the delays are longer while the leader's disk is saturated. That does not
 * hide a disk that stalls, because each node also watches its own syncs.
 */
import type { BrokerId, Offset } from '../../../foundation/base/index.ts'
import { ByteLimiter, type Time, type Timer, within } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { Chase, type DiskUser, type LogDisk, wantedGain } from '../../../storage/log/index.ts'
import type { InSyncReplicas } from './in-sync-replicas.ts'

/** A replica, as far as `SlowFollowers` needs it. */
export interface WatchedLeader {
  /** Undefined unless the replica leads. A new leader epoch has a new object. */
  readonly inSync: InSyncReplicas | undefined
  readonly highWatermark: Offset
  readonly log: { readonly storedOffset: Offset; readonly disk: Pick<LogDisk, 'isLimit' | 'wasLimitLately'> }
  readonly isThrottledAsLeader: boolean
  readonly leadership?: { onStorageError(error: Error, kind: { isStall: boolean }): void } | undefined
  minInSyncReplicas(): number
  /** Sends the ISR that `inSync` wants to the controller. */
  requestIsr(inSync: InSyncReplicas): void
}

/** An offset that followers have to reach, and the time that they have had for it. */
interface Mark {
  readonly offset: Offset
  ageMs: number
}

/** A follower that was removed early from some ISRs, and may not return to them yet. */
interface Probation {
  readonly partitions: Map<WatchedLeader, Mark>
  /** It must keep up for this long. */
  readonly durationMs: number
  keptUpMs: number
  ageMs: number
}

/** A broker that is or was outside an ISR. */
interface Follower {
  state: 'behind' | 'helped' | 'too-slow'
  /** It measures the follower's gain on the producers, in windows of a second. */
  readonly chase: Chase
  /** The end of the last window, and the bytes that producers had sent by then. */
  window?: { readonly endMs: number; readonly producedBytes: number }
  /** Windows in a row that speak for the next state. */
  failedWindows: number
  /** Windows in a row in which producers had at most `costlyPart` of their rate, although the leader's disk had room. */
  costlyWindows: number
  /** The part of their free rate that this follower leaves to producers. It is 1 unless the follower is `helped`. */
  part: number
  /** The last time as `too-slow`. */
  rest?: Penalty
  probation?: Probation | undefined
  lastProbation?: Penalty
}

interface Penalty {
  readonly durationMs: number
  readonly endMs: number
}

interface SlowFollowersOptions {
  readonly logger: Logger
  readonly maxDelayMs: number
  /** Producers keep at least this part of their rate. With 1, no follower is helped. */
  readonly leastProducerPart: number
  /** Called when a follower's probation begins and ends. */
  readonly onProbation: (replica: BrokerId, isSlow: boolean) => void
}

const tickMs = 250
/** An ISR shrinks to half of the replicas, such as one of two, only after this many times the delay. */
const halfDelayFactor = 3
/** A leader that is behind all its followers for this many times the delay has a storage error at each tick. */
const leaderDelayFactor = 1.5
/** On full disks, a replica whose own compaction or catch-up is urgent may take this many times the delay. */
const busyDelayFactor = 4
const firstProbationMs = 5000
const maxProbationMs = 300_000
const firstRestMs = 60_000
/** A probation or a rest is a repeat if it comes this soon after the last one, or within twice that one's duration. */
const minRepeatWindowMs = 30_000
/** Failed windows before help begins or is given up. They leave time for the follower's urgency to act first. */
const maxFailedWindows = 3
const slowerPerWindow = 0.8
const fasterPerWindow = 1.1
/** A follower that stores less than this part of the producers' free rate would fall behind again once they are free. */
const leastFollowerPart = 0.6
/**
 * On a throttled disk, good and bad windows often alternate, so a slow follower may never fail three in a row. Its help also
 * ends when it has cost the producers half of their rate for longer than the recovery from a short stall takes.
 */
const costlyPart = 0.5
const maxCostlyWindows = 7
/** A follower that ends no window for this long has caught up, or is gone. */
const expiryMs = 2500
const maxResponseDelayMs = 2000

export class SlowFollowers {
  readonly #time: Time
  readonly #options: SlowFollowersOptions
  /** Undefined until the first tick. */
  readonly #waiting = new Map<WatchedLeader, (Mark & { readonly inSync: InSyncReplicas }) | undefined>()
  /** Leaders that have stored less than a follower. Undefined until the first tick. */
  readonly #overtaken = new Map<WatchedLeader, Mark | undefined>()
  readonly #followers = new Map<BrokerId, Follower>()
  readonly #limiter: ByteLimiter
  #producedBytes = 0
  /** The producers' bytes per second before they were slowed, and the least `Follower.part`. */
  #freeRate = 0
  #part = 1
  #timer: Timer | undefined
  #isStopped = false

  constructor(time: Time, options: SlowFollowersOptions) {
    this.#time = time
    this.#options = options
    this.#limiter = new ByteLimiter(time, () => (this.#part < 1 ? this.#part * this.#freeRate : Infinity))
  }

  /** The part of their rate that producers give up now. */
  get slowdown(): number {
    return 1 - this.#part
  }

  /** Counts a Produce request. If there is a promise, the response waits for it. */
  noteProduced(sizeBytes: number): Promise<unknown> | undefined {
    this.#producedBytes += sizeBytes
    return this.#part < 1 ? within(this.#time.timers, maxResponseDelayMs, this.#limiter.take(sizeBytes)) : undefined
  }

  /** For the reads of a follower outside the ISR. */
  diskUserOf(replica: BrokerId): DiskUser {
    return this.#followerOf(replica).chase
  }

  /** Counts the records that a follower has stored, and the leader has appended, in partitions where it is behind. */
  noteCatchUp(replica: BrokerId, storedCount: number, appendedCount: number, isDiskLimit: boolean): void {
    const follower = this.#followerOf(replica)
    const gain = follower.chase.note(storedCount, appendedCount)
    if (gain === undefined) return
    const nowMs = this.#time.clock.monotonic()
    const last = follower.window
    follower.window = { endMs: nowMs, producedBytes: this.#producedBytes }
    if (this.#timer === undefined) this.#scheduleTick()
    if (last === undefined || nowMs - last.endMs >= expiryMs) {
      follower.failedWindows = 0
      return
    }
    if (this.#part === 1) this.#freeRate = (1000 * (this.#producedBytes - last.producedBytes)) / (nowMs - last.endMs)
    this.#decide(follower, gain, isDiskLimit, nowMs)
    this.#updatePart()
  }

  /** Call when the leader has stored records that are not committed. */
  watch(partition: WatchedLeader): void {
    if (this.#waiting.has(partition)) return
    this.#waiting.set(partition, undefined)
    if (this.#timer === undefined) this.#scheduleTick()
  }

  /** Call when a follower has stored more than the leader. That is usual for a moment, because both write at once. */
  watchLeader(partition: WatchedLeader): void {
    if (this.#overtaken.has(partition)) return
    this.#overtaken.set(partition, undefined)
    if (this.#timer === undefined) this.#scheduleTick()
  }

  /** False while the follower is on probation in this partition, unless the ISR needs it. */
  admits(partition: WatchedLeader, replica: BrokerId): boolean {
    if (this.#followers.get(replica)?.probation?.partitions.has(partition) !== true) return true
    const { inSync } = partition
    return inSync === undefined || inSync.committed.length < inSync.enoughCount(partition.minInSyncReplicas())
  }

  /** Call when a broker is fenced: it was not slow but gone, and the controller decides when it is back. */
  forget(replica: BrokerId): void {
    if (this.#followers.get(replica)?.probation !== undefined) this.#options.onProbation(replica, false)
    this.#followers.delete(replica)
    this.#updatePart()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #scheduleTick(): void {
    if (this.#isStopped) return
    this.#timer = this.#time.timers.set(tickMs, () => {
      for (const [replica, follower] of this.#followers) this.#checkProbation(replica, follower)
      for (const partition of this.#waiting.keys()) this.#checkWaiting(partition)
      for (const [partition, mark] of this.#overtaken) this.#checkLeader(partition, mark)
      this.#updatePart()
      this.#timer = undefined
      const isBusy = [...this.#followers.values()].some(({ state, probation }) => state === 'helped' || probation)
      if (isBusy || this.#waiting.size + this.#overtaken.size > 0) this.#scheduleTick()
    })
  }

  #followerOf(replica: BrokerId): Follower {
    if (!this.#followers.has(replica)) {
      const chase = new Chase('catch-up', this.#time.clock)
      this.#followers.set(replica, { state: 'behind', chase, failedWindows: 0, costlyWindows: 0, part: 1 })
    }
    return this.#followers.get(replica)!
  }

  #decide(follower: Follower, gain: number, isDiskLimit: boolean, nowMs: number): void {
    const { leastProducerPart } = this.#options
    const factor = gain < wantedGain ? slowerPerWindow : fasterPerWindow
    const part = Math.max(leastProducerPart, factor * follower.part)
    switch (follower.state) {
      case 'behind':
        if (keepsFailing(follower, isDiskLimit && part < 1)) become(follower, 'helped', part)
        break
      case 'helped': {
        const hasAllHelp = follower.part <= Math.max(leastProducerPart, leastFollowerPart / wantedGain)
        const hasFailed = hasAllHelp && (gain <= 1 || gain * follower.part < leastFollowerPart)
        follower.costlyWindows = follower.part <= costlyPart && !isDiskLimit ? follower.costlyWindows + 1 : 0
        if (keepsFailing(follower, hasFailed) || follower.costlyWindows >= maxCostlyWindows) {
          const durationMs = durationAfter(follower.rest, firstRestMs, nowMs)
          follower.rest = { durationMs, endMs: nowMs + durationMs }
          become(follower, 'too-slow')
        } else if (part >= 1) become(follower, 'behind')
        else follower.part = part
        break
      }
      case 'too-slow':
        if (nowMs >= follower.rest!.endMs) become(follower, 'behind')
    }
  }

  /** Ends the help for silent followers, and slows producers for the neediest of the others. */
  #updatePart(): void {
    const nowMs = this.#time.clock.monotonic()
    const wasSlowed = this.slowdown > 0
    this.#part = 1
    for (const follower of this.#followers.values()) {
      if (follower.state === 'helped' && nowMs - follower.window!.endMs >= expiryMs) become(follower, 'behind')
      this.#part = Math.min(this.#part, follower.part)
    }
    const isSlowed = this.slowdown > 0
    if (isSlowed === wasSlowed) return
    const { logger } = this.#options
    const fields = { bytesPerSecond: Math.round(this.#freeRate) }
    if (isSlowed) logger.info(fields, 'slowing producers: they fill the disk, and a follower cannot catch up')
    else logger.info({}, 'producers are no longer slowed for a follower')
  }

  #checkWaiting(partition: WatchedLeader): void {
    const { inSync, highWatermark, log } = partition
    const minInSync = partition.minInSyncReplicas()
    const keepsMajority = inSync !== undefined && inSync.committed.length > inSync.enoughCount(minInSync)
    const enoughCount = (keepsMajority ? inSync.enoughCount(minInSync) : inSync?.halfCount(minInSync)) ?? 0
    if (inSync === undefined || highWatermark >= log.storedOffset || inSync.committed.length <= enoughCount) {
      this.#waiting.delete(partition)
      return
    }
    const mark = this.#waiting.get(partition)
    if (mark?.inSync !== inSync || inSync.below(mark.offset).length === 0) {
      this.#waiting.set(partition, { inSync, offset: inSync.offsetStoredBy(enoughCount, log.storedOffset), ageMs: 0 })
      return
    }
    mark.ageMs += tickMs
    const isKnown = keepsMajority && inSync.below(mark.offset).every((replica) => this.#isStillSlow(replica))
    const factor = Math.max(keepsMajority ? 1 : halfDelayFactor, log.disk.wasLimitLately ? busyDelayFactor : 1)
    if (!isKnown && mark.ageMs < factor * this.#options.maxDelayMs) return
    const removed = inSync.shrinkEarly(mark.offset, enoughCount)
    if (inSync.wanted === undefined || removed.length > 0) this.#waiting.set(partition, undefined)
    if (removed.length === 0) return
    for (const replica of removed) this.#beginProbation(replica, partition)
    partition.requestIsr(inSync)
  }

  /** Such a follower gets one tick in other partitions. A transaction would otherwise wait for it in each partition in turn. */
  #isStillSlow(replica: BrokerId): boolean {
    return (this.#followers.get(replica)?.probation?.keptUpMs ?? Number.POSITIVE_INFINITY) <= this.#options.maxDelayMs
  }

  /** A write may hang without an error while other syncs of the disk succeed, as for lack of file descriptors. */
  #checkLeader(partition: WatchedLeader, mark: Mark | undefined): void {
    const { inSync, log } = partition
    const offset = inSync?.lowestFollowerOffset ?? 0
    if (offset <= log.storedOffset) this.#overtaken.delete(partition)
    else if (mark === undefined || mark.offset <= log.storedOffset) this.#overtaken.set(partition, { offset, ageMs: 0 })
    else {
      mark.ageMs += tickMs
      if (mark.ageMs < (log.disk.isLimit ? busyDelayFactor : leaderDelayFactor) * this.#options.maxDelayMs) return
      partition.leadership?.onStorageError(
        new Error(`It has not stored records that its followers have had for ${mark.ageMs} ms`),
        { isStall: true },
      )
    }
  }

  #beginProbation(replica: BrokerId, partition: WatchedLeader): void {
    const follower = this.#followerOf(replica)
    if (follower.probation === undefined) {
      const nowMs = this.#time.clock.monotonic()
      const durationMs = Math.min(maxProbationMs, durationAfter(follower.lastProbation, firstProbationMs, nowMs))
      follower.probation = { partitions: new Map(), durationMs, keptUpMs: 0, ageMs: 0 }
      this.#options.onProbation(replica, true)
    }
    follower.probation.keptUpMs = 0
    follower.probation.partitions.set(partition, { offset: partition.log.storedOffset, ageMs: 0 })
  }

  #checkProbation(replica: BrokerId, follower: Follower): void {
    const { probation } = follower
    if (probation === undefined) return
    probation.keptUpMs += tickMs
    probation.ageMs += tickMs
    for (const [partition, mark] of probation.partitions) {
      const { inSync } = partition
      if (inSync?.mayFollow(replica) !== true) probation.partitions.delete(partition)
      else if (inSync.offsetOf(replica) >= mark.offset) {
        probation.partitions.set(partition, { offset: partition.highWatermark, ageMs: 0 })
      } else {
        mark.ageMs += tickMs
        // A throttle slows replicas outside the ISR on purpose.
        if (mark.ageMs >= this.#options.maxDelayMs && !partition.isThrottledAsLeader) probation.keptUpMs = 0
      }
    }
    // One replica that never catches up must not keep the others out for good.
    const isOver = probation.keptUpMs >= probation.durationMs || probation.ageMs >= maxProbationMs
    if (!isOver && probation.partitions.size > 0) return
    follower.probation = undefined
    follower.lastProbation = { durationMs: probation.durationMs, endMs: this.#time.clock.monotonic() }
    this.#options.onProbation(replica, false)
  }
}

function become(follower: Follower, state: Follower['state'], part = 1): void {
  Object.assign(follower, { state, part, failedWindows: 0, costlyWindows: 0 })
}

function keepsFailing(follower: Follower, hasFailed: boolean): boolean {
  follower.failedWindows = hasFailed ? follower.failedWindows + 1 : 0
  return follower.failedWindows >= maxFailedWindows
}

function durationAfter(last: Penalty | undefined, firstMs: number, nowMs: number): number {
  const isRepeat = last !== undefined && nowMs - last.endMs < Math.max(minRepeatWindowMs, 2 * last.durationMs)
  return isRepeat ? 2 * last.durationMs : firstMs
}
