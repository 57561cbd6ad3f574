/** The clients of a `Cloud`. They speak the protocol directly, and build their batches once. */
import type { LeaderEpoch } from '../../../../src/foundation/base/index.ts'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { Prng, shuffled } from '../../simulator/platform/prng.ts'
import type { Cloud } from './cloud.ts'

export const [kib, mib] = [2 ** 10, 2 ** 20]

/** A batch of about `sizeBytes`, with one record for each key. */
export function batchOf(cloud: Cloud, sizeBytes: number, keys: readonly (number | null)[] = [null]): Buffer {
  const value = Buffer.alloc(sizeBytes / keys.length, 'v')
  const timestamp = cloud.clients.clock.now()
  return buildBatch({
    records: keys.map((key) => ({ key: key === null ? null : Buffer.from(String(key)), value, timestamp })),
  })
}

/** With acks=all. Throws for any error code. */
export async function produce(client: KafkaClient, name: string, partitions: readonly number[], records: Buffer) {
  const topicData = [{ name, partitionData: partitions.map((index) => ({ index, records })) }]
  const { responses } = await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 60_000, topicData })
  const failed = responses[0]!.partitionResponses.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
  if (failed) throw new Error(`Produce to ${name}-${failed.index} failed with error ${failed.errorCode}`)
}

/** The indexes of a topic's partitions, by their leaders. */
function byLeader(cloud: Cloud, topic: string): Map<number, number[]> {
  const led = new Map<number, number[]>()
  for (const [index, { leader }] of cloud.partitions(topic).entries())
    led.set(leader, [...(led.get(leader) ?? []), index])
  return led
}

/** A load counts its failed requests and goes on, because a leader that moves is a result of a scenario. */
abstract class Load {
  errorCount = 0
  protected isStopped = false
  protected readonly cloud: Cloud

  constructor(cloud: Cloud) {
    this.cloud = cloud
  }

  stop(): void {
    this.isStopped = true
  }

  protected readonly onError = (): Promise<void> => {
    this.errorCount++
    return this.cloud.sleep(100)
  }
}

/** Sends records of 100 bytes at random times, whether or not earlier ones were acknowledged. */
export class Application extends Load {
  /** The send times of the records that wait. */
  readonly #waiting = new Set<{ readonly sentMs: number }>()
  #latenciesMs: number[] = []

