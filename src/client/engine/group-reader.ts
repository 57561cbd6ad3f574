import { messageOf, UsageError } from '../../foundation/base/index.ts'
import { ClientError } from './client-error.ts'
import type { Cluster } from './cluster.ts'
import { located } from './consumer/batches.ts'
import {
  GroupConsumer,
  type GroupConsumerOptions,
  type LazyRecord,
  positionAt,
  Subscription,
} from './consumer/index.ts'
import { type FetcherHandlers, resumeOffset } from './fetcher.ts'
import { startsOf } from './group-starts.ts'
import { type From, startingOffsets } from './starting-offsets.ts'

export interface GroupReaderOptions {
  readonly groupId: string
  readonly topics: readonly string[]
  /** Starting point in partitions without a committed offset. Undefined: as in the client's `consume`, which skips nothing. */
  readonly from: From | undefined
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
const onProblem = (error: unknown) => process.emitWarning(messageOf(error))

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
    const rangesOf = await this.#rangesOf(subscription)
    if (this.#isStopped) return
    this.#consumer = this.#consumerOf(subscription, rangesOf)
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

  async #rangesOf(subscription: Subscription): Promise<GroupConsumerOptions['rangesOf']> {
    const { groupId: group, from, untilEnd } = this.#options
    if (from !== undefined) {
      return async (topicPartitions) =>
        (await startingOffsets(this.#cluster, topicPartitions, from)).map(({ nextOffset, endOffset }) => ({
          start: positionAt(nextOffset),
          ...(untilEnd && { endOffset }),
        }))
    }
    const choices = { earliest: '--from beginning', latest: '--from latest' }
    const caller = { throwIfAborted() {}, onProblem }
    return await startsOf(this.#cluster, subscription, { group, choices }, caller).catch((error: unknown) => {
      throw error instanceof ClientError && error.code === 'NO_OFFSET_FOR_PARTITION'
        ? new UsageError(error.message)
        : error
    })
  }

  #consumerOf(subscription: Subscription, rangesOf: GroupConsumerOptions['rangesOf']): GroupConsumer {
    const cluster = this.#cluster
    const { groupId, untilEnd, commits, handlers, onAssigned } = this.#options
    return new GroupConsumer({
      cluster,
      groupId,
      subscription,
      instanceId: null,
      isClassic: true,
      sessionTimeoutMs,
      commits: commits ? 'after' : 'never',
      newRetries: () => cluster.retryState({ topicsWereThere: true }),
      onProblem,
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
        return (await rangesOf(topicPartitions)).map((range, i) => {
          const { committed } = topicPartitions[i]!
          // Offsets that were copied from another cluster may have its leader epochs.
          return committed === null ? range : { ...range, start: positionAt(committed.offset) }
        })
      },
      onLostPosition: async (loss) => positionAt(await resumeOffset(cluster, loss, handlers)),
      onChange: (partitions) => {
        if (untilEnd && partitions.every(({ isAtEnd }) => isAtEnd)) this.stop()
      },
    })
  }
}
