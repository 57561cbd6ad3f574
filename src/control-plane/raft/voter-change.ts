/**
 * Adds or removes one voter, but only at a moment when that cannot stop the quorum.
 *
 * A change of the voters takes effect when it is appended, before it is committed. So a careless change can leave too few
 * voters to commit anything, even its own undoing.
 *
 * Say that the voters are 1, 2 and 3, and that 3 is dead. An operator removes 2. The new majority would be both of 1 and 3, and
 * the quorum would be lost. So a removal waits until a majority of the remaining voters has answered, and fails after one
 * election timeout. Only responses after the request count. The leader's usual "heard recently" is no proof, because a new leader
 * begins by counting every voter as just heard.
 *
 * Adding has a similar trap: with 3 dead, a fourth voter with an empty log would be needed for each commit. So the new voter
 * first catches up as an observer, in rounds. Each round copies the log up to where it ended when the round began. The voter is
 * added once a round takes at most an election timeout (Ongaro's thesis, §4.2.1).
 */
import type { MembershipRefusal } from './core/outcomes.ts'
import type { RaftCore } from './core/raft.ts'
import type { LogIndex, Membership, Term, Voter } from './core/types.ts'

export type MembershipResult =
  /** Committed with the entry at `index`. */
  | { readonly ok: true; readonly index: LogIndex }
  | {
      readonly ok: false
      /**
       * 'not-leader', 'busy' (another change of voters runs), 'duplicate-voter' (the id has a vote: remove it first),
       * 'voter-not-found', 'last-voter', 'too-few-heard', 'no-transport', and 'timeout' or 'stopped' before it was
       * appended: it will not happen.
       * 'leadership-lost', and 'timeout' or 'stopped' afterwards: it may or may not be committed, by the next
       * leader.
       */
      readonly reason:
        | 'not-leader'
        | 'busy'
        | 'duplicate-voter'
        | 'voter-not-found'
        | 'last-voter'
        | 'too-many'
        | 'too-few-heard'
        | 'no-transport'
        | 'timeout'
        | 'leadership-lost'
        | 'stopped'
    }

type PassingRefusal = Extract<MembershipRefusal, 'not-ready' | 'in-flight' | 'transferring' | 'not-caught-up'>

const passing: ReadonlySet<MembershipRefusal> = new Set<PassingRefusal>([
  'not-ready',
  'in-flight',
  'transferring',
  'not-caught-up',
])

/** True for a temporary refusal. */
function isPassing(reason: MembershipRefusal): reason is PassingRefusal {
  return passing.has(reason)
}

/** One change of the voters. The node's loop drives it until it is committed or has failed. */
export class VoterChange {
  readonly #core: RaftCore
  readonly #electionTicks: number
  readonly #deadlineTick: number
  readonly #next: (membership: Membership) => Membership | 'duplicate-voter' | 'voter-not-found'
  readonly #joining: Voter | undefined
  readonly #result: PromiseWithResolvers<MembershipResult> = Promise.withResolvers()
  #round: { readonly target: LogIndex; readonly startTick: number } | undefined
  /** A removal counts the voters that have answered after this tick. */
  #askedTick: number
  #isAppended: boolean = false
  #isDone: boolean = false

  /** `joining` is the voter that `next` adds, if it adds one. */
  constructor(
    core: RaftCore,
    electionTicks: number,
    deadlineTick: number,
    next: (membership: Membership) => Membership | 'duplicate-voter' | 'voter-not-found',
    joining: Voter | undefined,
  ) {
    this.#core = core
    this.#electionTicks = electionTicks
    this.#deadlineTick = deadlineTick
    this.#next = next
    this.#askedTick = core.ticks
    this.#joining = joining
  }

  get result(): Promise<MembershipResult> {
    return this.#result.promise
  }

  get isDone(): boolean {
    return this.#isDone
  }

  /** Advances the change. Returns the entry's index and term only from the call that appends it. */
  drive(): { readonly index: LogIndex; readonly term: Term } | undefined {
    if (this.#isDone) return undefined
    if (this.#core.ticks >= this.#deadlineTick) {
      this.finish({ ok: false, reason: 'timeout' })
      return undefined
    }
    if (this.#isAppended) return undefined
    if (this.#core.role !== 'leader') {
      this.finish({ ok: false, reason: 'not-leader' })
      return undefined
    }
    const next = this.#next(this.#core.membership)
    if (typeof next === 'string') {
      this.finish({ ok: false, reason: next })
      return undefined
    }
    if (this.#joining !== undefined && !this.#isCaughtUp(this.#joining)) return undefined
    if (next.voters.length < this.#core.membership.voters.length && !this.#hasMajority(next)) {
      if (this.#core.ticks - this.#askedTick > this.#electionTicks) this.finish({ ok: false, reason: 'too-few-heard' })
      return undefined
    }
    this.#askedTick = this.#core.ticks
    const outcome = this.#core.changeMembership(next)
    if (outcome.ok) {
      this.#isAppended = true
      return outcome
    }
    if (!isPassing(outcome.reason)) this.finish({ ok: false, reason: outcome.reason })
    return undefined
  }

  /**
   * A removal takes effect at its append, and only a majority of the remaining voters can commit or undo it. An earlier
   * contact proves nothing: a new leader counts every voter as just heard.
   */
  #hasMajority({ voters }: Membership): boolean {
    const heard = voters.filter(({ id, directoryId }) => {
      const progress = this.#core.progressOf(id)
      return (
        id === this.#core.id || (progress?.directoryId === directoryId && progress.lastContactTick > this.#askedTick)
      )
    })
    return heard.length * 2 > voters.length || voters.length === 0
  }

  #isCaughtUp({ id, directoryId }: Voter): boolean {
    this.#core.admit(id, directoryId)
    const progress = this.#core.progressOf(id)
    const { ticks, lastIndex } = this.#core
    if (progress?.directoryId !== directoryId || progress.state !== 'replicate') return false
    this.#round ??= { target: lastIndex, startTick: ticks }
    if (progress.matchIndex < this.#round.target) return false
    if (ticks - this.#round.startTick <= this.#electionTicks) return true
    this.#round = { target: lastIndex, startTick: ticks }
    return false
  }

  /** Settles the change. Only the first call counts. */
  finish(result: MembershipResult | { readonly ok: false; readonly reason: 'busy' }): void {
    this.#isDone = true
    this.#result.resolve(result.ok ? { ok: true, index: result.index } : result)
  }
}
