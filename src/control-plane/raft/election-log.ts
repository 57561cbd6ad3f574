import type { Clock } from '../../foundation/platform/index.ts'
import type { ElectionEvent } from './core/events.ts'
import type { RaftLogger } from './node-types.ts'

/** A node that cannot win asks for pre-votes every second or two, for as long as that lasts. */
const preVoteWindowMs = 60_000

const messages = { role: 'raft role changed', preVote: 'raft pre-vote refused', vote: 'raft vote refused' } as const

/** Logs changes of role and refused votes. Equal lines about pre-votes appear once in a window, or until a leader is found. */
export class ElectionLog {
  readonly #logger: RaftLogger
  readonly #clock: Clock
  readonly #preVoteLines = new Set<string>()
  #windowEndMs = 0

  constructor(logger: RaftLogger, clock: Clock) {
    this.#logger = logger
    this.#clock = clock
  }

  write(event: ElectionEvent): void {
    const { type, ...fields } = event
    if (event.type === 'role' && event.leaderId !== null) this.#preVoteLines.clear()
    if (!this.#isRepeatedPreVote(event)) this.#logger.info(fields, messages[type])
  }

  #isRepeatedPreVote(event: ElectionEvent): boolean {
    const isPreVote =
      event.type === 'role'
        ? event.role === 'preCandidate' || event.cause === 'pre-vote-lost'
        : event.type === 'preVote'
    if (!isPreVote) return false
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#windowEndMs) {
      this.#preVoteLines.clear()
      this.#windowEndMs = nowMs + preVoteWindowMs
    }
    const line = event.type === 'role' ? event.cause : `${event.cause} ${event.candidateId}`
    if (this.#preVoteLines.has(line)) return true
    this.#preVoteLines.add(line)
    return false
  }
}
