import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, expectNoError } from '../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { until } from '../condition.ts'

const transactionalId = 'load'
const timeoutMs = 60_000

/**
 * Transactions that write their number to every partition of a topic. Every fourth is aborted. Like Kafka's producer, it retries
 * the errors that Kafka calls retriable, and fails on any other.
 */
export class TransactionalLoad {
  /** The numbers of the committed transactions. */
  readonly committed: number[] = []
  readonly #cluster: Cluster
  readonly #topic: string
  readonly #running: Promise<void>
  #failure: { readonly error: unknown } | undefined
  #isStopping = false

  static async start(bootstrapServers: string, topic: string): Promise<TransactionalLoad> {
    const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs })
    const load = new TransactionalLoad(cluster, topic)
    await load.untilProgress()
    return load
  }

  private constructor(cluster: Cluster, topic: string) {
    this.#cluster = cluster
    this.#topic = topic
    this.#running = this.#run().catch((error: unknown) => {
      this.#failure = { error }
    })
  }

  async untilProgress(): Promise<void> {
    const target = this.committed.length + 2
    await until(() => this.#failure !== undefined || this.committed.length >= target, 'transactions commit')
    if (this.#failure !== undefined) throw this.#failure.error
  }

  /** Ends after the current transaction. Throws the error that stopped the load earlier, if any. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
    this.#cluster.close()
    if (this.#failure !== undefined) throw this.#failure.error
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true
    this.#cluster.close()
    await this.#running
  }

  async #run(): Promise<void> {
    const cluster = this.#cluster
    const coordinator = () => cluster.coordinatorOf(transactionalId, 'transaction')
    let producer: { producerId: number; producerEpoch: number } = await this.#accepted('InitProducerId', async () =>
      (await coordinator()).callVersion(apis.InitProducerId, 5, { transactionalId, transactionTimeoutMs: 300_000 }),
    )
    const { partitions } = await cluster.topic(this.#topic)
    for (let number = 0; !this.#isStopping; number++) {
      const { producerId, producerEpoch } = producer
      const records = [{ timestamp: Date.now(), value: Buffer.from(`${number}`) }]
      for (const { partition: index } of partitions) {
        // Each transaction has a new epoch (KIP-890), so its sequence starts at 0.
        const batch = buildBatch({ records, producerId, producerEpoch, baseSequence: 0, transactional: true })
        const topicData = [{ name: this.#topic, partitionData: [{ index, records: [batch] }] }]
        await this.#accepted('Produce', async () => {
          const leader = await cluster.leaderOf(this.#topic, index)
          const request = { transactionalId, acks: -1, timeoutMs: 10_000, topicData }
          return (await leader.callVersion(apis.Produce, 12, request)).responses[0]!.partitionResponses[0]!
        })
      }
      const committed = number % 4 !== 3
      producer = await this.#accepted('EndTxn', async () =>
        (await coordinator()).callVersion(apis.EndTxn, 5, { transactionalId, producerId, producerEpoch, committed }),
      )
      if (committed) this.committed.push(number)
      await sleep(20) // leaves the processor to the nodes
    }
  }

  #accepted<Response extends { errorCode: number }>(what: string, send: () => Promise<Response>): Promise<Response> {
    return this.#cluster.retrying(async () => {
      let response = await send()
      for (; response.errorCode === ErrorCode.CONCURRENT_TRANSACTIONS; response = await send()) await sleep(20)
      expectNoError(what, response.errorCode)
      return response
    })
  }
}
