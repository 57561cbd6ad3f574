import type { LeaderEpoch } from '../../../foundation/base/index.ts'
import {
  apis,
  ErrorCode,
  type ListOffsetsRequest,
  type ListOffsetsResponse,
  type MessageInput,
} from '../../../foundation/protocol/index.ts'
import type { ListOffsetRequest } from '../../replication/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { inTurns } from '../limits/in-turns.ts'

/**
 * ListOffsets, 1 to 11.
 *
 *   2  isolation level     4  leader epochs     6  flexible     10  timeout
 *
 * Times below zero stand for positions in the log; each is known from one version on (`specials`), and before it gets
 * UNSUPPORTED_VERSION for its partition. A partition that is asked for twice gets INVALID_REQUEST each time. Nothing found for a time is no error: offset, timestamp and epoch are -1.
 * A look-up by time in tiered storage gets REQUEST_TIMED_OUT after the request's timeout or `remote.list.offsets.request.timeout.ms`.
 *
 * A new leader responds with OFFSET_NOT_AVAILABLE (LEADER_NOT_AVAILABLE before version 5) where its result may be lower than
 * the previous leader's. That lasts until its high watermark reaches the start of its epoch (KIP-207).
 */
export const listOffsets = defineApi({
  api: apis.ListOffsets,
  versions: { min: 1, max: 11 },
  access: { list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics' }, each: 'describe' },
  async handle(request, context) {
    const { asked, counts } = distinctPartitions(request.topics)
    const responses = await inTurns(asked, context, ({ name, partition, isRepeated }) => {
      if (isRepeated) return nothingFound(partition.partitionIndex, ErrorCode.INVALID_REQUEST)
      return listOffset(name, partition, request, context)
    })
    let next = 0
    const topics = counts.map(({ name, size }) => {
      next += size
      return { name, partitions: responses.slice(next - size, next) }
    })
    return { body: { topics } }
  },
  errorResponse: (request, errorCode) => ({
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => nothingFound(partitionIndex, errorCode)),
    })),
  }),
})

type PartitionResponse = MessageInput<typeof ListOffsetsResponse>['topics'][number]['partitions'][number]

type AskedPartition = ListOffsetsRequest['topics'][number]['partitions'][number]
interface Asked {
  readonly name: string
  readonly partition: AskedPartition
  readonly isRepeated: boolean
}

/** Each partition once, by topic; one that is asked about twice is refused. The maps must not live as long as the request. */
function distinctPartitions(topics: ListOffsetsRequest['topics']) {
  const asked: Asked[] = []
  const counts: { readonly name: string; readonly size: number }[] = []
  const named = topics.filter(({ partitions }) => partitions.length > 0)
  for (const [name, mentions] of Map.groupBy(named, (topic) => topic.name)) {
    const known = new Map<number, Asked>()
    for (const { partitions } of mentions) {
      for (const partition of partitions) {
        known.set(partition.partitionIndex, { name, partition, isRepeated: known.has(partition.partitionIndex) })
      }
    }
    for (const each of known.values()) asked.push(each)
    counts.push({ name, size: known.size })
  }
  return { asked, counts }
}

interface SpecialTime {
  readonly sinceVersion: number
  readonly target: Extract<ListOffsetRequest['target'], string>
}

const specials: ReadonlyMap<bigint, SpecialTime> = new Map([
  [-1n, { sinceVersion: 1, target: 'latest' }],
  [-2n, { sinceVersion: 1, target: 'earliest' }],
  [-3n, { sinceVersion: 7, target: 'max-timestamp' }],
  [-4n, { sinceVersion: 8, target: 'earliest-local' }],
  [-5n, { sinceVersion: 9, target: 'latest-tiered' }],
  [-6n, { sinceVersion: 11, target: 'earliest-pending' }],
])

/** Monitoring tools send this id to get the log end of any replica. */
const debuggingReplicaId = -2

async function listOffset(
  topic: string,
  asked: ListOffsetsRequest['topics'][number]['partitions'][number],
  { isolationLevel, replicaId, timeoutMs, needsRetention }: ListOffsetsRequest,
  context: RequestContext,
): Promise<PartitionResponse> {
  const { partitionIndex, timestamp, currentLeaderEpoch } = asked
  const special = timestamp < 0n ? specials.get(timestamp) : undefined
  if (timestamp < 0n && (special === undefined || context.apiVersion < special.sinceVersion)) {
    return nothingFound(partitionIndex, ErrorCode.UNSUPPORTED_VERSION)
  }
  const outcome = await context.services.replicas.listOffset({
    topic,
    partition: partitionIndex,
    currentLeaderEpoch: currentLeaderEpoch as LeaderEpoch | -1,
    isolation: isolationLevel === 1 ? 'read-committed' : 'read-uncommitted',
    byFollower: replicaId >= 0 || replicaId === debuggingReplicaId,
    anyReplica: replicaId === debuggingReplicaId,
    // Describe is enough for an offset, but only a broker may make a leader delete records.
    needsRetention: needsRetention && replicaId >= 0 && context.permissions.has('clusterAction', 'cluster'),
    target: special?.target ?? { timestampMs: Number(timestamp) },
    timeoutMs: timeoutMs > 0 ? timeoutMs : undefined,
  })
  if (!outcome.ok) {
    const errorCode = errorCodeOf(outcome.reason)
    const isTooNew = errorCode === ErrorCode.OFFSET_NOT_AVAILABLE && context.apiVersion < 5
    return nothingFound(partitionIndex, isTooNew ? ErrorCode.LEADER_NOT_AVAILABLE : errorCode)
  }
  return {
    partitionIndex,
    errorCode: ErrorCode.NONE,
    timestamp: outcome.timestampMs === -1 ? -1n : BigInt(outcome.timestampMs),
    offset: outcome.offset,
    leaderEpoch: context.apiVersion >= 4 ? outcome.leaderEpoch : -1,
  }
}

function nothingFound(partitionIndex: number, errorCode: ErrorCode): PartitionResponse {
  return { partitionIndex, errorCode, timestamp: -1n, offset: -1 }
}
