/** Tells a reader of committed records why it gets no more of them. */
import { type Cluster, latest, tryListOffsets } from '../../client/engine/index.ts'
import { partitionName, RookeryError, someOf, type TopicPartition } from '../../foundation/base/index.ts'
import type { Timer } from '../../foundation/platform/index.ts'
import { note } from '../terminal/output.ts'

/** Most transactions end sooner, and are not worth a note. */
const watchIntervalMs = 3000

export class OpenTransactions {
  readonly #cluster: Cluster
  readonly #topics: readonly string[]
  readonly #partitions: readonly number[] | undefined
  #timer: Timer | undefined
  #isStopped = false

  /** Without `partitions`, it looks at all partitions of the topics. */
  constructor(cluster: Cluster, topics: readonly string[], partitions: readonly number[] | undefined) {
    this.#cluster = cluster
    this.#topics = topics
    this.#partitions = partitions
  }

  /** The places where open transactions begin, such as `orders-0 from offset 7`. */
  async find(): Promise<readonly string[]> {
    const topicPartitions: TopicPartition[] = []
    for (const topic of this.#topics) {
      for (const { partition } of (await this.#cluster.topic(topic)).partitions) {
        if (this.#partitions?.includes(partition) ?? true) topicPartitions.push({ topic, partition })
      }
    }
    // In this order, a record that arrives between the two responses is not mistaken for an open transaction.
    const ends = await tryListOffsets(this.#cluster, topicPartitions, latest, 0)
    const stableEnds = await tryListOffsets(this.#cluster, topicPartitions, latest)
    return topicPartitions.flatMap((topicPartition) => {
      const name = partitionName(topicPartition)
      const [end, stableEnd] = [ends.get(name), stableEnds.get(name)]
      const isOpen = typeof end === 'number' && typeof stableEnd === 'number' && stableEnd < end
      return isOpen ? `${name} from offset ${stableEnd}` : []
    })
  }

  /** Until `stop`, notes each transaction that stays open for a whole interval, once. */
  watch(noted: readonly string[] = [], seen: readonly string[] = []): void {
    if (this.#isStopped) return
    this.#timer = this.#cluster.platform.timers.set(watchIntervalMs, async () => {
      const found = await this.find().catch((error: unknown) => {
        // The reader reports an outage or a deleted topic itself.
        if (this.#isStopped || error instanceof RookeryError) return []
        throw error
      })
      const lasting = found.filter((place) => seen.includes(place))
      if (!this.#isStopped) noteOpenTransactions(lasting.filter((place) => !noted.includes(place)))
      this.watch(lasting, found)
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }
}

export function noteOpenTransactions(places: readonly string[]): void {
  if (places.length === 0) return
  const remedy = '`rookery transactions list` shows it, and --isolation read_uncommitted reads past it'
  note(`rookery: An open transaction holds back ${someOf(places)}. ${remedy}`)
}
