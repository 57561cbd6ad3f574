import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import type { Client } from '../node/client.ts'
import type { SimulatedTopic } from '../node/history.ts'

const thinkMs = 800
const highWatermark = -1
const mostAtOnce = 40

/** Deletes records from the start of partitions, some up to the high watermark. */
export async function keepDeleting(client: Client, topics: readonly SimulatedTopic[]): Promise<void> {
  const { random } = client.platform
  const starts = new Map<SimulatedTopic, number>()
  // After one such request, the ledger of deletions allows the partition any start.
  const allShare = client.chance(0.3) ? 0.3 : 0
  while (!client.world.isDraining) {
    await client.think(thinkMs)
    const topic = topics[random.int(topics.length)]!
    const partition = random.int(topic.partitionCount)
    const offset = client.chance(allShare) ? highWatermark : (starts.get(topic) ?? 0) + random.int(mostAtOnce)
    const start = await deleteRecords(client, topic, partition, offset)
    if (start !== undefined) starts.set(topic, Math.max(starts.get(topic) ?? 0, start))
  }
}

/** Returns the new start of the log, or undefined if the deletion was not acknowledged. */
export async function deleteRecords(client: Client, topic: SimulatedTopic, partition: number, offset = highWatermark) {
  const subject = { topic: topic.name, partition }
  const topics = [{ name: topic.name, partitions: [{ partitionIndex: partition, offset }] }]
  client.world.history.add({ kind: 'deletion-sent', topic, partition, offset: offset < 0 ? Infinity : offset })
  const response = await client.request(apis.DeleteRecords, 2, { timeoutMs: 2000, topics }, subject)
  const found = response?.topics[0]?.partitions[0]
  if (found?.errorCode !== ErrorCode.NONE) {
    if (found?.errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE) client.onRefused(subject)
    return undefined
  }
  client.world.history.add({ kind: 'records-deleted', topic, partition, lowWatermark: found.lowWatermark })
  return found.lowWatermark
}
