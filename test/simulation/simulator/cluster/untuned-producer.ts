import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { type Platform, pause } from '../../../../src/foundation/platform/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'

/** librdkafka's socket.timeout.ms. No fault of a run lasts that long. */
const requestTimeoutMs = 60_000
const backoffMs = 100
const burstEveryMs = 400
const burstSize = 3

export interface WrittenPartition {
  readonly index: number
  /** Batches without an acknowledgement, by the number that is their value. */
  readonly pending: Map<number, Buffer>
  readonly acknowledged: number[]
  readonly leaders: Set<number>
  readonly errorCodes: Set<number>
  leader: number
  leaderEpoch: number
  sentCount: number
  readonly inFlight: Set<number>
  /** After an error nothing is sent until the requests in flight have ended. */
  isRetrying: boolean
  acknowledgedAtMs: number
  longestGapMs: number
}

/**
 * A producer as librdkafka is at its defaults: acks=all, no idempotence, several requests in flight, and a long timeout. It asks for
 * metadata only after an error, and gives up a connection only when the metadata names another leader.
 */
export class UntunedProducer {
  readonly partitions: readonly WrittenPartition[]
  readonly #platform: Platform
  readonly #topic: string
  readonly #addresses: ReadonlyMap<number, { host: string; port: number }>
  readonly #connections = new Map<number, Promise<KafkaClient>>()
  #isRefreshing = false
  isWriting = true

  constructor(platform: Platform, topic: string, addresses: ReadonlyMap<number, { host: string; port: number }>) {
    this.#platform = platform
    this.#topic = topic
    this.#addresses = addresses
    this.partitions = [...addresses].map((_, index) => ({
      index,
      pending: new Map(),
      acknowledged: [],
      leaders: new Set(),
      errorCodes: new Set(),
      leader: -1,
      leaderEpoch: -1,
      sentCount: 0,
      inFlight: new Set(),
      isRetrying: false,
      acknowledgedAtMs: platform.clock.monotonic(),
      longestGapMs: 0,
    }))
    void this.#refresh(1).then(() => this.#write())
  }

  /** The longest time that a partition has gone without an acknowledgement. */
  get longestGapMs(): number {
    const nowMs = this.#platform.clock.monotonic()
    return Math.max(...this.partitions.map((each) => Math.max(each.longestGapMs, nowMs - each.acknowledgedAtMs)))
  }

  async #write(): Promise<void> {
    for (; this.isWriting; await pause(this.#platform.timers, burstEveryMs)) {
      for (const partition of this.partitions) {
        for (let i = 0; i < burstSize; i++) {
          const value = Buffer.from(String(partition.sentCount))
          partition.pending.set(
            partition.sentCount++,
            buildBatch({ records: [{ timestamp: this.#platform.clock.now(), value }] }),
          )
        }
        this.#flush(partition)
      }
    }
  }

  #flush(partition: WrittenPartition): void {
    if (partition.inFlight.size === 0) partition.isRetrying = false
    if (partition.isRetrying) return
    for (const [number, batch] of partition.pending)
      if (!partition.inFlight.has(number)) void this.#send(partition, number, batch)
  }

  async #send(partition: WrittenPartition, number: number, records: Buffer): Promise<void> {
    const { leader, index } = partition
    const topicData = [{ name: this.#topic, partitionData: [{ index, records }] }]
    partition.inFlight.add(number)
    const errorCode = await this.#request(leader, (client) =>
      client.request(apis.Produce, 9, { acks: -1, timeoutMs: 30_000, topicData }),
    ).then(
      ({ responses }) => responses[0]!.partitionResponses[0]!.errorCode,
      () => undefined,
    )
    partition.inFlight.delete(number)
    if (errorCode === ErrorCode.NONE) {
      const nowMs = this.#platform.clock.monotonic()
      partition.pending.delete(number)
      partition.acknowledged.push(number)
      partition.longestGapMs = Math.max(partition.longestGapMs, nowMs - partition.acknowledgedAtMs)
      partition.acknowledgedAtMs = nowMs
      return
    }
    if (errorCode !== undefined) partition.errorCodes.add(errorCode)
    partition.isRetrying = true
    await this.#refresh(leader)
  }

  /** Asks the broker that caused the error first, and the next one if that fails or is silent for a second. */
  async #refresh(firstId: number): Promise<void> {
    if (this.#isRefreshing) return
    this.#isRefreshing = true
    const { timers } = this.#platform
    for (let id = Math.max(firstId, 1); ; id = (id % this.#addresses.size) + 1) {
      await pause(timers, backoffMs)
      const asking = this.#request(id, (client) =>
        client.request(apis.Metadata, 9, { topics: [{ name: this.#topic }] }),
      )
      const metadata = await Promise.race([asking.catch(() => undefined), pause(timers, 1000)])
      if (metadata === undefined) continue
      for (const { partitionIndex, leaderId, leaderEpoch } of metadata.topics[0]!.partitions) {
        const partition = this.partitions[partitionIndex]!
        if (leaderId < 0 || leaderEpoch < partition.leaderEpoch) continue
        if (leaderId !== partition.leader && partition.inFlight.size > 0) this.#drop(partition.leader)
        Object.assign(partition, { leader: leaderId, leaderEpoch })
        partition.leaders.add(leaderId)
      }
      break
    }
    this.#isRefreshing = false
    await pause(timers, backoffMs)
    for (const partition of this.partitions) this.#flush(partition)
  }

  async #request<T>(id: number, ask: (client: KafkaClient) => Promise<T>): Promise<T> {
    const connecting = this.#connections.get(id) ?? this.#connect(id)
    this.#connections.set(id, connecting)
    try {
      return await ask(await connecting)
    } catch (error) {
      if (this.#connections.get(id) === connecting) this.#drop(id)
      throw error
    }
  }

  async #connect(id: number): Promise<KafkaClient> {
    const options = { platform: this.#platform, clientId: 'rdkafka', timeoutMs: requestTimeoutMs }
    const client = await KafkaClient.connect({ ...options, ...this.#addresses.get(id)! })
    await client.request(apis.ApiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2.16.0' })
    return client
  }

  #drop(id: number): void {
    this.#connections.get(id)?.then(
      (client) => client.close(),
      () => undefined,
    )
    this.#connections.delete(id)
  }
}
