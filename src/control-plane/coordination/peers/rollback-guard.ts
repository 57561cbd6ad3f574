import type { BrokerId } from '../../../foundation/base/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { MetadataImage } from '../../metadata/index.ts'
import type { Message, NodeId, RaftState } from '../../raft/index.ts'

interface RollbackGuardOptions {
  readonly image: () => MetadataImage
  readonly state: () => Pick<RaftState, 'lastIndex' | 'membership'>
  readonly logger: Logger
}

interface LogEnd {
  readonly lastTerm: number
  readonly lastIndex: number
}

const electionTypes: ReadonlySet<Message['type']> = new Set(['preVote', 'vote', 'preVoteResponse', 'voteResponse'])

/**
 * Keeps a voter that was restored from a copy from electing a lagging voter: the two would drop committed entries.
 *
 * A broker is unfenced only when its log has its registration, whose index is its epoch. So the messages of an election
 * name that index, and a receiver with a shorter log knows that it went back in time. It then waits until all other
 * voters have campaigned, and supports only the newest log. That also elects a leader if a majority was restored.
 */
export class RollbackGuard {
  readonly #options: RollbackGuardOptions
  /** The highest index that a peer has named since there was a leader. */
  #reachedIndex = 0
  /** By candidate, this node included: its last request since there was a leader. */
  readonly #ends = new Map<NodeId, LogEnd>()
  #hasWarned = false

  constructor(options: RollbackGuardOptions) {
    this.#options = options
  }

  /** Notes an outgoing message. In an election, returns an index that the receiver's log has reached, or else 0. */
  onSend(message: Message): number {
    if (!electionTypes.has(message.type)) return 0
    if (isRequest(message)) this.#ends.set(message.from, message)
    const broker = this.#options.image().cluster.broker(message.to as number as BrokerId)
    return broker !== undefined && (!broker.fenced || broker.inControlledShutdown) ? broker.brokerEpoch : 0
  }

  /** False if an incoming message must be dropped. `reachedIndex` is from its sender's `onSend`. */
  admits(message: Message, reachedIndex: number): boolean {
    if (message.type === 'heartbeat' || message.type === 'heartbeatResponse') {
      // The index may have come from a diverged voter, and must not outlast it.
      this.#reachedIndex = 0
      this.#ends.clear()
    }
    if (!electionTypes.has(message.type)) return true
    if (isRequest(message)) this.#ends.set(message.from, message)
    this.#reachedIndex = Math.max(this.#reachedIndex, reachedIndex)
    const { lastIndex, membership } = this.#options.state()
    if (this.#reachedIndex <= lastIndex) return true
    const candidate = this.#ends.get(isRequest(message) ? message.from : message.to)
    if (membership.voters.every(({ id }) => id === message.to || isAsNew(candidate, this.#ends.get(id)))) return true
    if (!this.#hasWarned) {
      const fields = { lastIndex, reachedIndex: this.#reachedIndex, waitsFor: 'the other voters' }
      this.#options.logger.warn(fields, 'metadata log is older than it has been, not voting')
    }
    this.#hasWarned = true
    return false
  }
}

function isRequest(message: Message): message is Message & LogEnd {
  return message.type === 'preVote' || message.type === 'vote'
}

/** Terms decide, then length (Raft §5.4.1). False if an end is not known. */
function isAsNew(one: LogEnd | undefined, other: LogEnd | undefined): boolean {
  if (one === undefined || other === undefined) return false
  return one.lastTerm > other.lastTerm || (one.lastTerm === other.lastTerm && one.lastIndex >= other.lastIndex)
}
