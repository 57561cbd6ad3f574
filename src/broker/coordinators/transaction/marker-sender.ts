/**
 * Sends the markers of a prepared transaction to the leaders of its partitions. A marker tells a partition that the transaction
 * has committed or aborted, and `read_committed` consumers wait until it is there.
 *
 * The outcome is stored already, and the client may have been told. So the sender cannot give up after some attempts. It
 * retries each partition until its marker is committed or its topic is deleted, and warns every 30 s. It stops early only if
 * this broker ceases to be the coordinator, because the successor sends the markers again. A partition that knows a newer epoch
 * of the producer is given up too, since no retry could succeed.
 *
 * Retries have a danger of their own. Say that a request gets no response, its retry succeeds, and the producer begins its next
 * transaction. If the first request then arrives after all, its marker could end that next transaction. So each request says
 * how many earlier ones to that leader were lost, and a leader refuses a request once it has seen a later count.
 */
import { noLeader } from '../../../control-plane/metadata/index.ts'
import {
  type BrokerEpoch,
  type BrokerId,
  messageOf,
  partitionName,
  type TopicPartition,
} from '../../../foundation/base/index.ts'
import { type Platform, pause } from '../../../foundation/platform/index.ts'
import { apis, ErrorCode, errorName, type TransactionMarker } from '../../../foundation/protocol/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { Leadership } from '../runtime/index.ts'
import type { Brokers, WriteMarker } from './ports.ts'
import { groupPartitions, listPartitions, type Transaction } from './transaction.ts'

interface MarkerSenderOptions {
  readonly brokers: Brokers
  readonly brokerEpoch?: () => BrokerEpoch | undefined
  readonly writeHere: WriteMarker
  readonly platform: Pick<Platform, 'clock' | 'timers'>
  readonly logger: Logger
}

interface Attempt extends TopicPartition {
  readonly errorCode: number
}

const firstRetryMs = 10
const maxRetryMs = 200
const warningIntervalMs = 30_000

export class MarkerSender {
  readonly #options: MarkerSenderOptions
  /** By leader: the requests without a response. A leader refuses those once it has seen a later one. */
  readonly #lostCounts = new Map<BrokerId, number>()

  constructor(options: MarkerSenderOptions) {
    this.#options = options
  }

  /** Resolves when each partition has committed its marker or is deleted, or when `leadership` has ended. Never rejects. */
  async send(prepared: Transaction, leadership: Leadership): Promise<void> {
    const { platform, logger } = this.#options
    const { transactionalId } = prepared
    const marker: TransactionMarker = {
      ...prepared.producer,
      coordinatorEpoch: leadership.leaderEpoch,
      result: prepared.state === 'PrepareCommit' ? 'commit' : 'abort',
      transactionVersion: prepared.version,
    }
    let left = listPartitions(prepared)
    let warnedMs = platform.clock.monotonic()
    for (let retryMs = firstRetryMs; leadership.isActive; retryMs = Math.min(2 * retryMs, maxRetryMs)) {
      const failed: Attempt[] = []
      for (const attempt of await this.#writeAll(left, marker)) {
        // The partition knows a newer epoch, so no retry can succeed.
        if (attempt.errorCode === ErrorCode.INVALID_PRODUCER_EPOCH)
          logger.warn({ transactionalId, ...shown(attempt) }, 'transaction marker rejected')
        else if (attempt.errorCode !== ErrorCode.NONE) failed.push(attempt)
      }
      if (failed.length === 0 || !leadership.isActive) return
      if (platform.clock.monotonic() - warnedMs >= warningIntervalMs) {
        warnedMs = platform.clock.monotonic()
        logger.warn(
          { transactionalId, missing: failed.length, ...shown(failed[0]!) },
          'transaction is waiting for its markers to be written',
        )
      }
      left = failed
      await pause(platform.timers, retryMs)
    }
  }

  async #writeAll(partitions: readonly TopicPartition[], marker: TransactionMarker): Promise<Attempt[]> {
    const { brokers, writeHere } = this.#options
    const { topics } = brokers.image()
    const byLeader = Map.groupBy(
      partitions,
      ({ topic, partition }) => topics.byName(topic)?.partitions[partition]?.leader,
    )
    const attempts = [...byLeader].map(async ([leader, led]) => {
      if (leader === undefined) return [] // The topic was deleted.
      if (leader === noLeader) return led.map((each) => ({ ...each, errorCode: ErrorCode.LEADER_NOT_AVAILABLE }))
      if (leader !== brokers.localId) return await this.#writeAt(leader, led, marker)
      return await Promise.all(led.map(async (each) => ({ ...each, errorCode: await writeHere(each, marker) })))
    })
    return (await Promise.all(attempts)).flat()
  }

  async #writeAt(
    leader: BrokerId,
    partitions: readonly TopicPartition[],
    marker: TransactionMarker,
  ): Promise<Attempt[]> {
    const { brokers, logger } = this.#options
    const topics = [...groupPartitions(partitions)].map(([name, indexes]) => ({ name, partitionIndexes: [...indexes] }))
    const markers = [{ ...marker, transactionResult: marker.result === 'commit', topics }]
    const codes = new Map<string, number>()
    const senderEpoch = this.#options.brokerEpoch?.() ?? -1
    const lostRequestCount = this.#lostCounts.get(leader) ?? 0
    try {
      const response = await brokers.ask(leader, apis.WriteTxnMarkers, 2, { markers, senderEpoch, lostRequestCount })
      for (const topic of response.markers[0]?.topics ?? []) {
        for (const each of topic.partitions) codes.set(partitionName(topic.name, each.partitionIndex), each.errorCode)
      }
    } catch (error) {
      this.#lostCounts.set(leader, (this.#lostCounts.get(leader) ?? 0) + 1)
      logger.debug({ leader, error: messageOf(error) }, 'transaction markers not sent')
    }
    return partitions.map((each) => ({
      ...each,
      errorCode: codes.get(partitionName(each.topic, each.partition)) ?? ErrorCode.NETWORK_EXCEPTION,
    }))
  }
}

function shown({ topic, partition, errorCode }: Attempt) {
  return { topic, partition, error: errorName(errorCode) }
}
