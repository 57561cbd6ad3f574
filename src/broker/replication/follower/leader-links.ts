import {
  type MetadataDelta,
  type MetadataImage,
  noLeader,
  type PartitionImage,
} from '../../../control-plane/metadata/index.ts'
import type { BrokerId, LeaderEpoch } from '../../../foundation/base/index.ts'
import type { Metrics } from '../../../foundation/telemetry/index.ts'
import type { Partition } from '../partition.ts'
import { addressOf, type LeaderOptions } from './leader-connection.ts'
import { LeaderLink } from './leader-link.ts'

export interface LeaderLinksOptions extends Omit<LeaderOptions, 'leaderId' | 'endpoint' | 'fetches'> {
  readonly metrics?: Metrics
  /** The listener over which brokers replicate. */
  readonly listenerName: string
}

/** One link to each leader that this broker follows. */
export class LeaderLinks {
  readonly #options: LeaderLinksOptions
  readonly #byLeader = new Map<BrokerId, LeaderLink>()
  /** The leader and leader epoch that each partition follows. */
  readonly #followed = new Map<Partition, { readonly leader: BrokerId; readonly leaderEpoch: LeaderEpoch }>()
  #image: MetadataImage | undefined

  constructor(options: LeaderLinksOptions) {
    this.#options = options
  }

  /** Reconnects to restarted leaders. Call it before applying the partitions of the same change. */
  applyBrokers(delta: MetadataDelta, image: MetadataImage): void {
    this.#image = image
    for (const brokerId of delta.changedBrokers) {
      const before = delta.base.cluster.broker(brokerId)
      if (before?.brokerEpoch !== image.cluster.broker(brokerId)?.brokerEpoch) this.#byLeader.get(brokerId)?.reconnect()
    }
  }

  /** Follows the leader in `image`, if that is another broker. */
  follow(partition: Partition, image: PartitionImage): void {
    const { leader, leaderEpoch } = image
    const before = this.#followed.get(partition)
    if (before?.leader === leader && before.leaderEpoch === leaderEpoch) return
    this.unfollow(partition)
    if (leader === noLeader || leader === this.#options.localId) return
    this.#followed.set(partition, { leader, leaderEpoch })
    const isInSync = image.isr.includes(this.#options.localId)
    this.#fetcherOf(leader).follow(partition.log.topicId, partition, leaderEpoch, isInSync)
  }

  unfollow(partition: Partition): void {
    const before = this.#followed.get(partition)
    if (before === undefined) return
    this.#followed.delete(partition)
    const fetcher = this.#byLeader.get(before.leader)
    fetcher?.unfollow(partition)
    if (!fetcher?.isIdle) return
    fetcher.stop()
    this.#byLeader.delete(before.leader)
    this.#options.metrics?.remove(fetchCountKey(before.leader))
  }

  stop(): void {
    for (const fetcher of this.#byLeader.values()) fetcher.stop()
    this.#byLeader.clear()
    this.#followed.clear()
  }

  #fetcherOf(leaderId: BrokerId): LeaderLink {
    const existing = this.#byLeader.get(leaderId)
    if (existing !== undefined) return existing
    const { listenerName, metrics, ...shared } = this.#options
    const endpoint = () => this.#image && addressOf(this.#image, leaderId, listenerName)
    const fetcher = new LeaderLink({
      ...shared,
      leaderId,
      endpoint,
      fetches: metrics?.counter(fetchCountKey(leaderId)),
    })
    this.#byLeader.set(leaderId, fetcher)
    return fetcher
  }
}

function fetchCountKey(leaderId: BrokerId): string {
  return `ReplicaFetches,leader=${leaderId}`
}
