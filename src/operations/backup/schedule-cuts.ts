/**
 * Ends a schedule topic where its target has all of its deliveries.
 *
 * A delivery is one transaction: a tombstone in the schedule topic, and a record in the target. A restore also uses the slices
 * after the last snapshot. If a run died between the slices of the two topics, it would bring back the tombstone without the
 * record, and so lose a job that the snapshot has.
 *
 * So beyond its snapshot, a schedule topic ends before the first commit marker whose transaction is not whole in the target. The
 * restore aborts that transaction, and its jobs are pending again. Each delivery has its own producer epoch, and its sequence
 * numbers begin at 0 in each partition, so the headers of the batches tell how many records it has on either side.
 */
import { type Offset, partitionName } from '../../foundation/base/index.ts'
import { scheduleTargetOf } from '../../foundation/config/index.ts'
import { BatchView, readMarker } from '../../foundation/protocol/index.ts'
import { type Archive, unlessDamaged } from './archive.ts'
import { maxSkewMs } from './clocks.ts'
import { type CutOf, generationKeyOf } from './cuts.ts'
import { coverOf, DamagedObjectError, type Inventory, type SnapshotTopic } from './format/index.ts'
import { prefixUntil } from './slice-prefix.ts'

interface Stored {
  readonly archive: Archive
  readonly inventory: Inventory
  readonly cutOf: CutOf
}

/** The part of a committed transaction that is in one partition. */
interface Commit {
  /** Producer id and epoch. Undefined if its records lie before the slices that were read. */
  readonly transaction: string | undefined
  readonly recordCount: number
  readonly timeMs: number
  readonly markerOffset: Offset
}

/** `caveats` are sentences. `all` are the snapshot's topics. */
export async function withScheduleCuts(
  stored: Stored,
  selected: readonly SnapshotTopic[],
  all: readonly SnapshotTopic[],
): Promise<{ readonly cutOf: CutOf; readonly caveats: readonly string[] }> {
  const ends = new Map<string, Offset>()
  const caveats: string[] = []
  for (const topic of selected) {
    const targetName = scheduleTargetOf(new Map(Object.entries(topic.settings)))
    const target = targetName === undefined ? undefined : all.find(({ name }) => name === targetName)
    if (target === undefined) continue
    let delivered: ReadonlyMap<string | undefined, number> | undefined
    for (const [partition, { generation, endOffset }] of topic.partitions.entries()) {
      const own = { topicId: topic.topicId, partition, generation }
      const sureEndOffset = Math.max(endOffset, stored.cutOf(own).minEndOffset)
      for await (const { transaction, recordCount, timeMs, markerOffset } of commitsOf(
        stored,
        topic,
        partition,
        sureEndOffset,
      )) {
        delivered ??= await deliveriesIn(stored, target, Math.min(timeMs, topic.timeMs) - maxSkewMs)
        if (transaction !== undefined && (delivered.get(transaction) ?? 0) >= recordCount) continue
        ends.set(generationKeyOf(own), markerOffset)
        caveats.push(
          `${partitionName(topic.name, partition)} ends at offset ${markerOffset}, after its snapshot, because the backup of its target has no later deliveries. Jobs that were due since then may run twice`,
        )
        break
      }
    }
  }
  const cutOf: CutOf = (generation) => {
    const cut = stored.cutOf(generation)
    return { ...cut, maxEndOffset: Math.min(cut.maxEndOffset, ends.get(generationKeyOf(generation)) ?? Infinity) }
  }
  return { cutOf: ends.size === 0 ? stored.cutOf : cutOf, caveats }
}

/** The number of committed records from `sinceMs` on, by transaction. */
async function deliveriesIn(
  stored: Stored,
  target: SnapshotTopic,
  sinceMs: number,
): Promise<Map<string | undefined, number>> {
  const counts = new Map<string | undefined, number>()
  for (const [partition, { generation, endOffset }] of target.partitions.entries()) {
    // The target's snapshot may have deliveries whose tombstones came after the schedule's.
    const all = stored.inventory.of(target.topicId, partition)
    const first = all.find((slice) => slice.generation === generation && slice.maxTimestamp >= sinceMs)
    for await (const { transaction, recordCount } of commitsOf(
      stored,
      target,
      partition,
      first?.firstOffset ?? endOffset,
    ))
      counts.set(transaction, (counts.get(transaction) ?? 0) + recordCount)
  }
  return counts
}

/** The commits that a restore would have from `fromOffset` on, without those in damaged slices. */
async function* commitsOf(
  { archive, inventory, cutOf }: Stored,
  { topicId, partitions }: SnapshotTopic,
  partition: number,
  fromOffset: Offset,
): AsyncGenerator<Commit> {
  const range = partitions[partition]!
  const cut = cutOf({ topicId, partition, generation: range.generation })
  const own = inventory.of(topicId, partition).filter(({ generation }) => generation === range.generation)
  const open = new Map<number, Omit<Commit, 'markerOffset'>>()
  let nextOffset = 0
  for (const slice of coverOf(own, range, cut).slices.filter(({ endOffset }) => endOffset > fromOffset)) {
    const batches = await unlessDamaged(archive.readSlice(slice))
    if (batches instanceof DamagedObjectError) continue
    const { sizeBytes, isWhole } = await prefixUntil(slice, batches, cut)
    const view = new BatchView(batches)
    for (let at = 0; at < sizeBytes; at += view.sizeBytes) {
      const { baseOffset, producerId, producerEpoch, baseSequence, lastOffsetDelta } = view.moveTo(batches, at)
      if (baseOffset < nextOffset || !view.isTransactional) continue
      nextOffset = view.lastOffset + 1
      if (!view.isControl) {
        open.set(producerId, {
          transaction: `${producerId} ${producerEpoch}`,
          recordCount: baseSequence + lastOffsetDelta + 1,
          timeMs: view.maxTimestamp,
        })
        continue
      }
      const { transaction, recordCount = 0, timeMs = view.maxTimestamp } = open.get(producerId) ?? {}
      open.delete(producerId)
      if (baseOffset >= fromOffset && readMarker(view)?.result === 'commit')
        yield { transaction, recordCount, timeMs, markerOffset: baseOffset }
    }
    if (!isWhole) return
  }
}
