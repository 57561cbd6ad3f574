/** Fetched batches that are copied as they are. */

import type { BrokerConnection, Cluster } from '../../client/engine/index.ts'
import { expectNoError, fetchRaw, type RawPosition, RequestRefusedError } from '../../client/engine/index.ts'
import { type Offset, partitionName } from '../../foundation/base/index.ts'
import { apis, BatchView, checkBatchShape, ErrorCode } from '../../foundation/protocol/index.ts'

const earliestLocalVersion = 8

/** The batch that holds the offset, or else the next one. Undefined if there is none, or if it has an old format. */
export async function batchAt(cluster: Cluster, position: RawPosition): Promise<Buffer | undefined> {
  const records = await recordsAt(cluster, position, 1)
  return checkBatchShape(records, 0, records.length) === 'ok' ? Buffer.from(new BatchView(records).bytes) : undefined
}

/** The batches from the one that holds the offset. The broker may cut the last of them, but never the first. */
export async function recordsAt(cluster: Cluster, from: RawPosition, maxBytes: number): Promise<Buffer> {
  const leaderId = await cluster.leaderIdOf(from.topic, from.partition)
  const position = { ...from, currentLeaderEpoch: cluster.leaderEpochOf(from) }
  const leader = await cluster.broker(leaderId)
  const name = partitionName(position)
  const fetched = (await fetchRaw(leader, [position], { maxWaitMs: 0, maxBytes, partitionMaxBytes: maxBytes })).get(
    name,
  )
  expectNoError(`Fetch of ${name}`, fetched?.errorCode ?? ErrorCode.THROTTLING_QUOTA_EXCEEDED)
  const records = fetched?.records ?? noBytes
  if (records.length === 0 && position.fetchOffset < (await localStartOf(leader, position))) {
    throw new RequestRefusedError(
      `Fetch of ${name}`,
      ErrorCode.OFFSET_NOT_AVAILABLE,
      'The records are being downloaded',
    )
  }
  return records
}

/** A fetch below this offset may be empty only because tiered storage is slow. -1 if the broker does not say. */
async function localStartOf(
  leader: BrokerConnection,
  { topic, partition, currentLeaderEpoch = -1 }: RawPosition,
): Promise<Offset> {
  if (!leader.serves(apis.ListOffsets, earliestLocalVersion)) return -1
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, currentLeaderEpoch, timestamp: -4n }] }]
  const response = await leader.callVersion(apis.ListOffsets, earliestLocalVersion, { replicaId: -1, topics })
  const { errorCode, offset } = response.topics[0]!.partitions[0]!
  expectNoError(`Offset of ${partitionName({ topic, partition })}`, errorCode)
  return offset
}

export const noBytes: Buffer = Buffer.alloc(0)

export interface WholeBatches {
  /** Without a last batch that the broker has cut. */
  readonly bytes: Buffer
  /** The rest of these fields describe `bytes`, unless it is empty. */
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly lastEpoch: number
  /** The first offset from `fetchOffset` on whose record is missing; Infinity if none is. */
  readonly firstHole: Offset
  /** A batch that cannot be copied follows `bytes`. */
  readonly problem: 'magic' | 'length' | undefined
}

export function wholeBatchesOf(records: Buffer, fetchOffset: Offset): WholeBatches {
  const view = new BatchView(records)
  let [baseOffset, endOffset, lastEpoch, firstHole] = [-1, fetchOffset, -1, Number.POSITIVE_INFINITY]
  for (let at = 0; ; at += view.sizeBytes) {
    const check = checkBatchShape(records, at, records.length)
    if (check !== 'ok') {
      const problem = check === 'magic' || check === 'length' ? check : undefined
      return { bytes: records.subarray(0, at), baseOffset, endOffset, lastEpoch, firstHole, problem }
    }
    view.moveTo(records, at)
    if (at === 0) baseOffset = view.baseOffset
    if (view.baseOffset > endOffset || view.recordCount <= view.lastOffsetDelta) {
      firstHole = Math.min(firstHole, endOffset)
    }
    endOffset = view.lastOffset + 1
    lastEpoch = view.leaderEpoch
  }
}
