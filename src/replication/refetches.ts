import type { BrokerId, Offset } from '../base/index.ts'
import type { PartitionLog } from '../log/index.ts'

/** Fewer repeats are usual: a response may be lost with its connection. */
const suspectRepeats = 3

const served = new WeakMap<PartitionLog, Map<BrokerId, { offset: Offset; repeats: number }>>()

/**
 * Notes that a follower was sent batches from `offset`. One that keeps asking for the same ones rejects them, so the
 * leader checks them: a read does not verify batches that this process wrote. The log reports any damage itself.
 */
export function noteServed(log: PartitionLog, replica: BrokerId, offset: Offset): void {
  const byReplica = served.get(log) ?? new Map()
  served.set(log, byReplica)
  const last = byReplica.get(replica)
  if (last?.offset !== offset) byReplica.set(replica, { offset, repeats: 0 })
  else if (++last.repeats === suspectRepeats) void log.verify(offset)
}
