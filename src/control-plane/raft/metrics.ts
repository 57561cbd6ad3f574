import type { Clock } from '../../foundation/platform/index.ts'
import type { Counter, Histogram, Metrics } from '../../foundation/telemetry/index.ts'
import type { RaftCore } from './core/raft.ts'
import type { Ready } from './core/types.ts'

/** Writes whose commit is timed at once. More are pending only while nothing commits. */
const maxTimedWrites = 1000

/** The metrics of one Raft member, under the names of Kafka's raft-metrics. */
export class RaftMetrics {
  readonly #core: RaftCore
  readonly #clock: Clock
  readonly #appended: Counter
  readonly #fetched: Counter
  readonly #busyMs: Counter
  readonly #commitUs: Histogram
  readonly #electionUs: Histogram
  #uncommitted: { readonly lastIndex: number; readonly atMs: number }[] = []
  #leaderlessSinceMs: number | undefined
  #readyMs = 0

  constructor(metrics: Metrics, core: RaftCore, clock: Clock) {
    this.#core = core
    this.#clock = clock
    this.#leaderlessSinceMs = clock.monotonic()
    this.#appended = metrics.counter('append-records-total')
    this.#fetched = metrics.counter('fetch-records-total')
    this.#busyMs = metrics.counter('raft-busy-ms-total')
    this.#commitUs = metrics.histogram('commit-latency-us')
    this.#electionUs = metrics.histogram('election-latency-us')
    metrics.reading('current-leader', () => core.leaderId ?? -1)
    metrics.reading('current-vote', () => core.votedFor ?? -1)
    metrics.reading('current-epoch', () => core.term)
    metrics.reading('high-watermark', () => core.commitIndex + 1)
    metrics.reading('log-end-offset', () => core.lastIndex + 1)
    metrics.reading('number-of-voters', () => core.membership.voters.length)
    for (const state of ['leader', 'follower', 'observer', 'candidate', 'prospective', 'unattached']) {
      metrics.reading(`current-state,current_state=${state}`, () => Number(stateOf(core) === state))
    }
  }

  /** Call before `ready` is persisted. */
  onReady({ entriesToPersist }: Ready): void {
    const { role, leaderId, commitIndex } = this.#core
    const nowMs = this.#clock.monotonic()
    this.#readyMs = nowMs
    if (leaderId === null) this.#leaderlessSinceMs ??= nowMs
    else if (this.#leaderlessSinceMs !== undefined) {
      this.#electionUs.record((nowMs - this.#leaderlessSinceMs) * 1000)
      this.#leaderlessSinceMs = undefined
    }
    if (role !== 'leader') {
      this.#fetched.value += entriesToPersist.length
      this.#uncommitted = []
      return
    }
    this.#appended.value += entriesToPersist.length
    while (this.#uncommitted.length > 0 && this.#uncommitted[0]!.lastIndex <= commitIndex) {
      this.#commitUs.record((nowMs - this.#uncommitted.shift()!.atMs) * 1000)
    }
    if (entriesToPersist.length > 0 && this.#uncommitted.length < maxTimedWrites) {
      this.#uncommitted.push({ lastIndex: entriesToPersist.at(-1)!.index, atMs: nowMs })
    }
  }

  onAdvance(): void {
    this.#busyMs.value += this.#clock.monotonic() - this.#readyMs
  }
}

/** Kafka's word for the member's role. */
function stateOf({ role, hasVote, leaderId }: RaftCore): string {
  if (role !== 'follower') return role === 'preCandidate' ? 'prospective' : role
  if (!hasVote) return 'observer'
  return leaderId === null ? 'unattached' : 'follower'
}
