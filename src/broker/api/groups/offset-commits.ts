import type { TopicImage, TopicsImage } from '../../../control-plane/metadata/index.ts'
import {
  ErrorCode,
  type MessageInput,
  type OffsetCommitRequest,
  type OffsetCommitResponse,
} from '../../../foundation/protocol/index.ts'
import type { OffsetCommitRequest as GroupCommit, TxnOffsetCommitResponse } from '../../coordinators/group/index.ts'
import { errorCodeOf } from '../errors.ts'

/** All offsets of a commit are one batch, and so many never fit into one. */
const maxCommitted = 100_000

type Request = Pick<OffsetCommitRequest, 'topics'>
type Body = MessageInput<typeof OffsetCommitResponse>
type AskedTopic = OffsetCommitRequest['topics'][number]
type AskedPartition = AskedTopic['partitions'][number]

/** Shared by OffsetCommit and TxnOffsetCommit: refuses partitions that do not exist, and passes the others to `commit`. */
export async function commitKnownOffsets(
  request: Request,
  image: TopicsImage,
  byId: boolean,
  commit: (topics: GroupCommit['topics']) => Promise<TxnOffsetCommitResponse>,
): Promise<Body> {
  if (request.topics.reduce((sum, { partitions }) => sum + partitions.length, 0) > maxCommitted) {
    return refusedCommit(request, ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
  }
  const topics = request.topics.map((asked) => ({
    asked,
    topic: byId ? image.byId(asked.topicId) : image.byName(asked.name),
  }))
  const known = topics.flatMap(({ asked, topic }) => {
    const partitions = topic === undefined ? [] : asked.partitions.filter((each) => exists(topic, each))
    return topic === undefined || partitions.length === 0 ? [] : [commitTopic(topic, partitions)]
  })
  if (known.length === 0) return responseOf(topics, () => ErrorCode.NONE, byId)
  const committed = await commit(known)
  if (!committed.ok) return responseOf(topics, () => errorCodeOf(committed.reason), byId)
  // In the order asked, without the partitions that were left out here.
  const outcomes = committed.topics.flatMap(({ partitions }) => partitions).values()
  const nextCode = () => {
    const { reason } = outcomes.next().value!
    return reason === null ? ErrorCode.NONE : errorCodeOf(reason)
  }
  return responseOf(topics, nextCode, byId)
}

function exists(topic: TopicImage, { partitionIndex }: AskedPartition): boolean {
  return topic.partitions[partitionIndex] !== undefined
}

function commitTopic({ name, topicId }: TopicImage, partitions: readonly AskedPartition[]) {
  return {
    topic: name,
    topicId,
    partitions: partitions.map(({ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata }) => ({
      partition: partitionIndex,
      offset: committedOffset,
      leaderEpoch: committedLeaderEpoch,
      metadata: committedMetadata,
    })),
  }
}

/** `codeOfKnown` is called once for each partition that exists, in their order. */
function responseOf(
  topics: readonly { readonly asked: AskedTopic; readonly topic: TopicImage | undefined }[],
  codeOfKnown: () => ErrorCode,
  byId: boolean,
): Body {
  const unknownTopic = byId ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  return {
    topics: topics.map(({ asked, topic }) => ({
      name: asked.name,
      topicId: asked.topicId,
      partitions: asked.partitions.map((partition) => {
        const { partitionIndex } = partition
        if (topic === undefined) return { partitionIndex, errorCode: unknownTopic }
        const isKnown = exists(topic, partition)
        return { partitionIndex, errorCode: isKnown ? codeOfKnown() : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
      }),
    })),
  }
}

export function refusedCommit(request: Request, errorCode: ErrorCode): Body {
  return {
    topics: request.topics.map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  }
}
