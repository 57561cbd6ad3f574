import { type AlterReplicaLogDirsRequest, apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { MoveResult } from '../../../storage/log/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { byTopic } from '../by-topic.ts'
import { perTurn } from '../limits/in-turns.ts'

/**
 * AlterReplicaLogDirs, 1 to 2.
 *
 *   2  flexible
 *
 * Starts background moves of this broker's replicas. DescribeLogDirs shows their progress. Naming a replica's current
 * directory cancels its move. A replica that is not here yet gets REPLICA_NOT_AVAILABLE and is later created in the directory;
 * Kafka's tool retries until then. The directory is also kept for a partition that does not exist yet, which gets
 * UNKNOWN_TOPIC_OR_PARTITION. If a partition is named twice, the last directory wins, as in Kafka.
 */
export const alterReplicaLogDirs = defineApi({
  api: apis.AlterReplicaLogDirs,
  versions: { min: 1, max: 2 },
  access: { cluster: 'alter' },
  async handle(request, context) {
    const asked = [...askedPartitions(request)]
    const errorCodes = new Map<AskedPartition, ErrorCode>()
    for (const each of asked) {
      errorCodes.set(each, await outcomeOf(each, context))
      if (errorCodes.size % perTurn === 0) await context.connection.loop.nextTurn()
    }
    const responses = byTopic(
      asked,
      ({ topic }) => topic,
      (each) => ({ partitionIndex: each.partition, errorCode: errorCodes.get(each)! }),
    )
    return { body: { results: [...responses].map(([topicName, partitions]) => ({ topicName, partitions })) } }
  },
  errorResponse(request, errorCode) {
    const responses = byTopic(
      askedPartitions(request),
      ({ topic }) => topic,
      ({ partition }) => ({ partitionIndex: partition, errorCode }),
    )
    return { results: [...responses].map(([topicName, partitions]) => ({ topicName, partitions })) }
  },
})

interface AskedPartition {
  readonly topic: string
  readonly partition: number
  /** The target directory. */
  readonly path: string
}

function askedPartitions({ dirs }: AlterReplicaLogDirsRequest): Iterable<AskedPartition> {
  const asked = new Map<string, AskedPartition>()
  for (const { path, topics } of dirs) {
    for (const { name, partitions } of topics) {
      for (const partition of partitions) asked.set(`${partition}/${name}`, { topic: name, partition, path })
    }
  }
  return asked.values()
}

const codes: Readonly<Record<MoveResult, ErrorCode>> = {
  moving: ErrorCode.NONE,
  there: ErrorCode.NONE,
  'not-here': ErrorCode.REPLICA_NOT_AVAILABLE,
  'directory-not-found': ErrorCode.LOG_DIR_NOT_FOUND,
  'directory-offline': ErrorCode.KAFKA_STORAGE_ERROR,
  'partition-offline': ErrorCode.KAFKA_STORAGE_ERROR,
  'name-too-long': ErrorCode.INVALID_TOPIC_EXCEPTION,
}

async function outcomeOf(
  { topic, partition, path }: AskedPartition,
  { services: { coordination, logDirectories, log } }: RequestContext,
): Promise<ErrorCode> {
  // Partition -1 of `a` would have the directory name of partition 1 of `a-`.
  if (partition < 0) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  try {
    const result = await logDirectories.move(topic, partition, path)
    const exists = coordination.image.topics.byName(topic)?.partitions[partition] !== undefined
    return result === 'not-here' && !exists ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : codes[result]
  } catch (error) {
    log.warn({ topic, partition, path, error }, 'replica cannot be moved')
    return ErrorCode.KAFKA_STORAGE_ERROR
  }
}
