/** The writers of the source, and a reader for any cluster. */

import { type Cluster, commitOffsets, expectNoError, fetchRaw } from '../../../../src/client/engine/index.ts'
import { partitionName } from '../../../../src/foundation/base/index.ts'
import { apis, type BatchOptions, BatchView, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { readGroups } from '../../../../src/operations/copy/group-offsets.ts'
import { endOffsets } from '../../../../src/operations/copy/quiet.ts'
import { noBytes, wholeBatchesOf } from '../../../../src/operations/copy/raw-fetch.ts'

export const topic = 'orders'
export const topicPartitions = [0, 1].map((partition) => ({ topic, partition }))
const transactionalId = 'writer'

async function produce(cluster: Cluster, partition: number, producer?: Omit<BatchOptions, 'records'>): Promise<number> {
  const { random, clock } = cluster.platform
  const records = Array.from({ length: 1 + random.int(3) }, () => ({ timestamp: clock.now(), value: random.bytes(8) }))
  const topicData = [
    { name: topic, partitionData: [{ index: partition, records: buildBatch({ records, ...producer }) }] },
  ]
  const request = { transactionalId: producer ? transactionalId : null, acks: -1, timeoutMs: 2000, topicData }
  const { responses } = await (await cluster.leaderOf(topic, partition)).callVersion(apis.Produce, 12, request)
  const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!
  expectNoError('Produce', errorCode)
  return baseOffset
}

/** Writes one batch, and sometimes commits its offset for a group. */
export async function writePlain(cluster: Cluster): Promise<void> {
  const { random } = cluster.platform
  const topicPartition = topicPartitions[random.int(topicPartitions.length)]!
  const offset = await produce(cluster, topicPartition.partition)
  if (random.int(4) === 0) await commitOffsets(cluster, 'billing', [{ ...topicPartition, offset, metadata: '' }])
}

/** Aborts the transaction that an earlier failure has left open. */
export async function initProducer(cluster: Cluster): Promise<{ producerId: number; producerEpoch: number }> {
  const coordinator = await cluster.coordinatorOf(transactionalId, 'transaction')
  const request = { transactionalId, transactionTimeoutMs: 60_000 }
  const { errorCode, producerId, producerEpoch } = await coordinator.callVersion(apis.InitProducerId, 5, request)
  expectNoError('InitProducerId', errorCode)
  return { producerId, producerEpoch }
}

export async function writeTransaction(cluster: Cluster): Promise<void> {
  const producer = await initProducer(cluster)
  for (const { partition } of topicPartitions)
    await produce(cluster, partition, { ...producer, baseSequence: 0, transactional: true })
  const committed = cluster.platform.random.int(3) > 0
  const coordinator = await cluster.coordinatorOf(transactionalId, 'transaction')
  await coordinator.callVersion(apis.EndTxn, 5, { transactionalId, ...producer, committed })
}

export interface Contents {
  /** For each partition, a line for each batch. It lacks the leader epoch and the range of the producer id. */
  readonly batches: readonly (readonly string[])[]
  readonly commits: string
}

const limits = { maxWaitMs: 0, maxBytes: 1 << 20, partitionMaxBytes: 1 << 20 }

export async function readContents(cluster: Cluster): Promise<Contents> {
  const ends = await endOffsets(cluster, topicPartitions)
  const batches: string[][] = []
  for (const topicPartition of topicPartitions) {
    const lines: string[] = []
    for (let fetchOffset = 0; fetchOffset < ends.get(partitionName(topicPartition))!;) {
      const leader = await cluster.leaderOf(topic, topicPartition.partition)
      const fetched = (await fetchRaw(leader, [{ ...topicPartition, fetchOffset }], limits)).get(
        partitionName(topicPartition),
      )!
      const { bytes, endOffset } = wholeBatchesOf(fetched.records ?? noBytes, fetchOffset)
      expectNoError('Fetch', bytes.length === 0 ? ErrorCode.OFFSET_NOT_AVAILABLE : fetched.errorCode)
      const view = new BatchView(bytes)
      for (let at = 0; at < bytes.length; at += view.sizeBytes) {
        const { baseOffset, producerId, maxTimestamp, isControl, recordBytes } = view.moveTo(bytes, at)
        const kind = isControl ? 'marker' : 'records'
        lines.push(`${baseOffset} ${kind} ${producerId % 2 ** 52} ${maxTimestamp} ${recordBytes.toString('hex')}`)
      }
      fetchOffset = endOffset
    }
    batches.push(lines)
  }
  const commits = (await readGroups(cluster, new Set([topic]))).flatMap((group) => group.commits)
  return { batches, commits: `${commits.map(({ partition, offset }) => `${partition}:${offset}`).sort()}` }
}
