/**
 * Runs the coordinators of one internal topic on this broker: a state machine for each partition that the broker leads. Groups,
 * transactions and share state all use it, so their machines only decide, and never wait or write.
 *
 * A machine's stored state is the replay of its partition's log. A decision's records are applied to that state as soon as they
 * are appended, before the followers have them. Waiting for each commit before the next decision would be simpler, but all
 * groups of a partition would then share one write for each round of replication.
 *
 * The price is that the state may hold records that are lost later. So responses wait:
 *
 * - Say that a consumer commits offset 500. The response waits until the record is committed.
 * - An OffsetFetch for that group arrives meanwhile, and sees 500. Its response waits for the same record. A read for another
 *   group does not wait for it.
 * - A response without a write of its own also needs a proof that this broker still leads (`leadership-proofs.ts`), unless the
 *   caller says that it `mayBeStale`.
 *
 * If the log refuses an append at once, its records are never applied, and the machine undoes what else it has changed. If an
 * appended record turns out to be lost, the state no longer matches the log. It is not patched, but dropped and loaded again. A
 * write that only takes too long stays in the state, since it may still be committed: its requests get an error that clients
 * retry.
 *
 * A task, such as sending a transaction's markers, starts only when its records are committed. After a change of leaders, the
 * new machine derives the unfinished tasks from its state.
 */
import { assert, type LeaderEpoch, messageOf, nameKeyOf, unreachable } from '../../../foundation/base/index.ts'
import {
  type Clock,
  type HeapBudget,
  type HeapKind,
  type Offload,
  type Time,
  type Timer,
  type Timers,
  trustedNow,
} from '../../../foundation/platform/index.ts'
import {
  buildBatch,
  buildMarkerBatch,
  type RecordInput,
  type TransactionMarker,
} from '../../../foundation/protocol/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { DueTimers } from './due-timers.ts'
import { type LoadTurns, loadShard, loadTurns } from './load.ts'
import type { PartitionStore, ProducerRefusal, StoreFailure } from './ports.ts'
import {
  type Leadership,
  type PendingWrite,
  type RuntimeFailure,
  type RuntimeResult,
  type Settlement,
  Shard,
  type Waiter,
} from './shard.ts'
import type { MayBeStale } from './staleness.ts'
import {
  type News,
  type Now,
  type Outcome,
  type ProducerRef,
  type RecordCodec,
  respond,
  type StateMachine,
  type Ticket,
  type TimerChange,
} from './state-machine.ts'

export interface CoordinatorRuntimeOptions<M extends StateMachine<R, E, K>, R, E, K = never> {
  /** The internal topic. */
  readonly topic: string
  readonly store: PartitionStore
  readonly clock: Clock
  readonly timers: Timers
  /** Time for the machines' timers, decisions and records. Defaults to `clock` and `timers`. */
  readonly ruleTime?: Time | undefined
  readonly offload: Offload
  readonly logger: Logger
  readonly codec: RecordCodec<R>
  /** Counts the machines' `sizeBytes`. A load fails if its state does not fit. */
  readonly heap?: { readonly budget: HeapBudget; readonly kind: HeapKind } | undefined
  /** An empty state for one partition. */
  readonly createMachine: (partition: number) => M
  /** A write that isn't committed after this long is answered 'coordinator-not-available'; it may yet be committed. */
  readonly writeTimeoutMs: number
  /** Hears of each outcome's news once, in the turn of its decision. */
  readonly onNews?: (news: News, partition: number) => void
  /** Starts a task. Everything that its decision wrote or saw is committed. */
  readonly onTask?: (task: K, leadership: Leadership) => void
  /** Called in the turn in which a partition's state is loaded, before any request sees it. */
  readonly onLoaded?: (partition: number) => void
  /** Called in the turn in which `records` are appended and applied. They are not committed yet. */
  readonly onWritten?: (records: readonly R[], partition: number) => void
  /** The state of a partition may have changed, or will when what was written is committed. */
  readonly onChange?: (() => void) | undefined
}

