import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import type { Client } from '../node/client.ts'
import type { SimulatedTopic } from '../node/history.ts'

const maxPauseMs = 1500
/** A lower end would show right after a change of leader. */
const maxRetryMs = 100
const latest = -1n

/** Asks for the end of each partition again and again. The topics have no transactions, so both isolation levels agree. */
export async function watchEnds(client: Client, topics: readonly SimulatedTopic[]): Promise<void> {
  const watchAll = (topic: SimulatedTopic) =>
    Array.from({ length: topic.partitionCount }, (_, partition) => watch(client, topic, partition))
  await Promise.all(topics.flatMap(watchAll))
}

async function watch(client: Client, topic: SimulatedTopic, partition: number): Promise<void> {
  const { history } = client.world
  const subject = { topic: topic.name, partition }
  const topics = [{ name: topic.name, partitions: [{ partitionIndex: partition, timestamp: latest }] }]
  while (!client.world.isDraining) {
    const sentAt = history.now
    const body = { replicaId: -1, isolationLevel: client.chance(0.5) ? 1 : 0, topics }
    const found = (await client.request(apis.ListOffsets, 7, body, subject))?.topics[0]?.partitions[0]
    const isListed = found?.errorCode === ErrorCode.NONE
    if (isListed) {
      const { leaderEpoch, offset: endOffset } = found
      history.add({ kind: 'end-listed', topic, partition, leaderEpoch, endOffset, sentAt })
    } else client.onRefused(subject)
    // `think` would slow the other clients down, because they share its pace.
    await client.sleep(client.platform.random.int(isListed ? maxPauseMs : maxRetryMs))
  }
}
