import { forEachBounded, messageOf, partitionName, type TopicPartition } from '../base/index.ts'
import type { PartitionLog } from '../log/index.ts'
import type { MetadataImage } from '../metadata/index.ts'
import type { Logger } from '../telemetry/index.ts'

interface Disks {
  readonly logger: Logger
  readonly logs: {
    get(topic: string, partition: number): PartitionLog | undefined
    delete(topic: string, partition: number): Promise<void>
    partitions(): Iterable<TopicPartition>
  }
}

/** Each deletion rewrites the checkpoints of all partitions. Those that run together share that work. */
const maxConcurrentDeletions = 256

/** See `ReplicaManager.deleteStrays`. */
export async function deleteStrayLogs(
  disks: Disks,
  image: () => MetadataImage,
  isHosted: (name: string) => boolean,
): Promise<void> {
  const { logs, logger } = disks
  await forEachBounded([...logs.partitions()], maxConcurrentDeletions, async ({ topic, partition }) => {
    // A partition that returns from now on gets its log after the deletion, because the two run in order.
    if (isHosted(partitionName(topic, partition))) return
    const topicId = logs.get(topic, partition)?.topicId
    const owner = topicId && image().topics.byId(topicId)
    // No topic was renamed or lost partitions, so somebody copied a partition's directory under this name.
    if (owner && (owner.name !== topic || partition >= owner.partitions.length)) {
      logger.warn(
        { directory: partitionName(topic, partition), topic: owner.name },
        'directory is not deleted: it looks like a manual copy of a partition directory',
      )
      return
    }
    logger.info({ topic, partition }, 'deleting stray log: partition is not assigned to this broker')
    await deleteLog(disks, topic, partition)
  })
}

/** Never rejects. */
export async function deleteLog({ logs, logger }: Disks, topic: string, partition: number): Promise<void> {
  try {
    await logs.delete(topic, partition)
  } catch (error) {
    const name = partitionName(topic, partition)
    logger.warn({ partition: name, error: messageOf(error) }, 'partition log cannot be deleted')
  }
}
