import {
  type Cluster,
  earliest,
  type FetchedRecord,
  Fetcher,
  latest,
  listOffsets,
} from '../../../src/client/engine/index.ts'
import { partitionName } from '../../../src/foundation/base/index.ts'

/** The committed records of a topic by partition and offset, once no transaction is open. `cluster` has `read_committed`. */
export async function storedRecords(cluster: Cluster, topic: string): Promise<FetchedRecord[]> {
  const topicPartitions = (await cluster.topic(topic)).partitions.map(({ partition }) => ({ topic, partition }))
  // The end for read_committed would leave out a transaction whose marker is still under way.
  const uncommitted = Object.assign(cluster.sibling(), { isolationLevel: 0 })
  const ends = await listOffsets(uncommitted, topicPartitions, latest).finally(() => uncommitted.close())
  const starts = await listOffsets(cluster, topicPartitions, earliest)
  const ranges = topicPartitions.map((topicPartition) => ({
    ...topicPartition,
    nextOffset: starts.get(partitionName(topicPartition))!,
    endOffset: ends.get(partitionName(topicPartition))!,
  }))
  const records: FetchedRecord[] = []
  const onRecords = async (fetched: readonly FetchedRecord[]) => {
    for (const record of fetched) records.push(record)
    return fetched.length
  }
  await new Fetcher(cluster, ranges, { onRecords, onOutOfRange: () => undefined }).run()
  return records.sort((left, right) => left.partition - right.partition || left.offset - right.offset)
}
