/** One Fetch request, whose batches stay as they are. */
import { partitionName, type Uuid, zeroUuid } from '../../foundation/base/index.ts'
import { apis, type FetchResponse } from '../../foundation/protocol/index.ts'
import { groupByTopic } from './by-topic.ts'
import type { BrokerConnection } from './connection.ts'
import type { FetchSession, RawPosition } from './fetch-session.ts'
import { refusalOfRead } from './passing-refusal.ts'

export type RawPartition = FetchResponse['responses'][number]['partitions'][number]

interface RawLimits {
  readonly maxWaitMs: number
  readonly maxBytes: number
  readonly partitionMaxBytes: number
  readonly isolationLevel?: 0 | 1
  /** The leader may then name a replica in this rack, in place of records (KIP-392). */
  readonly rackId?: string
}

const versions = { sessions: 7, lastFetchedEpoch: 12, topicIds: 13 }

/** By `partitionName`. A throttled response leaves partitions out, and one in a session those that have nothing new. */
export async function fetchRaw(
  connection: BrokerConnection,
  positions: readonly RawPosition[],
  options: RawLimits,
  givenSession?: FetchSession,
): Promise<ReadonlyMap<string, RawPartition>> {
  const { maxWaitMs, maxBytes, partitionMaxBytes, isolationLevel = 0, rackId = '' } = options
  const newest = connection.served.get(apis.Fetch.key)?.max ?? 0
  const byId = newest >= versions.topicIds && positions.every(({ topicId = zeroUuid }) => topicId !== zeroUuid)
  const session = newest >= versions.sessions ? givenSession : undefined
  const step = session?.next(positions, `${byId} ${partitionMaxBytes}`)
  const topics = byTopic(
    step?.changed ?? positions,
    ({ partition, fetchOffset, lastFetchedEpoch = -1, currentLeaderEpoch = -1 }) => ({
      partition,
      currentLeaderEpoch,
      fetchOffset,
      lastFetchedEpoch: newest >= versions.lastFetchedEpoch ? lastFetchedEpoch : -1,
      partitionMaxBytes,
    }),
  )
  const request = {
    maxWaitMs,
    minBytes: 1,
    maxBytes,
    isolationLevel,
    sessionId: step?.sessionId ?? 0,
    sessionEpoch: step?.sessionEpoch ?? -1,
    topics,
    forgottenTopicsData: byTopic(step?.forgotten ?? [], ({ partition }) => partition),
    rackId,
  }
  const response = await (byId
    ? connection.callVersion(apis.Fetch, versions.topicIds, request)
    : connection.call(apis.Fetch, request))
  if (session?.onResponse(step!, response) === false) return await fetchRaw(connection, positions, options, session)
  if (response.errorCode !== 0) throw refusalOfRead('Fetch', response.errorCode)
  const namesById = new Map<Uuid | undefined, string>()
  for (const { topic, topicId } of positions) namesById.set(topicId, topic)
  const fetched = new Map<string, RawPartition>()
  for (const { topic: name, topicId, partitions } of response.responses) {
    const topic = byId ? namesById.get(topicId) : name
    if (topic === undefined) continue
    for (const each of partitions) {
      fetched.set(partitionName(topic, each.partitionIndex), each)
      if (each.errorCode !== 0) session?.onPartitionError(partitionName(topic, each.partitionIndex))
    }
  }
  return fetched
}

function byTopic<Partition>(positions: readonly RawPosition[], partitionOf: (position: RawPosition) => Partition) {
  return groupByTopic(positions).map((own) => ({
    topic: own[0]!.topic,
    topicId: own[0]!.topicId ?? zeroUuid,
    partitions: own.map(partitionOf),
  }))
}
