import { assert, type LeaderEpoch, type ProducerId } from '../../../foundation/base/index.ts'
import { partitionFor, transactionsTopic } from '../../../foundation/config/index.ts'
import {
  type HeapBudget,
  type HeapClient,
  nextTurn,
  type Platform,
  pause,
  type Time,
} from '../../../foundation/platform/index.ts'
import { isStorable } from '../../../foundation/protocol/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import {
  alwaysMayBeStale,
  CoordinatorRuntime,
  type Leadership,
  type MayBeStale,
  type PartitionStore,
  type ProducerRef,
  type RuntimeFailure,
  respond,
} from '../runtime/index.ts'
import type { MarkerSender } from './marker-sender.ts'
import { TransactionMetrics } from './metrics.ts'
import { type TransactionRecord, transactionRecordCodec } from './records.ts'
import { isPrepared, type Transaction } from './transaction.ts'
import {
  type Call,
  type Effects,
  type Reply,
  TransactionMachine,
  type TransactionTimer,
} from './transaction-machine.ts'
import { idleBytesOf } from './transaction-table.ts'
import type { AddRequest, EndRequest, InitRequest, ProducerRequest, Result, TransactionConfig } from './types.ts'

interface TransactionCoordinatorOptions {
  readonly config: TransactionConfig
  readonly store: PartitionStore
  readonly markers: Pick<MarkerSender, 'send'>
  readonly platform: Pick<Platform, 'clock' | 'timers' | 'offload'>
  /** Time for timeouts and expiration, if it differs from the platform's. */
  readonly ruleTime?: Time | undefined
  readonly logger: Logger
  readonly metrics: Metrics
  readonly heap?: HeapBudget | undefined
  /** Partitions of `__transaction_state`; undefined while the topic does not exist. */
  readonly partitionCount: () => number | undefined
  /** Undefined if no controller answers. */
  readonly nextProducerId: () => Promise<ProducerId | undefined>
  readonly writeTimeoutMs: number
}

type Decide<T> = (machine: TransactionMachine, call: Call<T>) => Effects

/** Delay before a refused write is tried again. */
const retryMs = 100

/** The transaction coordinator on this broker. No method rejects. */
export class TransactionCoordinator {
  readonly #options: TransactionCoordinatorOptions
  readonly #runtime: CoordinatorRuntime<TransactionMachine, TransactionRecord, TransactionTimer, Transaction>
  readonly #metrics: TransactionMetrics
  /** The ids whose markers are being sent, each with the requests that wait for them. */
  readonly #ending = new Map<string, Set<() => void>>()

