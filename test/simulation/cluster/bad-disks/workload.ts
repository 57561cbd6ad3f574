import type { PartitionImage } from '../../../../src/control-plane/metadata/index.ts'
import {
  apis,
  BatchView,
  buildBatch,
  checkBatch,
  openRecordBytes,
  readRecords,
} from '../../../../src/foundation/protocol/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { topic } from '../../simulator/cluster/script.ts'
import { ScriptClients } from '../../simulator/cluster/script-clients.ts'
import type { ClusterWorld } from '../../simulator/cluster/world.ts'

const timeoutMs = 400

export interface Acknowledged {
  readonly partition: number
  readonly offset: number
  readonly value: string
}

/** Writes and reads through Kafka's protocol, and remembers what was acknowledged with acks=all. */
export class Workload extends ScriptClients {
  readonly acknowledged: Acknowledged[] = []
  readonly #partitions: () => readonly PartitionImage[]
  #count = 0
  #isWriting = false

  constructor(world: ClusterWorld, partitions: () => readonly PartitionImage[]) {
    super(world, 2 * timeoutMs)
    this.#partitions = partitions
  }

  /** Writes to every partition, with pauses of up to `maxPauseMs`. The result stops that, and waits for the last responses. */
  keepWriting(maxPauseMs: number): () => Promise<unknown> {
    const { random } = this.platform
    this.#isWriting = true
    const writers = this.#partitions().map(async ({ partition }) => {
      while (this.#isWriting) {
        const isWritten = await this.write(partition)
        await this.sleep(isWritten ? random.int(maxPauseMs) : 100)
      }
    })
    return () => {
      this.#isWriting = false
      return Promise.all(writers)
    }
  }

  /** Tries once. Resolves with true if the record was acknowledged. */
  async write(partition: number, acks: 1 | -1 = -1, sizeBytes?: number): Promise<boolean> {
    const { random, clock } = this.platform
    const brokerId = this.leaderOf(partition)
    // The large ones pass the journal by.
    const value = `record-${this.#count++};`.padEnd(
      sizeBytes ?? (random.int(8) === 0 ? 5000 : 20 + random.int(200)),
      '.',
    )
    const records = buildBatch({ records: [{ key: null, value: Buffer.from(value), timestamp: clock.now() }] })
    const request = { acks, timeoutMs, topicData: [{ name: topic, partitionData: [{ index: partition, records }] }] }
    const response = await this.ask(`${partition}`, brokerId, (client) => client.request(apis.Produce, 9, request))
    const result = response?.responses[0]?.partitionResponses[0]
    if (result?.errorCode !== 0) return false
    if (acks === -1) this.acknowledged.push({ partition, offset: result.baseOffset, value })
    return true
  }

  /** Resolves when every partition has acknowledged a new record. */
  async writeToAll(): Promise<void> {
    await Promise.all(this.#partitions().map(({ partition }) => this.retry(() => this.write(partition))))
  }

  /** Asks the leader to delete all committed records of a partition, and forgets them. */
  async deleteAll(partition: number): Promise<void> {
    const topics = [{ name: topic, partitions: [{ partitionIndex: partition, offset: -1 }] }]
    await this.ask(`${partition}`, this.leaderOf(partition), (client) =>
      client.request(apis.DeleteRecords, 2, { topics, timeoutMs }),
    )
    const others = this.acknowledged.filter((record) => record.partition !== partition)
    this.acknowledged.splice(0, this.acknowledged.length, ...others)
  }

  /** Reads every partition, and returns the acknowledged records that are not at their offsets. Retries every error. */
  async findLost(): Promise<Acknowledged[]> {
    const logs = await Promise.all(this.#partitions().map(({ partition }) => this.#readAll(partition)))
    return this.acknowledged.filter(({ partition, offset, value }) => logs[partition]!.get(offset) !== value)
  }

  async #readAll(partition: number): Promise<Map<number, string>> {
    const values = new Map<number, string>()
    for (let fetchOffset = 0; ;) {
      const partitions = [{ partition, fetchOffset, partitionMaxBytes: 1 << 20 }]
      const request = { replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, topics: [{ topic, partitions }] }
      const response = await this.ask(`${partition}`, this.leaderOf(partition), (client) =>
        client.request(apis.Fetch, 12, request),
      )
      const result = response?.responses[0]?.partitions[0]
      if (result?.errorCode !== 0) {
        await this.sleep(100)
        continue
      }
      const bytes = result.records ?? Buffer.alloc(0)
      const view = new BatchView(bytes)
      for (let at = 0; at < bytes.length; at += view.sizeBytes) {
        const check = checkBatch(bytes, at, bytes.length)
        if (check !== 'ok') throw new PropertyViolation('no damaged batch is served', `${topic}-${partition}: ${check}`)
        view.moveTo(bytes, at)
        for (const { offset, value } of readRecords(view, openRecordBytes(view, 1 << 20))) {
          values.set(offset, String(value))
        }
        fetchOffset = view.lastOffset + 1
      }
      if (fetchOffset >= result.highWatermark) return values
    }
  }
}
