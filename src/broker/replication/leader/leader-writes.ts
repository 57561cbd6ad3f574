import type { BrokerId, Offset } from '../../../foundation/base/index.ts'
import { isTransactionalBatch } from '../../../foundation/protocol/index.ts'
import type { AppendResult, Confirmation } from '../../../storage/log/index.ts'
import type { Partition } from '../partition.ts'
import type { AppendOutcome, AppendSettings, DeleteRecordsOutcome } from '../service.ts'

// The requests that change a leader's log. These functions never throw or reject.

type Appending = AppendOutcome | Promise<AppendOutcome>

/** Appends one batch if the replica may, without waiting for acknowledgements. */
export function appendBatch(partition: Partition, records: Buffer, settings: AppendSettings): Appending {
  const isProduced = settings.origin === 'client' && settings.mirrorSource === undefined
  return isProduced && isTransactionalBatch(records)
    ? appendTransactional(partition, records, settings)
    : tryAppend(partition, records, settings)
}

function appendTransactional(partition: Partition, records: Buffer, settings: AppendSettings): Appending {
  const { transactionalId, produceVersion } = settings
  const { transactional, leaderEpoch } = partition
  if (transactional === undefined || transactionalId === undefined) {
    return { ok: false, reason: 'transactional-id-authorization-failed' }
  }
  const refused = partition.checkWriter(settings.leaderEpoch ?? -1)
  if (refused !== undefined) return refused
  const batch = { topic: partition.topic, partition: partition.partition, records, produceVersion }
  // Another leader may have appended a marker while the batch waited.
  return transactional.admit(batch, transactionalId, (confirmation) =>
    leaderEpoch === partition.leaderEpoch
      ? tryAppend(partition, records, settings, confirmation)
      : { ok: false, reason: 'not-leader-or-follower' },
  )
}

function tryAppend(
  partition: Partition,
  records: Buffer,
  settings: AppendSettings,
  confirmation?: Confirmation,
): Appending {
  const refused = partition.checkWriter(settings.leaderEpoch ?? -1)
  if (refused !== undefined) return refused
  if (settings.requiredAcks === -1 && !partition.hasEnoughInSync) return { ok: false, reason: 'not-enough-replicas' }
  if (settings.mirrorSource !== undefined && partition.tiered !== undefined && partition.log.tiering.waitsForSpace) {
    return { ok: false, reason: 'not-enough-replicas', message: 'The disk is nearly full until records are uploaded' }
  }
  try {
    const result = partition.append(records, settings, confirmation)
    return result instanceof Promise ? outcomeLater(partition, result) : outcomeOf(partition, result)
  } catch (error) {
    return partition.refusalOf(error)
  }
}

function outcomeLater(partition: Partition, result: Promise<AppendResult>): Promise<AppendOutcome> {
  return result.then(
    (done) => outcomeOf(partition, done),
    (error: unknown) => partition.refusalOf(error),
  )
}

function outcomeOf({ log }: Partition, result: AppendResult): AppendOutcome {
  return result.ok ? result : { ...result, logStartOffset: log.logStartOffset }
}

/**
 * Moves the log start up to `beforeOffset`, or to the high watermark for -1. Resolves when that is durable here, and at every
 * follower that `isAlive` or may come to lead. Never resolves once it is `overdue`.
 */
export async function deleteRecords(
  partition: Partition,
  beforeOffset: Offset | -1,
  isAlive: (replica: BrokerId) => boolean = () => true,
  overdue?: AbortSignal,
): Promise<DeleteRecordsOutcome> {
  const { log, highWatermark } = partition
  const refused = partition.checkWriter(-1)
  if (refused !== undefined) return refused
  // An earlier leader may have had a higher high watermark, and the client may have seen it.
  const needsEnd = beforeOffset === -1 || (beforeOffset > highWatermark && beforeOffset <= log.logEndOffset)
  if (needsEnd && !partition.isEndKnown) return { ok: false, reason: 'offset-not-available' }
  const offset = beforeOffset === -1 ? highWatermark : beforeOffset
  if (offset < 0 || offset > highWatermark) return { ok: false, reason: 'offset-out-of-range' }
  try {
    await log.remove({ cause: 'delete-records', offset })
  } catch (error) {
    return partition.refusalOf(error)
  }
  const outcomeNow = (): DeleteRecordsOutcome | undefined => {
    const lowWatermark = partition.inSync?.lowWatermark(log.logStartOffset, isAlive) ?? -1
    return partition.checkWriter(-1) ?? (lowWatermark < offset ? undefined : { ok: true, lowWatermark })
  }
  return await (partition.leadership?.whenProgress(outcomeNow, overdue) ?? outcomeNow()!)
}
