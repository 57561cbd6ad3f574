import { type PartitionStatus, partitionName, RookeryError } from '../../foundation/base/index.ts'
import type { Timer } from '../../foundation/platform/index.ts'
import { type Cluster, fetchShareOffsets } from '../engine/index.ts'

const intervalMs = 5000

/**
 * A share group's offsets and lags. A fetch does not tell them, and the coordinator has to ask every leader. So they are
 * read only once the application has shown that it wants them.
 */
export class GroupProgress {
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #topics: readonly string[]
  #partitions: readonly PartitionStatus[] | undefined
  #timer: Timer | undefined
  #isClosed = false

  constructor(cluster: Cluster, groupId: string, topics: readonly string[]) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#topics = topics
  }

  /** The last result. It is empty before the first one, and after `close`. */
  read(): readonly PartitionStatus[] {
    if (this.#isClosed) return []
    if (this.#partitions === undefined) {
      this.#partitions = []
      this.#refreshIn(0)
    }
    return this.#partitions
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #refreshIn(delayMs: number): void {
    if (this.#isClosed) return
    this.#timer = this.#cluster.platform.timers.set(delayMs, async () => {
      try {
        this.#partitions = await this.#fetch()
      } catch (error) {
        if (!(error instanceof RookeryError)) throw error
        // The worker's own requests report the outage. An old lag would look like a healthy one.
        this.#partitions = this.#partitions!.map((each) => ({ ...each, offset: null, lag: null }))
      }
      this.#refreshIn(intervalMs)
    })
  }

  async #fetch(): Promise<PartitionStatus[]> {
    const offsets = await fetchShareOffsets(this.#cluster, this.#groupId)
    const byName = new Map(offsets.map((each) => [partitionName(each), each]))
    const topics = await Promise.all(this.#topics.map((name) => this.#cluster.topic(name)))
    return topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition }) => {
        const { startOffset: offset = null, lag = null } = byName.get(partitionName(topic, partition)) ?? {}
        return { topic, partition, offset, lag }
      }),
    )
  }
}
