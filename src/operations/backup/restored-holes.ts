/** Finds the compacted partitions that a restore may bring back without some keys. `copy/holes.ts` explains the danger. */
import { partitionName } from '../../foundation/base/index.ts'
import { policiesOf, wholeBatchesOf } from '../copy/index.ts'
import { type Archive, isoTime, unlessDamaged } from './archive.ts'
import { maxSkewMs } from './clocks.ts'
import { DamagedObjectError, type SnapshotTopic } from './format/index.ts'
import { withoutBatchesBelow } from './slice-prefix.ts'
import type { StoredPartition } from './stored-backup.ts'

/** Returns sentences. A restore to a time between two snapshots has its own, in `point-in-time.ts`. */
export async function holeRemarks(
  archive: Archive,
  topics: readonly SnapshotTopic[],
  stored: readonly StoredPartition[],
): Promise<string[]> {
  const byTopic = Map.groupBy(stored, ({ topic }) => topic)
  const remarks: string[] = []
  for (const topic of topics) {
    if (!policiesOf(new Map(Object.entries(topic.settings))).isCompacted) continue
    const names: string[] = []
    for (const each of byTopic.get(topic.name) ?? [])
      if (await hasOpenHole(archive, topic, each)) names.push(partitionName(each))
    if (names.length === 0) continue
    remarks.push(
      topic.hasAllKeys === true
        ? `Keys that were written after ${isoTime(topic.timeMs)} may be missing in ${names.join(', ')}, because compaction was ahead of the backup`
        : `Keys may be missing in ${names.join(', ')} if they were written again while the backup of ${isoTime(topic.timeMs)} ran. The release that took it did not allow for compaction`,
    )
  }
  return remarks
}

async function hasOpenHole(archive: Archive, topic: SnapshotTopic, stored: StoredPartition): Promise<boolean> {
  const isVouchedFor = topic.hasAllKeys === true
  const fromOffset = isVouchedFor ? stored.endOffset : stored.startOffset
  for (const slice of stored.slices) {
    // The holes in an earlier run's slices are harmless: the snapshot's end was read after them.
    const isOfEarlierRun = !isVouchedFor && slice.modifiedMs > 0 && slice.modifiedMs < topic.timeMs - maxSkewMs
    if (slice.endOffset <= fromOffset || isOfEarlierRun) continue
    const batches = await unlessDamaged(archive.readSlice(slice))
    if (batches instanceof DamagedObjectError) continue
    const firstOffset = Math.max(fromOffset, slice.firstOffset)
    const { firstHole } = wholeBatchesOf(withoutBatchesBelow(batches, firstOffset), firstOffset)
    if (firstHole < stored.cut.maxEndOffset) return true
  }
  return false
}
