import type { ZooKeeperSession } from '../../../src/control-plane/coordination/zookeeper/client/session.ts'
import { loadZnodes } from '../../../src/control-plane/coordination/zookeeper/znode-loader.ts'
import { imageOfSnapshot, type MetadataImage } from '../../../src/control-plane/metadata/index.ts'

/** An image as plain data in a fixed order, without its index. */
export function plainMetadata({ clusterId, cluster, topics, configs, nextProducerId }: MetadataImage) {
  const brokers = [...cluster.brokers()]
  return {
    clusterId,
    brokers,
    brokerConfigs: ['', ...brokers.map(({ brokerId }) => String(brokerId))].map((name) =>
      Object.fromEntries(configs.of('broker', name)),
    ),
    groupConfigs: Object.fromEntries(configs.groupIds().map((id) => [id, Object.fromEntries(configs.of('group', id))])),
    topics: [...topics.all()]
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .map((topic) => ({ ...topic, configs: Object.fromEntries(configs.of('topic', topic.name)) })),
    nextProducerId,
  }
}

/** The metadata that a new controller would load. Throws if a change is stored only in part. */
export async function znodeMetadata(session: ZooKeeperSession): Promise<ReturnType<typeof plainMetadata>> {
  await session.sync('/')
  const { records, repairs } = await loadZnodes(session, 0)
  if (repairs.length > 0) throw new Error(`The znodes need repairs, first ${repairs[0]?.[0]?.path}`)
  return plainMetadata(imageOfSnapshot(records, 0, 0))
}
