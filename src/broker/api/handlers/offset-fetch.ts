import { stringBytes, type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import { offsetsTopic } from '../../../foundation/config/index.ts'
import {
  apis,
  ErrorCode,
  type MessageInput,
  type OffsetFetchRequest,
  type OffsetFetchResponse,
} from '../../../foundation/protocol/index.ts'
import type { OffsetFetchResponse as FetchedGroup, FetchedOffset } from '../../coordinators/group/index.ts'
import { partitionHolding } from '../../coordinators/runtime/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { distinct } from '../limits/distinct.ts'
import { ResponseHeap } from '../limits/response-heap.ts'

/**
 * OffsetFetch, 1 to 10.
 *
 *   2  null is all topics; an error of the group stands at the top (in 1 at every partition)
 *   5  leader epochs     6  flexible     7  only stable offsets     8  many groups     9  member epochs     10  topics by id
 *
 * Trips clients: nothing committed is no error, but offset -1 with metadata ''.
 * Only consumer groups check the member and its epoch.
 */
export const offsetFetch = defineApi({
  api: apis.OffsetFetch,
  versions: { min: 1, max: 10 },
  access: {
    list: { kind: 'group', requestFields: ['groups'], responseField: 'groups' },
    each: 'describe',
    group: 'describe',
    byHandler: 'filters topics',
  },
  async handle(request, context) {
    const asked = groupsOf(request, context)
    const stability = request.requireStable ? { requireStable: true } : {}
    const staleness = request.mayBeStale ? { mayBeStale: true } : {}
    // The group may be at 0 in a partition that this broker does not know yet, and -1 would make its consumer skip records.
    if (asked.some((group) => namesNewerPartition(group, context)) && !(await context.services.coordination.catchUp()))
      return { body: refusedAll(request, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, context.apiVersion) }
    const fetched = await fetchWithinHeap(
      asked.map(({ groupId, topics, member }) => ({
        groupId,
        topics: known(topics),
        ...member,
        ...stability,
        ...staleness,
      })),
      context,
    )
    // After NOT_COORDINATOR, librdkafka never reads the partitions of an assign(). After a close, it asks again.
    if (context.session.isLibrdkafka && fetched.some((group) => lacksProof(group, context)))
      return { close: 'The coordinator cannot prove that it still leads' }
    const { apiVersion } = context
    if (apiVersion < 8) return { body: singleResponse(asked[0]!, fetched[0]!, context) }
    return { body: { groups: asked.map((group, i) => groupResponse(group, fetched[i]!, context)) } }
  },
  errorResponse: refusedAll,
})

function refusedAll(request: OffsetFetchRequest, errorCode: ErrorCode, apiVersion: number): Body {
  if (apiVersion < 8) return refusedSingle(request.topics, errorCode, apiVersion)
  return { groups: request.groups.map(({ groupId }) => ({ groupId, topics: [], errorCode })) }
}

type Body = MessageInput<typeof OffsetFetchResponse>

interface AskedTopic {
  /** Undefined: there is no topic with `topicId`. */
  readonly topic: string | undefined
  readonly topicId: Uuid
  readonly partitions: readonly number[]
}

interface AskedGroup {
  readonly groupId: string
  /** Left out by a client that is not a member. */
  readonly member?: { readonly memberId: string | null; readonly memberEpoch: number }
  /** Null: all that was committed. */
  readonly topics: readonly AskedTopic[] | null
}

/** The heap of one offset on its way into the response, beside its metadata. */
const bytesPerOffset = 200
const groupsPerTurn = 100
/** A turn also ends when its groups have this much stored state. Their offsets take up to six times as much in a response. */
const storedBytesPerTurn = 2 * 1024 * 1024

/**
 * A stored offset takes 32 bytes, and long metadata lies outside the heap. So the offsets of all groups may not fit into it, and
 * a small request can ask for them. If other requests hold the heap, the client gets an error that it retries.
 */
async function fetchWithinHeap(
  asked: Parameters<RequestContext['services']['groups']['offsetFetch']>[0],
  { services, connection }: RequestContext,
): Promise<FetchedGroup[]> {
  const heap = new ResponseHeap(services)
  const nextTurn = () => connection.loop.nextReadTurn()
  const fetched: FetchedGroup[] = []
  try {
    while (fetched.length < asked.length) {
      if (fetched.length > 0) await nextTurn()
      const some: (typeof asked)[number][] = []
      let storedBytes = 0
      for (const group of asked.slice(fetched.length, fetched.length + groupsPerTurn)) {
        if (storedBytes >= storedBytesPerTurn) break
        some.push(group)
        storedBytes += services.groups.sizeBytesOf(group.groupId) ?? 0
      }
      const groups = await services.groups.offsetFetch(some, nextTurn)
      fetched.push(...groups)
      heap.add(heapBytesOf(groups))
      // A request that ends in its first turn holds nothing for long, so a consumer's own request is never turned away.
      if (heap.isCrowded && fetched.length < asked.length)
        return asked.map(({ groupId }) => ({ ok: false, groupId, reason: 'coordinator-load-in-progress' }))
    }
    return fetched
  } finally {
    heap.release()
  }
}

function namesNewerPartition({ topics }: AskedGroup, { services }: RequestContext): boolean {
  return (topics ?? []).some(({ topic = '', partitions }) => {
    const count = services.coordination.image.topics.byName(topic)?.partitions.length ?? Infinity
    return partitions.some((partition) => partition >= count)
  })
}

function heapBytesOf(groups: readonly FetchedGroup[]): number {
  let sizeBytes = 0
  for (const { partitions } of groups.flatMap((group) => (group.ok ? group.topics : []))) {
    for (const { metadata } of partitions) sizeBytes += bytesPerOffset + (metadata ? stringBytes(metadata) : 0)
  }
  return sizeBytes
}

function groupsOf(request: OffsetFetchRequest, { apiVersion, services }: RequestContext): readonly AskedGroup[] {
  const byName = ({ name, partitionIndexes }: { name: string; partitionIndexes: readonly number[] }): AskedTopic => ({
    topic: name,
    topicId: zeroUuid,
    partitions: partitionIndexes,
  })
  if (apiVersion < 8) return [{ groupId: request.groupId, topics: withoutRepeats(request.topics?.map(byName)) }]
  const { image } = services.coordination
  return distinct(request.groups, ({ groupId }) => groupId).map(({ groupId, topics, memberId, memberEpoch }) => ({
    groupId,
    ...(memberId === null && memberEpoch < 0 ? {} : { member: { memberId, memberEpoch } }),
    topics: withoutRepeats(
      topics?.map((topic) =>
        apiVersion < 10
          ? byName(topic)
          : {
              topic: image.topics.byId(topic.topicId)?.name,
              topicId: topic.topicId,
              partitions: topic.partitionIndexes,
            },
      ),
    ),
  }))
}

/** Each partition once, because its metadata may have 4 kB. Kafka repeats it, but clients index the response by partition. */
function withoutRepeats(topics: readonly AskedTopic[] | undefined): readonly AskedTopic[] | null {
  if (topics === undefined) return null
  return [...Map.groupBy(topics, ({ topic, topicId }) => topic ?? topicId).values()].map((same) => ({
    ...same[0]!,
    partitions: [...new Set(same.length === 1 ? same[0]!.partitions : same.flatMap(({ partitions }) => partitions))],
  }))
}

/** True if the group was refused although this broker's metadata names this broker as its coordinator. */
function lacksProof(fetched: FetchedGroup, { services }: RequestContext): boolean {
  if (fetched.ok || fetched.reason !== 'not-coordinator') return false
  const partitions = services.coordination.image.topics.byName(offsetsTopic)?.partitions
  return partitionHolding(fetched.groupId, partitions)?.leader === services.brokerId
}

function known(topics: AskedGroup['topics']): { topic: string; partitions: readonly number[] }[] | null {
  return topics?.flatMap(({ topic, partitions }) => (topic === undefined ? [] : [{ topic, partitions }])) ?? null
}

function singleResponse({ topics }: AskedGroup, fetched: FetchedGroup, context: RequestContext): Body {
  const { apiVersion } = context
  if (!fetched.ok) {
    const asked = known(topics)?.map(({ topic, partitions }) => ({ name: topic, partitionIndexes: partitions })) ?? null
    return refusedSingle(asked, errorCodeOf(fetched.reason), apiVersion)
  }
  return {
    topics: topicResponses(topics, fetched, context).map(({ topic, partitions }) => ({ name: topic, partitions })),
    errorCode: ErrorCode.NONE,
  }
}

/** Version 1 reports the error on each partition. Later versions list no partitions. */
function refusedSingle(topics: OffsetFetchRequest['topics'], errorCode: ErrorCode, apiVersion: number): Body {
  if (apiVersion >= 2) return { topics: [], errorCode }
  return {
    topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({
        partitionIndex,
        committedOffset: -1,
        metadata: '',
        errorCode,
      })),
    })),
  }
}

