/**
 * Removes the logs that the metadata does not assign to this broker, but deletes them only on evidence.
 *
 * The obvious rule is "delete what the metadata does not name". That rule empties every broker as soon as the metadata is
 * wrong. Say that an operator restores Monday's metadata on Wednesday. A topic that was created on Tuesday is not in it, and
 * its logs are the only copies of its records.
 *
 * So a log is deleted only if something shows that a controller has really taken it away:
 *
 * - This run of the broker has seen the change happen.
 * - The metadata lists the topic as deleted.
 * - The log notes where in the metadata's history it was last assigned, and today's metadata descends from that point.
 *
 * Tuesday's topic has none of these, so its logs are set aside, and `rookery strays` can bring them back. A log is also set
 * aside if an unclean election may have left it with records that the leader lacks.
 *
 * A replica that has moved to other brokers stays until the partition has a sound leader there.
 */

import {
  descendsFrom,
  leaderMayLackSuffix,
  type MetadataImage,
  type PartitionImage,
  wasDeleted,
} from '../../control-plane/metadata/index.ts'
import {
  type BrokerId,
  forEachBounded,
  messageOf,
  partitionName,
  type TopicPartition,
  type Uuid,
} from '../../foundation/base/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import type {
  DeletionEvidence,
  DeletionJudge,
  LogManager,
  StrayReason,
  UnassignedReplica,
} from '../../storage/log/index.ts'

interface UnassignedLogsOptions {
  readonly logger: Logger
  readonly localId: BrokerId
  readonly logs: Pick<LogManager, 'get' | 'delete' | 'wasAssigned'> & { partitions(): Iterable<TopicPartition> }
  readonly image: () => MetadataImage
  readonly isHosted: (name: string) => boolean
}

/** Each deletion rewrites the checkpoints of all partitions. Those that run together share that work. */
const maxConcurrentDeletions = 256

/** It is also the log manager's `DeletionJudge`. */
export class UnassignedLogs implements DeletionJudge {
  readonly #options: UnassignedLogsOptions
  /** The topic ids of the replicas that this run saw a controller take away, by partition name. */
  readonly #seen = new Map<string, Uuid>()
  /** The logs that wait for a leader, by partition name. */
  readonly #waiting = new Map<string, TopicPartition>()

  constructor(options: UnassignedLogsOptions) {
    this.#options = options
  }

  evidenceFor({ topic, partition, topicId, assignedAt }: UnassignedReplica): DeletionEvidence | undefined {
    const { localId, logs } = this.#options
    const image = this.#options.image()
    const seenId = this.#seen.get(partitionName(topic, partition))
    const isSeen = seenId !== undefined && seenId === (topicId ?? seenId)
    // A replica that this run has hosted was assigned after any rescue, however old its last record is.
    const lastEpoch = isSeen ? Number.POSITIVE_INFINITY : (logs.get(topic, partition)?.latestEpoch ?? 0)
    // A move copies the leader's log, which may lack records of this one.
    if (topicId && leaderMayLackSuffix(image, localId, { topicId, partition }, lastEpoch)) return undefined
    if (isSeen) return 'seen'
    if (topicId !== undefined && wasDeleted(image, topicId)) return 'recorded'
    return assignedAt !== undefined && descendsFrom(image, assignedAt) ? 'descent' : undefined
  }

  strayReasonOf({ topicId }: UnassignedReplica): StrayReason {
    return topicId !== undefined && this.#options.image().topics.byId(topicId) ? 'not-assigned' : 'unknown-topic'
  }

  onTakenAway(name: string, topicId: Uuid): void {
    this.#seen.set(name, topicId)
  }

  /** The name has a log that is assigned. Any earlier one is gone. */
  onOpened(name: string): void {
    this.#seen.delete(name)
  }

  /** Call after each change of the metadata. Never rejects. */
  async removeWaiting(): Promise<void> {
    if (this.#waiting.size === 0) return
    await forEachBounded([...this.#waiting.values()], maxConcurrentDeletions, async ({ topic, partition }) => {
      if (this.#waiting.has(partitionName(topic, partition))) await this.remove(topic, partition)
    })
  }

  /** See `ReplicaManager.releaseUnassigned`. */
  async removeAll(): Promise<void> {
    const { logs, logger, image, isHosted } = this.#options
    await forEachBounded([...logs.partitions()], maxConcurrentDeletions, async ({ topic, partition }) => {
      const name = partitionName(topic, partition)
      if (isHosted(name)) return
      const topicId = logs.get(topic, partition)?.topicId
      const owner = topicId && image().topics.byId(topicId)
      const hasOtherName = owner && (owner.name !== topic || partition >= owner.partitions.length)
      // No topic is renamed. It loses partitions only with its metadata, and those were assigned once.
      if (hasOtherName && !logs.wasAssigned(topic, partition)) {
        const fields = { directory: name, topic: owner.name }
        return logger.warn(fields, 'directory is not deleted: it looks like a manual copy of a partition directory')
      }
      logger.info({ topic, partition }, 'partition is not assigned to this broker')
      await this.remove(topic, partition)
    })
  }

  /** Does nothing if the partition is assigned again. Never rejects. */
  async remove(topic: string, partition: number): Promise<void> {
    const { logs, logger, image, isHosted } = this.#options
    const name = partitionName(topic, partition)
    const wasWaiting = this.#waiting.delete(name)
    // A partition that returns from now on gets its log after the deletion, because the two run in order.
    if (isHosted(name)) return
    const current = image().topics.byName(topic)
    const isSameTopic = current?.topicId === (logs.get(topic, partition)?.topicId ?? current?.topicId)
    const moved = isSameTopic ? current?.partitions[partition] : undefined
    if (moved !== undefined && !hasSoundLeader(moved, image())) {
      this.#waiting.set(name, { topic, partition })
      if (!wasWaiting)
        logger.warn({ topic, partition }, 'log is kept until the partition has a leader on another broker')
      return
    }
    try {
      await logs.delete(topic, partition)
      if (!isHosted(name) && !this.#waiting.has(name)) this.#seen.delete(name)
    } catch (error) {
      logger.warn({ partition: name, error: messageOf(error) }, 'partition log cannot be deleted')
    }
  }
}

function hasSoundLeader({ leader, leaderRecoveryState }: PartitionImage, { cluster }: MetadataImage): boolean {
  return cluster.broker(leader)?.fenced === false && leaderRecoveryState === 'recovered'
}
