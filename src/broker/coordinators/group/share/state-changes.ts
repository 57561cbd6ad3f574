import type { Offset, Uuid } from '../../../../foundation/base/index.ts'
import type { Now, Ticket } from '../../runtime/index.ts'
import type { GroupContext, GroupTopic } from '../context.ts'
import { Effects } from '../effects.ts'
import type { GroupTable } from '../group-table.ts'
import type { ShareGroupRecord } from './records.ts'
import { type PartitionCounts, ShareGroup, type StatefulTopics } from './share-group.ts'
import { noShareGroup, targetEpochRecord } from './share-members.ts'
import type { ShareRefused, ShareResult, StartOffset, TopicIdPartition } from './types.ts'

/** An initialization whose intent is stored. */
export interface Initialization {
  readonly stateEpoch: number
  readonly partitions: readonly StartOffset[]
  /** An earlier deletion of some of these partitions did not finish. Its requests may still be under way. */
  readonly followsDeletion: boolean
}

/** A deletion whose intent is stored. */
export interface Deletion extends Pick<Initialization, 'followsDeletion'> {
  readonly partitions: readonly TopicIdPartition[]
}

/**
 * The rules for a share group's state in `__share_group_state`. A change has three steps: `begin…` stores the intent, the
 * host calls the share coordinators, and `finish…` stores the result. So the group's record always covers all state that
 * exists, and a partition is assigned only after it has state. The host runs one change of a group at a time.
 */
export class StateChanges {
  readonly #groups: GroupTable
  readonly #context: GroupContext
  /** The groups with a change that began in this machine. After a reload or a reset, its result no longer counts. */
  readonly #changing = new Set<string>()

  constructor(groups: GroupTable, context: GroupContext) {
    this.#groups = groups
    this.#context = context
  }

