import { chunksOf, chunksWithin, type TopicPartition } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import type { Cluster } from './cluster.ts'
import { RequestRefusedError } from './errors.ts'
import { maxTextPerRequest } from './request-limits.ts'
import { expectOffsetsStored } from './stored-offsets.ts'
import { noFence, type WriteFence } from './write-fence.ts'

export interface Commit extends TopicPartition {
  /** The next offset to read. */
  readonly offset: number
  /** Kafka Streams keeps its stream time here. */
  readonly metadata: string | null
}

/** The `topics` of an OffsetCommit request. It has no leader epochs, which differ between clusters. */
export function commitTopicsOf(commits: readonly Commit[]) {
  return [...Map.groupBy(commits, ({ topic }) => topic)].map(([name, own]) => ({
    name,
    partitions: own.map(({ partition, offset, metadata }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedMetadata: metadata,
    })),
  }))
}

/** Rookery refuses a commit with more. */
const maxOffsetsPerCommit = 100_000

/**
 * Commits from outside the group. Returns false if the group has members, and has then stored nothing.
 *
 * A broker stores a commit as one batch, which holds about 10,000 offsets by default. Only the broker knows its limit. So all
 * offsets go in one commit if it takes them, and otherwise in halves. After an error, some of them may be stored.
 */
export async function commitOffsets(
  cluster: Cluster,
  groupId: string,
  commits: readonly Commit[],
  fence: WriteFence = noFence,
): Promise<boolean> {
  const parts = chunksWithin(commits, [
    { max: maxOffsetsPerCommit, sizeOf: () => 1 },
    { max: maxTextPerRequest, sizeOf: ({ metadata }) => metadata?.length ?? 0 },
  ])
  let storedCount = 0
  do {
    const part = parts.shift() ?? []
    try {
      if (!(await commitTogether(cluster, groupId, part, fence))) return joinedAfter(storedCount, groupId)
      storedCount += part.length
    } catch (error) {
      if (!isTooLarge(error) || part.length <= 1) throw error
      parts.unshift(...chunksOf(part, Math.ceil(part.length / 2)))
    }
  } while (parts.length > 0)
  return true
}

function joinedAfter(storedCount: number, groupId: string): false {
  if (storedCount === 0) return false
  const reason = `A member joined when only ${storedCount} of them were stored. Stop the members, and set all offsets again`
  throw new RequestRefusedError(`Offsets of group ${groupId}`, ErrorCode.UNKNOWN_MEMBER_ID, reason)
}

/** Like `commitOffsets`, but never divides the commit. After a partial shift, a second run would shift that part again. */
export async function commitShift(cluster: Cluster, groupId: string, commits: readonly Commit[]): Promise<boolean> {
  try {
    return await commitTogether(cluster, groupId, commits, noFence)
  } catch (error) {
    if (!isTooLarge(error)) throw error
    const reason = `${commits.length} offsets may be too many for one commit. Shift fewer topics or partitions at a time`
    throw new RequestRefusedError(`Offsets of group ${groupId}`, error.errorCode, reason)
  }
}

/** Rookery and Kafka answer with one of these codes if a commit does not fit into one batch of `__consumer_offsets`. */
function isTooLarge(error: unknown): error is RequestRefusedError {
  const codes: readonly number[] = [ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.INVALID_COMMIT_OFFSET_SIZE]
  return error instanceof RequestRefusedError && codes.includes(error.errorCode)
}

async function commitTogether(
  cluster: Cluster,
  groupId: string,
  commits: readonly Commit[],
  fence: WriteFence,
): Promise<boolean> {
  const topics = commitTopicsOf(commits)
  return await cluster.retrying(async () => {
    const coordinator = await cluster.coordinatorOf(groupId)
    const mirrorFence = await fence(topics.map(({ name }) => name))
    const response = await coordinator.call(apis.OffsetCommit, { groupId, memberId: '', topics, mirrorFence })
    const results = response.topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, errorCode }) => ({ topic, partition, errorCode })),
    )
    const refused = results.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
    if (refused?.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) return false
    expectOffsetsStored(groupId, results)
    return true
  })
}