  constructor(options: TransactionCoordinatorOptions) {
    this.#options = options
    this.#metrics = new TransactionMetrics(options.metrics)
    const { config, store, platform, ruleTime, logger, writeTimeoutMs, heap } = options
    this.#runtime = new CoordinatorRuntime({
      topic: transactionsTopic,
      store,
      clock: platform.clock,
      timers: platform.timers,
      ruleTime,
      offload: platform.offload,
      logger,
      codec: transactionRecordCodec,
      createMachine: () => new TransactionMachine(config),
      writeTimeoutMs,
      heap: heap && { budget: heap, kind: 'transactions' },
      onNews: ({ message, fields }) => logger.info(fields, message),
      onTask: (prepared, leadership) => void this.#complete(prepared, leadership),
    })
  }

  becomeLeader(partition: number, leaderEpoch: LeaderEpoch): void {
    this.#runtime.becomeLeader(partition, leaderEpoch)
  }

  resign(partition: number, leaderEpoch: LeaderEpoch): void {
    this.#runtime.resign(partition, leaderEpoch)
  }

  stop(): void {
    this.#runtime.stop()
  }

  /** The internal topic was deleted. */
  forget(): void {
    this.#runtime.forget()
  }

  /** With `client`, a new id must fit into the memory budget. `onAbort` gets the producer whose open transaction a new one aborts. */
  async init(
    request: InitRequest,
    client?: HeapClient,
    onAbort?: (producer: ProducerRef) => void,
  ): Promise<Result<ProducerRef, 'invalid-transaction-timeout'>> {
    const { transactionalId, timeoutMs } = request
    if (timeoutMs <= 0 || timeoutMs > this.#options.config.maxTimeoutMs)
      return { ok: false, reason: 'invalid-transaction-timeout' }
    // Every client retries this refusal. Java's takes most others for fatal.
    if (client !== undefined && !this.#hasRoomFor(transactionalId, client))
      return refusalOf('coordinator-load-in-progress')
    return await this.#runAfterMarkers<ProducerRef>(transactionalId, (machine, call) => {
      const open = machine.transactions.get(transactionalId)
      if (open?.state === 'Ongoing' && request.producer === undefined) onAbort?.(open.producer)
      return machine.init(request, call)
    })
  }

  #hasRoomFor(transactionalId: string, client: HeapClient): boolean {
    const { heap, partitionCount } = this.#options
    const count = partitionCount()
    const machine = count === undefined ? undefined : this.#runtime.machineOf(partitionFor(transactionalId, count))
    if (machine === undefined || machine.transactions.has(transactionalId)) return true
    return heap?.refusalOf('transactions', idleBytesOf(transactionalId), client) === undefined
  }

  /** The caller has checked that the partitions exist. */
  add(request: AddRequest): Promise<Result<void>> {
    return this.#runAfterMarkers(request.transactionalId, (machine, call) => machine.add(request, call))
  }

  /** Resolves with the state of the id if the producer is its current one. */
  verify(request: ProducerRequest): Promise<Result<Transaction>> {
    return this.#runAfterMarkers(request.transactionalId, (machine, call) => machine.verify(request, call))
  }

  /**
   * The result is final once Prepare is committed. The response also waits briefly for the markers, so that a client normally
   * reads its own commit. Its next transaction would have to wait for them anyway.
   */
  async end(request: EndRequest): Promise<Result<ProducerRef>> {
    const { transactionalId } = request
    const ended = await this.#runAfterMarkers<ProducerRef>(transactionalId, (machine, call) =>
      machine.end(request, call),
    )
    if (ended.ok) await this.#waitForMarkers(transactionalId)
    return ended
  }

  /** The value is undefined for an unknown id. */
  describe(transactionalId: string): Promise<Result<Transaction | undefined>> {
    return this.#run(transactionalId, (machine, call) => machine.describe(transactionalId, call), alwaysMayBeStale)
  }

  /** The ids that this broker coordinates, and the coordinator's time. There may be millions, so read them in several turns. */
  async list(): Promise<Result<{ readonly transactions: Iterable<Transaction>; readonly nowMs: number }>> {
    const { ruleTime, platform } = this.#options
    const listed = await this.#collect((machine) => machine.transactions.all())
    return listed.ok
      ? { ok: true, value: { transactions: listed.value, nowMs: (ruleTime ?? platform).clock.now() } }
      : listed
  }

  /** Reads from the machine of each partition, and waits until the state that was read is committed. */
  async #collect<T>(read: (machine: TransactionMachine) => Iterable<T>): Promise<Result<Iterable<T>>> {
    const parts: Iterable<T>[] = []
    for (const partition of this.#runtime.partitions) {
      const part = await this.#runtime.run<Iterable<T>>(
        partition,
        null,
        (machine, _now, ticket) => ({
          responses: [respond(ticket, read(machine))],
        }),
        alwaysMayBeStale,
      )
      if (part.ok) parts.push(part.value)
      else if (part.reason !== 'not-coordinator') return refusalOf(part.reason)
      await nextTurn(this.#options.platform.timers)
    }
    return { ok: true, value: joined(parts) }
  }

  /** Aborts all open transactions. Resolves with true once none is in progress, or with false after `timeoutMs`. */
  async abortAll(timeoutMs: number): Promise<boolean> {
    const { clock, timers } = this.#options.platform
    const deadlineMs = clock.monotonic() + timeoutMs
    do {
      const listed = await this.#collect((machine) => machine.transactions.inProgress())
      const ids = listed.ok ? Array.from(listed.value, (each) => each.transactionalId) : []
      const aborts = await Promise.all(
        ids.map((id) => this.#runAfterMarkers<void>(id, (machine, call) => machine.abort(id, call))),
      )
      if (listed.ok && aborts.every(({ ok }) => ok)) return true
      await pause(timers, retryMs)
    } while (clock.monotonic() < deadlineMs)
    return false
  }

  async #complete(prepared: Transaction, leadership: Leadership): Promise<void> {
    assert(isPrepared(prepared), 'markers are sent only for a prepared transaction')
    const { transactionalId, state } = prepared
    const { markers, platform } = this.#options
    const waiting = new Set<() => void>()
    this.#ending.set(transactionalId, waiting)
    await markers.send(prepared, leadership)
    // After a reload, the entry belongs to the new task.
    if (this.#ending.get(transactionalId) === waiting) this.#ending.delete(transactionalId)
    // These requests resume after the append below, and share its sync.
    for (const wake of waiting) wake()
    while (leadership.isActive) {
      const completed = await this.#run<void>(transactionalId, (machine, call) => machine.complete(prepared, call))
      if (completed.ok) {
        this.#metrics[state === 'PrepareCommit' ? 'commits' : 'aborts'].value++
        return
      }
      if (leadership.isActive) await pause(platform.timers, retryMs)
    }
  }

  /** Holds a request that meets a prepared transaction. An immediate refusal would cost the client its retry backoff. */
  async #runAfterMarkers<T>(transactionalId: string, decide: Decide<T>): Promise<Result<T>> {
    const result = await this.#run(transactionalId, decide)
    if (result.ok || result.reason !== 'concurrent-transactions') return result
    await this.#waitForMarkers(transactionalId)
    return await this.#run(transactionalId, decide)
  }

  #waitForMarkers(transactionalId: string): Promise<void> {
    const { platform, config } = this.#options
    const waiting = this.#ending.get(transactionalId)
    if (waiting === undefined) return Promise.resolve()
    return new Promise((resolve) => {
      const wake = () => {
        timer.cancel()
        waiting.delete(wake)
        resolve()
      }
      const timer = platform.timers.set(config.maxHoldMs, wake)
      waiting.add(wake)
    })
  }

  async #run<T>(
    transactionalId: string,
    decide: Decide<T>,
    mayBeStale: MayBeStale<Reply<T>> = isRetried,
    unusedId?: ProducerId,
  ): Promise<Result<T>> {
    if (transactionalId === '' || !isStorable(transactionalId)) return { ok: false, reason: 'invalid-request' }
    const { partitionCount, nextProducerId } = this.#options
    const count = partitionCount()
    if (count === undefined) return { ok: false, reason: 'not-coordinator' }
    const partition = partitionFor(transactionalId, count)
    const reply = await this.#runtime.run<Reply<T>>(
      partition,
      transactionalId,
      (machine, now, ticket) => decide(machine, { now, ticket, unusedId }),
      mayBeStale,
    )
    if (!reply.ok) return refusalOf(reply.reason)
    if (reply.value !== 'needs-producer-id') return reply.value
    const producerId = await nextProducerId()
    if (producerId === undefined) return refusalOf('coordinator-load-in-progress')
    return await this.#run(transactionalId, decide, mayBeStale, producerId)
  }
}

/** The request is repeated after such a reply, so nothing builds on it. */
function isRetried(reply: Reply<unknown>, isCutOff: boolean): boolean {
  return !isCutOff && (reply === 'needs-producer-id' || (!reply.ok && reply.reason === 'concurrent-transactions'))
}

function* joined<T>(parts: readonly Iterable<T>[]): Generator<T> {
  for (const part of parts) yield* part
}

function refusalOf(reason: RuntimeFailure): Result<never> {
  return { ok: false, reason: reason === 'record-too-large' ? 'unknown-server-error' : reason }
}
