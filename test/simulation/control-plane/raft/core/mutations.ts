import {
  decodeMembership,
  type Entry,
  type LogIndex,
  type Membership,
  RaftLog,
  type Term,
} from '../../../../../src/control-plane/raft/index.ts'
import { getOrMake } from '../../../simulator/checkers/checker.ts'
import type { PlantedBug } from '../../../simulator/series.ts'
import type { Mutation } from './simulator.ts'

class TruncatesMatchingSuffix extends RaftLog {
  override maybeAppend(prevIndex: LogIndex, prevTerm: Term, entries: readonly Entry[]): boolean {
    if (!this.has(prevIndex, prevTerm)) return false
    const uncommitted = entries.filter((entry) => entry.index > this.commitIndex)
    if (uncommitted.length > 0) this.append(uncommitted)
    return true
  }
}

class CommitsOldTerms extends RaftLog {
  override maybeCommit(index: LogIndex): boolean {
    if (index <= this.commitIndex) return false
    this.commitTo(index)
    return true
  }
}

class VotesForShorterLogs extends RaftLog {
  override isUpToDate(): boolean {
    return true
  }
}

class FollowsCommittedMembership extends RaftLog {
  /** The core takes a new object for a change, and would be ready without end. */
  readonly #decoded = new Map<number, Membership>()

  override get membership(): Membership {
    for (let index = this.commitIndex; index >= this.firstIndex; index--) {
      const { type, data } = this.entries(index, index as LogIndex, 0)[0]!
      if (type === 'config') return getOrMake(this.#decoded, index, () => decodeMembership(data))
    }
    return this.snapshot.membership
  }
}

class KeepsReplacedMembership extends RaftLog {
  #last: { readonly membership: Membership; readonly index: LogIndex } | undefined

  override get membership(): Membership {
    if (this.#last === undefined || super.membershipIndex > this.#last.index) {
      this.#last = { membership: super.membership, index: super.membershipIndex }
    }
    return this.#last.membership
  }
}

class ForgetsChangeUnderWay extends RaftLog {
  override get membershipIndex(): LogIndex {
    return 0 as LogIndex
  }
}

class TrustsWhatWasCommittedBefore extends RaftLog {
  override has(index: LogIndex, term: Term): boolean {
    return index === this.commitIndex || super.has(index, term)
  }
}

function withLog(Log: typeof RaftLog, needs?: Mutation['needs']): () => Mutation {
  return () => ({ ...(needs && { needs }), makeLog: (durable, commitIndex) => new Log(durable, commitIndex) })
}

const lost = /^Committed entry \d+ is missing/

/** Bugs that real implementations had, put in from outside. */
export const mutations: Readonly<Record<string, PlantedBug & { make(): Mutation }>> = {
  'an entry is committed without a quorum': {
    property: lost,
    make: () => ({
      onSend(core, message) {
        if (message.type !== 'append' || core.role !== 'leader' || core.term !== message.term) return
        const index = (message.prevIndex + message.entries.length) as LogIndex
        core.step({
          type: 'appendResponse',
          from: message.to,
          fromDirectoryId: core.membership.voters.find(({ id }) => id === message.to)?.directoryId ?? core.directoryId,
          to: message.from,
          term: message.term,
          index,
          rejection: null,
        })
      },
    }),
  },
  'messages leave before the write they depend on is durable': {
    property: lost,
    make: () => ({ sendsBeforeSync: true }),
  },
  'a vote is not written': {
    property: /voted for \d+ and for/,
    make: () => ({ alterHardState: (hardState) => ({ ...hardState, votedFor: null }) }),
  },
  'the term is not written': {
    property: /of a term not on its disk/,
    make: () => ({
      alterHardState: (hardState) => ({ ...hardState, term: 0 as Term, votedFor: null }),
    }),
  },
  'an append cuts off the matching entries after it': {
    property: lost,
    make: withLog(TruncatesMatchingSuffix),
  },
  "an earlier term's entry is committed by counting": {
    property: /an entry of an earlier term by counting/,
    make: withLog(CommitsOldTerms, 'elections'),
  },
  'a vote goes to a shorter log': {
    property: /was elected without committed entry/,
    make: withLog(VotesForShorterLogs),
  },
  'a heartbeat commits what was not verified': {
    property: /was committed with term/,
    make: () => {
      const commitOfTerm = new Map<Term, LogIndex>()
      return {
        onSend(core, message) {
          if (core.role === 'leader') commitOfTerm.set(message.term, core.commitIndex)
        },
        onStep(log, message) {
          const commitIndex = commitOfTerm.get(message.term)
          if (message.type !== 'heartbeat' || commitIndex === undefined) return
          log.commitTo(Math.min(commitIndex, log.lastIndex) as LogIndex)
        },
      }
    },
  },
  'a change of voters counts only when it is committed': {
    property: /goes by another membership/,
    make: withLog(FollowsCommittedMembership, 'changes'),
  },
  'a change of voters stays when its entry is replaced': {
    property: /goes by another membership/,
    make: withLog(KeepsReplacedMembership, 'changes'),
  },
  'a change of voters does not wait for the one before': {
    property: /changes of voters under way|without a vote$/,
    make: withLog(ForgetsChangeUnderWay, 'changes'),
  },
  "a leader changes voters before its term's first entry is committed": {
    property: /changed the voters before it committed/,
    make: withLog(TrustsWhatWasCommittedBefore, 'changes'),
  },
  'a wiped voter goes on as the voter it was': {
    property: lost,
    make: () => ({ needs: 'changes', keepsDirectoryId: true }),
  },
  'votes and copies count by node id, whatever the disk': {
    property: /was elected without committed entry|leads term \d+, as node/,
    make: () => ({
      needs: 'changes',
      alterMessage(core, message) {
        const voter = core.membership.voters.find(({ id }) => id === message.from)
        return voter === undefined ? message : { ...message, fromDirectoryId: voter.directoryId }
      },
    }),
  },
  "an observer's copy is counted": {
    property: lost,
    make: () => ({
      alterMessage(core, message) {
        const { voters } = core.membership
        if (message.type !== 'appendResponse' || message.rejection !== null) return message
        if (core.role !== 'leader' || voters.some(({ id }) => id === message.from)) return message
        const counted = voters.find(({ id }) => id !== core.id)
        return counted === undefined ? message : { ...message, from: counted.id, fromDirectoryId: counted.directoryId }
      },
    }),
  },
  'what is left of another snapshot is kept': {
    property: /A snapshot is a mixture/,
    make: () => ({ keepsStaleChunks: true }),
  },
}
