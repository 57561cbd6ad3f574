import type { TopicPartition } from '../../../../src/foundation/base/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { Client } from '../node/client.ts'
import { shuffled } from '../platform/prng.ts'
import type { ClusterWorld } from './world.ts'
import { nodeIdOf, nodeNames } from './world.ts'

const thinkMs = 1500
/** min.insync.replicas of all topics. */
const fewestReplicas = 2

/** Reassigns partitions, now and then on before the last move of one is done, and cancels some of the moves. */
export async function keepMoving(client: Client, places: readonly TopicPartition[]): Promise<void> {
  const { random } = client.platform
  while (!client.world.isDraining) {
    await client.think(thinkMs)
    const topicPartition = places[random.int(places.length)]!
    const count = fewestReplicas + random.int(nodeNames.length - fewestReplicas + 1)
    // The order matters too, because the first replica is the preferred leader.
    const replicas = shuffled(random, nodeNames.map(nodeIdOf), count)
    if (await reassign(client, topicPartition, replicas)) client.world.history.add({ kind: 'partition-moved' })
    if (!client.chance(0.3)) continue
    await client.sleep(random.int(300))
    if (await reassign(client, topicPartition, null)) client.world.history.add({ kind: 'move-cancelled' })
  }
}

/** `replicas` null: back to those of before. */
export async function reassign(client: Client, { topic, partition }: TopicPartition, replicas: number[] | null) {
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, replicas }] }]
  const request = { timeoutMs: 3000, allowReplicationFactorChange: true, topics }
  const response = await client.request(apis.AlterPartitionReassignments, 1, request)
  return response?.responses[0]?.partitions[0]?.errorCode === ErrorCode.NONE
}

/** Tries to make `node` the leader of all partitions that it has. */
export async function lead(world: ClusterWorld, node: string, attempts = 10): Promise<void> {
  const client = new Client(world, 'elector')
  const id = nodeIdOf(node)
  for (let left = attempts; left > 0; left--) {
    const topics = [...world.watch.newest!.topics.all()].flatMap(({ name, partitions: all }) => {
      const partitions = all
        .filter(({ leader, replicas }) => leader !== id && replicas.some((each) => each === id))
        .map(({ partition, replicas }) => ({ partitionIndex: partition, replicas: [...new Set([id, ...replicas])] }))
      return partitions.length === 0 ? [] : [{ name, partitions }]
    })
    if (topics.length === 0) return
    await client.request(apis.AlterPartitionReassignments, 1, { timeoutMs: 3000, topics })
    await client.request(apis.ElectLeaders, 2, { electionType: 0, topicPartitions: null, timeoutMs: 3000 })
    await client.sleep(100)
  }
}
