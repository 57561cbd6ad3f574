import { type Cluster, ClusterUnreachableError } from '../../../client/engine/index.ts'
import { type QueueDescription, QueueStats } from '../../../client/jobs/index.ts'
import { RookeryError } from '../../../foundation/base/index.ts'
import type { CallContext } from './call.ts'

/** How long a call waits for the list of failed jobs. A screen asks again anyway. */
export const listWaitMs = { screen: 500, anyJob: 12_000 }

export interface StatsOptions {
  /** The most jobs of each state, apart from the failed ones. */
  readonly maxListed: number
  /** One of `listWaitMs`. */
  readonly waitMs: number
}

const withoutOpenJobs = {
  waiting: 0,
  running: 0,
  scheduled: 0,
  isWaitingExact: true,
  isScheduledExact: true,
  progress: { done: 0, failed: 0, longestLockMs: 0 },
  dropped: 0,
  isSchedulePaused: false,
}

/** Stats that take the failed jobs from the lists that the console keeps. */
export class CachedQueueStats extends QueueStats {
  constructor(cluster: Cluster, { failedLists }: CallContext, { maxListed, waitMs }: StatsOptions) {
    const readFailed = async (topic: string) => {
      const list = await failedLists.read(topic, waitMs)
      if (list !== undefined) return list
      const message = `The console has not read all of ${topic}. Try again, or use \`rookery queues\``
      throw new ClusterUnreachableError(message, { retriable: false })
    }
    super(cluster, readFailed, maxListed)
  }

  /** Failed jobs outlast their topic, so this adds the topics that have nothing else left. */
  override async describe(groupId: string, onlyTopic?: string): Promise<QueueDescription> {
    const queue = await super.describe(groupId, onlyTopic)
    if (queue.deadLetterTopic === null || onlyTopic !== undefined) return queue
    // If the list cannot be read, the queue has that problem already.
    const list = await this.failedList(groupId).catch((error: unknown) =>
      error instanceof RookeryError ? undefined : Promise.reject(error),
    )
    const gone = list?.topicsOf(groupId).filter((name) => !queue.topics.some(({ topic }) => topic === name)) ?? []
    const added = gone.map((topic) => ({ ...withoutOpenJobs, topic, failed: list!.countOf(groupId, topic) }))
    return { ...queue, topics: [...queue.topics, ...added] }
  }
}
