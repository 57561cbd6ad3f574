import type { LeaderEpoch, ProducerId, TopicPartition } from '../../../foundation/base/index.ts'
import type { HeapAccount, HeapBudget, HeapKind, Timer } from '../../../foundation/platform/index.ts'
import type { ProducerRefusal } from './ports.ts'
import type { StateMachine, TicketResponse } from './state-machine.ts'

/** Failures of the runtime itself. All but the last are retriable. */
export type RuntimeFailure =
  'not-coordinator' | 'coordinator-load-in-progress' | 'coordinator-not-available' | 'record-too-large'

export type RuntimeResult<T, Refusal = never> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly reason: RuntimeFailure | Refusal }

export type Settlement = RuntimeResult<unknown, ProducerRefusal>

/** The loaded state that a task came from. */
export interface Leadership {
  readonly leaderEpoch: LeaderEpoch
  /** False once the state is dropped. The task must then stop, because the next load makes it again. */
  readonly isActive: boolean
}

/** Notes whether a marker of the producer was appended while a write waited for its confirmation. */
interface MarkerWatch {
  readonly producerId: ProducerId
  sawMarker: boolean
}

/** A request that waits for its response. */
export interface Waiter {
  /** The decision that answers it has appended records. */
  hasWritten: boolean
  resolve(result: Settlement): void
}

/** An append that the high watermark has not passed yet. */
export interface PendingWrite<K> {
  /** Its keys in `lastWriteOf`. */
  readonly keys: ReadonlySet<string>
  /** Given when it is committed: its own responses, then those of requests that saw its records. */
  responses: TicketResponse[]
  /** Unlike responses, tasks outlive the deadline. */
  tasks: readonly K[]
  deadline: Timer | undefined
}

/**
 * The coordinator of one partition in one leader epoch; runtime state only, the rules are in `CoordinatorRuntime`.
 *
 * loading -> active when all was replayed; any -> closed when the epoch ends, when the replica turns out not to lead, or to
 * make room for a fresh load. A closed shard keeps nothing and is never opened again.
 */
export class Shard<M extends StateMachine<R, E, K>, R, E, K> implements Leadership {
  readonly partition: TopicPartition
  readonly leaderEpoch: LeaderEpoch
  readonly machine: M
  phase: 'loading' | 'active' | 'closed' = 'loading'
  /** In order of their offsets. */
  readonly pending = new Set<PendingWrite<K>>()
  /** The last pending write about a group or transactional id, by its `nameKeyOf`. */
  readonly lastWriteOf = new Map<string, PendingWrite<K>>()
  lastWrite: PendingWrite<K> | undefined
  readonly timers = new Map<string, Timer>()
  readonly markerWatches = new Set<MarkerWatch>()
  readonly #waiting = new Map<number, Waiter>()
  readonly #account: HeapAccount | undefined
  readonly #idleAccount: HeapAccount | undefined
  readonly #outsideAccount: HeapAccount | undefined

  constructor(
    partition: TopicPartition,
    leaderEpoch: LeaderEpoch,
    machine: M,
    heap?: { readonly budget: HeapBudget; readonly kind: HeapKind },
  ) {
    this.#account = heap?.budget.open(heap.kind)
    this.#idleAccount = heap?.budget.openMoving(heap.kind)
    this.#outsideAccount = heap?.budget.openOutside(heap.kind)
    this.partition = partition
    this.leaderEpoch = leaderEpoch
    this.machine = machine
  }

  get isActive(): boolean {
    return this.phase === 'active'
  }

  /** `producerId` is given for a record in a transaction. */
  replay(record: R, producerId: ProducerId | undefined): void {
    if (producerId === undefined) this.machine.replay(record)
    else this.machine.transactional?.replay(record, producerId)
  }

  /** Reports the machine's size to the memory budget. */
  measure(): void {
    const { sizeBytes = 0, idleBytes = 0, outsideBytes = 0 } = this.machine
    this.#account?.set(sizeBytes - idleBytes - outsideBytes)
    this.#idleAccount?.set(idleBytes)
    this.#outsideAccount?.set(outsideBytes)
  }

  wait(ticket: number, waiter: Waiter): void {
    this.#waiting.set(ticket, waiter)
  }

  /** A ticket that was answered already (its write timed out before it was committed) is passed over. */
  settle(ticket: number, result: Settlement): void {
    const waiter = this.#waiting.get(ticket)
    this.#waiting.delete(ticket)
    waiter?.resolve(result)
  }

  addPending(write: PendingWrite<K>): void {
    for (const { ticket } of write.responses) {
      const waiter = this.#waiting.get(ticket)
      if (waiter !== undefined) waiter.hasWritten = true
    }
    this.pending.add(write)
    this.lastWrite = write
    for (const key of write.keys) this.lastWriteOf.set(key, write)
  }

  removePending(write: PendingWrite<K>): void {
    write.deadline?.cancel()
    this.pending.delete(write)
    if (this.lastWrite === write) this.lastWrite = undefined
    for (const key of write.keys) if (this.lastWriteOf.get(key) === write) this.lastWriteOf.delete(key)
  }

  /** Cancels every timer and answers everyone who waits with `reason`. */
  close(reason: RuntimeFailure): void {
    this.phase = 'closed'
    this.#account?.close()
    this.#idleAccount?.close()
    this.#outsideAccount?.close()
    for (const timer of this.timers.values()) timer.cancel()
    this.timers.clear()
    for (const write of this.pending) write.deadline?.cancel()
    this.pending.clear()
    this.lastWriteOf.clear()
    this.lastWrite = undefined
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    for (const waiter of waiting) waiter.resolve({ ok: false, reason })
  }
}
