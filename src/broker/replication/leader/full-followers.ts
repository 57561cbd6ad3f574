import { noLeader, type PartitionImage } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, messageOf } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { askPeer, type PeerOptions } from '../follower/leader-connection.ts'
import type { Partition } from '../partition.ts'

interface FullFollowersOptions extends PeerOptions {
  readonly hosted: () => readonly { readonly image: PartitionImage; readonly partition: Partition | undefined }[]
}

interface Follower {
  readonly image: PartitionImage
  readonly log: Partition['log']
}

const listOffsetsVersion = 7
const earliestTimestamp = -2n
const timeoutMs = 4000

/**
 * Frees the space of followers whose disk is full. They don't fetch, so they would never learn that their last records
 * are committed, or that their leader has deleted them. They ask for the leader's log start instead.
 * A follower that must set its oldest records aside has no room for the copy, so only its own retention frees it.
 *
 * While retention is paused (see `retention/keep-reasons.ts`), the leader's log start doesn't move. So a follower whose disk is
 * full or nearly full also asks its leaders to resume retention. It must not delete by itself then: without a controller it
 * can't leave the ISR, and a member of the ISR that lacks the leader's oldest records stops all writes.
 */
export class FullFollowers {
  readonly #options: FullFollowersOptions
  readonly #asked = new Set<BrokerId>()

  constructor(options: FullFollowersOptions) {
    this.#options = options
  }

  /** Asks each leader once, in the background. */
  followLogStarts(): void {
    this.#ask(({ log, keepsCutPrefix }) => !log.isOnline && !keepsCutPrefix)
  }

  /** As `followLogStarts`, for a disk that is only nearly full. Its logs still fetch, and learn of the new log starts that way. */
  askForRetention(): void {
    this.#ask(({ log, keepsCutPrefix }) => log.isOnline || !keepsCutPrefix)
  }

  #ask(isWanted: (partition: Partition) => boolean): void {
    const { hosted, localId, logger } = this.#options
    const followers = hosted().flatMap(({ image, partition }) =>
      partition?.log.isReadable && partition.log.sizeBytes > 0 && isWanted(partition)
        ? [{ image, log: partition.log }]
        : [],
    )
    for (const [leaderId, led] of Map.groupBy(followers, ({ image }) => image.leader)) {
      if (leaderId === noLeader || leaderId === localId || this.#asked.has(leaderId)) continue
      this.#asked.add(leaderId)
      this.#follow(leaderId, led)
        .catch((error: unknown) =>
          logger.debug({ leaderId, error: messageOf(error) }, 'could not get log start offsets from the leader'),
        )
        .finally(() => this.#asked.delete(leaderId))
    }
  }

  async #follow(leaderId: BrokerId, followers: readonly Follower[]): Promise<void> {
    const byTopic = Map.groupBy(followers, ({ log }) => log.topic)
    const topics = [...byTopic].map(([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(({ image: { partition, leaderEpoch } }) => ({
        partitionIndex: partition,
        currentLeaderEpoch: leaderEpoch,
        timestamp: earliestTimestamp,
      })),
    }))
    const request = { replicaId: this.#options.localId, isolationLevel: 0, topics, needsRetention: true }
    const response = await askPeer(this.#options, leaderId, timeoutMs, (client) =>
      client.request(apis.ListOffsets, listOffsetsVersion, request),
    )
    const moves = (response?.topics ?? []).flatMap(({ name, partitions }) => {
      const logs = new Map(byTopic.get(name)?.map(({ log }) => [log.partition, log]))
      const found = partitions.filter(({ errorCode }) => errorCode === ErrorCode.NONE)
      return found.map(({ partitionIndex, offset }) => {
        const log = logs.get(partitionIndex)
        if (log?.isOnline !== false) return undefined
        return log.remove({ cause: 'leader-log-start', offset: Math.min(offset, log.logEndOffset) })
      })
    })
    await Promise.all(moves)
  }
}