/** First and maximum delay before a failed load is retried. The delay doubles each time. */
const firstReloadMs = 500
const lastReloadMs = 30_000
/** Upper bounds of the bytes that a batch needs beside keys and values. */
const maxBatchFramingBytes = 64
const maxRecordFramingBytes = 24

export class CoordinatorRuntime<M extends StateMachine<R, E, K>, R, E, K = never> {
  readonly #options: CoordinatorRuntimeOptions<M, R, E, K>
  readonly #ruleTime: Time
  readonly #turns: LoadTurns
  /** Undefined with a manual clock, whose user expects the effects of a timer as soon as it has fired. */
  readonly #dueTimers: DueTimers | undefined
  readonly #shards = new Map<number, Shard<M, R, E, K>>()
  /** Highest leader epoch handled, by partition. Notifications up to this epoch are stale. */
  readonly #epochs = new Map<number, LeaderEpoch>()
  readonly #reloads = new Map<number, Timer>()
  #lastTicket = 0

  constructor(options: CoordinatorRuntimeOptions<M, R, E, K>) {
    this.#options = options
    this.#ruleTime = options.ruleTime ?? options
    this.#turns = loadTurns(options)
    this.#dueTimers = this.#ruleTime.timers === options.timers ? new DueTimers(options) : undefined
  }

