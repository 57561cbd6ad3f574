import { apis, encodeRequest } from '../../src/foundation/protocol/index.ts'
import { encodeBatch, fetchFrame, produceError, produceFrame } from '../load/frames.ts'

/** Many connections that repeat one request. */
export interface Crowd {
  readonly name: string
  readonly nodeCount: number
  /** Of the crowd's topic. Node 1 leads them all. */
  readonly partitions: number
  readonly connections: number
  /** Requests in flight on each connection. */
  readonly inFlight: number
  frameOf(partitions: readonly number[], clientId: string): Buffer
  /** The error code of a response. A request that failed does not count. */
  errorOf?(response: Buffer): number
}

export const crowdTopic = 'crowded'
export const applicationId = 'shop'

/** The client id of each connection of a crowd, by the value of `--ids`. */
export const clientIds = {
  shared: (): string => 'careless',
  application: (): string => applicationId,
  own: (connection: number): string => `careless-${connection}`,
} as const

const record = encodeBatch({ recordBytes: 140, batchBytes: 1, isKeyed: true }).bytes
const reading = { nodeCount: 1, inFlight: 1 }
const producing: Omit<Crowd, 'name'> = {
  nodeCount: 1,
  partitions: 500,
  connections: 20,
  inFlight: 5,
  frameOf: (partitions, clientId) => produceFrame(crowdTopic, partitions, -1, record, clientId),
  errorOf: produceError,
}

export const crowds: readonly Crowd[] = [
  { ...reading, name: 'requests for all metadata', partitions: 5000, connections: 100, frameOf: allMetadata },
  { ...reading, name: 'lag monitors', partitions: 5000, connections: 50, frameOf: latestOffsets },
  { ...reading, name: 'consumers that never wait', partitions: 12, connections: 200, frameOf: fetchWithoutWait },
  { ...producing, name: '1 node, 20 keyed producers' },
  { ...producing, name: '3 nodes, 20 keyed producers', nodeCount: 3 },
  { ...producing, name: '3 nodes, 100 keyed producers', nodeCount: 3, connections: 100 },
]

function allMetadata(_: readonly number[], clientId: string): Buffer {
  const body = { topics: null, allowAutoTopicCreation: false }
  return Buffer.concat(encodeRequest(apis.Metadata.request, 8, { correlationId: 0, clientId }, body))
}

function latestOffsets(indexes: readonly number[], clientId: string): Buffer {
  const partitions = indexes.map((partitionIndex) => ({ partitionIndex, timestamp: -1n }))
  const body = { replicaId: -1, isolationLevel: 0, topics: [{ name: crowdTopic, partitions }] }
  return Buffer.concat(encodeRequest(apis.ListOffsets.request, 2, { correlationId: 0, clientId }, body))
}

function fetchWithoutWait(partitions: readonly number[], clientId: string): Buffer {
  const positions = partitions.map((partition) => ({ partition, offset: 0 }))
  return fetchFrame(crowdTopic, positions, { maxBytes: 1e6, partitionMaxBytes: 1e6, maxWaitMs: 0 }, clientId)
}
