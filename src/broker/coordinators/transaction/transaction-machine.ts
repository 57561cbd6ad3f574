/**
 * The transactional ids of one partition of `__transaction_state`, and the rules that change them.
 *
 * A transaction writes to several partitions, on several brokers, and each needs a marker that says "commit" or "abort". If the
 * coordinator simply wrote those markers, a crash could leave one partition committed and another aborted. So it first stores
 * the decision, as one record. From then on the outcome is fixed, and any successor finishes the work.
 *
 *     Empty --a partition is added--> Ongoing --EndTxn--> PrepareCommit --all markers are written--> CompleteCommit
 *                                             --EndTxn, a timeout or a new producer--> PrepareAbort --> CompleteAbort
 *
 * The client's commit is answered as soon as PrepareCommit is committed. Until the markers are written, requests for the next
 * transaction get CONCURRENT_TRANSACTIONS, and the client retries them.
 *
 * Epochs keep an old instance out. Say that a service hangs in a transaction with epoch 4, and its replacement calls
 * InitProducerId. The transaction is aborted with epoch 5, and the replacement's retry gets epoch 6. Whatever the old instance
 * still sends is refused as fenced.
 *
 * In transaction version 2 (KIP-890), every end of a transaction raises the epoch, so a late request cannot slip into the next
 * transaction. A client that has missed the response repeats its request with the epoch before. `previous` recognises that.
 */
import { assert, type ProducerId } from '../../../foundation/base/index.ts'
import {
  type Now,
  type Outcome,
  type ProducerRef,
  respond,
  type StateMachine,
  type Ticket,
  type TimerChange,
  tombstoneBatchBytes,
} from '../runtime/index.ts'
import type { TransactionRecord } from './records.ts'
import {
  groupPartitions,
  hasPartition,
  isInProgress,
  isPrepared,
  lastClientEpoch,
  listPartitions,
  noPartitions,
  producerOf,
  type Transaction,
} from './transaction.ts'
import { TransactionTable } from './transaction-table.ts'
import type {
  AddRequest,
  EndRequest,
  InitRequest,
  ProducerRequest,
  Result,
  TransactionConfig,
  TransactionRefusal,
} from './types.ts'

export type TransactionTimer =
  { readonly kind: 'timeout'; readonly transactionalId: string } | { readonly kind: 'expire-ids' }

/** A task is a prepared transaction whose markers must be sent. */
export type Effects = Outcome<TransactionRecord, TransactionTimer, Transaction>

/** After 'needs-producer-id' the host repeats the request with an unused id. */
export type Reply<T> = Result<T> | 'needs-producer-id'

export interface Call<T> {
  readonly ticket: Ticket<Reply<T>>
  readonly now: Now
  readonly unusedId: ProducerId | undefined
}

/** Delay before the abort of an overdue transaction is tried again. */
const abortRetryMs = 500
/** Limits for one turn of the sweep for expired ids. */
const idsPerTurn = 5000

/** Each method only decides, and returns the records, timers and answers that follow. `CoordinatorRuntime` carries them out. */
export class TransactionMachine implements StateMachine<TransactionRecord, TransactionTimer, Transaction> {
  readonly #config: TransactionConfig
  readonly #transactions = new TransactionTable()
  #sweep: Iterator<string, undefined> | undefined

  constructor(config: TransactionConfig) {
    this.#config = config
  }

  get sizeBytes(): number {
    return this.#transactions.sizeBytes
  }

  get outsideBytes(): number {
    return this.#transactions.outsideBytes
  }

  get idleBytes(): number {
    return this.#transactions.idleBytes
  }

  /** For reading only. */
  get transactions(): Pick<TransactionTable, 'get' | 'has' | 'all' | 'inProgress'> {
    return this.#transactions
  }

  keyOf(record: TransactionRecord): string {
    return record.transactionalId
  }

  replay({ transactionalId, value }: TransactionRecord): void {
    this.#transactions.set(transactionalId, value)
  }

