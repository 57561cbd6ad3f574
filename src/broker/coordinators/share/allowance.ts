import type { Offset } from '../../../foundation/base/index.ts'

/** The records that a response may still take from one read. `SharePartition.plan` counts it down. */
export interface Allowance {
  records: number
  /** Limits records that enter the window. */
  locks: number
  /** No record is in the response yet. */
  isEmpty: boolean
  /** Set once the read has met records that must come without others. The response ends before this offset. */
  endOffset?: Offset
  /** Never round up to the end of a batch. */
  readonly isStrict: boolean
  readonly deliveryCountLimit: number
}

/** Available records that have had the same number of deliveries. */
interface Available {
  readonly lastOffset: Offset
  readonly deliveryCount: number
  readonly firstDeliverySize: number
}

/**
 * Records that have used half of their deliveries come without others, in ever smaller parts of their first delivery, and
 * one by one at their last. So a record that crashes its consumer does not take its neighbours to the limit.
 */
export function limitRedelivery(allowance: Allowance, firstOffset: Offset, available: Available): void {
  const { lastOffset, deliveryCount, firstDeliverySize } = available
  const { deliveryCountLimit, records, isEmpty } = allowance
  const halvings = deliveryCount + 1 - Math.max(2, Math.ceil(deliveryCountLimit / 2))
  if (halvings <= 0) return
  const isLast = deliveryCount + 1 >= deliveryCountLimit
  const count = isLast ? 1 : Math.max(1, Math.min(records, Math.floor(firstDeliverySize / 2 ** halvings)))
  allowance.endOffset ??= isEmpty ? Math.min(firstOffset + count, lastOffset + 1) : firstOffset
}