  /**
   * This broker leads `partition` from `leaderEpoch` on: its state is loaded, and until then requests are answered
   * 'coordinator-load-in-progress'. Without effect when the partition was in this epoch, or in a later one, already; but
   * where the log had been offline, it begins anew in the same epoch.
   */
  becomeLeader(partition: number, leaderEpoch: LeaderEpoch): void {
    if (leaderEpoch <= (this.#epochs.get(partition) ?? -1)) return
    this.#epochs.set(partition, leaderEpoch)
    this.#close(partition)
    this.#load(partition, leaderEpoch, firstReloadMs)
  }

  /**
   * The partition has another leader, in `leaderEpoch`, or is gone. Its state is dropped, and whoever waits for it is answered
   * 'not-coordinator'. Without effect when this broker leads in a later epoch.
   */
  resign(partition: number, leaderEpoch: LeaderEpoch): void {
    if (leaderEpoch < (this.#epochs.get(partition) ?? -1)) return
    this.#epochs.set(partition, leaderEpoch)
    this.#close(partition)
  }

  /** Drops everything; for the end of the node. */
  stop(): void {
    for (const partition of [...this.#shards.keys()]) this.#close(partition)
  }

  /** The internal topic was deleted or emptied. The next `becomeLeader` counts, whatever its leader epoch. */
  forget(): void {
    this.stop()
    this.#epochs.clear()
  }

  /** The loaded machines, for metrics. Their state includes writes that are not committed yet. */
  get machines(): readonly M[] {
    return [...this.#shards.values()].filter(({ isActive }) => isActive).map(({ machine }) => machine)
  }

  /** The partition's machine if it is loaded. Its state includes writes that are not committed yet. */
  machineOf(partition: number): M | undefined {
    const shard = this.#shards.get(partition)
    return shard?.isActive === true ? shard.machine : undefined
  }

  /** The partitions that this broker coordinates, loaded or not. */
  get partitions(): readonly number[] {
    return [...this.#shards.keys()]
  }

  /**
   * Runs a decision on the partition's machine. Resolves with the ticket's response once all records that it may reveal are
   * committed. `key` is the group or transactional id concerned; null means all keys. A decision without records is a read:
   * it sees the newest state, and is answered no earlier than the writes about its key that it may have seen. Unless its
   * response `mayBeStale`, a read also waits for a proof of leadership, and is answered 'not-coordinator' without one.
   *
   * The machine may keep the ticket and answer with a later outcome; there is no timeout then.
   */
  run<T>(
    partition: number,
    key: string | null,
    decide: (machine: M, now: Now, ticket: Ticket<T>) => Outcome<R, E, K>,
    mayBeStale?: MayBeStale<T>,
  ): Promise<RuntimeResult<T>> {
    const shard = this.#shards.get(partition)
    if (shard?.isActive !== true) return Promise.resolve(unavailable(shard))
    return this.#withTicket(
      shard,
      (ticket) => this.#execute(shard, key, decide(shard.machine, this.#now(), ticket)),
      mayBeStale,
    )
  }

  /**
   * Like `run`, but the records are part of the producer's transaction. `confirm` asks the transaction's coordinator whether
   * this partition belongs to it. If a marker of the producer arrives meanwhile, the confirmation may be for a transaction that
   * has ended, and no marker would follow the records. The question is then repeated.
   */
  async runInTransaction<T, Refusal>(
    partition: number,
    key: string,
    producer: ProducerRef,
    confirm: () => Promise<{ readonly ok: true } | { readonly ok: false; readonly reason: Refusal }>,
    decide: (machine: M, now: Now, ticket: Ticket<T>) => Outcome<R, E, K>,
  ): Promise<RuntimeResult<T, Refusal | ProducerRefusal>> {
    for (;;) {
      const shard = this.#shards.get(partition)
      if (shard?.phase !== 'active') return unavailable(shard)
      const watch = { producerId: producer.producerId, sawMarker: false }
      shard.markerWatches.add(watch)
      const confirmed = await confirm()
      shard.markerWatches.delete(watch)
      if (!confirmed.ok) return confirmed
      if (watch.sawMarker || !shard.isActive) continue
      return await this.#withTicket<T>(shard, (ticket) =>
        this.#execute(shard, key, decide(shard.machine, this.#now(), ticket), producer),
      )
    }
  }

  /** Appends a marker and applies it to the state in the same turn. Resolves when the marker is committed. */
  endTransaction(partition: number, marker: TransactionMarker): Promise<RuntimeResult<void, ProducerRefusal>> {
    const shard = this.#shards.get(partition)
    if (shard?.isActive !== true) return Promise.resolve(unavailable(shard))
    const { producerId, result, transactionVersion } = marker
    return this.#withTicket<void>(shard, (ticket) => {
      const outcome = { responses: [respond(ticket, undefined)] }
      const batch = buildMarkerBatch(marker, this.#ruleTime.clock.now())
      const appended = this.#options.store.append(shard.partition, shard.leaderEpoch, batch, transactionVersion)
      if (!appended.ok) {
        this.#refuse(shard, null, outcome, appended.reason)
        return
      }
      for (const watch of shard.markerWatches) watch.sawMarker ||= watch.producerId === producerId
      this.#awaitCommit(
        shard,
        [...(shard.machine.transactional?.end(producerId, result) ?? [])],
        outcome,
        appended.committed,
      )
      shard.measure()
    })
  }

  #withTicket<T>(
    shard: Shard<M, R, E, K>,
    begin: (ticket: Ticket<T>) => void,
    mayBeStale?: MayBeStale<T>,
  ): Promise<RuntimeResult<T>> {
    return new Promise((resolve) => {
      const ticket = ++this.#lastTicket
      const waiter: Waiter = {
        hasWritten: false,
        resolve: (result: RuntimeResult<T>) =>
          resolve(waiter.hasWritten ? result : this.#proven(shard, result, mayBeStale)),
      }
      shard.wait(ticket, waiter)
      begin(ticket)
    })
  }

  /** The commit of another request's write is no proof: the followers may have acknowledged it before this request arrived. */
  #proven<T>(
    { partition, leaderEpoch }: Shard<M, R, E, K>,
    result: RuntimeResult<T>,
    mayBeStale: MayBeStale<T> | undefined,
  ): RuntimeResult<T> | Promise<RuntimeResult<T>> {
    const { store } = this.#options
    if (!result.ok || mayBeStale?.(result.value, store.isCutOff()) === true) return result
    const resultIf = (leads: boolean) => (leads ? result : unavailable(undefined))
    const proof = store.proveLeadership(partition, leaderEpoch)
    return typeof proof === 'boolean' ? resultIf(proof) : proof.then(resultIf)
  }

  #execute(shard: Shard<M, R, E, K>, key: string | null, outcome: Outcome<R, E, K>, producer?: ProducerRef): void {
    for (const news of outcome.news ?? []) this.#options.onNews?.(news, shard.partition.partition)
    const records = outcome.records ?? []
    if (records.length > 0) {
      this.#write(shard, key, records, outcome, producer)
      shard.measure()
      return
    }
    shard.measure()
    this.#changeTimers(shard, outcome.timers)
    // Every change of a state without a record comes with a timer or with news; a read has neither.
    if (isChange(outcome)) this.#options.onChange?.()
    const { responses = [], tasks = [] } = outcome
    if (responses.length === 0 && tasks.length === 0) return
    const seen = key === null ? shard.lastWrite : shard.lastWriteOf.get(nameKeyOf(key))
    if (seen === undefined) {
      this.#deliver(shard, outcome)
      return
    }
    seen.responses.push(...responses)
    seen.tasks = seen.tasks.concat(tasks)
    seen.deadline ??= this.#writeDeadline(shard, seen)
  }

  #write(
    shard: Shard<M, R, E, K>,
    key: string | null,
    records: readonly R[],
    outcome: Outcome<R, E, K>,
    producer: ProducerRef | undefined,
  ): void {
    const { store } = this.#options
    const maxBytes = store.maxBatchBytes(shard.partition)
    const transaction = producer && { ...producer, baseSequence: 0, transactional: true }
    const parts = this.#encode(records, maxBytes, outcome.isDivisible === true)
    const batches = parts?.map((part) => buildBatch({ records: part, ...transaction }))
    if (batches === undefined || batches.some((batch) => batch.length > maxBytes)) {
      this.#refuse(shard, key, outcome, 'record-too-large')
      return
    }
    let appended = store.append(shard.partition, shard.leaderEpoch, batches[0]!)
    if (!appended.ok) {
      this.#refuse(shard, key, outcome, appended.reason)
      return
    }
    for (const batch of batches.slice(1)) {
      const next = store.append(shard.partition, shard.leaderEpoch, batch)
      // A refusal now leaves a part of the records in the log. It counts as a lost write, which reloads the state.
      const lost = Promise.resolve('not-enough-replicas' as const)
      appended = next.ok ? next : { ...appended, committed: lost }
      if (!next.ok) break
    }
    for (const record of records) shard.replay(record, producer?.producerId)
    this.#changeTimers(shard, outcome.timers)
    const ids = records.map((record) => shard.machine.keyOf(record))
    this.#awaitCommit(shard, ids, outcome, appended.committed)
    this.#options.onWritten?.(records, shard.partition.partition)
  }

  #awaitCommit(
    shard: Shard<M, R, E, K>,
    ids: readonly string[],
    { responses = [], tasks = [] }: Outcome<R, E, K>,
    committed: Promise<'committed' | StoreFailure>,
  ): void {
    const keys = new Set(ids.map(nameKeyOf))
    const write: PendingWrite<K> = { keys, responses: [...responses], tasks, deadline: undefined }
    write.deadline = this.#writeDeadline(shard, write)
    shard.addPending(write)
    this.#options.onChange?.()
    void committed.then((end) => this.#onWriteEnd(shard, write, end))
  }

  #deliver(shard: Shard<M, R, E, K>, { responses = [], tasks = [] }: Outcome<R, E, K>): void {
    for (const task of tasks) this.#options.onTask?.(task, shard)
    for (const { ticket, response } of responses) shard.settle(ticket, { ok: true, value: response })
  }