  onLoaded(now: Now): Effects {
    const inProgress = this.#transactions.inProgress()
    return {
      timers: [this.#sweepTimer(), ...inProgress.map((each) => timeoutTimer(each, now))],
      tasks: inProgress.filter(isPrepared),
    }
  }

  onTimer(event: TransactionTimer, now: Now): Effects {
    if (event.kind === 'expire-ids') return this.#expireIds(now)
    const current = this.#transactions.get(event.transactionalId)
    assert(current?.state === 'Ongoing', 'only an open transaction has a timer')
    const { transactionalId, producer, timeoutMs } = current
    return {
      ...this.#fence(current, now),
      news: [{ message: 'transaction timed out', fields: { transactionalId, ...producer, timeoutMs } }],
    }
  }

  describe(transactionalId: string, call: Call<Transaction | undefined>): Effects {
    return accept(call, this.#transactions.get(transactionalId))
  }

  init({ transactionalId, timeoutMs, producer }: InitRequest, call: Call<ProducerRef>): Effects {
    const current = this.#transactions.get(transactionalId)
    let next: ProducerRef | undefined
    if (current !== undefined) {
      if (isPrepared(current)) return refuse(call, 'concurrent-transactions')
      const isRetry = current.state !== 'Ongoing' && isSame(producer, current.previous)
      if (producer !== undefined && !isRetry && problemOf(producer, current) !== undefined)
        return refuse(call, 'producer-fenced')
      if (current.state === 'Ongoing')
        return { ...this.#fence(current, call.now), ...refuse(call, 'concurrent-transactions') }
      next = isRetry ? current.producer : raised(current.producer)
    }
    return grant(next, call, (granted) =>
      this.#write(
        {
          transactionalId,
          state: 'Empty',
          producer: granted,
          previous: current && producer,
          nextProducerId: undefined,
          timeoutMs,
          partitions: noPartitions,
          startMs: -1,
          version: 0,
        },
        call.now,
      ),
    )
  }

  /** Answers with the state if the producer is the current one. */
  verify(request: ProducerRequest, call: Call<Transaction>): Effects {
    const current = this.#ownedBy(request)
    return typeof current === 'string' ? refuse(call, current) : accept(call, current)
  }

  add(request: AddRequest, call: Call<void>): Effects {
    const current = this.#ownedBy(request)
    if (typeof current === 'string') return refuse(call, current)
    const isOpen = current.state === 'Ongoing'
    if (isOpen && request.partitions.every((each) => hasPartition(current, each))) return accept(call, undefined)
    const partitions = groupPartitions([...listPartitions(current), ...request.partitions])
    const startMs = isOpen ? current.startMs : call.now.wallMs
    const written = this.#write(
      { ...current, state: 'Ongoing', partitions, startMs, version: request.version },
      call.now,
    )
    return { ...written, ...accept(call, undefined) }
  }

  /** Answers with the id and epoch for the next transaction. */
  end(request: EndRequest, call: Call<ProducerRef>): Effects {
    const { result, version, producer } = request
    const known = this.#transactions.get(request.transactionalId)
    if (version === 2 && known?.version === 2 && !isInProgress(known) && isSame(producer, known.previous))
      return this.#endAgain(known, result, call)
    // As in Kafka, the older protocol reports a wrong producer before an unfinished transaction.
    const problem = version < 2 && known !== undefined ? problemOf(producer, known) : undefined
    if (problem !== undefined) return refuse(call, problem)
    const current = this.#ownedBy(request)
    if (typeof current === 'string') return refuse(call, current)
    const isOpen = current.state === 'Ongoing'
    const state = result === 'commit' ? 'PrepareCommit' : 'PrepareAbort'
    if (version < 2) {
      if (!isOpen) return this.#endAgain(current, result, call)
      return { ...this.#write({ ...current, state, version }, call.now), ...accept(call, producer) }
    }
    // A client that aborts may not know whether any of its records arrived. The new epoch fences late ones.
    if (!isOpen && result === 'commit') return refuse(call, 'invalid-txn-state')
    const startMs = isOpen ? current.startMs : call.now.wallMs
    const next = withRaisedEpoch(current)
    return grant(next.producer, call, ({ producerId }) => {
      const nextProducerId = producerId === producer.producerId ? undefined : producerId
      return this.#write({ ...next, state, startMs, nextProducerId }, call.now)
    })
  }

  #endAgain(current: Transaction, result: EndRequest['result'], call: Call<ProducerRef>): Effects {
    if (current.state !== (result === 'commit' ? 'CompleteCommit' : 'CompleteAbort'))
      return refuse(call, 'invalid-txn-state')
    // A timeout may have used up the last epoch.
    return grant(current.producer, call, (producer) =>
      producer === current.producer ? {} : this.#write({ ...current, producer }, call.now),
    )
  }

  /** Aborts an open transaction as its timeout would. Answers 'concurrent-transactions' until it has ended. */
  abort(transactionalId: string, call: Call<void>): Effects {
    const current = this.#transactions.get(transactionalId)
    if (current === undefined || !isInProgress(current)) return accept(call, undefined)
    return {
      ...(isPrepared(current) ? {} : this.#fence(current, call.now)),
      ...refuse(call, 'concurrent-transactions'),
    }
  }

  /** All markers of `prepared` are committed. A repeated call does not touch a later transaction. */
  complete(prepared: Transaction, call: Call<void>): Effects {
    if (this.#transactions.get(prepared.transactionalId) !== prepared) return accept(call, undefined)
    const state = prepared.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort'
    const producer = prepared.nextProducerId === undefined ? prepared.producer : firstEpochOf(prepared.nextProducerId)
    const written = this.#write(
      { ...prepared, state, producer, nextProducerId: undefined, partitions: noPartitions },
      call.now,
    )
    return { ...written, ...accept(call, undefined) }
  }

  #ownedBy({ transactionalId, producer }: ProducerRequest): Transaction | TransactionRefusal {
    const current = this.#transactions.get(transactionalId)
    if (current === undefined) return 'invalid-producer-id-mapping'
    // Checked before the producer: the client may already use the id that it gets at completion.
    if (isPrepared(current)) return 'concurrent-transactions'
    return problemOf(producer, current) ?? current
  }

  #fence(open: Transaction, now: Now): Effects {
    return this.#write({ ...withRaisedEpoch(open), state: 'PrepareAbort' }, now)
  }

