import type { Inventory, Slice } from './names.ts'
import type { Snapshot } from './snapshot.ts'

/**
 * The keys that no restore from `oldest` or a later snapshot needs, in the order in which to delete them: a snapshot goes
 * before its slices. Generations and start offsets only grow, so the oldest snapshot that stays decides. `expiredTopicIds` are
 * the topics of the snapshots before it. A topic that one of them names, and `oldest` doesn't, was deleted in between.
 */
export function expiredObjects(inventory: Inventory, oldest: Snapshot, expiredTopicIds: ReadonlySet<string>): string[] {
  const topics = new Map(oldest.topics.map((topic) => [topic.topicId, topic]))
  const isExpired = (slice: Slice): boolean => {
    const kept = topics.get(slice.topicId)?.partitions[slice.partition]
    if (kept === undefined) return expiredTopicIds.has(slice.topicId) && !topics.has(slice.topicId)
    if (slice.generation !== kept.generation) return slice.generation < kept.generation
    // The last slice stays: it is the position of the next backup.
    return slice.endOffset <= kept.startOffset && slice.endOffset < kept.endOffset
  }
  const snapshots = inventory.snapshots.filter(({ timeMs }) => timeMs < oldest.timeMs)
  return [...snapshots, ...inventory.slices.filter(isExpired)].map(({ key }) => key)
}
