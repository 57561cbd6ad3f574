import { type BrokerId, messageOf, type Offset, partitionName } from '../../../foundation/base/index.ts'
import { within } from '../../../foundation/platform/index.ts'
import { apis } from '../../../foundation/protocol/index.ts'
import type { BatchSource, PartitionLog } from '../../../storage/log/index.ts'
import { askPeer, type PeerOptions } from '../follower/leader-connection.ts'
import type { HostedReplica } from '../replica-manager-types.ts'

/** Kafka's replica id of a reader that may fetch from any replica. */
export const anyReplicaReader = -2

/** Names topics by id, and has the replica id as a plain field. */
const fetchVersion = 13
const maxBytes = 256 * 1024
/** A tiered replica may have to download the records first. */
const maxWaitMs = 1000
const timeoutMs = 2000

/** Reads committed batches from the other replicas of a partition and from tiered storage, to patch a damaged log. */
export class BatchSources {
  readonly #options: PeerOptions

  constructor(options: PeerOptions) {
    this.#options = options
  }

  /** Replicas in sync come first, then the others on active brokers, then the store. */
  of(replica: HostedReplica): BatchSource[] {
    const { localId, image, logger } = this.#options
    const { topic, partition, image: state } = replica
    const peers = [...new Set([...state.isr, ...state.replicas])].filter(
      (id) => id !== localId && image().cluster.broker(id)?.fenced === false,
    )
    const sources: BatchSource[] = peers.map((id) => (offset) => this.#fetch(id, replica, offset))
    if (partition?.tiered !== undefined) sources.push((offset) => this.#download(partition.log, offset))
    const onError = (error: unknown) => {
      logger.info(
        { partition: partitionName(topic, state.partition), error: messageOf(error) },
        'no sound copy was read',
      )
      return undefined
    }
    return sources.map((source) => (offset) => source(offset).catch(onError))
  }

  async #fetch(
    brokerId: BrokerId,
    { topicId, image }: HostedReplica,
    fetchOffset: Offset,
  ): Promise<Buffer | undefined> {
    const topics = [{ topicId, partitions: [{ partition: image.partition, fetchOffset, partitionMaxBytes: maxBytes }] }]
    const request = { replicaId: anyReplicaReader, maxWaitMs, minBytes: 1, maxBytes, topics }
    const response = await askPeer(this.#options, brokerId, timeoutMs, (client) =>
      client.request(apis.Fetch, fetchVersion, request),
    )
    return response?.responses[0]?.partitions[0]?.records ?? undefined
  }

  async #download(log: PartitionLog, fetchOffset: Offset): Promise<Buffer | undefined> {
    const options = { fetchOffset, endOffset: log.highWatermark, maxBytes, minOneBatch: true }
    for (;;) {
      const read = log.tiering.readRemote(options)
      if (!('pending' in read)) {
        const records = Buffer.concat(read.chunks)
        read.release()
        return records
      }
      if ((await within(this.#options.platform.timers, timeoutMs, read.pending)) === 'overdue') return undefined
    }
  }
}
