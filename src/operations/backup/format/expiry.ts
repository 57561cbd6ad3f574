import type { Slice, SliceTable } from './slice-table.ts'
import type { Snapshot } from './snapshot.ts'

/**
 * The slices that no restore to `limitMs` or later needs. `kept` are the oldest snapshots that stay, and `newest` is the
 * newest. Those between need no more, since generations and start offsets only grow. A slice that none of them accounts
 * for stays: it may belong to another job.
 */
export function* expiredSlices(
  tables: Iterable<SliceTable>,
  kept: readonly Snapshot[],
  newest: Snapshot,
  limitMs: number,
): Generator<Slice> {
  const topics = Map.groupBy(
    [...kept, newest].flatMap((snapshot) => snapshot.topics),
    ({ topicId }) => topicId,
  )
  const known = new Set(kept.flatMap((snapshot) => snapshot.topics.filter(({ timeMs }) => timeMs <= limitMs)).map(idOf))
  const deleted = new Set(newest.deletedTopics.filter(({ timeMs }) => timeMs <= limitMs).map(idOf))
  const isExpired = (slice: Slice) => {
    const versions = topics.get(slice.topicId)
    if (versions === undefined) return deleted.has(slice.topicId)
    if (!known.has(slice.topicId)) return false
    return versions.every(({ partitions, losses }) => {
      if (losses?.some((loss) => loss.partition === slice.partition && loss.generation === slice.generation))
        return false
      const range = partitions[slice.partition]
      if (range === undefined) return false
      if (slice.generation !== range.generation) return slice.generation < range.generation
      // The last slice stays: it is the position of the next backup.
      return slice.endOffset <= range.startOffset && slice.endOffset < range.endOffset
    })
  }
  for (const table of tables) yield* table.all().filter(isExpired)
}

const idOf = ({ topicId }: { readonly topicId: string }): string => topicId
