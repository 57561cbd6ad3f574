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
}

interface Write {
  readonly lastIndex: LogIndex | undefined
  ticks: number
  /** The first voter that has stored this write's entries. */
  successor: { readonly id: NodeId; readonly sinceTicks: number } | undefined
}

const noStall: WriteStall = { durationMs: 0, leader: undefined }
/** A shorter write delays nothing that matters. */
const slowTicks = 2
const reportTicks = 5

/**
 * Acts for a node while its loop waits for a write. It changes nothing in the core and promises nothing, so it needs
 * no disk.
 *
 * A leader that waits sends no heartbeats. Its followers would elect after one to two election timeouts, so it names
 * a successor shortly before. It names only a voter that has stored the same entries: if all disks stall, it stays.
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

  begin({ entriesToPersist }: Ready): void {
    this.#write = { lastIndex: entriesToPersist.at(-1)?.index, ticks: 0, successor: undefined }
  }

  /** Call when the core has the messages that arrived during the write. */
  end(): void {
    this.#write = undefined
    if (this.#stall !== noStall) this.#change(noStall)
  }

  onTick(): void {
    const write = this.#write
    if (write === undefined) return
    const { core, tickMs, electionTicks, send } = this.#options
    const { successor } = write
    if (++write.ticks % reportTicks === 0) this.#change({ ...this.#stall, durationMs: write.ticks * tickMs })
    if (successor === undefined || write.ticks - successor.sinceTicks !== Math.ceil(0.75 * electionTicks)) return
    const farewell = core.role === 'leader' ? core.farewell(successor.id) : undefined
    if (farewell !== undefined) send(farewell)
  }

  onMessage(message: Message): void {
    const write = this.#write
    if (write === undefined) return
    const { core } = this.#options
    const { type, from, fromDirectoryId, term, to } = message
    if (to !== core.id || term < core.term) return
    if (type === 'appendAnswer') {
      const hasStored = message.rejection === null && write.lastIndex !== undefined && message.index >= write.lastIndex
      if (hasStored && hasVoter(core.membership, from, fromDirectoryId)) {
        write.successor ??= { id: from, sinceTicks: write.ticks }
      }
    } else if ((type === 'heartbeat' || type === 'append') && write.ticks >= slowTicks) {
      if (term > (this.#stall.leader?.term ?? 0)) this.#change({ ...this.#stall, leader: { id: from, term } })
    }
  }

  #change(stall: WriteStall): void {
    this.#stall = stall
    this.#options.onChange()
  }
}
