import { ClassicGroup } from './classic/classic-group.ts'
import type { Group, HeldOffsets } from './group.ts'

type GroupClass<G extends Group> = new (groupId: string, held?: HeldOffsets) => G

/**
 * The groups of one partition of `__consumer_offsets`. All types share one space of ids.
 *
 * Compaction may leave any record of a group as its first. A record with a value proves the group's type at that point of the
 * log, so it is replayed into `claim`. A tombstone proves nothing, so it is replayed into `find`.
 */
export class GroupTable {
  readonly #groups = new Map<string, Group>()

  get all(): ReadonlyMap<string, Group> {
    return this.#groups
  }

  /** Undefined if there is no such group, or it has another type. */
  find<G extends Group>(groupId: string, type: GroupClass<G>): G | undefined {
    const group = this.#groups.get(groupId)
    return group instanceof type ? group : undefined
  }

  /** Finds or creates the group. A group of another type is replaced, and only its offsets are kept. */
  claim<G extends Group>(groupId: string, type: GroupClass<G>): G {
    const old = this.#groups.get(groupId)
    if (old instanceof type) return old
    const group = new type(groupId, old)
    this.#groups.set(groupId, group)
    return group
  }

  /** Reverses `claim` after a refused append. `old` is the group that it replaced, if any. */
  restore(groupId: string, old: Group | undefined): void {
    if (old === undefined) this.#groups.delete(groupId)
    else this.#groups.set(groupId, old)
  }

  /** The group that takes a committed offset. As in Kafka, an id with nothing but offsets is a classic group. */
  holderOfOffsets(groupId: string): Group {
    return this.#groups.get(groupId) ?? this.claim(groupId, ClassicGroup)
  }

  /** Removes a group that is not classic, after its tombstone. Its offsets remain. */
  release(group: Group): void {
    this.forgetIfVacant(this.claim(group.groupId, ClassicGroup))
  }

  /** Drops a vacant group from memory. It was never stored, or its tombstone is stored. */
  forgetIfVacant(group: Group): void {
    if (group.isVacant && this.#groups.get(group.groupId) === group) this.#groups.delete(group.groupId)
  }
}
