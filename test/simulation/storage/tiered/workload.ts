import { batchesOf } from '../../../../src/broker/coordinators/share/record-selection.ts'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import { shareStateTopic, transactionsTopic } from '../../../../src/foundation/config/index.ts'
import {
  apis,
  type BatchOptions,
  type BatchView,
  buildBatch,
  coordinatorKeyTypes,
  errorName,
  openRecordBytes,
  readMarker,
  readRecords,
} from '../../../../src/foundation/protocol/index.ts'
import { all, ShareMember } from '../../../support/groups/share-member.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { topic } from '../../simulator/cluster/script.ts'
import { ScriptClients } from '../../simulator/cluster/script-clients.ts'
import { invariants } from './watch.ts'

export const partitions = [0, 1]
const transactionalId = 'writer'
const readingGroup = 'workers'

export interface ReadBatch {
  readonly baseOffset: number
  readonly leaderEpoch: number
  /** -1 outside a transaction. */
  readonly producerId: number
  readonly marker: 'commit' | 'abort' | undefined
  /** By offset. */
  readonly values: readonly (readonly [number, string])[]
  /** The response names its transaction as aborted. */
  readonly isAborted: boolean
}

/** The clients of one tiered topic. */
export class Workload extends ScriptClients {
  /** By partition and offset. */
  readonly acknowledged = partitions.map(() => new Map<number, string>())
  /** By partition: the log may start here, but no higher. Infinite while the log's start or end may move unforeseen. */
  readonly floors = [0, 0]
  readonly counts = { acked: 0, transactions: 0, storeErrors: 0 }
  /** The writers slow down when this is used up, so that a long wait costs little. */
  writesLeft = 0
  hasTransactions = true
  isInTransaction = false
  isRunning = true
  #count = 0

  /** Resolves after `isRunning` was cleared. */
  run(): Promise<unknown> {
    const { random } = this.platform
    const repeat = async (maxPauseMs: number, work: () => Promise<unknown>) => {
      while (this.isRunning) {
        await work()
        await this.sleep(this.writesLeft > 0 ? random.int(maxPauseMs) : 1000)
      }
    }
    const read = (partition: number) => {
      const floor = this.floors[partition]!
      return floor === Number.POSITIVE_INFINITY
        ? Promise.resolve()
        : this.read(partition, floor, random.int(2), () => this.isRunning)
    }
    return Promise.all([
      ...partitions.map((partition) => repeat(80, () => this.write(partition))),
      ...partitions.map((partition) => repeat(1500, () => read(partition))),
      repeat(150, () => this.#transact()),
    ])
  }

  /** Tries once. */
  async write(partition: number, producer?: Omit<BatchOptions, 'records'>): Promise<boolean> {
    const { random, clock } = this.platform
    this.writesLeft--
    const values = Array.from({ length: 1 + random.int(3) }, () => `${this.#count++}`.padEnd(random.int(200), '.'))
    const records = buildBatch({
      records: values.map((value) => ({ value: Buffer.from(value), timestamp: clock.now() })),
      ...producer,
    })
    const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
    const request = { transactionalId: producer ? transactionalId : null, acks: -1, timeoutMs: 1000, topicData }
    const response = await this.ask(`write ${partition} ${!producer}`, this.leaderOf(partition), (client) =>
      client.request(apis.Produce, 12, request),
    )
    const result = response?.responses[0]?.partitionResponses[0]
    if (result?.errorCode !== 0) return this.#noteError('Produce', result?.errorCode)
    for (const [index, value] of values.entries()) this.acknowledged[partition]!.set(result.baseOffset + index, value)
    this.counts.acked++
    return true
  }

  async writeToAll(): Promise<void> {
    await Promise.all(partitions.map((partition) => this.retry(() => this.write(partition))))
  }

  /** Also aborts the transaction that a failure has left open. */
  async initProducer(): Promise<{ producerId: number; producerEpoch: number } | undefined> {
    if (this.leaderOf(0, transactionsTopic) < 0)
      await this.#findCoordinator(coordinatorKeyTypes.transaction, transactionalId)
    const request = { transactionalId, transactionTimeoutMs: 60_000 }
    const response = await this.ask('coordinator', this.leaderOf(0, transactionsTopic), (client) =>
      client.request(apis.InitProducerId, 5, request),
    )
    if (response?.errorCode === 0) return { producerId: response.producerId, producerEpoch: response.producerEpoch }
    return void this.#noteError('InitProducerId', response?.errorCode)
  }

  async #transact(): Promise<void> {
    if (!this.hasTransactions) return
    const { random } = this.platform
    this.isInTransaction = true
    const producer = await this.initProducer()
    if (producer !== undefined) {
      for (const partition of partitions)
        await this.write(partition, { ...producer, baseSequence: 0, transactional: true })
      await this.sleep(random.int(300))
      const request = { transactionalId, ...producer, committed: random.int(2) === 0 }
      const ended = await this.ask('coordinator', this.leaderOf(0, transactionsTopic), (client) =>
        client.request(apis.EndTxn, 5, request),
      )
      if (ended?.errorCode === 0) this.counts.transactions++
    }
    this.isInTransaction = false
  }

