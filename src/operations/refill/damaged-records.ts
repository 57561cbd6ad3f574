/**
 * A refill passes over damaged bytes, but an expert may still save records from them: one flipped bit spoils a whole batch,
 * and a wrong length hides the intact batches behind it. So a log with such bytes is no spare copy.
 */
import { partitionName, type TopicPartition } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import { recordsAt, wholeBatchesOf } from '../mirror/raw-fetch.ts'
import { TargetLog } from '../mirror/target-log.ts'
import type { BestReplica, Loss } from './best-replica.ts'

export const comparedBytes = 1024 * 1024

/** True if the refilled `topic` lacks records that `replica` has only in damaged bytes. Reads the whole replica. */
export async function lacksDamagedRecords(target: Cluster, topic: string, replica: BestReplica): Promise<boolean> {
  if (replica.hasUnreadableEnd) return true
  const place = { topic, partition: replica.log.partition }
  for await (const next of replica.read(replica.localStartOffset)) {
    if (!('bytes' in next) && !(await target.retrying(() => hasOffsets(target, place, next)))) return true
  }
  return false
}

/** True if the partition has a record at each offset of `loss`, as it has after a refill from an intact copy. */
export async function hasOffsets(target: Cluster, place: TopicPartition, loss: Loss): Promise<boolean> {
  const position = (await new TargetLog(target, () => undefined).locate([place])).get(partitionName(place))!
  if (position instanceof Error) throw position
  if (position.startOffset > loss.firstOffset || position.endOffset < loss.endOffset) return false
  for (let fetchOffset = loss.firstOffset; fetchOffset < loss.endOffset; ) {
    const fetched = wholeBatchesOf(await recordsAt(target, { ...place, fetchOffset }, comparedBytes), fetchOffset)
    if (fetched.bytes.length === 0 || fetched.firstHole < loss.endOffset) return false
    fetchOffset = fetched.endOffset
  }
  return true
}
