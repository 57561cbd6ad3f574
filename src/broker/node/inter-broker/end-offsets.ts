import { type MetadataImage, noLeader } from '../../../control-plane/metadata/index.ts'
import type { BrokerId } from '../../../foundation/base/index.ts'
import { apis, ErrorCode, type ErrorName, errorName } from '../../../foundation/protocol/index.ts'
import type { EndOffsets } from '../../coordinators/group/index.ts'
import type { ReplicaService } from '../../replication/index.ts'
import type { BrokerLinks } from './broker-links.ts'

interface Brokers extends Pick<BrokerLinks, 'ask'> {
  readonly localId: BrokerId
  image(): MetadataImage
}

type End = Awaited<ReturnType<EndOffsets>>[number]

interface Asked {
  readonly topic: string
  readonly partition: number
  readonly leader: BrokerId
  end: End
}

const listOffsetsVersion = 7
const noEnd: End = { ok: false, error: 'LEADER_NOT_AVAILABLE' }

/** Reads high watermarks from the partitions' leaders, with one request to each other broker. */
export function endOffsetsFrom(brokers: Brokers, replicas: Pick<ReplicaService, 'listOffset'>): EndOffsets {
  const readHere = async (asked: Asked) => {
    const { topic, partition } = asked
    const latest = { currentLeaderEpoch: -1, isolation: 'read-uncommitted', target: 'latest' } as const
    // The replica's data thread may end meanwhile.
    const outcome = await replicas.listOffset({ topic, partition, ...latest }).catch(() => undefined)
    if (outcome?.ok) asked.end = outcome
  }
  return async (partitions) => {
    const { topics } = brokers.image()
    const all = partitions.map(({ topicId, partition }): Asked => {
      const topic = topics.byId(topicId)
      return {
        topic: topic?.name ?? '',
        partition,
        leader: topic?.partitions[partition]?.leader ?? noLeader,
        end: noEnd,
      }
    })
    await Promise.all(
      [...Map.groupBy(all, ({ leader }) => leader)].flatMap(([leader, asked]) => {
        if (leader === noLeader) return []
        return leader === brokers.localId ? asked.map(readHere) : readFrom(brokers, leader, asked)
      }),
    )
    return all.map(({ end }) => end)
  }
}

async function readFrom(brokers: Brokers, leader: BrokerId, asked: readonly Asked[]): Promise<void> {
  const topics = [...Map.groupBy(asked, ({ topic }) => topic)].map(([name, partitions]) => ({
    name,
    partitions: partitions.map(({ partition }) => ({ partitionIndex: partition, timestamp: -1n })),
  }))
  const response = await brokers
    .ask(leader, apis.ListOffsets, listOffsetsVersion, { replicaId: -1, topics })
    .catch(() => undefined)
  const ends = new Map<string, End>()
  for (const { name, partitions } of response?.topics ?? []) {
    for (const { partitionIndex, errorCode, offset } of partitions) {
      const error = errorName(errorCode) as ErrorName
      ends.set(`${partitionIndex} ${name}`, errorCode === ErrorCode.NONE ? { ok: true, offset } : { ok: false, error })
    }
  }
  for (const each of asked) each.end = ends.get(`${each.partition} ${each.topic}`) ?? noEnd
}