  /** Resolves when each partition has a record, so that its files exist. */
  static async start(cloud: Cloud, topic: string, recordsPerSecond: number): Promise<Application> {
    const application = new Application(cloud)
    const batch = batchOf(cloud, 100)
    const clients: KafkaClient[] = []
    for (const [leader, partitions] of byLeader(cloud, topic)) {
      const client = await cloud.run(cloud.connect(leader))
      for (const index of partitions) clients[index] = client
      for (const _ of [1, 2]) await cloud.run(produce(client, topic, partitions, batch))
    }
    cloud.watch(application.#send(clients, topic, batch, recordsPerSecond))
    return application
  }

  /** The latencies since the last call. A record that still waits counts with its age. */
  takeLatency() {
    const agesMs = Array.from(this.#waiting, ({ sentMs }) => this.cloud.nowMs - sentMs)
    return percentilesOf([...this.#latenciesMs.splice(0), ...agesMs])
  }

  async #send(clients: readonly KafkaClient[], topic: string, batch: Buffer, recordsPerSecond: number): Promise<void> {
    const { cloud } = this
    const random = new Prng(cloud.simulation.seed, 'application')
    while (!this.isStopped) {
      const partition = random.between(0, clients.length - 1)
      const record = { sentMs: cloud.nowMs }
      this.#waiting.add(record)
      void produce(clients[partition]!, topic, [partition], batch)
        .catch(this.onError)
        .then(() => {
          this.#waiting.delete(record)
          for (const list of [this.#latenciesMs, cloud.recentMs]) list.push(cloud.nowMs - record.sentMs)
        })
      await cloud.sleep(random.between(500, 1500) / recordsPerSecond)
    }
  }
}

export function percentilesOf(latenciesMs: number[]) {
  latenciesMs.sort((a, b) => a - b)
  const at = (share: number) => latenciesMs[Math.ceil(share * latenciesMs.length) - 1] ?? Number.NaN
  return { p50: at(0.5), p99: at(0.99), max: at(1) }
}

export interface BlastShape {
  readonly batchBytes: number
  /** Partitions in one request, each with one batch. */
  readonly width: number
  /** To each leader. */
  readonly connections: number
  /** Each request has other partitions, as keys cause it. Otherwise the partitions take turns. */
  readonly isRandom?: boolean
}

/** Producers that send as fast as they can, with five requests in flight on each connection. */
export class Blast extends Load {
  ackedBytes = 0
  readonly done: Promise<unknown>
  #sentBytes = 0

  /** `batchAt` gives the batch of each request, by its number. */
  constructor(cloud: Cloud, topic: string, shape: BlastShape, totalBytes = Infinity, batchAt?: (n: number) => Buffer) {
    super(cloud)
    const shared = batchOf(cloud, shape.batchBytes)
    const random = new Prng(cloud.simulation.seed, 'blast')
    let requestCount = 0
    const toLeader = ([leader, partitions]: [number, number[]]) => {
      let next = 0
      const width = Math.min(shape.width, partitions.length)
      const send = async (client: KafkaClient) => {
        while (!this.isStopped && this.#sentBytes < totalBytes) {
          const batch = batchAt?.(requestCount++) ?? shared
          const order = shape.isRandom ? shuffled(random, partitions) : partitions
          const chosen = Array.from({ length: width }, () => order[next++ % order.length]!)
          this.#sentBytes += width * batch.length
          await produce(client, topic, chosen, batch).then(() => {
            this.ackedBytes += width * batch.length
          }, this.onError)
        }
      }
      return Array.from({ length: shape.connections }, async () => {
        const client = await cloud.connect(leader)
        await Promise.all(Array.from({ length: 5 }, () => send(client)))
        client.close()
      })
    }
    this.done = Promise.all([...byLeader(cloud, topic)].flatMap(toLeader))
    cloud.watch(this.done)
  }
}

/** Consumers with Java's fetch sizes, which share the partitions of a topic and read them from offset 0. */
export class Consumers extends Load {
  fetchedBytes = 0
  /** For each batch, the time from its append to its arrival. The topic needs `LogAppendTime`. */
  readonly delaysMs: number[] = []
  readonly #topic: string

  constructor(cloud: Cloud, topic: string, count = 1) {
    super(cloud)
    this.#topic = topic
    for (const [leader, partitions] of byLeader(cloud, topic)) {
      for (let member = 0; member < count; member++) {
        const own = partitions.filter((_, i) => i % count === member)
        if (own.length > 0) cloud.watch(this.#consume(leader, own))
      }
    }
  }

  async #consume(leader: number, own: readonly number[]): Promise<void> {
    const client = await this.cloud.connect(leader)
    const offsets = new Map(own.map((partition) => [partition, 0]))
    while (!this.isStopped) {
      const partitions = Array.from(offsets, ([partition, fetchOffset]) => ({
        partition,
        fetchOffset,
        currentLeaderEpoch: -1 as LeaderEpoch,
        partitionMaxBytes: mib,
      }))
      const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 * mib, topics: [{ topic: this.#topic, partitions }] }
      const { responses } = await client.request(apis.Fetch, 12, request)
      for (const { partitionIndex, errorCode, records } of responses[0]!.partitions) {
        if (errorCode !== ErrorCode.NONE) await this.onError()
        const nextOffset = records?.length ? this.#take(records as Buffer) : undefined
        if (nextOffset === undefined) continue
        // A partition that got records goes last, so that all get their turn.
        offsets.delete(partitionIndex)
        offsets.set(partitionIndex, nextOffset)
      }
    }
  }

  /** Returns the offset after the last whole batch. */
  #take(records: Buffer): number | undefined {
    let nextOffset: number | undefined
    for (let at = 0; at + 12 <= records.length;) {
      const sizeBytes = 12 + records.readInt32BE(at + 8)
      if (at + sizeBytes > records.length) break
      nextOffset = Number(records.readBigInt64BE(at)) + records.readInt32BE(at + 23) + 1
      this.delaysMs.push(this.cloud.clients.clock.now() - Number(records.readBigInt64BE(at + 35)))
      this.fetchedBytes += sizeBytes
      at += sizeBytes
    }
    return nextOffset
  }
}
