import type { BrokerId } from '../../../foundation/base/index.ts'
import { rackAwareSelector } from '../../../foundation/config/index.ts'
import type { FetchedPartition, FetchPartition } from '../../replication/index.ts'
import type { DataContext } from '../api.ts'
import { liveEndpoints } from './endpoints.ts'

/**
 * Sends consumers to a replica in their own rack (KIP-392, `replica.selector.class`). Only the leader chooses. Every
 * in-sync replica has all readable records, so partitions are spread over those in the rack.
 */
export class PreferredReplicas {
  readonly #context: DataContext
  /** The other brokers in the consumer's rack that it can reach. */
  readonly #inRack: ReadonlySet<BrokerId>

  /** Undefined: all is read from the leader. `rackId` is the consumer's, '' when it doesn't tell. */
  static of(rackId: string, context: DataContext): PreferredReplicas | undefined {
    const { config, brokerId } = context.services
    const { replicaSelectorClass, brokerRack } = config.values
    if (replicaSelectorClass !== rackAwareSelector || rackId === '' || rackId === brokerRack) return undefined
    const inRack = liveEndpoints(context).filter(({ nodeId, rack }) => rack === rackId && nodeId !== brokerId)
    return inRack.length === 0 ? undefined : new PreferredReplicas(context, new Set(inRack.map(({ nodeId }) => nodeId)))
  }

  private constructor(context: DataContext, inRack: ReadonlySet<BrokerId>) {
    this.#context = context
    this.#inRack = inRack
  }

  /** True if any partition is redirected. The fetch then does not wait. */
  concern(partitions: readonly FetchPartition[]): boolean {
    return partitions.some(({ topic, partition }) => this.#candidate(topic, partition) !== undefined)
  }

  /**
   * The replica to read from; undefined for this broker. An invalid request is not redirected, so the leader reports its
   * error.
   */
  for({ topic, partition, fetchOffset }: FetchPartition, fetched: FetchedPartition): BrokerId | undefined {
    const { outcome, divergingEpoch, highWatermark } = fetched
    if (!outcome.ok || divergingEpoch !== undefined || fetchOffset > highWatermark) return undefined
    return this.#candidate(topic, partition)
  }

  #candidate(topic: string, partition: number): BrokerId | undefined {
    const { coordination, brokerId } = this.#context.services
    const found = coordination.image.topics.byName(topic)?.partitions[partition]
    if (found === undefined || found.leader !== brokerId) return undefined
    const candidates = found.isr.filter((id) => this.#inRack.has(id)).sort((a, b) => a - b)
    return candidates[partition % candidates.length]
  }
}
