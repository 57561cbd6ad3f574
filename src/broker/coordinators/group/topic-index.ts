import { type IdKey, keyOfId } from '../runtime/index.ts'
import type { Group } from './group.ts'

/**
 * The groups of each topic, so that a question about one topic does not walk all groups. A consumer group is filed under the
 * names of the topics in which it has offsets, and a share group under the ids of those in which it has state.
 */
export class TopicIndex {
  readonly #groupKeys = new Map<string, Set<IdKey>>()

  groupKeysOf(topic: string): Iterable<IdKey> {
    return this.#groupKeys.get(topic) ?? []
  }

  add(topic: string, { groupId }: Group): void {
    this.#groupKeys.getOrInsertComputed(topic, () => new Set()).add(keyOfId(groupId))
  }

  delete(topic: string, { groupId }: Group): void {
    const keys = this.#groupKeys.get(topic)
    if (keys?.delete(keyOfId(groupId)) && keys.size === 0) this.#groupKeys.delete(topic)
  }
}
