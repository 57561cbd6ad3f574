import { ClusterUnreachableError, UnknownTopicError } from '../../../../client/engine/index.ts'
import type { MetadataImage, TopicImage } from '../../../../control-plane/metadata/index.ts'
import type { BrokerId } from '../../../../foundation/base/index.ts'
import { nearestOf } from '../../../../foundation/base/index.ts'
import type { NodeView } from '../../../node/index.ts'

/** The node's own metadata. Reading it needs no other node. */
export function imageOf({ image }: NodeView): MetadataImage {
  if (image === undefined) throw new ClusterUnreachableError('This node has no metadata yet', { retriable: true })
  return image
}

export function topicNamed(node: NodeView, name: string): TopicImage {
  const { topics } = imageOf(node)
  const topic = topics.byName(name)
  if (topic !== undefined) return topic
  throw new UnknownTopicError(
    name,
    nearestOf(
      name,
      Array.from(topics.all(), (each) => each.name),
    ),
  )
}

/** False also for a broker that is not registered. */
export function isUp({ cluster }: MetadataImage, brokerId: number): boolean {
  return cluster.broker(brokerId as BrokerId)?.fenced === false
}
