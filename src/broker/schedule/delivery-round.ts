/**
 * Delivers some due records of a schedule topic in one transaction. The transaction writes each record to the target topic, and
 * its successor to the schedule topic: a tombstone, or the next occurrence of a repeated record.
 *
 * Clients write to the schedule topic at the same time. Say that the reminder "a" is due, and while the round reads its
 * contents, a client moves "a" to tomorrow. If the round now appended its tombstone for "a", that would delete tomorrow's
 * reminder. A lock on the partition would prevent this, but would stop producers for as long as a delivery takes.
 *
 * So the round *claims* its records first. In a single turn of the event loop, it checks that the log has no newer record of
 * those ids, and appends the successors. A client's write then comes either before the claim, and "a" is left out of this
 * round, or after it, and counts as a new record. Only claimed records are sent to the target.
 *
 * A refusal by the target aborts the whole transaction. So schemas are checked beforehand, and a record that fails is set aside
 * alone.
 *
 * The claim also writes the state records of unique and tracked jobs, and drops duplicates (`holds.ts`).
 */
import { allFinished } from '../../foundation/base/index.ts'
import type { Pacer } from '../../foundation/platform/index.ts'
import { buildBatch, CorruptBatchError } from '../../foundation/protocol/index.ts'
import type { ProducerRef } from '../coordinators/runtime/index.ts'
import type { Partition } from '../replication/index.ts'
import { inBatches, sizeOf } from './batches.ts'
import { type Delivery, type DeliveryContext, deliveryOf } from './delivery.ts'
import { DeliveryError } from './delivery-error.ts'
import type { DeliveryProducer } from './delivery-producer.ts'
import { type Hold, readHolds } from './holds.ts'
import { idOf, type RecordId } from './id-table.ts'
import type { DueRecord, PendingRecords } from './pending-records.ts'
import type { ScheduleOptions } from './ports.ts'
import type { Contents, ScheduleLog } from './schedule-log.ts'

interface RoundParts extends DeliveryContext, Pick<ScheduleOptions, 'logs'> {
  readonly replica: Partition
  readonly log: ScheduleLog
  readonly pending: PendingRecords
  readonly stateRecords: PendingRecords
  readonly producer: DeliveryProducer
  readonly pace: Pacer
  /** False once the topic is paused, or has another target. */
  readonly isWanted: () => boolean
  readonly onRefused: (due: DueRecord, reason: string) => void
}

/** The target refuses the records themselves, so sending them again at once is useless. */
const contentReasons: ReadonlySet<string | undefined> = new Set([
  'invalid-record',
  'invalid-timestamp',
  'message-too-large',
  'record-list-too-large',
])

/** Each record ends up deleted, set aside, or still taken if the round has failed. */
export class DeliveryRound {
  readonly #parts: RoundParts
  /** For each unique job. */
  readonly #holds = new Map<DueRecord, Hold & { readonly replaces?: true }>()

  constructor(parts: RoundParts) {
    this.#parts = parts
  }

