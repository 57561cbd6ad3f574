import type { ProducerRef } from '../../../../../src/broker/coordinators/runtime/index.ts'
import {
  type Brokers,
  MarkerSender,
  producerOf,
  TransactionCoordinator,
} from '../../../../../src/broker/coordinators/transaction/index.ts'
import { transactionRecordCodec } from '../../../../../src/broker/coordinators/transaction/records.ts'
import type { Transaction } from '../../../../../src/broker/coordinators/transaction/transaction.ts'
import type { Result } from '../../../../../src/broker/coordinators/transaction/types.ts'
import type { TopicsImage } from '../../../../../src/control-plane/metadata/index.ts'
import { assert, type BrokerId, type ProducerId } from '../../../../../src/foundation/base/index.ts'
import type { HeapBudget } from '../../../../../src/foundation/platform/index.ts'
import { buildBatch, ErrorCode, type TransactionMarker } from '../../../../../src/foundation/protocol/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { inlineOffload, ManualTime, MemoryStore, recordingLogger } from '../runtime/support.ts'

const transactionalId = 'payments'
export const timeoutMs = 60_000
const idExpirationMs = 20_000
export const producer = (producerId: number, producerEpoch: number) => producerOf({ producerId, producerEpoch })

export function transactionWith(changes: Partial<Transaction> = {}): Transaction {
  return {
    transactionalId,
    state: 'Empty',
    producer: producer(1, 0),
    previous: undefined,
    nextProducerId: undefined,
    timeoutMs,
    partitions: new Map(),
    startMs: -1,
    updatedMs: 0,
    version: 0,
    ...changes,
  }
}

/** A coordinator of one partition, on a store in memory. Topics 'a' and 'b' are led here; no other broker answers. */
export class TestCoordinator {
  readonly time = new ManualTime()
  readonly store = new MemoryStore()
  readonly leaders = new Map([
    ['a', 1],
    ['b', 1],
  ])
  /** The markers that were written. */
  readonly markers: (TransactionMarker & { topic: string })[] = []
  /** Answers to markers by topic, instead of success. */
  readonly markerErrors = new Map<string, ErrorCode>()
  readonly coordinator: TransactionCoordinator
  readonly metrics = new Metrics()
  partitionCount: number | undefined = 1
  hasController = true
  #leaderEpoch = 0
  #nextId = 100

  constructor(heap?: HeapBudget) {
    const platform = { clock: this.time, timers: this.time, offload: inlineOffload }
    const logger = recordingLogger()
    const byName = (name: string) =>
      this.leaders.has(name) ? { partitions: [{ leader: this.leaders.get(name) }] } : undefined
    const brokers: Brokers = {
      localId: 1 as BrokerId,
      image: () => ({ topics: { byName } as unknown as TopicsImage }),
      ask: () => Promise.reject(new Error('Unreachable')),
    }
    this.coordinator = new TransactionCoordinator({
      config: { maxTimeoutMs: timeoutMs, idExpirationMs, idExpirationCheckIntervalMs: 100_000, maxHoldMs: 100 },
      store: this.store,
      platform,
      logger,
      metrics: this.metrics,
      heap,
      partitionCount: () => this.partitionCount,
      writeTimeoutMs: 5000,
      nextProducerId: async () => (this.hasController ? (this.#nextId++ as ProducerId) : undefined),
      markers: new MarkerSender({
        brokers,
        platform,
        logger,
        writeHere: async ({ topic }, marker) => {
          if (!this.markerErrors.has(topic)) this.markers.push({ topic, ...marker })
          return this.markerErrors.get(topic) ?? ErrorCode.NONE
        },
      }),
    })
  }

  /** Starts with the id in state Empty, owned by producer 1 in `producerEpoch`. */
  static async start(producerEpoch = 0): Promise<TestCoordinator> {
    const started = new TestCoordinator()
    const record = transactionRecordCodec.encode({
      transactionalId,
      value: transactionWith({ producer: producer(1, producerEpoch), updatedMs: started.time.now() }),
    })
    started.store.preload(buildBatch({ records: [{ timestamp: 1, ...record }] }))
    await started.failOver()
    return started
  }

  /** Drops the state and loads it in the next leader epoch. */
  failOver(): Promise<void> {
    this.coordinator.becomeLeader(0, this.store.lead(0, ++this.#leaderEpoch))
    return this.time.settle()
  }

  init(current?: ProducerRef) {
    return this.coordinator.init({ transactionalId, timeoutMs, producer: current }).then(unwrap)
  }

  add(current: ProducerRef, topics = ['a']) {
    const partitions = topics.map((topic) => ({ topic, partition: 0 }))
    return this.coordinator
      .add({ transactionalId, producer: current, partitions, version: 0 })
      .then((added) => unwrap(added) ?? 'added')
  }

  end(current: ProducerRef, result: 'commit' | 'abort', version: 0 | 2 = 2) {
    return this.coordinator.end({ transactionalId, producer: current, result, version }).then(unwrap)
  }

  async describe() {
    const described = await this.coordinator.describe(transactionalId)
    assert(described.ok, 'the coordinator is loaded')
    return described.value
  }
}

function unwrap<T>(result: Result<T, string>): T | string {
  return result.ok ? result.value : result.reason
}