  /** Empty for an id that names no share group. */
  initialized(groupId: string, ticket: Ticket<PartitionCounts>, now: Now): Effects {
    return new Effects(now).respond(ticket, this.#groups.find(groupId, ShareGroup)?.stateful.initialized ?? new Map())
  }

  /** For the subscribed partitions that have no state. */
  beginInitialization(
    groupId: string,
    ticket: Ticket<ShareResult<Initialization>>,
    now: Now,
    mayRead: (topic: string) => boolean = () => true,
  ): Effects {
    const group = this.#groups.find(groupId, ShareGroup)
    if (group === undefined) return new Effects(now).respond(ticket, noShareGroup(this.#groups, groupId))
    const topics = group.view(this.#context.topics()).lacking.filter(({ name }) => mayRead(name))
    return this.#initialize(group, topics, [], ticket, now)
  }

  /** Sets start offsets, and creates the group if it is missing. The group must have no members. */
  beginReset(
    groupId: string,
    offsets: readonly StartOffset[],
    ticket: Ticket<ShareResult<Initialization>>,
    now: Now,
  ): Effects {
    const group = this.#groups.get(groupId) !== undefined ? this.#emptyGroup(groupId) : new ShareGroup(groupId)
    if (!(group instanceof ShareGroup)) return new Effects(now).respond(ticket, group)
    return this.#initialize(group, this.#existing(offsets.map(({ topicId }) => topicId)), offsets, ticket, now)
  }

  #initialize(
    group: ShareGroup,
    topics: readonly GroupTopic[],
    offsets: readonly StartOffset[],
    ticket: Ticket<ShareResult<Initialization>>,
    now: Now,
  ): Effects {
    const effects = new Effects(now)
    const { groupId, stateful } = group
    const initializing = new Map(stateful.initializing)
    const given = Map.groupBy(offsets, ({ topicId }) => topicId)
    const partitions = topics.flatMap(({ topicId, partitions: { length } }) => {
      const first = stateful.initialized.get(topicId) ?? 0
      if (first < length) initializing.set(topicId, length)
      // A partition that was added to a topic in use starts at 0. With `latest`, its first records would be skipped.
      const startOffset = first > 0 ? (0 as Offset) : -1
      const starts = new Map<number, StartOffset>()
      for (let partition = first; partition < length; partition++)
        starts.set(partition, { topicId, partition, startOffset })
      for (const offset of given.get(topicId) ?? []) starts.set(offset.partition, offset)
      return [...starts.values()]
    })
    // Each attempt has an epoch of its own, so that a late request of an earlier one is fenced.
    const stateEpoch = group.epoch + 1
    if (partitions.length > 0) {
      effects.records.push(group.nextEpochRecord(), this.#recordOf(groupId, { ...stateful, initializing }))
      if (group.isEmpty) effects.records.push(targetEpochRecord(groupId, stateEpoch, now))
      this.#changing.add(groupId)
    }
    const followsDeletion = topics.some(({ topicId }) => stateful.deleting.has(topicId))
    return effects.respond(ticket, { ok: true, stateEpoch, partitions, followsDeletion })
  }

  /** `topicIds` names the topics whose partitions were all initialized. */
  finishInitialization(
    groupId: string,
    topicIds: readonly Uuid[],
    ticket: Ticket<ShareResult<object>>,
    now: Now,
  ): Effects {
    return this.#finish(groupId, topicIds, ticket, now, ({ initializing, initialized }, topicId) => {
      const count = initializing.get(topicId)
      if (count !== undefined) initialized.set(topicId, count)
    })
  }

  /** Null deletes the state of all topics. Answers with the partitions to delete. The group must have no members. */
  beginDeletion(
    groupId: string,
    topicIds: readonly Uuid[] | null,
    ticket: Ticket<ShareResult<Deletion>>,
    now: Now,
  ): Effects {
    const effects = new Effects(now)
    const group = this.#emptyGroup(groupId)
    if (!(group instanceof ShareGroup)) return effects.respond(ticket, group)
    const next = copyOf(group.stateful)
    const held = new Set([...next.initializing.keys(), ...next.initialized.keys(), ...next.deleting])
    const topics = this.#existing(topicIds?.filter((topicId) => held.has(topicId)) ?? held)
    for (const { topicId } of topics) {
      next.initializing.delete(topicId)
      next.initialized.delete(topicId)
      next.deleting.add(topicId)
    }
    if (topics.length > 0) effects.records.push(this.#recordOf(groupId, next))
    this.#changing.add(groupId)
    const partitions = topics.flatMap(({ topicId, partitions: { length } }) =>
      indexes(length).map((partition) => ({ topicId, partition })),
    )
    const followsDeletion = topics.some(({ topicId }) => group.stateful.deleting.has(topicId))
    return effects.respond(ticket, { ok: true, partitions, followsDeletion })
  }

  /** `topicIds` names the topics whose state is gone. */
  finishDeletion(groupId: string, topicIds: readonly Uuid[], ticket: Ticket<ShareResult<object>>, now: Now): Effects {
    return this.#finish(groupId, topicIds, ticket, now, () => undefined)
  }

  /** Removes a group after the deletion of its state. A member may have joined since. */
  removeGroup(groupId: string, ticket: Ticket<ShareResult<object>>, now: Now): Effects {
    const effects = new Effects(now)
    const group = this.#emptyGroup(groupId)
    if (!(group instanceof ShareGroup)) return effects.respond(ticket, group)
    const { initializing, initialized, deleting } = group.stateful
    if (this.#existing([...initializing.keys(), ...initialized.keys(), ...deleting]).length > 0) {
      return effects.respond(ticket, { ok: false, reason: 'coordinator-not-available' })
    }
    effects.records.push(...group.tombstones())
    return effects.respond(ticket, { ok: true })
  }

  #finish(
    groupId: string,
    topicIds: readonly Uuid[],
    ticket: Ticket<ShareResult<object>>,
    now: Now,
    update: (next: ReturnType<typeof copyOf>, topicId: Uuid) => void,
  ): Effects {
    const effects = new Effects(now)
    const group = this.#groups.find(groupId, ShareGroup)
    if (!this.#changing.delete(groupId) || group === undefined) {
      return effects.respond(ticket, { ok: false, reason: 'not-coordinator' })
    }
    const next = copyOf(group.stateful)
    for (const topicId of topicIds) {
      update(next, topicId)
      next.initializing.delete(topicId)
      next.deleting.delete(topicId)
    }
    if (topicIds.length > 0) effects.records.push(this.#recordOf(groupId, next))
    return effects.respond(ticket, { ok: true })
  }

  #emptyGroup(groupId: string): ShareGroup | ShareRefused {
    const group = this.#groups.find(groupId, ShareGroup)
    if (group === undefined) return noShareGroup(this.#groups, groupId)
    return group.isEmpty
      ? group
      : { ok: false, reason: 'non-empty-group', message: 'The group has members: stop them first' }
  }

  #existing(topicIds: Iterable<Uuid>): GroupTopic[] {
    const topics = this.#context.topics()
    return [...new Set(topicIds)].flatMap((topicId) => topics.byId(topicId) ?? [])
  }

  /** Leaves deleted topics out. The share coordinators drop their state by themselves. */
  #recordOf(groupId: string, { initializing, initialized, deleting }: StatefulTopics): ShareGroupRecord {
    const named = (topicIds: Iterable<Uuid>) =>
      this.#existing(topicIds).map(({ topicId, name: topicName }) => ({ topicId, topicName }))
    const counted = (counts: PartitionCounts) =>
      named(counts.keys()).map((topic) => ({ ...topic, partitions: indexes(counts.get(topic.topicId)!) }))
    const value = {
      initializingTopics: counted(initializing),
      initializedTopics: counted(initialized),
      deletingTopics: named(deleting),
    }
    return { kind: 'share', part: 'partitions', groupId, value }
  }
}

function copyOf({ initializing, initialized, deleting }: StatefulTopics) {
  return { initializing: new Map(initializing), initialized: new Map(initialized), deleting: new Set(deleting) }
}

export function indexes(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index)
}
