import type { CallContext } from './call.ts'
import { brokerAddressesOf, imageOf } from './image.ts'
import type { Input } from './input.ts'
import { topicRows } from './topics.ts'

interface Home {
  readonly nodeId: number
  readonly isBroker: boolean
  readonly isReady: boolean
  /** The findings of this node that leave it ready. */
  readonly warnings: readonly string[]
  readonly brokers: readonly { readonly id: number; readonly isUp: boolean }[]
  readonly addresses: ReturnType<typeof brokerAddressesOf>
  /** These two leave out internal topics. */
  readonly topicCount: number
  readonly partitionCount: number
  readonly internalTopicCount: number
  readonly internalPartitionCount: number
  /** Of this process. Kafka's protocol has no request for the memory of another node. */
  readonly residentBytes: number
  /** The use of a broker's memory budget. At 1, floods are refused. */
  readonly budgetRatio: number | null
}

/** The figures of the first screen that need no other node, so a controller has them too, also during an outage. */
export async function home(_input: Input, { node }: CallContext): Promise<Home> {
  const { ok: isReady, warnings } = await node.health('ready')
  const { nodeId, roles } = node.config
  const image = imageOf(node)
  const { own = [], internal = [] } = Object.groupBy(topicRows(image), (row) => (row.isInternal ? 'internal' : 'own'))
  const partitionsOf = (topics: typeof own) => topics.reduce((sum, { partitions }) => sum + partitions, 0)
  const brokers = Array.from(image.cluster.brokers(), ({ brokerId, fenced }) => ({ id: brokerId, isUp: !fenced }))
  return {
    nodeId,
    isBroker: roles.broker,
    isReady,
    warnings,
    brokers: brokers.sort((left, right) => left.id - right.id),
    addresses: brokerAddressesOf(node),
    topicCount: own.length,
    partitionCount: partitionsOf(own),
    internalTopicCount: internal.length,
    internalPartitionCount: partitionsOf(internal),
    residentBytes: process.memoryUsage.rss(),
    budgetRatio: roles.broker ? (node.instruments.heap?.budget.usedRatio ?? null) : null,
  }
}