function groupResponse(
  asked: AskedGroup,
  fetched: FetchedGroup,
  context: RequestContext,
): NonNullable<Body['groups']>[number] {
  const { groupId } = asked
  if (!fetched.ok) return { groupId, topics: [], errorCode: errorCodeOf(fetched.reason) }
  const { apiVersion, services } = context
  const found = topicResponses(asked.topics, fetched, context)
    .map(({ topic, partitions }) => {
      const topicId = apiVersion < 10 ? zeroUuid : services.coordination.image.topics.byName(topic)?.topicId
      // Committed offsets may belong to deleted topics, which have no id to report.
      return topicId === undefined ? undefined : { name: topic, topicId, partitions }
    })
    .filter((each) => each !== undefined)
  const unknown = (asked.topics ?? [])
    .filter(({ topic }) => topic === undefined)
    .map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map((partition) => refusedOffset(partition, ErrorCode.UNKNOWN_TOPIC_ID)),
    }))
  return { groupId, topics: [...found, ...unknown], errorCode: ErrorCode.NONE }
}

/** A topic that the client may not describe is refused if it was named, and otherwise left out. */
function topicResponses(
  named: AskedGroup['topics'],
  fetched: Extract<FetchedGroup, { ok: true }>,
  { permissions }: RequestContext,
) {
  const visible = fetched.topics.filter(({ topic }) => named !== null || permissions.has('describe', 'topic', topic))
  return visible.map(({ topic, partitions }) => {
    if (permissions.authorize('describe', 'topic', topic)) return { topic, partitions: partitions.map(offsetResponse) }
    return {
      topic,
      partitions: partitions.map(({ partition }) => refusedOffset(partition, ErrorCode.TOPIC_AUTHORIZATION_FAILED)),
    }
  })
}

function refusedOffset(partition: number, errorCode: ErrorCode) {
  return { ...offsetResponse({ partition, offset: -1, leaderEpoch: -1, metadata: '' }), errorCode }
}

function offsetResponse({ partition, offset, leaderEpoch, metadata, isUnstable }: FetchedOffset) {
  return {
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: leaderEpoch,
    metadata,
    errorCode: isUnstable ? ErrorCode.UNSTABLE_OFFSET_COMMIT : ErrorCode.NONE,
  }
}
