import type { BrokerImage, MetadataImage } from '../../../../../src/control-plane/metadata/index.ts'
import type { BrokerId } from '../../../../../src/foundation/base/index.ts'
import { imageOfTopics } from '../../../../support/fakes/partition-image.ts'
import { brokerImage } from '../../api/harness.ts'

export const self = 1 as BrokerId

/** Three brokers, of which `leaders` lead a partition. */
export function imageWith(changes: Record<number, Partial<BrokerImage>> = {}, leaders = [1, 2, 3]): MetadataImage {
  const brokers = [1, 2, 3].map((id) => brokerImage(id, changes[id]))
  const image = imageOfTopics([])
  return {
    ...image,
    cluster: { ...image.cluster, size: 3, broker: (id) => brokers[id - 1], brokers: () => brokers },
    topics: {
      ...image.topics,
      ledBy: (id) => (leaders.includes(id) ? [{ topic: { name: `led-by-${id}` } } as never] : []),
    },
  }
}
