import { clockToleranceMs } from '../../../../src/foundation/platform/index.ts'
import type { KafkaRecord } from '../../../../src/foundation/protocol/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'

const textOf = ({ headers }: KafkaRecord, name: string) =>
  [...headers].find(({ key }) => key === name)?.value?.toString()

/** Clients mark their cancellations, and give times as numbers. The broker does neither. */
function isByBroker(record: KafkaRecord): boolean {
  if (record.value === null) return textOf(record, 'cancelled') === undefined
  return textOf(record, 'deliver-at')?.endsWith('Z') === true
}

function dueMsOf(record: KafkaRecord): number {
  const at = textOf(record, 'deliver-at')
  if (at === undefined) return record.timestamp + Number(textOf(record, 'deliver-after'))
  return at.endsWith('Z') ? Date.parse(at) : Number(at)
}

/**
 * The earliest time at which a record may be delivered. If it was appended under a clock that was over a minute ahead, the
 * broker counts a delay or a repeat again from a moment that the log does not show. That moment lies before the delivery, so
 * less than a minute of the difference may be left by then. A stated time without a repeat always holds.
 */
function earliestMsOf(record: KafkaRecord, deliveredMs: number): number {
  const isComputed = textOf(record, 'repeat') !== undefined || textOf(record, 'deliver-at') === undefined
  return isComputed && record.timestamp > deliveredMs + clockToleranceMs / 2 ? 0 : dueMsOf(record)
}

/**
 * The committed records of a schedule topic, replayed in order. That order says whether a replacement or a cancellation
 * came in time: each tombstone or next occurrence of the broker stands for one delivery of the record before it.
 */
export class Replay {
  /** By id. */
  readonly pending = new Map<string, KafkaRecord>()
  readonly counts = { deliveries: 0, replacements: 0, cancellations: 0, repeats: 0 }
  /** By value: the due times of its deliveries. */
  readonly #expected = new Map<string, number[]>()

  constructor(records: readonly KafkaRecord[]) {
    for (const record of records) {
      const id = String(record.key)
      const before = this.pending.get(id)
      if (isByBroker(record)) this.#onDelivered(before, record)
      else if (before !== undefined) this.counts[record.value === null ? 'cancellations' : 'replacements']++
      if (record.value === null) this.pending.delete(id)
      else this.pending.set(id, record)
    }
  }

  /** Throws unless `delivered`, the committed records of the target, are exactly the expected ones. */
  judge(delivered: readonly KafkaRecord[]): void {
    const byValue = Map.groupBy(delivered, ({ value }) => String(value))
    for (const value of new Set([...byValue.keys(), ...this.#expected.keys()])) {
      const records = byValue.get(value) ?? []
      const dueTimes = this.#expected.get(value) ?? []
      if (records.length !== dueTimes.length) {
        const message = `${value} was delivered ${records.length} times; expected ${dueTimes.length}`
        throw new PropertyViolation('exactly once', message)
      }
      // The deliveries of a repeat have one key, so they are in order.
      const early = records.find(({ timestamp }, i) => timestamp < dueTimes[i]!)
      if (early !== undefined) throw new PropertyViolation('never early', `${value} came at ${early.timestamp}`)
    }
  }

  #onDelivered(pending: KafkaRecord | undefined, successor: KafkaRecord): void {
    if (pending === undefined || (successor.value !== null && !successor.value.equals(pending.value!))) {
      const message = `The broker's record at offset ${successor.offset} overwrites a later change of ${successor.key}`
      throw new PropertyViolation('exactly once', message)
    }
    const value = String(pending.value)
    this.#expected.set(value, [...(this.#expected.get(value) ?? []), earliestMsOf(pending, successor.timestamp)])
    this.counts.deliveries++
    if (successor.value !== null) this.counts.repeats++
  }
}
