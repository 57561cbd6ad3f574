import type { KafkaClient } from '../../src/foundation/network/index.ts'
import { apis, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { recordsIn } from '../jepsen/clients/fetching.ts'
import { pause, Session, type World } from '../jepsen/clients/session.ts'
import { initProducerId, ProduceError, produceBatch } from '../support/clients/producing.ts'

const recordsPerBatch = 32
const recordBytes = 1000
export const batchBytes = recordsPerBatch * recordBytes

/**
 * The only producer of a partition, and a reader behind it. Each record holds the offset that it must get. A lost or
 * doubled record therefore shows without a history, which would not fit in memory.
 */
export class NumberedStream {
  /** Time between batches. 0 sends as fast as they are acknowledged. */
  intervalMs = 0
  acknowledged = 0
  read = 0
  /** From send to acknowledgement. The caller empties it. */
  readonly latenciesMs: number[] = []
  readonly #world: World
  readonly #partition: number

  constructor(world: World, partition: number) {
    this.#world = world
    this.#partition = partition
  }

  async run(): Promise<void> {
    await Promise.all([this.#produce(), this.#consume()])
  }

  async #produce(): Promise<void> {
    let identity: Awaited<ReturnType<typeof initProducerId>> | undefined
    let dueMs = 0
    await this.#repeat(async (client) => {
      if (this.#world.isDraining) return await pause(20)
      identity ??= await initProducerId(client)
      const baseSequence = this.acknowledged
      const records = Array.from({ length: recordsPerBatch }, (_, index) => ({
        timestamp: Date.now(),
        value: Buffer.from(`${baseSequence + index}`.padStart(recordBytes, '0')),
      }))
      const sentMs = performance.now()
      const offset = await produceBatch(
        client,
        this.#world.topic,
        this.#partition,
        { records, ...identity, baseSequence },
        -1,
      )
      this.latenciesMs.push(performance.now() - sentMs)
      if (offset !== baseSequence) this.#fail(`record ${baseSequence} was acknowledged at offset ${offset}`)
      this.acknowledged += recordsPerBatch
      // Only short delays are made up, so an outage is not followed by a long burst.
      dueMs = Math.max(dueMs + this.intervalMs, sentMs - 200)
      const waitMs = dueMs - performance.now()
      if (waitMs > 0) await pause(waitMs)
    })
  }

  async #consume(): Promise<void> {
    await this.#repeat(async (client) => {
      const partitions = [{ partition: this.#partition, fetchOffset: this.read, partitionMaxBytes: 1 << 20 }]
      const topics = [{ topic: this.#world.topic, partitions }]
      const request = { maxWaitMs: 200, minBytes: 1, topics, forgottenTopicsData: [], rackId: '' }
      const { errorCode, records } = (await client.request(apis.Fetch, 12, request)).responses[0]!.partitions[0]!
      if (errorCode !== ErrorCode.NONE) throw new Error(`Fetch error ${errorCode}`)
      for (const { value } of recordsIn(records ?? Buffer.alloc(0))) {
        if (Number(value) !== this.read) return this.#fail(`record ${Number(value)} came in place of ${this.read}`)
        this.read++
      }
    })
  }

  /** Retries every error but a gap in the sequence. An error that lasts shows as a lack of progress. */
  async #repeat(step: (leader: KafkaClient) => Promise<void>): Promise<void> {
    const session = new Session(this.#world)
    while (!this.#world.isOver) {
      try {
        const leader = await session.leader(this.#partition)
        await (leader === undefined ? pause(20) : step(await session.connection(leader.id)))
      } catch (error) {
        if (error instanceof ProduceError && error.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) {
          this.#fail(`the leader lacks acknowledged records before ${this.acknowledged}`)
        }
        session.forgetLeader(this.#partition)
        await pause(20)
      }
    }
    session.close()
  }

  #fail(message: string): void {
    this.#world.recording.refusals.push(`Partition ${this.#partition}: ${message}`)
    this.#world.isOver = true
  }
}
