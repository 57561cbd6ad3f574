import { mapEntryBytes } from '../../../foundation/base/index.ts'
import { type IdKey, idBytes, keyOfId, outsideTextBytes } from '../runtime/index.ts'
import { ClassicGroup } from './classic/classic-group.ts'
import type { GroupTopic } from './context.ts'
import type { Group, HeldOffsets } from './group.ts'
import { TopicIndex } from './topic-index.ts'

type GroupClass<G extends Group> = new (groupId: string, held?: HeldOffsets) => G

/**
 * The groups of one partition of `__consumer_offsets`. All types share one space of ids.
 *
 * Compaction may leave any record of a group as its first. A record with a value proves the group's type at that point of the
 * log, so it is replayed into `claim`. A tombstone proves nothing, so it is replayed into `find`.
 */
export class GroupTable {
  readonly byTopic = new TopicIndex()
  readonly #groups = new Map<IdKey, Group>()
  /** The groups that were handed out since the last count, and so may have changed. */
  readonly #touched = new Set<Group>()
  #sizeBytes = 0
  #idleBytes = 0
  #outsideBytes = 0

  /** For reading only: a change of the group would not be counted. */
  get(groupId: string): Group | undefined {
    return this.#groups.get(keyOfId(groupId))
  }

  /** Follows changes, as the iterator of a `Map` does. */
  values(): MapIterator<Group> {
    return this.#groups.values()
  }

  /** The groups with offsets or share state in a topic. */
  ofTopic({ name, topicId }: GroupTopic): Group[] {
    const keys = new Set([...this.byTopic.groupKeysOf(name), ...this.byTopic.groupKeysOf(topicId)])
    return [...keys].flatMap((key) => this.#groups.get(key) ?? [])
  }

  /** The estimated memory of all groups. */
  get sizeBytes(): number {
    this.#count()
    return this.#sizeBytes
  }

  /** The part of `sizeBytes` for classic groups without members, less their `outsideBytes`. */
  get idleBytes(): number {
    this.#count()
    return this.#idleBytes
  }

  /** The part of `sizeBytes` that lies outside the heap. */
  get outsideBytes(): number {
    this.#count()
    return this.#outsideBytes
  }

  #count(): void {
    if (this.#touched.size === 0) return
    for (const group of this.#touched) {
      const isListed = this.get(group.groupId) === group
      const bytes = isListed ? mapEntryBytes + idBytes(group.keptId) + group.sizeBytes : 0
      this.#sizeBytes += bytes - group.countedBytes
      group.countedBytes = bytes
      const outsideBytes = isListed ? outsideBytesOf(group) : 0
      this.#outsideBytes += outsideBytes - group.countedOutsideBytes
      group.countedOutsideBytes = outsideBytes
      if (!(group instanceof ClassicGroup)) continue
      const idleBytes = group.members.size === 0 ? bytes - outsideBytes : 0
      this.#idleBytes += idleBytes - group.countedIdleBytes
      group.countedIdleBytes = idleBytes
    }
    this.#touched.clear()
  }

  /** Undefined if there is no such group, or it has another type. */
  find<G extends Group>(groupId: string, type: GroupClass<G>): G | undefined {
    const group = this.touch(groupId)
    return group instanceof type ? group : undefined
  }

  /** Finds or creates the group. A group of another type is replaced, and only its offsets are kept. */
  claim<G extends Group>(groupId: string, type: GroupClass<G>): G {
    const old = this.touch(groupId)
    if (old instanceof type) return old
    const group = new type(groupId, old)
    this.#groups.set(keyOfId(groupId), group)
    this.#touched.add(group)
    return group
  }

  /** Reverses `claim` after a refused append. `old` is the group that it replaced, if any. */
  restore(groupId: string, old: Group | undefined): void {
    this.touch(groupId)
    if (old === undefined) this.#groups.delete(keyOfId(groupId))
    else this.#groups.set(keyOfId(groupId), old)
    this.touch(groupId)
  }

  /** The group that takes a committed offset. As in Kafka, an id with nothing but offsets is a classic group. */
  holderOfOffsets(groupId: string): Group {
    return this.touch(groupId) ?? this.claim(groupId, ClassicGroup)
  }

  /** Removes a group that is not classic, after its tombstone. Its offsets remain. */
  release(group: Group): void {
    this.forgetIfVacant(this.claim(group.groupId, ClassicGroup))
  }

  /** Drops a vacant group from memory. It was never stored, or its tombstone is stored. */
  forgetIfVacant(group: Group): void {
    if (group.isVacant && this.touch(group.groupId) === group) this.#groups.delete(keyOfId(group.groupId))
  }

  /** As `get`, for a caller that may change the group's size. */
  touch(groupId: string): Group | undefined {
    const group = this.get(groupId)
    if (group !== undefined) this.#touched.add(group)
    return group
  }
}

function outsideBytesOf(group: Group): number {
  const memberBytes = group instanceof ClassicGroup ? group.memberBufferBytes : 0
  return outsideTextBytes(group.keptId) + group.offsets.outsideBytes + memberBytes
}