  #write(next: Omit<Transaction, 'updatedMs'>, now: Now): Effects {
    const { transactionalId } = next
    const value = { ...next, updatedMs: now.wallMs }
    const before = this.#transactions.get(transactionalId)
    if (before !== undefined) assertFollows(value, before)
    return {
      records: [{ transactionalId, value }],
      timers: [timeoutTimer(value, now)],
      tasks: isPrepared(value) ? [value] : [],
      onRefused: () => ({ timers: before === undefined ? [] : [timeoutTimer(before, now, abortRetryMs)] }),
    }
  }

  /** One turn of the sweep. If its tombstones are refused, the next sweep finds the ids again. */
  #expireIds(now: Now): Effects {
    this.#sweep ??= this.#transactions.ids()
    const records: TransactionRecord[] = []
    for (let seen = 0, sizeBytes = 0; seen < idsPerTurn && sizeBytes < tombstoneBatchBytes; seen++) {
      const transactionalId = this.#sweep.next().value
      if (transactionalId === undefined) {
        this.#sweep = undefined
        break
      }
      const each = this.#transactions.get(transactionalId)!
      if (isInProgress(each) || now.expiryMs - each.updatedMs < this.#config.idExpirationMs) continue
      records.push({ transactionalId, value: null })
      sizeBytes += Buffer.byteLength(transactionalId) + 32
    }
    return { records, isDivisible: true, timers: [this.#sweepTimer()] }
  }

  #sweepTimer(): TimerChange<TransactionTimer> {
    const delayMs = this.#sweep === undefined ? this.#config.idExpirationCheckIntervalMs : 0
    return { key: 'expire-ids', delayMs, event: { kind: 'expire-ids' } }
  }
}

/** Checks a decision before it is written. A replay is not checked, so stored records can never stop a load. */
function assertFollows(next: Transaction, before: Transaction): void {
  if (isPrepared(before)) {
    const completed = before.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort'
    assert(next.state === completed, 'a prepared transaction can only complete, and with the same result')
  } else if (before.state === 'Ongoing') assert(isInProgress(next), 'an open transaction ends only through Prepare')
  else assert(next.state !== 'PrepareCommit', 'only an open transaction commits')
  const [was, now] = [before.producer, next.producer]
  const isRenewed = now.producerId !== was.producerId || was.producerEpoch >= lastClientEpoch
  assert(isRenewed || now.producerEpoch >= was.producerEpoch, "a producer's epoch never goes back")
}

/** Sets the timer of an open transaction, and cancels it in any other state. */
function timeoutTimer(transaction: Transaction, now: Now, minDelayMs = 0): TimerChange<TransactionTimer> {
  const { transactionalId, state, startMs, timeoutMs } = transaction
  const key = `timeout\0${transactionalId}`
  if (state !== 'Ongoing') return { key }
  // The start may come from a broker whose clock is ahead.
  const ageMs = Math.max(0, now.expiryMs - startMs)
  return { key, delayMs: Math.max(minDelayMs, timeoutMs - ageMs), event: { kind: 'timeout', transactionalId } }
}

/** The only place that gives a client a new id or epoch: `wanted`, or a new id if there is none or its epochs are used up. */
function grant(
  wanted: ProducerRef | undefined,
  call: Call<ProducerRef>,
  write: (granted: ProducerRef) => Effects,
): Effects {
  let granted = wanted
  if (granted === undefined || granted.producerEpoch > lastClientEpoch) {
    if (call.unusedId === undefined) return { responses: [respond(call.ticket, 'needs-producer-id')] }
    granted = firstEpochOf(call.unusedId)
  }
  return { ...write(granted), ...accept(call, granted) }
}

function withRaisedEpoch(current: Transaction): Transaction {
  return { ...current, producer: raised(current.producer), previous: current.producer, version: 2 }
}

function raised({ producerId, producerEpoch }: ProducerRef): ProducerRef {
  return producerOf({ producerId, producerEpoch: producerEpoch + 1 })
}

function firstEpochOf(producerId: ProducerId): ProducerRef {
  return producerOf({ producerId, producerEpoch: 0 })
}

function problemOf(claimed: ProducerRef, { producer }: Transaction): TransactionRefusal | undefined {
  if (claimed.producerId !== producer.producerId) return 'invalid-producer-id-mapping'
  return isSame(claimed, producer) && claimed.producerEpoch <= lastClientEpoch ? undefined : 'producer-fenced'
}

function isSame(a: ProducerRef | undefined, b: ProducerRef | undefined): boolean {
  return a !== undefined && a.producerId === b?.producerId && a.producerEpoch === b.producerEpoch
}

function accept<T>({ ticket }: Call<T>, value: T): Effects {
  return { responses: [respond(ticket, { ok: true, value })] }
}

function refuse<T>({ ticket }: Call<T>, reason: TransactionRefusal): Effects {
  return { responses: [respond(ticket, { ok: false, reason })] }
}
