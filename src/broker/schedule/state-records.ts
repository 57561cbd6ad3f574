import type { TopicConfig } from '../../foundation/config/index.ts'
import { CorruptBatchError, type RecordInput } from '../../foundation/protocol/index.ts'
import { inBatches, sizeOf } from './batches.ts'
import { type Cancellations, cancellationStepMs, guardsQueuedJob } from './cancellations.ts'
import type { DueRecord, PendingRecords } from './pending-records.ts'
import type { ScheduleLog } from './schedule-log.ts'

/** Expired records wait this long for others, so that steady expiry costs one write a second. Readers go by the time itself. */
export const expiryLagMs = 1000
/** The limits of one call. Its tombstones are appended in one turn. */
const maxRecords = 4000
const maxBytes = 4 * 1024 * 1024

interface ExpiryParts {
  readonly log: ScheduleLog
  /** The due time of a state record is its expiry. */
  readonly stateRecords: PendingRecords
  readonly cancellations: Cancellations
  readonly config: TopicConfig
  readonly nowMs: number
  /** See `trustedNow`. */
  readonly trustedMs: number
}

/** Appends tombstones for some of the state records whose time has passed. Reading those wakes the scheduler for the rest. */
export async function expireStateRecords(parts: ExpiryParts): Promise<void> {
  const { log, stateRecords, cancellations, config, nowMs, trustedMs } = parts
  if (stateRecords.nextDueMs + expiryLagMs > trustedMs) return
  const expired: DueRecord[] = []
  for (let sizeBytes = 0; expired.length < maxRecords && sizeBytes < maxBytes;) {
    const record = stateRecords.takeDue(trustedMs)
    if (record === undefined) break
    expired.push(record)
    sizeBytes += record.sizeBytes
  }
  try {
    // Memory has only a hash of each key.
    const contents = await log.recordsAt(Float64Array.from(expired, ({ offset }) => offset).sort())
    const hasCancellation = [...contents.values()].some(
      (content) => !(content instanceof CorruptBatchError) && guardsQueuedJob(content.key!, content.value!),
    )
    if (hasCancellation) await cancellations.update(config.schedule!.target, trustedMs)
    await log.atLogEnd(() => {
      const tombstones: RecordInput[] = []
      for (const record of expired) {
        const content = contents.get(record.offset)
        // A tombstone would delete the later record of this key too.
        if (log.isUnsettled(record.id)) stateRecords.setAside(record, 'unsettled')
        else if (content === undefined || content instanceof CorruptBatchError) stateRecords.remove(record)
        else if (guardsQueuedJob(content.key!, content.value!) && cancellations.isNeeded(content.appendedAtMs)) {
          stateRecords.set(content.key!, record.offset, trustedMs + cancellationStepMs, record.sizeBytes, 'state')
        } else {
          tombstones.push({ timestamp: nowMs, key: content.key, value: null })
          stateRecords.setAside(record, 'ended')
        }
      }
      log.appendPlain(inBatches(tombstones, sizeOf, config.maxMessageBytes))
    })
  } finally {
    stateRecords.requeue('taken', maxRecords)
  }
}