  /** Reads to the end, as a consumer does. It retries errors while `goesOn`, and gives up where the log start has passed it. */
  async read(
    partition: number,
    startOffset: number,
    isolationLevel: number,
    goesOn = () => true,
  ): Promise<ReadBatch[]> {
    const batches: ReadBatch[] = []
    const floorBefore = this.floors[partition]!
    for (let fetchOffset = startOffset; goesOn() && this.floors[partition] === floorBefore;) {
      const partitionMaxBytes = 1 + this.platform.random.int(20_000)
      const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes }] }]
      const request = { replicaId: -1, maxWaitMs: 200, minBytes: 1, maxBytes: 1 << 20, isolationLevel, topics }
      const leader = this.leaderOf(partition)
      const response = await this.ask(`read ${partition}`, leader, (client) => client.request(apis.Fetch, 12, request))
      const result = response?.responses[0]?.partitions[0]
      const where = `offset ${fetchOffset} of partition ${partition}`
      if (this.floors[partition] !== floorBefore) break
      // A former leader responds as a follower, which may have an empty log.
      if (leader !== this.leaderOf(partition)) continue
      if (result?.errorCode !== 0) {
        const error = errorName(result?.errorCode ?? 0)
        if (/OUT_OF_RANGE|CORRUPT|TIERED|UNKNOWN_SERVER/.test(error)) this.#fail(`${error} at ${where}`)
        if (error === 'KAFKA_STORAGE_ERROR') this.counts.storeErrors++
        this.#noteError(`Fetch at ${where}`, result?.errorCode)
        await this.sleep(200)
        continue
      }
      const aborted = [...(result.abortedTransactions ?? [])]
      const aborting = new Set<number>()
      for (const view of batchesOf(result.records?.length ? [result.records] : [])) {
        if (view.baseOffset > fetchOffset) this.#fail(`A read at ${where} goes on at ${view.baseOffset}`)
        while (aborted[0] !== undefined && aborted[0].firstOffset <= view.lastOffset)
          aborting.add(aborted.shift()!.producerId)
        batches.push(describeBatch(view, aborting.has(view.producerId)))
        if (view.isControl) aborting.delete(view.producerId)
        fetchOffset = view.lastOffset + 1
      }
      if (fetchOffset >= (isolationLevel === 0 ? result.highWatermark : result.lastStableOffset)) break
      this.lastError = `Fetch is at ${where}`
    }
    return batches
  }

  async #createShareState(groupId: string, partition: number): Promise<Uuid> {
    const topicId = this.world.watch.newest!.topics.byName(topic)!.topicId as Uuid
    await this.retry(async () => {
      await this.#findCoordinator(coordinatorKeyTypes.share, `${groupId}:${topicId}:${partition}`)
      const request = { groupId, topics: [{ topicId, partitions: [{ partition, stateEpoch: 1, startOffset: -1 }] }] }
      const response = await this.ask(`share ${partition}`, this.leaderOf(0, shareStateTopic), (client) =>
        client.request(apis.InitializeShareGroupState, 0, request),
      )
      const errorCode = response?.results[0]?.partitions[0]?.errorCode
      return errorCode === 0 || this.#noteError('InitializeShareGroupState', errorCode)
    })
    return topicId
  }

  /** Fails if a share fetch at the log start outlasts its wait. It would delay the other partitions of its session. */
  async pollShared(partition: number, isStoreFailing: boolean): Promise<void> {
    const topicId = await this.#createShareState('polling', partition)
    const { clock } = this.platform
    await this.retry(() =>
      this.ask(`poll ${partition}`, this.leaderOf(partition), async (client) => {
        const member = new ShareMember(client, 'polling', 'member', topicId, partition)
        const startedMs = clock.monotonic()
        const { error } = await member.fetch({ maxWaitMs: 200, maxRecords: 1 }, all('accept', [])).finally(() => {
          // The state of a share partition may load for a second.
          if (clock.monotonic() - startedMs > 1400) this.#fail('A share fetch waits')
        })
        if (error !== 'KAFKA_STORAGE_ERROR' || !isStoreFailing)
          return error === 'NONE' || error === 'KAFKA_STORAGE_ERROR'
        const again = await member.fetch({ maxWaitMs: 200, maxRecords: 1 }, all('accept', []))
        if (again.error === 'NONE' && again.records.length === 0)
          this.#fail('A share fetch hides the error of the store')
        return true
      }),
    )
  }

  /** The records that a new share group gets, from the log start to `endOffset`. */
  async readShared(partition: number, endOffset: number): Promise<Map<number, string>> {
    const topicId = await this.#createShareState(readingGroup, partition)
    const values = new Map<number, string>()
    await this.retry(async () => {
      return await this.ask(`share ${partition}`, this.leaderOf(partition), async (client) => {
        const member = new ShareMember(client, readingGroup, `member${partition}`, topicId, partition)
        for (let verdicts = all('accept', []); !values.has(endOffset - 1);) {
          const { error, records } = await member.fetch({ maxWaitMs: 200, maxRecords: 200 }, verdicts)
          this.lastError = `ShareFetch of partition ${partition}: ${error}, with ${values.size} records`
          if (error !== 'NONE') return false
          for (const { offset, value } of records) values.set(offset, value ?? 'none')
          verdicts = all('accept', records)
        }
        return true
      })
    })
    return values
  }

  /** The first look-up creates the coordinator's topic. */
  async #findCoordinator(keyType: number, key: string): Promise<void> {
    const request = { keyType, coordinatorKeys: [key] }
    await this.ask('find', this.#anyBroker(), (client) => client.request(apis.FindCoordinator, 6, request))
  }

  #anyBroker(): number {
    const live = [...(this.world.watch.newest?.cluster.brokers() ?? [])].filter(({ fenced }) => !fenced)
    return live[this.platform.random.int(Math.max(1, live.length))]?.brokerId ?? -1
  }

  #fail(message: string): void {
    this.world.history.fail(new PropertyViolation(invariants.outage, message))
  }

  #noteError(request: string, errorCode: number | undefined): false {
    if (errorCode !== undefined) this.lastError = `${request}: ${errorName(errorCode)}`
    return false
  }
}

function describeBatch(view: BatchView, isAborted: boolean): ReadBatch {
  const { baseOffset, leaderEpoch } = view
  const records = view.isControl ? [] : readRecords(view, openRecordBytes(view, 1 << 20))
  const values = Array.from(records, ({ offset, value }) => [offset, String(value)] as const)
  const producerId = view.isTransactional ? view.producerId : -1
  return { baseOffset, leaderEpoch, producerId, marker: readMarker(view)?.result, values, isAborted }
}
