/**
 * Runs the transactions of one transactional id, one after the other. A transaction commits when the caller's function has
 * returned and all its sends have succeeded, even those that it did not await. Otherwise it is aborted.
 *
 * After a failed transaction, requests of it may still be on their way. They must not become part of the next one. So every
 * failure ends the producer's epoch, and the next transaction begins with a new InitProducerId.
 *
 * That request could simply take the id anew each time, as it does the first time. But say that a deploy has started a second
 * instance of the service with the same id, and that this has fenced the first. The first would then take the id back, and the
 * two would fence each other for ever. So a later InitProducerId names the epoch that this process last had, and is refused if
 * another process has taken the id. All later transactions here then fail.
 *
 * There are two exceptions. A coordinator also fences a producer whose transaction it has aborted at the timeout.
 * `CoordinatorSession.hasTimedOut` recognises that, and the id is then taken anew. And an id that this class has made up is
 * known to no other process, so it is always taken anew.
 */
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { RequestRefusedError } from '../errors.ts'
import { type ConsumedOffset, CoordinatorSession, type GroupMemberIds } from './coordinator-session.ts'
import type { ProducerIdentity } from './partition-queue.ts'
import type { OutgoingRecord, SentRecord } from './pending-batch.ts'
import { Producer, type ProducerOptions } from './producer.ts'

/** An open transaction. If one of its calls fails, the transaction is aborted, even if the caller catches the error. */
interface Transaction {
  send(topic: string, record: OutgoingRecord | Promise<OutgoingRecord>): Promise<SentRecord>
  commitOffsets(offsets: readonly ConsumedOffset[], member: GroupMemberIds): Promise<void>
}

/** The state that lasts from one InitProducerId to the next. */
interface Epoch {
  readonly session: CoordinatorSession
  readonly producer: Producer
  readonly timeoutMs: number
  /** False from the start of a transaction until its commit. So a failed transaction ends the epoch. */
  isReusable: boolean
  usedAtMs: number
}

/** An idle id is initialized again, because its coordinator may have forgotten it. */
const maxIdleMs = 60_000
const fencedCodes: ReadonlySet<number> = new Set([ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH])

export class Transactor {
  readonly #cluster: Cluster
  readonly #options: ProducerOptions
  readonly #transactionalId: string
  /** No other process can know the id. */
  readonly #isPrivate: boolean
  #epoch: Epoch | undefined
  #lastTurn: Promise<unknown> = Promise.resolve()
  #interrupt: ((error: unknown) => void) | undefined

  /** Without `transactionalId` it makes one up, which begins with the client id. */
  constructor(cluster: Cluster, options: ProducerOptions, transactionalId?: string) {
    this.#cluster = cluster
    this.#options = { ...options, errorOf: (error) => clientErrorOf(error, false) }
    this.#transactionalId = transactionalId ?? `${cluster.clientId}-${cluster.platform.random.uuid()}`
    this.#isPrivate = transactionalId === undefined
  }

  /**
   * Commits when `work` has returned and its calls have succeeded, and otherwise aborts. Rejects with the exception of
   * `work`, or with a `ClientError` whose `mayBeStored` is true if the outcome of the commit is unknown.
   */
  run<Result>(timeoutMs: number, work: (transaction: Transaction) => Result | Promise<Result>): Promise<Result> {
    const result = this.#lastTurn.then(() => this.#run(timeoutMs, work))
    this.#lastTurn = result.catch(() => undefined)
    return result
  }

  /** Resolves when the transactions that were requested have ended. */
  async idle(): Promise<void> {
    await this.#lastTurn
  }

  /** Fails the running transaction without waiting for its `work`, unless its commit has begun. */
  interrupt(error: unknown): void {
    this.#interrupt?.(error)
  }

