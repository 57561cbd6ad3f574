import { Deque } from '../../foundation/base/index.ts'
import type { Clock } from '../../foundation/platform/index.ts'
import type { Counter, Metrics } from '../../foundation/telemetry/index.ts'

/** `replication.quota.window.num` and `.size.seconds`. */
export interface QuotaWindows {
  readonly count: number
  readonly sizeMs: number
}

interface Sample {
  readonly startMs: number
  bytes: number
}

/**
 * Measures the byte rate of throttled replicas at one end of replication against a limit (KIP-73). The rate is the
 * bytes divided by the time since the oldest counted window began, or by one window if that is longer.
 *
 * Transfers are never cut to fit: the rate stays above the quota until enough time has passed. Unlike Kafka, this keeps
 * old windows until then. So a low limit holds even if one batch exceeds all windows together.
 */
export class ReplicationQuota {
  /** Lets the quotas of other threads count the bytes. */
  onRecord: ((bytes: number) => void) | undefined
  readonly #clock: Clock
  readonly #windows: QuotaWindows
  readonly #throttledBytes: Counter
  /** Oldest first. */
  readonly #samples = new Deque<Sample>()
  #last: Sample | undefined
  /** Over all samples. */
  #sampledBytes = 0
  #bytesPerSecond = Number.POSITIVE_INFINITY

  constructor(clock: Clock, windows: QuotaWindows, throttledBytes: Counter) {
    this.#clock = clock
    this.#windows = windows
    this.#throttledBytes = throttledBytes
  }

  /** Infinity for no limit. Bytes sent under an earlier limit don't count against a new one. */
  set bytesPerSecond(limit: number) {
    if (limit === this.#bytesPerSecond) return
    this.#bytesPerSecond = limit
    this.#samples.clear()
    this.#last = undefined
    this.#sampledBytes = 0
  }

  /** Throttled replicas have moved that much. */
  record(bytes: number): void {
    this.#throttledBytes.value += bytes
    if (bytes === 0) return
    this.count(bytes)
    this.onRecord?.(bytes)
  }

  /** Counts bytes against the limit only. The thread that moved them has them in its metric. */
  count(bytes: number): void {
    if (this.#bytesPerSecond === Number.POSITIVE_INFINITY) return
    const nowMs = this.#clock.monotonic()
    this.#forgetOld(nowMs)
    if (this.#last === undefined || nowMs - this.#last.startMs >= this.#windows.sizeMs) {
      this.#last = { startMs: nowMs, bytes: 0 }
      this.#samples.pushBack(this.#last)
    }
    this.#last.bytes += bytes
    this.#sampledBytes += bytes
  }

  /** Milliseconds until throttled replicas may move again; 0 when they may now, infinity at a rate of 0. */
  get waitMs(): number {
    const nowMs = this.#clock.monotonic()
    this.#forgetOld(nowMs)
    return this.#excessMs(nowMs)
  }

  get isExceeded(): boolean {
    return this.waitMs > 0
  }

  #excessMs(nowMs: number): number {
    const first = this.#samples.front()
    if (first === undefined) return 0
    const neededMs = (this.#sampledBytes * 1000) / this.#bytesPerSecond
    const hadMs = nowMs - first.startMs
    return neededMs <= Math.max(hadMs, this.#windows.sizeMs) ? 0 : neededMs - hadMs
  }

  #forgetOld(nowMs: number): void {
    const { count, sizeMs } = this.#windows
    while (this.#excessMs(nowMs) === 0) {
      const first = this.#samples.front()
      if (first === undefined || nowMs - first.startMs < count * sizeMs) return
      this.#samples.popFront()
      this.#sampledBytes -= first.bytes
      if (first === this.#last) this.#last = undefined
    }
  }
}

/** Both ends of replication on one broker. */
export class ReplicationQuotas {
  /** Quota for the bytes that this broker serves as a leader. */
  readonly leader: ReplicationQuota
  /** Quota for the bytes that it fetches as a follower. */
  readonly follower: ReplicationQuota

  constructor(clock: Clock, windows: QuotaWindows, metrics: Metrics) {
    this.leader = new ReplicationQuota(clock, windows, metrics.counter('ThrottledBytes,type=LeaderReplication'))
    this.follower = new ReplicationQuota(clock, windows, metrics.counter('ThrottledBytes,type=FollowerReplication'))
  }
}