  /** Resolves with the numbers of delivered records and of dropped duplicates. */
  async run(due: readonly DueRecord[], contents: Contents): Promise<{ delivered: number; dropped: number }> {
    const { replica, log, pending, producer, target, pace } = this.#parts
    // This first check spares a transaction. The one in `#claim` decides.
    const settled = await log.atLogEnd(() => due.filter((each) => this.#keepIfSettled(each)))
    const planned = await this.#withHolds(await this.#withValidSchemas(await this.#plan(settled, contents)))
    if (planned.length === 0) return { delivered: 0, dropped: 0 }
    const targets = [...new Set(this.#withoutDuplicates(planned).map(({ partition }) => partition))]
    const own = { topic: replica.topic, partition: replica.partition }
    let claimed: readonly Delivery[] = []
    const partitions = [own, ...targets.map((partition) => ({ topic: target.topic, partition }))]
    await producer.transact(partitions, async (ref) => {
      claimed = await log.atLogEnd(() => this.#claim(planned, ref))
      await this.#send(this.#withoutDuplicates(claimed), ref)
      return claimed.length > 0
    })
    // A client's open transaction may keep the tombstones from being read for long. These records are not late.
    for (const { due, job } of claimed) {
      // A lookup must find such a job here until it can find its state records.
      if (job === undefined) pending.remove(due)
      else pending.setAside(due, 'ended')
      if (pace.isSpent) await pace.nextTurn()
    }
    const delivered = this.#withoutDuplicates(claimed).length
    return { delivered, dropped: claimed.length - delivered }
  }

  #keepIfSettled(due: DueRecord): boolean {
    const { log, pending } = this.#parts
    const isHoldUnsettled = this.#holds.get(due)?.recordIds.some((id) => log.isUnsettled(id))
    if (!log.isUnsettled(due.id) && !isHoldUnsettled) return true
    pending.setAside(due, 'unsettled')
    return false
  }

  /** Reads the holds of the unique jobs. Leaves out those jobs whose hold is not decided, or cannot be read. */
  async #withHolds(planned: readonly Delivery[]): Promise<readonly Delivery[]> {
    const unique = planned.filter(({ job }) => job?.isUnique)
    if (unique.length === 0) return planned
    const holds = await readHolds(
      unique.map(({ job }) => job!.id),
      this.#parts,
    )
    const holdIds = new Set<RecordId>()
    for (const [index, hold] of holds.entries()) {
      const delivery = unique[index]!
      if (hold instanceof CorruptBatchError) {
        this.#parts.onRefused(delivery.due, `Its hold cannot be read: ${hold.message}`)
      } else if (holdIds.has(hold.recordIds[0])) {
        // An id has two keys. Its second job must see the hold that the first may take.
        this.#parts.pending.setAside(delivery.due, 'unsettled')
      } else {
        holdIds.add(hold.recordIds[0])
        const replaces = this.#replacesDelayed(delivery)
        this.#holds.set(
          delivery.due,
          replaces ? { ...hold, replaces, recordIds: [...hold.recordIds, idOf(delivery.job!.id)] } : hold,
        )
      }
    }
    const isReady = ({ due, job }: Delivery) => !job?.isUnique || (this.#holds.has(due) && this.#keepIfSettled(due))
    return await this.#parts.log.atLogEnd(() => planned.filter(isReady))
  }

  /** True for a job under an `immediateKey` that was added after the pending job with its id. */
  #replacesDelayed({ due, job }: Delivery): boolean {
    return (this.#parts.pending.find(job!.id)?.offset ?? due.offset) < due.offset
  }

  #withoutDuplicates(deliveries: readonly Delivery[]): readonly Delivery[] {
    return this.#holds.size === 0 ? deliveries : deliveries.filter(({ due }) => !this.#holds.get(due)?.isHeld)
  }

  async #plan(due: readonly DueRecord[], contents: Contents): Promise<Delivery[]> {
    const { pending, pace, target, onRefused } = this.#parts
    const planned: Delivery[] = []
    for (const each of due) {
      const content = contents.get(each.offset)
      if (content === undefined) {
        // Compaction removed it, and then its tombstone, before the scheduler had read that far.
        pending.remove(each)
        continue
      }
      const delivery = content instanceof CorruptBatchError ? content.message : deliveryOf(each, content, this.#parts)
      if (typeof delivery === 'string') onRefused(each, delivery)
      else if (target.isWritable(delivery.partition)) planned.push(delivery)
      else pending.setAside(each, 'unavailable')
      if (pace.isSpent) await pace.nextTurn()
    }
    return planned
  }

  /** The target checks schemas too. Its refusal would abort the deliveries of all other records. */
  async #withValidSchemas(planned: readonly Delivery[]): Promise<readonly Delivery[]> {
    const { logs, target, pace, onRefused } = this.#parts
    const rules = target.config.appendRules
    if (rules === undefined || rules.validatedParts.length === 0) return planned
    const valid: Delivery[] = []
    for (let batch of this.#targetBatches(planned)) {
      // A refusal names only the first of the records at fault.
      while (batch.length > 0) {
        const records = batch.map(({ record }) => record)
        const refusal = await logs.checkSchemas(buildBatch({ records }), target.topic, rules)
        if (refusal === undefined) break
        if (refusal.recordErrors === undefined) throw new DeliveryError('The schemas cannot be checked', refusal)
        const refused = new Map(refusal.recordErrors.map(({ batchIndex, message }) => [batchIndex, message]))
        for (const [index, message] of refused) onRefused(batch[index]!.due, message)
        batch = batch.filter((_, index) => !refused.has(index))
        if (pace.isSpent) await pace.nextTurn()
      }
      valid.push(...batch)
      if (pace.isSpent) await pace.nextTurn()
    }
    return valid
  }

  /** Checks the ids and appends their successors in one turn, so that no replacement or cancellation is overwritten. */
  async #claim(planned: readonly Delivery[], producer: ProducerRef): Promise<readonly Delivery[]> {
    const { log, config, isWanted, nowMs } = this.#parts
    if (!isWanted()) return []
    const claimed = planned.filter(({ due }) => this.#keepIfSettled(due))
    const records = claimed.map(({ successor }) => successor)
    for (const { due, job } of this.#withoutDuplicates(claimed)) {
      if (job !== undefined) records.push(...job.stateRecords)
      if (this.#holds.get(due)?.replaces) records.push({ timestamp: nowMs, key: job!.id, value: null })
    }
    await log.append(inBatches(records, sizeOf, config.maxMessageBytes), producer)
    return claimed
  }

  async #send(claimed: readonly Delivery[], ref: ProducerRef): Promise<void> {
    const { replica, producer, target, pace, onRefused } = this.#parts
    const sending = [...Map.groupBy(claimed, ({ partition }) => partition)].map(async ([partition, deliveries]) => {
      let sequence = 0
      for (const batch of this.#targetBatches(deliveries)) {
        if (pace.isSpent) await pace.nextTurn()
        if (replica.isRemoved) throw new DeliveryError('The partition was removed from this broker')
        const records = batch.map(({ record }) => record)
        await producer.produce({ topic: target.topic, partition }, records, ref, sequence).catch((error: unknown) => {
          if (error instanceof DeliveryError && contentReasons.has(error.reason)) {
            for (const { due } of batch) onRefused(due, error.message)
          }
          throw error
        })
        sequence += batch.length
      }
    })
    await allFinished(sending)
  }

  #targetBatches(deliveries: readonly Delivery[]): Delivery[][] {
    return inBatches(deliveries, ({ record }) => sizeOf(record), this.#parts.target.config.maxMessageBytes)
  }
}
