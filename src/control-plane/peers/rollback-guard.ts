import type { BrokerId } from '../../base/index.ts'
import type { MetadataImage } from '../../metadata/index.ts'
import type { Message } from '../../raft/index.ts'
import type { Logger } from '../../telemetry/index.ts'

interface RollbackGuardOptions {
  readonly image: () => MetadataImage
  /** The last entry in this node's log. */
  readonly lastIndex: () => number
  readonly logger: Logger
}

const electionTypes: ReadonlySet<Message['type']> = new Set(['preVote', 'vote', 'preVoteAnswer', 'voteAnswer'])

/**
 * Keeps a voter that was restored from a copy out of elections, until a leader has given it its entries back. Otherwise
 * it could elect a lagging voter, and the two would drop committed entries.
 *
 * A broker is unfenced only when its log has its registration, whose index is its epoch. So the messages of an election
 * name that index, and a receiver with a shorter log knows that it went back in time.
 */
export class RollbackGuard {
  readonly #options: RollbackGuardOptions
  #hasWarned = false

  constructor(options: RollbackGuardOptions) {
    this.#options = options
  }

  /** An index that the receiver's log has reached. 0 if none is known, or the message is no part of an election. */
  reachedIndexFor({ type, to }: Message): number {
    if (!electionTypes.has(type)) return 0
    const broker = this.#options.image().cluster.broker(to as number as BrokerId)
    return broker !== undefined && (!broker.fenced || broker.inControlledShutdown) ? broker.brokerEpoch : 0
  }

  /** False if a message with this index must be dropped. */
  admits(reachedIndex: number): boolean {
    if (reachedIndex === 0) return true
    const lastIndex = this.#options.lastIndex()
    if (reachedIndex <= lastIndex) return true
    if (!this.#hasWarned) {
      const fields = { lastIndex, reachedIndex, waitsFor: 'a majority of the other voters' }
      this.#options.logger.warn(fields, 'metadata log is older than it has been, not voting')
    }
    this.#hasWarned = true
    return false
  }
}