  /** Returns the records of each batch. Returns undefined as soon as they cannot fit, since a client may have sent 100,000. */
  #encode(records: readonly R[], maxBytes: number, isDivisible: boolean): RecordInput[][] | undefined {
    const { codec } = this.#options
    const timestamp = this.#ruleTime.clock.now()
    const parts: RecordInput[][] = [[]]
    let sizeBytes = 0
    for (const record of records) {
      const { key, value } = codec.encode(record)
      const recordBytes = key.length + (value?.length ?? 0) + (isDivisible ? maxRecordFramingBytes : 0)
      if (isDivisible && sizeBytes > 0 && sizeBytes + recordBytes > maxBytes - maxBatchFramingBytes) {
        parts.push([])
        sizeBytes = 0
      }
      sizeBytes += recordBytes
      if (sizeBytes > maxBytes) return undefined
      parts.at(-1)!.push({ timestamp, key, value })
    }
    return parts
  }

  #onWriteEnd(shard: Shard<M, R, E, K>, write: PendingWrite<K>, end: 'committed' | StoreFailure): void {
    if (shard.phase === 'closed') return
    shard.removePending(write)
    if (end === 'committed') {
      this.#deliver(shard, write)
      return
    }
    // The state holds records that the log will not keep, so reload it. The reload also detects a lost leadership.
    const { partition } = shard.partition
    this.#options.logger.warn({ partition, leaderEpoch: shard.leaderEpoch, reason: end }, 'coordinator write lost')
    const failed: Settlement = { ok: false, reason: failureOf(end) }
    for (const { ticket } of write.responses) shard.settle(ticket, failed)
    this.#close(partition)
    this.#load(partition, shard.leaderEpoch, firstReloadMs)
  }

  /** Handles a refused append: waiting requests get the reason, and the machine undoes its changes. */
  #refuse(
    shard: Shard<M, R, E, K>,
    key: string | null,
    outcome: Outcome<R, E, K>,
    reason: StoreFailure | ProducerRefusal,
  ): void {
    const failed: Settlement = { ok: false, reason: failureOf(reason) }
    for (const { ticket } of outcome.responses ?? []) shard.settle(ticket, failed)
    this.#changeTimers(shard, outcome.timers)
    if (reason === 'not-leader') {
      this.#giveUp(shard)
      return
    }
    const undone = outcome.onRefused?.(reason, this.#now())
    if (undone === undefined) return
    assert((undone.records ?? []).length === 0, 'taking a decision back writes nothing')
    this.#execute(shard, key, undone)
  }

  /** Fails the requests that wait for `write` at the timeout. Its records stay in the log and in the state. */
  #writeDeadline(shard: Shard<M, R, E, K>, write: PendingWrite<K>): Timer {
    return this.#options.timers.set(this.#options.writeTimeoutMs, () => {
      write.deadline = undefined
      const { responses } = write
      write.responses = []
      for (const { ticket } of responses) shard.settle(ticket, { ok: false, reason: 'coordinator-not-available' })
    })
  }

  #changeTimers(shard: Shard<M, R, E, K>, changes: readonly TimerChange<E>[] | undefined): void {
    if (changes === undefined) return
    for (const change of changes) {
      const { key, delayMs } = change
      shard.timers.get(key)?.cancel()
      if (delayMs === undefined) {
        shard.timers.delete(key)
        continue
      }
      const { event } = change
      const fire = (): void => {
        if (shard.timers.get(key) !== timer) return // cancelled while it waited for its turn
        shard.timers.delete(key)
        this.#execute(shard, null, shard.machine.onTimer(event, this.#now()))
      }
      const timer = this.#ruleTime.timers.set(delayMs, () => (this.#dueTimers ? this.#dueTimers.run(fire) : fire()))
      shard.timers.set(key, timer)
    }
  }

  #load(partition: number, leaderEpoch: LeaderEpoch, retryMs: number): void {
    const { clock } = this.#options
    const shard = this.#openShard(partition, leaderEpoch)
    const logger = this.#options.logger.child({ partition, leaderEpoch })
    const startedMs = clock.monotonic()
    loadShard(shard, this.#options, this.#turns).then(
      (loaded) => {
        if (shard.phase === 'closed') return
        if (loaded === 'not-leader') {
          this.#giveUp(shard)
          return
        }
        shard.phase = 'active'
        const fields = { ...loaded, loadMs: Math.round(clock.monotonic() - startedMs) }
        // A node has many of these partitions, and most of them are empty.
        if (loaded.records > 0) logger.info(fields, 'coordinator loaded')
        else logger.debug(fields, 'coordinator loaded')
        this.#execute(shard, null, shard.machine.onLoaded(this.#now()))
        this.#options.onLoaded?.(partition)
        this.#options.onChange?.()
      },
      (error: unknown) => {
        if (shard.phase === 'closed') return
        logger.error({ error, reason: messageOf(error), retryMs }, 'coordinator load failed')
        this.#loadLater(partition, leaderEpoch, retryMs)
      },
    )
  }

  /**
   * An empty shard stays in the phase 'loading' until the retry, so that the half-loaded state takes no memory.
   * The timer is not set in `#load`, because a closure there would keep the half-loaded shard alive.
   */
  #loadLater(partition: number, leaderEpoch: LeaderEpoch, retryMs: number): void {
    this.#close(partition)
    this.#openShard(partition, leaderEpoch)
    const retry = this.#options.timers.set(retryMs, () => {
      this.#close(partition)
      this.#load(partition, leaderEpoch, Math.min(2 * retryMs, lastReloadMs))
    })
    this.#reloads.set(partition, retry)
  }

  #openShard(partition: number, leaderEpoch: LeaderEpoch): Shard<M, R, E, K> {
    const { topic, createMachine, heap } = this.#options
    const shard = new Shard<M, R, E, K>({ topic, partition }, leaderEpoch, createMachine(partition), heap)
    this.#shards.set(partition, shard)
    return shard
  }

  /**
   * The store reports a lost leadership before `resign` was called: that call is pending, or the log is offline. A log that
   * comes back keeps its epoch, so `becomeLeader` must accept this epoch again.
   */
  #giveUp({ partition: { partition }, leaderEpoch }: Shard<M, R, E, K>): void {
    this.#close(partition)
    this.#epochs.set(partition, (leaderEpoch - 1) as LeaderEpoch)
  }

  #close(partition: number): void {
    this.#reloads.get(partition)?.cancel()
    this.#reloads.delete(partition)
    this.#shards.get(partition)?.close('not-coordinator')
    this.#shards.delete(partition)
  }

  #now(): Now {
    const { clock } = this.#ruleTime
    return { wallMs: clock.now(), expiryMs: trustedNow(clock), monotonicMs: clock.monotonic() }
  }
}

function unavailable(shard: Leadership | undefined): RuntimeResult<never> {
  return { ok: false, reason: shard === undefined ? 'not-coordinator' : 'coordinator-load-in-progress' }
}

function isChange<R, E, K>({ timers = [], news = [] }: Outcome<R, E, K>): boolean {
  return timers.length > 0 || news.length > 0
}

/** The failure as Kafka's coordinators report it to a client. */
function failureOf(reason: StoreFailure | ProducerRefusal): RuntimeFailure | ProducerRefusal {
  switch (reason) {
    case 'not-leader':
    case 'storage-error':
      return 'not-coordinator'
    case 'not-enough-replicas':
      return 'coordinator-not-available'
    case 'record-too-large':
    case 'invalid-producer-epoch':
    case 'transaction-coordinator-fenced':
      return reason
    default:
      return unreachable(reason)
  }
}
