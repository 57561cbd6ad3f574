import type { BrokerId, Offset } from '../../base/index.ts'
import type { LogDisk } from '../../log/index.ts'
import type { Time, Timer } from '../../platform/index.ts'
import type { InSyncReplicas } from './in-sync-replicas.ts'

/** A replica, as far as `SlowFollowers` needs it. */
export interface WatchedLeader {
  /** Undefined unless the replica leads. A new leader epoch has a new object. */
  readonly inSync: InSyncReplicas | undefined
  readonly highWatermark: Offset
  readonly log: { readonly storedOffset: Offset; readonly disk: Pick<LogDisk, 'isLimit' | 'wasLimitLately'> }
  readonly isThrottledAsLeader: boolean
  readonly leadership?: { onStorageError(error: Error): void } | undefined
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

const tickMs = 250
/** An ISR shrinks to half of the replicas, such as one of two, only after this many times the delay. */
const halfDelayFactor = 3
/** A leader that is behind all its followers for this many times the delay has a storage error at each tick. */
const leaderDelayFactor = 1.5
/** On full disks, a replica whose own compaction or catch-up is urgent may take this many times the delay. */
const busyDelayFactor = 4
const firstProbationMs = 5000
const maxProbationMs = 300_000
/** A removal is a repeat if it comes this soon after the last probation, or within twice that one's duration. */
const minRepeatWindowMs = 30_000

/**
 * Removes a follower from an ISR when it lacks a record that enough other replicas have had for `maxDelayMs`, so that acks=all
 * doesn't wait for one slow disk or link. Enough is a majority and min.insync.replicas, the leader included.
 *
 * Only partitions with uncommitted records are examined. Time is counted in timer ticks, so a pause of this event
 * loop counts as one tick. A record counts once the leader has stored it, so a slow leader expels nobody (KAFKA-8733).
 * A leader that stays behind all its followers gives the partition up instead.
 *
 * Producers that fill the leader's disk fill the followers' disks too. A busy disk is not a sick one, so both delays are
 * longer then. A disk that stalls is still reported by its own node, as early as always.
 *
 * Under light load a slow follower soon reaches the high watermark again. So it must keep up for a while before it returns,
 * and twice as long after each repeat. That is counted by broker.
 */
export class SlowFollowers {
  readonly #time: Time
  readonly #maxDelayMs: number
  readonly #onChange: (replica: BrokerId, isSlow: boolean) => void
  /** Undefined until the first tick. */
  readonly #waiting = new Map<WatchedLeader, (Mark & { readonly inSync: InSyncReplicas }) | undefined>()
  /** Leaders that have stored less than a follower. Undefined until the first tick. */
  readonly #behind = new Map<WatchedLeader, Mark | undefined>()
  readonly #probations = new Map<BrokerId, Probation>()
  readonly #lastProbations = new Map<BrokerId, { readonly durationMs: number; readonly endedMs: number }>()
  #timer: Timer | undefined
  #isStopped = false

  /** `onChange` is called when a follower's probation begins and ends. */
  constructor(time: Time, maxDelayMs: number, onChange: (replica: BrokerId, isSlow: boolean) => void) {
    this.#time = time
    this.#maxDelayMs = maxDelayMs
    this.#onChange = onChange
  }

