import { partitionName, RookeryError, zeroUuid } from '../../../foundation/base/index.ts'
import { Alarm } from '../alarm.ts'
import type { Cluster } from '../cluster.ts'
import { latest, tryListOffsets } from '../offsets.ts'
import type { OwnedPartition } from './owned-partition.ts'

export interface UpkeepOptions {
  readonly cluster: Cluster
  partitions(): OwnedPartition[]
  repeatCommit(partition: OwnedPartition): void
}

const intervalMs = 5000
/** Half of the shortest retention of offsets that a broker can have. */
const repeatIntervalMs = 30_000

/** The periodic work for partitions that fetch nothing. A round that fails is made up for by the next one. */
export class Upkeep {
  readonly #options: UpkeepOptions
  readonly #alarm: Alarm
  #repeatedAtMs: number
  #isClosed = false

  constructor(options: UpkeepOptions) {
    this.#options = options
    this.#repeatedAtMs = options.cluster.platform.clock.monotonic()
    this.#alarm = new Alarm(options.cluster.platform.timers)
  }

  async run(): Promise<void> {
    for (await this.#alarm.sleep(intervalMs); !this.#isClosed; await this.#alarm.sleep(intervalMs)) {
      try {
        await Promise.all([this.#learnEnds(), this.#repeatCommits()])
      } catch (error) {
        if (!(error instanceof RookeryError)) throw error
      }
    }
  }

  close(): void {
    this.#isClosed = true
    this.#alarm.wake()
  }

  /** Only for topics that still have their ids: a commit by name would give a new topic the offset of the old one. */
  async #repeatCommits(): Promise<void> {
    const { cluster, partitions, repeatCommit } = this.#options
    const nowMs = cluster.platform.clock.monotonic()
    const owned = partitions()
    if (nowMs - this.#repeatedAtMs < repeatIntervalMs || owned.length === 0) return
    const { topics } = await cluster.refresh([...new Set(owned.map(({ topicPartition }) => topicPartition.topic))])
    const topicIds = new Map(
      topics.flatMap(({ name, errorCode, topicId }) => (errorCode === 0 ? [[name, topicId]] : [])),
    )
    this.#repeatedAtMs = nowMs
    for (const partition of owned) {
      const { topicPartition, topicId = zeroUuid, feed, drained } = partition
      const isRead = feed !== undefined && feed.error === undefined && drained === undefined
      if (isRead && topicIds.get(topicPartition.topic) === topicId) repeatCommit(partition)
    }
  }

  /** A full feed is not fetched, so its lag would stop growing just when it matters. */
  async #learnEnds(): Promise<void> {
    const { cluster, partitions } = this.#options
    const full = partitions().flatMap(({ feed }) => (feed?.isFull === true ? feed : []))
    const ends = await tryListOffsets(cluster, full, latest)
    for (const feed of full) {
      const end = ends.get(partitionName(feed))
      if (typeof end === 'number') feed.knownEndOffset = Math.max(feed.knownEndOffset, end)
    }
  }
}
