import { hasVoter } from './core/membership.ts'
import type { RaftCore } from './core/raft.ts'
import type { LogIndex, Message, NodeId, Ready, Term } from './core/types.ts'

/** The state of a node whose loop waits for its disk. */
export interface WriteStall {
  /** Duration of the write so far, rounded down to `reportTicks`. 0 if there is no slow write. */
  readonly durationMs: number
  /** The leader that was heard during the write. The core learns of it only afterwards. */
  readonly leader: { readonly id: NodeId; readonly term: Term } | undefined
}

interface SlowWriteOptions {
  readonly core: RaftCore
  readonly tickMs: number
  readonly electionTicks: number
  readonly send: (message: Message) => void
  readonly onChange: () => void
  /** The write has taken an election timeout. */
  readonly onSlow: () => void
  /** This leader has named a successor. */
  readonly onResign: () => void
}

interface Write {
  readonly lastIndex: LogIndex | undefined
  /** It stores this node's vote, for another node or for itself. */
  readonly isVote: boolean
  ticks: number
  /** The first voter that has stored this write's entries. */
  successor: { readonly id: NodeId; readonly sinceTicks: number } | undefined
}

const noStall: WriteStall = { durationMs: 0, leader: undefined }
/** A shorter write delays nothing that matters. */
const slowTicks = 2
const reportTicks = 5
/** After this many election timeouts a disk counts as dead, and its follower falls silent. */
const maxWriteTimeouts = 10

/**
 * Acts for a node while its loop waits for a write. Until the write has ended it changes nothing in the core, and it promises nothing, so it needs
 * no disk.
 *
 * A leader that waits sends no heartbeats. Its followers would elect after one to two election timeouts, so it names
 * a successor shortly before. It names only a voter that has stored the same entries: if all disks stall, it stays.
 * If the other voters' disks are slow too, each handover would take seconds, and the successor would soon hand over in turn. So a
 * leader that had to wait long for its votes waits as long for its own disk, and sends heartbeats meanwhile.
 *
 * A follower that waits answers no heartbeats. If the leader needs it for a majority, the leader would step down, and every
 * later leader too. So the follower says that it is writing, which counts only for the leader's check of its quorum.
 *
 * While a voter stores its vote, the other nodes time out and ask for pre-votes. Granting those right after the vote would start
 * the next election just as this one is won. So they are dropped, as a network might. Their senders ask again if they must.
 */
export class SlowWrite {
  readonly #options: SlowWriteOptions
  #write: Write | undefined
  #stall = noStall

  constructor(options: SlowWriteOptions) {
    this.#options = options
  }

  get stall(): WriteStall {
    return this.#stall
  }

  begin({ entriesToPersist, messages }: Ready): void {
    const isVote = messages.some(
      (message) => message.type === 'vote' || (message.type === 'voteResponse' && message.granted),
    )
    this.#write = { lastIndex: entriesToPersist.at(-1)?.index, isVote, ticks: 0, successor: undefined }
  }

  /** Call when the core has the messages that arrived during the write. */
  end(): void {
    const write = this.#write
    if (write?.isVote && write.ticks >= this.#options.electionTicks / 2) this.#options.core.awaitSlowVotes(write.ticks)
    this.#write = undefined
    if (this.#stall !== noStall) this.#change(noStall)
  }

  onTick(): void {
    const write = this.#write
    if (write === undefined) return
    const { core, tickMs, electionTicks, send } = this.#options
    const { successor } = write
    if (++write.ticks % reportTicks === 0) this.#change({ ...this.#stall, durationMs: write.ticks * tickMs })
    if (write.ticks === electionTicks) this.#options.onSlow()
    const handoverTicks = Math.ceil(0.75 * electionTicks)
    const patientTicks = core.recentVoteTicks > handoverTicks ? core.recentVoteTicks + handoverTicks : 0
    if (write.ticks < patientTicks && write.ticks % slowTicks === 0)
      for (const each of core.bareHeartbeats()) send(each)
    if (successor === undefined || write.ticks !== Math.max(successor.sinceTicks + handoverTicks, patientTicks)) return
    const farewell = core.role === 'leader' ? core.farewell(successor.id) : undefined
    if (farewell === undefined) return
    send(farewell)
    this.#options.onResign()
  }

  /** Returns false if the message is to be dropped. */
  onMessage(message: Message): boolean {
    const write = this.#write
    if (write === undefined) return true
    const { core, electionTicks, send } = this.#options
    const { type, from, fromDirectoryId, term, to } = message
    if (to !== core.id || term < core.term) return true
    if (type === 'preVote') return !write.isVote || write.ticks < slowTicks
    const isOverdue = write.ticks >= electionTicks / 2 && write.ticks < maxWriteTimeouts * electionTicks
    if (type === 'heartbeat' && isOverdue && core.hasVote) {
      const sender = { from: core.id, fromDirectoryId: core.directoryId }
      send({ type: 'heartbeatResponse', ...sender, to: from, term, isWriting: true })
    }
    if (type === 'appendResponse') {
      const hasStored = message.rejection === null && write.lastIndex !== undefined && message.index >= write.lastIndex
      if (hasStored && hasVoter(core.membership, from, fromDirectoryId)) {
        write.successor ??= { id: from, sinceTicks: write.ticks }
      }
    } else if ((type === 'heartbeat' || type === 'append') && write.ticks >= slowTicks) {
      if (term > (this.#stall.leader?.term ?? 0)) this.#change({ ...this.#stall, leader: { id: from, term } })
    }
    return true
  }

  #change(stall: WriteStall): void {
    this.#stall = stall
    this.#options.onChange()
  }
}
