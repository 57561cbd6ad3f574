import type { ZooKeeperSession } from './session.ts'
import type { ZooKeeperSessionOptions } from './zookeeper-client.ts'

/** A group of Kafka's old consumer, as stored under /consumers. */
export interface ZooKeeperGroup {
  /** Consumers that are running now. */
  readonly consumerIds: readonly string[]
  /** Names and contents of the znodes offsets/TOPIC/PARTITION, unchecked. */
  readonly offsets: readonly { readonly topic: string; readonly partition: string; readonly text: string }[]
}

/** Reads the group at `path` in a session of its own. A missing group has no offsets. Throws `ZooKeeperError`. */
export async function readZooKeeperGroup(
  options: Omit<ZooKeeperSessionOptions, 'onState'>,
  path: string,
): Promise<ZooKeeperGroup> {
  // Every node loads this file through the directory's face, and most never need the client.
  const { openZooKeeperSession } = await import('./zookeeper-client.ts')
  const session = await openZooKeeperSession({ ...options, onState: () => undefined })
  try {
    // Consumers first: if none is running, the offsets that are read afterwards are final.
    const consumerIds = (await session.getChildren(`${path}/ids`)) ?? []
    const topics = (await session.getChildren(`${path}/offsets`)) ?? []
    const offsets = await Promise.all(topics.map((topic) => readTopic(session, `${path}/offsets/${topic}`, topic)))
    return { consumerIds, offsets: offsets.flat() }
  } finally {
    await session.close()
  }
}

async function readTopic(session: ZooKeeperSession, path: string, topic: string): Promise<ZooKeeperGroup['offsets']> {
  const partitions = (await session.getChildren(path)) ?? []
  const znodes = await Promise.all(partitions.map((partition) => session.getData(`${path}/${partition}`)))
  return partitions.map((partition, i) => ({ topic, partition, text: znodes[i]?.data?.toString() ?? '' }))
}