  async #run<Result>(timeoutMs: number, work: (transaction: Transaction) => Result | Promise<Result>): Promise<Result> {
    const epoch = await this.#begin(timeoutMs).catch((error: unknown) => Promise.reject(clientErrorOf(error, false)))
    const { session, producer } = epoch
    const calls = new TransactionCalls(session, producer)
    epoch.isReusable = false
    let result: Result
    try {
      result = await this.#within(timeoutMs, calls.run(work))
    } catch (error) {
      calls.close()
      producer.abandon(new ClientError('TRANSACTION_ABORTED', 'The transaction was aborted'))
      if (calls.isUsed) await this.#abort(session)
      throw error
    }
    try {
      if (calls.isUsed) await session.end('commit')
    } catch (error) {
      const { mayBeCommitted } = session
      if (!mayBeCommitted) await this.#abort(session)
      throw clientErrorOf(error, mayBeCommitted)
    }
    epoch.isReusable = !session.isTainted
    epoch.usedAtMs = this.#cluster.platform.clock.monotonic()
    return result
  }

  async #begin(timeoutMs: number): Promise<Epoch> {
    const cluster = this.#cluster
    const last = this.#epoch
    const nowMs = cluster.platform.clock.monotonic()
    if (last?.isReusable === true && last.timeoutMs === timeoutMs && nowMs - last.usedAtMs < maxIdleMs) return last
    if (last !== undefined) last.isReusable = false
    const session = new CoordinatorSession(cluster, this.#transactionalId)
    const previous: ProducerIdentity | undefined = this.#isPrivate ? undefined : last?.session.identity
    try {
      await session.init(timeoutMs, previous)
    } catch (error) {
      // A coordinator also fences the producer whose transaction it aborts at the timeout.
      const isFenced = error instanceof RequestRefusedError && fencedCodes.has(error.errorCode)
      if (!isFenced || previous === undefined || !last!.session.isOpen || !(await session.hasTimedOut(previous)))
        throw error
      await session.init(timeoutMs, undefined)
    }
    const producer = new Producer(cluster, this.#options, session)
    this.#epoch = { session, producer, timeoutMs, isReusable: true, usedAtMs: nowMs }
    return this.#epoch
  }

  async #within<Result>(timeoutMs: number, working: Promise<Result>): Promise<Result> {
    const interrupted = Promise.withResolvers<never>()
    const message = `Transaction ${this.#transactionalId} has not ended within timeoutMs=${timeoutMs}, and was aborted`
    const expire = () => interrupted.reject(new ClientError('TRANSACTION_TIMED_OUT', message, { mayBeStored: false }))
    const timer = this.#cluster.platform.timers.set(timeoutMs, expire, { keepsAlive: true })
    this.#interrupt = (error) => interrupted.reject(clientErrorOf(error, false))
    try {
      return await Promise.race([working, interrupted.promise])
    } finally {
      timer.cancel()
      this.#interrupt = undefined
    }
  }

  /** If this fails, the next InitProducerId or the transaction's timeout aborts it. */
  async #abort(session: CoordinatorSession): Promise<void> {
    await session.end('abort').catch(() => undefined)
  }
}

/** Tracks the calls of one transaction, so that it commits only after all have succeeded. */
class TransactionCalls {
  /** The coordinator may know of the transaction. */
  isUsed = false
  readonly #session: CoordinatorSession
  readonly #producer: Producer
  readonly #finished = Promise.withResolvers<void>()
  /** `work` counts as one. */
  #pendingCount = 1
  #failure: { readonly error: unknown } | undefined
  #isClosed = false

  constructor(session: CoordinatorSession, producer: Producer) {
    this.#session = session
    this.#producer = producer
  }

  /** Resolves when `work` and all its calls have succeeded. */
  async run<Result>(work: (transaction: Transaction) => Result | Promise<Result>): Promise<Result> {
    const result = await work({
      send: (topic, record) => {
        if (!this.#isClosed) return this.#track(this.#producer.send(topic, record))
        if (record instanceof Promise) record.catch(() => undefined)
        return endedRejection()
      },
      commitOffsets: (offsets, member) => {
        if (this.#isClosed) return endedRejection()
        const committing = this.#session.commitOffsets(offsets, member)
        return this.#track(committing.catch((error: unknown) => Promise.reject(clientErrorOf(error, false))))
      },
    })
    this.close()
    this.#onSettled()
    if (this.#failure === undefined) await this.#finished.promise
    if (this.#failure !== undefined) throw this.#failure.error
    return result
  }

  close(): void {
    this.#isClosed = true
  }

  /** The caller need not await a call: its failure is that of the transaction. */
  #track<T>(call: Promise<T>): Promise<T> {
    this.isUsed = true
    this.#pendingCount++
    call.then(this.#onSuccess, this.#onFailure)
    return call
  }

  readonly #onSuccess = (): void => {
    this.#session.isOpen = true
    this.#onSettled()
  }

  readonly #onFailure = (error: unknown): void => {
    this.#failure ??= { error }
    this.#finished.resolve()
  }

  #onSettled(): void {
    if (--this.#pendingCount === 0) this.#finished.resolve()
  }
}

function endedRejection(): Promise<never> {
  const message = 'The transaction has ended. Is an await missing?'
  return Promise.reject(new ClientError('TRANSACTION_ENDED', message, { mayBeStored: false }))
}
