import { messageOf } from '../../foundation/base/index.ts'
import type { Cluster } from './cluster.ts'
import { located } from './consumer/batches.ts'
import { GroupConsumer, type LazyRecord, positionAt, Subscription } from './consumer/index.ts'
import { type FetcherHandlers, resumeOffset } from './fetcher.ts'
import { type From, startingOffsets } from './starting-offsets.ts'

export interface GroupReaderOptions {
  readonly groupId: string
  readonly topics: readonly string[]
  /** Starting point in partitions without a committed offset. */
  readonly from: From
  /** Ends when every partition that this member has was read to the end that it had when it was assigned. */
  readonly untilEnd: boolean
  /** False: the group's offsets stay where they are. */
  readonly commits: boolean
  readonly handlers: FetcherHandlers
  /** Called when the member gets partitions. */
  onAssigned?(): void
}

const sessionTimeoutMs = 10_000
const maxRecords = 10_000

/** The consumer as the command line uses it: in a classic group, and giving up after the cluster's timeout. */
export class GroupReader {
  readonly #cluster: Cluster
  readonly #options: GroupReaderOptions
  #consumer: GroupConsumer | undefined
  #running: Promise<void> | undefined
  #isStopped = false

  constructor(cluster: Cluster, options: GroupReaderOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  /** Resolves after `stop`, or at the end, when everything that was taken is committed and the group is left. */
  async run(): Promise<void> {
    const subscription = new Subscription(this.#cluster, this.#options.topics)
    await this.#cluster.retrying(() => subscription.refresh())
    if (this.#isStopped) return
    this.#consumer = this.#consumerOf(subscription)
    this.#consumer.isPaused = false
    this.#running = this.#consumer.run()
    await this.#running
  }

  /** Waits for the output without a limit, because a slow reader of it must not cost records their commit. */
  stop(): void {
    this.#isStopped = true
    this.#consumer?.stop(Number.POSITIVE_INFINITY)
  }

  /** Leaves the group at once, before the process exits. Records since the last commit will be delivered again. */
  async abandon(): Promise<void> {
    this.#isStopped = true
    this.#consumer?.abandon()
    await this.#running
  }

  #consumerOf(subscription: Subscription): GroupConsumer {
    const cluster = this.#cluster
    const { groupId, from, untilEnd, commits, handlers, onAssigned } = this.#options
    return new GroupConsumer({
      cluster,
      groupId,
      subscription,
      instanceId: null,
      isClassic: true,
      sessionTimeoutMs,
      commits: commits ? 'after' : 'never',
      newRetries: () => cluster.retryState({ topicsWereThere: true }),
      onProblem: (error) => process.emitWarning(messageOf(error)),
      handling: {
        concurrency: 1,
        maxRecords,
        handle: async (attempt) => {
          const records = (attempt.input as LazyRecord[]).map((record) => located(record, record, record))
          const left = records[await handlers.onRecords(records)]
          if (left !== undefined) attempt.stopAt(left.offset)
        },
        onFailure: () => undefined,
        giveUp: (_attempt, error) => Promise.reject(error),
      },
      rangesOf: async (topicPartitions) => {
        onAssigned?.()
        return (await startingOffsets(cluster, topicPartitions, from)).map(({ nextOffset, endOffset }, i) => ({
          // Offsets that were copied from another cluster may have its leader epochs.
          start: positionAt(topicPartitions[i]!.committed?.offset ?? nextOffset),
          ...(untilEnd && { endOffset }),
        }))
      },
      onLostPosition: async (loss) => positionAt(await resumeOffset(cluster, loss, handlers)),
      onChange: (partitions) => {
        if (untilEnd && partitions.every(({ isAtEnd }) => isAtEnd)) this.stop()
      },
    })
  }
}
