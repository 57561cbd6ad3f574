import { apis, buildBatch, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { connect, readPartition } from '../../test/support/clients/kafka-connection.ts'
import type { ClusterProcesses } from '../../test/support/processes/cluster-processes.ts'
import { nodeIds } from '../rig/cluster-client.ts'
import { sleep } from '../rig/waiting.ts'
import { NodesClient } from './admin.ts'
import { audit } from './audit.ts'
import { Pulse } from './pulse.ts'

export interface ProducerOptions {
  readonly cluster: ClusterProcesses
  readonly topic: string
  readonly partitions: readonly number[]
  readonly producerId: number
  /** Pause after an acknowledgement. */
  readonly pauseMs: number
  /** Pause between two Metadata requests to one node. */
  readonly lookMs: number
  /** Records for each partition. Unlimited by default. */
  readonly records?: number
}

interface Partition {
  readonly index: number
  leader: number
  leaderEpoch: number
  /** Also the sequence number of the record being sent. */
  acknowledged: number
  firstOffset: number | undefined
}

const retryMs = 20
const reconnectMs = 100
const stallMs = 500

/**
 * An idempotent producer with acks=all and one request in flight per broker. It keeps asking every node for the leaders, and
 * abandons a request as soon as a leader has moved. So it measures the cluster, and no timeout of a client.
 */
export class Producer {
  readonly pulse: Pulse
  /** Produce requests that met an error code or a broken connection, or were abandoned. */
  failedRequests = 0
  /** Called with each Metadata answer and the ids that it names as brokers or leaders (-1: a partition has none). */
  onMetadata: (node: number, brokers: readonly number[], leaders: readonly number[]) => void = () => undefined
  readonly #options: ProducerOptions
  readonly #partitions: ReadonlyMap<number, Partition>
  readonly #sender: NodesClient
  readonly #looker: NodesClient
  #isStopped = false

  constructor(options: ProducerOptions) {
    this.#options = options
    this.#sender = new NodesClient(options.cluster, 35_000)
    this.#looker = new NodesClient(options.cluster, 5000)
    this.pulse = new Pulse(options.partitions.length, stallMs + options.pauseMs)
    const fresh = { leader: -1, leaderEpoch: -1, acknowledged: 0, firstOffset: undefined }
    this.#partitions = new Map(options.partitions.map((index) => [index, { index, ...fresh }]))
    for (const node of nodeIds) {
      void this.#keepLooking(node)
      void this.#keepSending(node)
    }
  }

  get isDone(): boolean {
    return this.#unfinished().length === 0
  }

  [Symbol.dispose](): void {
    this.#isStopped = true
    this.#sender.close()
    this.#looker.close()
  }

  /** Reads everything back from the given leaders, and compares it with the acknowledgements. */
  async readBack(leaders: readonly number[]): Promise<{ acknowledged: number; lost: number; doubled: number }> {
    const { cluster, topic, producerId } = this.#options
    const total = { acknowledged: 0, lost: 0, doubled: 0 }
    for (const { index, acknowledged, firstOffset } of this.#partitions.values()) {
      const client = await connect(cluster.address(leaders[index]!))
      const batches = await readPartition(client, topic, index, firstOffset).finally(() => client.close())
      const own = batches.filter((batch) => batch.producerId === producerId)
      const { lost, doubled } = audit(
        acknowledged,
        own.flatMap(({ records }) => records.map(({ value }) => Number(String(value)))),
      )
      total.acknowledged += acknowledged
      total.lost += lost
      total.doubled += doubled
    }
    return total
  }

  #unfinished(): Partition[] {
    return [...this.#partitions.values()].filter(({ acknowledged }) => acknowledged !== this.#options.records)
  }

  async #keepSending(node: number): Promise<void> {
    while (!this.#isStopped) {
      const led = this.#unfinished().filter(({ leader }) => leader === node)
      if (led.length === 0) {
        await sleep(retryMs)
        continue
      }
      const isAcknowledged = await this.#send(node, led).catch(() => undefined)
      if (isAcknowledged !== true) this.failedRequests++
      await sleep(isAcknowledged === undefined ? reconnectMs : isAcknowledged ? this.#options.pauseMs : retryMs)
    }
  }

  async #send(node: number, led: readonly Partition[]): Promise<boolean> {
    const { topic, producerId, partitions } = this.#options
    const sent = new Map(led.map(({ index, acknowledged }) => [index, acknowledged]))
    const partitionData = [...sent].map(([index, baseSequence]) => {
      const records = [{ timestamp: Date.now(), value: Buffer.from(String(baseSequence).padEnd(100)) }]
      return { index, records: buildBatch({ records, producerId, producerEpoch: 0, baseSequence }) }
    })
    const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name: topic, partitionData }] }
    const { responses } = await this.#sender.request(node, apis.Produce, 9, body)
    const nowMs = Date.now()
    const accepted = responses[0]!.partitionResponses.filter(({ errorCode }) => errorCode === ErrorCode.NONE)
    for (const { index, baseOffset } of accepted) {
      const partition = this.#partitions.get(index)!
      if (partition.acknowledged !== sent.get(index)) continue // the new leader answered first
      partition.acknowledged++
      partition.firstOffset ??= baseOffset
      this.pulse.beat(partitions.indexOf(index), nowMs)
    }
    return accepted.length === led.length
  }

  async #keepLooking(node: number): Promise<void> {
    while (!this.#isStopped) {
      await this.#look(node).catch(() => sleep(reconnectMs))
      await sleep(this.#options.lookMs)
    }
  }

  async #look(node: number): Promise<void> {
    const { brokers, topics } = await this.#looker.metadata(node, [this.#options.topic])
    const seen = topics[0]!.partitions
    this.onMetadata(
      node,
      brokers.map(({ nodeId }) => nodeId),
      seen.map(({ leaderId }) => leaderId),
    )
    for (const { partitionIndex, leaderId, leaderEpoch } of seen) {
      const partition = this.#partitions.get(partitionIndex)
      if (partition === undefined || leaderId < 0 || leaderEpoch <= partition.leaderEpoch) continue
      if (leaderId !== partition.leader) this.#sender.drop(partition.leader)
      partition.leader = leaderId
      partition.leaderEpoch = leaderEpoch
    }
  }
}
