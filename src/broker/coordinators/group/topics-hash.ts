import { createHash } from 'node:crypto'
import type { GroupTopics } from './context.ts'

/**
 * A digest of the ids and partition counts of the named topics, in any order. A group stores it with its epoch, and assigns
 * again when it changes. Unknown names add nothing, so no topics give 0. The result is a safe integer.
 */
export function topicsHash(names: Iterable<string>, topics: Pick<GroupTopics, 'byName'>): number {
  const parts: string[] = []
  for (const name of names) {
    const topic = topics.byName(name)
    if (topic !== undefined) parts.push(`${topic.topicId}:${topic.partitions.length}`)
  }
  return parts.length === 0 ? 0 : createHash('sha256').update(parts.sort().join()).digest().readUIntBE(0, 6)
}
