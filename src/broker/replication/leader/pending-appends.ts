import { assert, keepHiddenClass, type TopicPartition } from '../../../foundation/base/index.ts'
import type { Timer, Timers } from '../../../foundation/platform/index.ts'
import { BatchView, batchHeaderBytes } from '../../../foundation/protocol/index.ts'
import { type Found, Partition } from '../partition.ts'
import type { AppendOutcome, AppendRequest, AppendSettings, ReplicaRefused } from '../service.ts'
import { type FirstBatches, knowsProducer, overtakingRefusal } from './first-batches.ts'
import { appendBatch } from './leader-writes.ts'
import type { OffsetWaiter, WaitOutcome } from './offset-waiters.ts'

const noRecords: AppendOutcome = { ok: false, reason: 'invalid-record', message: 'A partition needs one record batch' }
/** The refusals that a change of this broker's metadata ends. */
const passingRefusals: ReadonlySet<string> = new Set<Extract<AppendOutcome, { ok: false }>['reason']>([
  'unknown-topic-or-partition',
  'not-leader-or-follower',
  'fenced-leader-epoch',
  'not-enough-replicas',
  'storage-error',
  'topic-promoting',
])

/** True if a producer may divide the refused batch, and send its parts with the same sequences. */
function mayComeDivided(reason: string, records: Buffer): boolean {
  return reason === 'message-too-large' && records.length >= batchHeaderBytes && new BatchView(records).recordCount > 1
}

/**
 * The appends of one request, from the first batch to the response. They share one promise and one timer, because a
 * producer of keyed records sends a small batch for each of hundreds of partitions.
 */
export class PendingAppends implements OffsetWaiter {
  readonly #settings: AppendSettings
  readonly #timers: Pick<Timers, 'set'>
  readonly #firstBatches: FirstBatches | undefined
  /** By slot: the position of a batch in the request. */
  readonly #outcomes: AppendOutcome[]
  /** By slot: the partition that appended the batch. */
  readonly #partitions: (Partition | undefined)[]
  /** By slot: true while the batch waits for its acknowledgement. */
  readonly #isWaiting: boolean[]
  #nextSlot = 0
  #pendingCount: number
  #timer: Timer | undefined
  #resolve: (() => void) | undefined

  /** `add` must be called `batchCount` times, in one turn. */
  constructor(settings: AppendSettings, batchCount: number, timers: Pick<Timers, 'set'>, firstBatches?: FirstBatches) {
    this.#firstBatches = firstBatches
    this.#settings = settings
    this.#timers = timers
    this.#outcomes = new Array(batchCount)
    this.#partitions = new Array(batchCount)
    this.#isWaiting = new Array(batchCount)
    this.#pendingCount = batchCount
  }

  /** Appends the next batch of the request. A batch with a condition has settings of its own. `FirstBatches` needs `target`. */
  add(found: Found, records: Buffer | null, settings: AppendSettings = this.#settings, target?: TopicPartition): void {
    const slot = this.#nextSlot++
    if (records === null) this.#settle(slot, noRecords)
    else if (found instanceof Promise) this.#appendLater(slot, found, records, settings, target)
    else this.#append(slot, found, records, settings, target)
  }

