import { partitionName, RookeryError, type TopicPartition } from '../../../foundation/base/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { askShareOffsets } from '../admin/share-offsets.ts'
import type { Cluster } from '../cluster.ts'

/** Kafka chooses a start offset at the first fetch, but reports none before the first acknowledgement. */
const unreportedMs = 1000

/** Finds out whether a share group has chosen its first record in some partitions. */
export class StartOffsets {
  readonly #cluster: Cluster
  readonly #groupId: string
  /** The time of the first successful fetch, by `partitionName`. */
  readonly #fetchedAtMs = new Map<string, number>()

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster
    this.#groupId = groupId
  }

  onFetched(partitions: Iterable<TopicPartition>): void {
    const nowMs = this.#cluster.platform.clock.monotonic()
    for (const name of [...partitions].map(partitionName))
      this.#fetchedAtMs.set(name, this.#fetchedAtMs.get(name) ?? nowMs)
  }

  /** False too if the coordinator cannot tell. */
  async areFixed(partitions: readonly TopicPartition[]): Promise<boolean> {
    const nowMs = this.#cluster.platform.clock.monotonic()
    try {
      const [group] = await askShareOffsets(await this.#cluster.coordinatorOf(this.#groupId), [this.#groupId])
      if (group?.errorCode !== ErrorCode.NONE) return false
      const reported = new Map(group.offsets.map((each) => [partitionName(each), each]))
      return partitions.map(partitionName).every((name) => {
        const { startOffset = null, errorCode = ErrorCode.NONE } = reported.get(name) ?? {}
        if (startOffset !== null) return true
        return errorCode === ErrorCode.NONE && nowMs - (this.#fetchedAtMs.get(name) ?? nowMs) >= unreportedMs
      })
    } catch (error) {
      if (error instanceof RookeryError) return false
      throw error
    }
  }
}
