import type { NodeView } from '../../../broker/node/index.ts'
import { type Cluster, ClusterUnreachableError, UnknownTopicError } from '../../../client/engine/index.ts'
import type { MetadataImage, TopicImage } from '../../../control-plane/metadata/index.ts'
import type { BrokerId } from '../../../foundation/base/index.ts'
import { addressText, nearestOf, UsageError } from '../../../foundation/base/index.ts'
import type { Input } from './input.ts'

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

/**
 * Throws if the topic has another id than the one that the page has shown. A call without `topicId` means any. A change calls
 * this last before it acts, so the metadata is asked for anew. Returns the id.
 */
export async function requireSameTopic(cluster: Cluster, input: Input, name = input.text('topic')): Promise<string> {
  cluster.expireTopic(name, -1)
  const { topicId } = await cluster.topic(name)
  if (topicId === input.text('topicId', topicId)) return topicId
  throw new UsageError(`The topic ${name} was deleted and created again meanwhile, so this is another topic`)
}

/** Empty if there is no such topic, so that a later one is not taken for it. */
export function topicIdOf(node: NodeView, name: string): string {
  return imageOf(node).topics.byName(name)?.topicId ?? ''
}

/** The registered brokers by id, also those that are down, each with its address in the listener that the console uses. */
export function brokerAddressesOf(node: NodeView): Record<number, string> {
  const brokers = [...imageOf(node).cluster.brokers()]
  const ownAddress = node.brokerAccess && addressText(node.brokerAccess.address)
  const listener = brokers.flatMap(({ endpoints }) => endpoints).find((each) => addressText(each) === ownAddress)?.name
  return Object.fromEntries(
    brokers.flatMap(({ brokerId, endpoints }) => {
      const endpoint = endpoints.find(({ name }) => name === listener) ?? endpoints[0]
      return endpoint ? [[brokerId, addressText(endpoint)]] : []
    }),
  )
}

/** False also for a broker that is not registered. */
export function isUp({ cluster }: MetadataImage, brokerId: number): boolean {
  return cluster.broker(brokerId as BrokerId)?.fenced === false
}