  /** Resolves with an outcome for each batch, in order. */
  outcomes(): Promise<readonly AppendOutcome[]> {
    if (this.#pendingCount === 0) return Promise.resolve(this.#checkedOutcomes())
    return new Promise<void>((resolve) => {
      this.#resolve = resolve
    }).then(() => this.#checkedOutcomes())
  }

  #checkedOutcomes(): readonly AppendOutcome[] {
    const outcomes = this.#outcomes
    if (this.#settings.requiredAcks !== -1) return outcomes
    for (let slot = 0; slot < outcomes.length; slot++) {
      const partition = this.#partitions[slot]
      if (outcomes[slot]!.ok && partition!.isLeader && !partition!.hasEnoughInSync) {
        outcomes[slot] = { ok: false, reason: 'not-enough-replicas-after-append' }
      }
    }
    return outcomes
  }

  onWaited(outcome: WaitOutcome | 'request-timed-out', slot: number): void {
    this.#isWaiting[slot] = false
    this.#settle(slot, outcome === 'reached' ? this.#outcomes[slot]! : { ok: false, reason: outcome })
  }

  // The closures have methods of their own: V8 would allocate their context for every batch.

  #appendLater(
    slot: number,
    found: Promise<Partition | ReplicaRefused>,
    records: Buffer,
    settings: AppendSettings,
    target: TopicPartition | undefined,
  ): void {
    void found.then((partition) => this.#append(slot, partition, records, settings, target))
  }

  #waitLater(
    slot: number,
    partition: Partition,
    outcome: Promise<AppendOutcome>,
    records: Buffer,
    target: TopicPartition | undefined,
  ): void {
    void outcome.then((appended) => this.#wait(slot, partition, this.#noted(appended, records, target, partition)))
  }

  #startTimer(): Timer {
    return this.#timers.set(Math.max(1, this.#settings.timeoutMs), () => this.#expire())
  }

  #append(
    slot: number,
    partition: Partition | ReplicaRefused,
    records: Buffer,
    settings: AppendSettings,
    target: TopicPartition | undefined,
  ): void {
    if (!(partition instanceof Partition)) {
      this.#settle(slot, this.#noted(partition, records, target))
      return
    }
    const outcome = this.#overtakes(partition, records, settings, target)
      ? overtakingRefusal
      : appendBatch(partition, records, settings)
    if (outcome instanceof Promise) this.#waitLater(slot, partition, outcome, records, target)
    else this.#wait(slot, partition, this.#noted(outcome, records, target, partition))
  }

  #overtakes(
    partition: Partition,
    records: Buffer,
    { client, followsRefused }: AppendSettings,
    target: TopicPartition | undefined,
  ): boolean {
    if (followsRefused === true) return partition.isLeader && !knowsProducer(partition.log, records)
    if (this.#firstBatches?.isEmpty !== false || target === undefined || client === undefined) return false
    return partition.isLeader && this.#firstBatches.mustWait({ ...target, records, client, log: partition.log })
  }

  #noted(
    outcome: AppendOutcome,
    records: Buffer,
    target: TopicPartition | undefined,
    partition?: Partition,
  ): AppendOutcome {
    const { client } = this.#settings
    if (outcome.ok || target === undefined || client === undefined) return outcome
    const mayBeFinal = mayComeDivided(outcome.reason, records)
    if (mayBeFinal || passingRefusals.has(outcome.reason))
      this.#firstBatches?.onRefused({ ...target, records, client, log: partition?.log }, mayBeFinal)
    return outcome
  }

  #wait(slot: number, partition: Partition, outcome: AppendOutcome): void {
    const { origin, requiredAcks } = this.#settings
    if (origin === 'client') partition.traffic?.countProduce(outcome.ok ? undefined : outcome.reason)
    if (!outcome.ok || requiredAcks === 0) {
      this.#settle(slot, outcome)
      return
    }
    this.#outcomes[slot] = outcome
    this.#partitions[slot] = partition
    const waited = partition.waitFor(requiredAcks === -1 ? 'committed' : 'stored', outcome.lastOffset + 1, this, slot)
    if (waited !== undefined) {
      this.onWaited(waited, slot)
      return
    }
    this.#isWaiting[slot] = true
    this.#timer ??= this.#startTimer()
  }

  /** A batch that is not appended yet goes on: the log still needs the request's memory. Its wait gets a new timer. */
  #expire(): void {
    this.#timer = undefined
    for (let slot = 0; slot < this.#isWaiting.length; slot++) {
      if (this.#isWaiting[slot] !== true) continue
      const { leadership } = this.#partitions[slot]!
      leadership?.commitWaiters.remove(this, slot)
      leadership?.flushWaiters.remove(this, slot)
      this.onWaited('request-timed-out', slot)
    }
  }

  #settle(slot: number, outcome: AppendOutcome): void {
    this.#outcomes[slot] = outcome
    if (--this.#pendingCount > 0) return
    assert(this.#pendingCount === 0, 'each batch is answered exactly once')
    this.#timer?.cancel()
    this.#resolve?.()
  }
}

/** A request of one batch. */
export async function appendOne(found: Found, request: AppendRequest, timers: Timers): Promise<AppendOutcome> {
  const pending = new PendingAppends(request, 1, timers)
  pending.add(found, request.records)
  const [outcome] = await pending.outcomes()
  return outcome!
}

keepHiddenClass(
  new PendingAppends({ requiredAcks: 0, timeoutMs: 0, origin: 'client' }, 0, { set: () => ({ cancel() {} }) }),
)