  /** Call when the leader has stored records that are not committed. */
  watch(partition: WatchedLeader): void {
    if (this.#waiting.has(partition)) return
    this.#waiting.set(partition, undefined)
    if (this.#timer === undefined) this.#scheduleTick()
  }

  /** Call when a follower has stored more than the leader. That is usual for a moment, because both write at once. */
  watchLeader(partition: WatchedLeader): void {
    if (this.#behind.has(partition)) return
    this.#behind.set(partition, undefined)
    if (this.#timer === undefined) this.#scheduleTick()
  }

  /** False while the follower is on probation in this partition, unless the ISR needs it. */
  admits(partition: WatchedLeader, replica: BrokerId): boolean {
    if (this.#probations.get(replica)?.partitions.has(partition) !== true) return true
    const { inSync } = partition
    return inSync === undefined || inSync.committed.length < inSync.enoughCount(partition.minInSyncReplicas())
  }

  /** Call when a broker is fenced: it was not slow but gone, and the controller decides when it is back. */
  forget(replica: BrokerId): void {
    this.#lastProbations.delete(replica)
    if (this.#probations.delete(replica)) this.#onChange(replica, false)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #scheduleTick(): void {
    if (this.#isStopped) return
    this.#timer = this.#time.timers.set(tickMs, () => {
      for (const [replica, probation] of this.#probations) this.#checkProbation(replica, probation)
      for (const partition of this.#waiting.keys()) this.#checkWaiting(partition)
      for (const [partition, mark] of this.#behind) this.#checkLeader(partition, mark)
      this.#timer = undefined
      if (this.#waiting.size + this.#behind.size + this.#probations.size > 0) this.#scheduleTick()
    })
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
    if (!isKnown && mark.ageMs < factor * this.#maxDelayMs) return
    const removed = inSync.shrinkEarly(mark.offset, enoughCount)
    if (inSync.wanted === undefined || removed.length > 0) this.#waiting.set(partition, undefined)
    if (removed.length === 0) return
    for (const replica of removed) this.#beginProbation(replica, partition)
    partition.requestIsr(inSync)
  }

  /** Such a follower gets one tick in other partitions. A transaction would otherwise wait for it in each partition in turn. */
  #isStillSlow(replica: BrokerId): boolean {
    return (this.#probations.get(replica)?.keptUpMs ?? Number.POSITIVE_INFINITY) <= this.#maxDelayMs
  }

  /** A write may hang without an error while other syncs of the disk succeed, as for lack of file descriptors. */
  #checkLeader(partition: WatchedLeader, mark: Mark | undefined): void {
    const { inSync, log } = partition
    const offset = inSync?.lowestFollowerOffset ?? 0
    if (offset <= log.storedOffset) this.#behind.delete(partition)
    else if (mark === undefined || mark.offset <= log.storedOffset) this.#behind.set(partition, { offset, ageMs: 0 })
    else {
      mark.ageMs += tickMs
      if (mark.ageMs < (log.disk.isLimit ? busyDelayFactor : leaderDelayFactor) * this.#maxDelayMs) return
      partition.leadership?.onStorageError(
        new Error(`It has not stored records that its followers have had for ${mark.ageMs} ms`),
      )
    }
  }

  #beginProbation(replica: BrokerId, partition: WatchedLeader): void {
    let probation = this.#probations.get(replica)
    if (probation === undefined) {
      const last = this.#lastProbations.get(replica)
      const isRepeat =
        last !== undefined &&
        this.#time.clock.monotonic() - last.endedMs < Math.max(minRepeatWindowMs, 2 * last.durationMs)
      const durationMs = isRepeat ? Math.min(2 * last.durationMs, maxProbationMs) : firstProbationMs
      probation = { partitions: new Map(), durationMs, keptUpMs: 0, ageMs: 0 }
      this.#probations.set(replica, probation)
      this.#onChange(replica, true)
    }
    probation.keptUpMs = 0
    probation.partitions.set(partition, { offset: partition.log.storedOffset, ageMs: 0 })
  }

  #checkProbation(replica: BrokerId, probation: Probation): void {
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
        if (mark.ageMs >= this.#maxDelayMs && !partition.isThrottledAsLeader) probation.keptUpMs = 0
      }
    }
    // One replica that never catches up must not keep the others out for good.
    const isOver = probation.keptUpMs >= probation.durationMs || probation.ageMs >= maxProbationMs
    if (!isOver && probation.partitions.size > 0) return
    this.#probations.delete(replica)
    this.#lastProbations.set(replica, { durationMs: probation.durationMs, endedMs: this.#time.clock.monotonic() })
    this.#onChange(replica, false)
  }
}
