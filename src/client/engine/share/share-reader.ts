import type { Cluster } from '../cluster.ts'
import { connectionErrorText } from '../errors.ts'
import type { FetcherHandlers } from '../fetcher.ts'
import type { Delivery } from './delivery.ts'
import { ShareConsumer, type ShareConsumerOptions } from './share-consumer.ts'

export interface ShareReaderOptions extends Pick<ShareConsumerOptions, 'groupId' | 'topics' | 'from' | 'limit'> {
  readonly handlers: Pick<FetcherHandlers, 'onRecords'>
  readonly onProblem: (text: string) => void
}

/** The default of `max.poll.records` in Kafka's share consumer. */
const capacity = 500

/** Reads as a member of a share group: accepts the records that the handler takes, and releases the others. */
export class ShareReader {
  readonly #options: ShareReaderOptions
  readonly #consumer: ShareConsumer
  #running: Promise<void> | undefined
  #failure: { readonly error: unknown } | undefined

  constructor(cluster: Cluster, options: ShareReaderOptions) {
    this.#options = options
    this.#consumer = new ShareConsumer(cluster, {
      ...options,
      capacity,
      maxOutageMs: cluster.timeoutMs,
      onProblem: (error) => options.onProblem(connectionErrorText(error)),
      onDeliveries: (deliveries) => void this.#handOver(deliveries),
    })
  }

  /** Resolves after `stop`, when the taken records are accepted and the group is left. */
  async run(): Promise<void> {
    this.#running = this.#consumer
      .prepare()
      .then(() => this.#consumer.join())
      .then(() => this.#consumer.run())
    await this.#running
    if (this.#failure !== undefined) throw this.#failure.error
  }

  stop(): void {
    this.#consumer.stop()
  }

  /** Leaves the group at once, before the process exits. Records that are not accepted yet will be delivered again. */
  async abandon(): Promise<void> {
    this.#consumer.abort('The output was closed')
    await this.#running
  }

  async #handOver(deliveries: readonly Delivery[]): Promise<void> {
    const { handlers, onProblem } = this.#options
    // One line for a fetch: its locks are mostly lost together.
    let isReported = false
    for (const delivery of deliveries) {
      delivery.onLost = ({ message }) => {
        if (!isReported) onProblem(message)
        isReported = true
      }
    }
    for (const ofPartition of Map.groupBy(deliveries, ({ record }) => `${record.partition} ${record.topic}`).values()) {
      let takenCount = 0
      try {
        if (this.#failure === undefined) takenCount = await handlers.onRecords(ofPartition.map(({ record }) => record))
      } catch (error) {
        this.#failure ??= { error }
        this.stop()
      }
      for (const [index, delivery] of ofPartition.entries()) delivery.settle(index < takenCount ? 'accept' : 'release')
    }
  }
}
