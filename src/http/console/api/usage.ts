import type { NodeView } from '../../../broker/node/index.ts'
import { type Cluster, describeLogDirs, earliest, latest, tryListOffsets } from '../../../client/engine/index.ts'
import { isTrusted, type MetadataImage, noLeader, type TopicImage } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, partitionName, RookeryError, type TopicPartition } from '../../../foundation/base/index.ts'
import { isTieredTopic } from '../../../foundation/config/index.ts'
import { Pacer } from '../../../foundation/platform/index.ts'
import type { CallContext } from './call.ts'
import { imageOf, isUp } from './image.ts'

// Replicas on this node are read from memory, which costs a small part of a request. Other brokers are asked.

/** Sums over the partitions of a topic that can be read. */
interface Offsets {
  partitionCount: number
  /** End offsets minus first offsets. */
  messages: number
  /** End offsets. Their growth is the rate of writes. */
  written: number
}

/** By topic name. */
export async function measureOffsets(
  topics: readonly TopicImage[],
  { node, platform, withClient }: CallContext,
): Promise<ReadonlyMap<string, Offsets>> {
  const sums = new Map<string, Offsets>()
  const asked: TopicPartition[] = []
  await node.instruments.replicas?.refresh?.()
  const pacer = new Pacer(platform, 2)
  for (const { name: topic, partitions } of topics) {
    const sum = { partitionCount: 0, messages: 0, written: 0 }
    sums.set(topic, sum)
    for (const { partition, leader } of partitions) {
      if (pacer.isSpent) await pacer.nextTurn()
      const replica = leader === node.config.nodeId ? localReplica(node, topic, partition) : undefined
      if (replica?.isEndKnown) addRange(sum, replica.log.logStartOffset, replica.highWatermark)
      else if (leader !== noLeader) asked.push({ topic, partition })
    }
  }
  if (asked.length === 0) return sums
  const [firsts, ends] = await withClient(async (cluster) => {
    await cluster.refresh([...new Set(asked.map(({ topic }) => topic))])
    return await Promise.all([tryListOffsets(cluster, asked, earliest), tryListOffsets(cluster, asked, latest)])
  })
  for (const topicPartition of asked) {
    const [first, end] = [firsts.get(partitionName(topicPartition)), ends.get(partitionName(topicPartition))]
    if (typeof first === 'number' && typeof end === 'number') addRange(sums.get(topicPartition.topic)!, first, end)
  }
  return sums
}

function addRange(sum: Offsets, firstOffset: number, endOffset: number): void {
  sum.partitionCount++
  sum.messages += Math.max(0, endOffset - firstOffset)
  sum.written += endOffset
}

/** Bytes of replicas, by topic name, partition and broker id. A replica on a broker that does not respond is missing. */
export class TopicSizes {
  readonly #byTopic = new Map<string, { readonly brokerId: number; readonly bytes: number }[][]>()
  /** By `partitionName`; only partitions of tiered topics. */
  readonly #remoteBytes = new Map<string, number>()
  readonly #image: MetadataImage

  private constructor(image: MetadataImage) {
    this.#image = image
  }

  /** Measures the replicas of `topics`, whose lists of partitions may be incomplete. */
  static async measure(
    topics: readonly Pick<TopicImage, 'name' | 'partitions'>[],
    { node, platform, withClient }: CallContext,
  ): Promise<TopicSizes> {
    const image = imageOf(node)
    const sizes = new TopicSizes(image)
    const asked = new Map<number, TopicPartition[]>()
    await node.instruments.replicas?.refresh?.()
    const pacer = new Pacer(platform, 2)
    for (const { name: topic, partitions } of topics) {
      // Only a response has the size in the store.
      const isTiered = isTieredTopic(image.configs.of('topic', topic))
      for (const { partition, replicas } of partitions) {
        if (pacer.isSpent) await pacer.nextTurn()
        for (const id of replicas) {
          const replica = id === node.config.nodeId && !isTiered ? localReplica(node, topic, partition) : undefined
          if (replica !== undefined) sizes.#set(topic, partition, id, replica.log.sizeBytes)
          else if (asked.has(id)) asked.get(id)!.push({ topic, partition })
          else if (isUp(image, id)) asked.set(id, [{ topic, partition }])
        }
      }
    }
    if (asked.size === 0) return sizes
    await withClient(async (cluster) => {
      await cluster.refresh([])
      await Promise.all([...asked].map(([id, topicPartitions]) => sizes.#ask(cluster, id, topicPartitions)))
    })
    return sizes
  }

  on(topic: string, partition: number, brokerId: number): number | undefined {
    return this.#byTopic.get(topic)?.[partition]?.find((each) => each.brokerId === brokerId)?.bytes
  }

  /** The size of the largest replica. Null unless one that has all records was measured. */
  ofPartition(topic: string, partition: number): number | null {
    const replicas = this.#byTopic.get(topic)?.[partition]
    const members = this.#image.topics.byName(topic)?.partitions[partition]
    if (members === undefined || !replicas?.some(({ brokerId }) => isTrusted(members, brokerId as BrokerId)))
      return null
    return replicas.reduce((max, { bytes }) => Math.max(max, bytes), 0)
  }

  /** The bytes in the object store; undefined unless the partition is tiered. */
  inStore(topic: string, partition: number): number | undefined {
    return this.#remoteBytes.get(partitionName({ topic, partition }))
  }

  /** The size of one copy; null if that of a partition is unknown. */
  ofTopic({ name, partitions }: TopicImage): number | null {
    let sum = 0
    for (const { partition } of partitions) {
      const bytes = this.ofPartition(name, partition)
      if (bytes === null) return null
      sum += bytes
    }
    return sum
  }

  /** All replicas of a topic that could be measured. */
  onDisk(topic: string): number {
    return (this.#byTopic.get(topic) ?? []).flat().reduce((sum, { bytes }) => sum + bytes, 0)
  }

  async #ask(cluster: Cluster, brokerId: number, topicPartitions: readonly TopicPartition[]): Promise<void> {
    try {
      for (const { replicas } of await describeLogDirs(cluster, brokerId, topicPartitions)) {
        for (const { topic, partition, bytes, tiering } of replicas) {
          this.#set(topic, partition, brokerId, bytes)
          if (tiering === undefined) continue
          const largest = Math.max(tiering.remoteBytes, this.inStore(topic, partition) ?? 0)
          this.#remoteBytes.set(partitionName({ topic, partition }), largest)
        }
      }
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
    }
  }

  #set(topic: string, partition: number, brokerId: number, bytes: number): void {
    const partitions = this.#byTopic.getOrInsertComputed(topic, () => [])
    partitions[partition] ??= []
    partitions[partition].push({ brokerId, bytes })
  }
}

function localReplica({ instruments }: NodeView, topic: string, partition: number) {
  const replica = instruments.replicas?.hosted(topic, partition)?.partition
  return replica?.hasFailed ? undefined : replica
}

const localCost = 0.2

/** The number of items that measuring `topics` counts as, for `SummaryCache`. */
export function costOf(topics: readonly TopicImage[], node: NodeView): number {
  const count = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
  return imageOf(node).cluster.size === 1 ? count * localCost : count
}
