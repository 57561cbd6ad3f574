import { assert, type Offset } from '../../../src/foundation/base/index.ts'
import type { PartitionLog } from '../../../src/storage/log/index.ts'

/** Commits the records below `offset`, and deletes them as DeleteRecords does. */
export async function deleteBefore(log: PartitionLog, offset: Offset): Promise<void> {
  if (log.highWatermark < offset) log.setHighWatermark(offset)
  assert(await log.remove({ cause: 'delete-records', offset }), 'the removal is admitted')
}

export async function truncateTo(log: PartitionLog, offset: Offset): Promise<void> {
  assert(await log.remove({ cause: 'divergence', offset }), 'the removal is admitted')
}

export async function startOverAt(log: PartitionLog, offset: Offset): Promise<void> {
  assert(await log.remove({ cause: 'start-over', offset, isEligible: false }), 'the removal is admitted')
}
