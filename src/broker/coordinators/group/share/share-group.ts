import {
  dataBytes,
  emptyMapBytes,
  mapEntryBytes,
  stringBytes,
  type Uuid,
  unreachable,
} from '../../../../foundation/base/index.ts'
import type { GroupTopic, GroupTopics } from '../context.ts'
import type { Group, HeldOffsets } from '../group.ts'
import { GroupOffsets } from '../offsets.ts'
import { PendingOffsets } from '../pending-offsets.ts'
import { possibleTopicsOf } from '../possible-topics.ts'
import { topicsHash } from '../topics-hash.ts'
import type { ShareGroupRecord } from './records.ts'
import type { ShareAssignment, ShareMember } from './types.ts'

/** The epoch of a new group, as in Kafka. Its first member gets the next one. */
const firstEpoch = 1

interface CurrentAssignment {
  readonly memberEpoch: number
  /** The member may still use this epoch, because it may have missed a response. */
  readonly previousMemberEpoch: number
  readonly assignedPartitions: ShareAssignment
}

/** Partition counts by topic id. A topic's partitions get their state together, so a count describes them. */
export type PartitionCounts = ReadonlyMap<Uuid, number>

/** The topics for which the group has, or may have, state in `__share_group_state`. */
export interface StatefulTopics {
  readonly initializing: PartitionCounts
  readonly initialized: PartitionCounts
  readonly deleting: ReadonlySet<Uuid>
}

/** The subscribed topics that exist. */
export interface SubscribedView {
  /** By name: the topics with only those partitions that have state. */
  readonly assignable: ReadonlyMap<string, GroupTopic>
  /** Changes when `assignable` does. */
  readonly hash: number
  /** The topics that have partitions without state. */
  readonly lacking: readonly GroupTopic[]
}

/** A member without its records: mostly its session's timer. */
const memberBytes = 400

/**
 * One share group (KIP-932). Only `replay` changes its stored state. Each kind of record has a field of its own, so the
 * order in which compaction leaves the records does not matter.
 */
export class ShareGroup implements Group {
  readonly groupId: string
  readonly type = 'share'
  readonly protocolType = 'share'
  readonly offsets: GroupOffsets
  readonly pendingOffsets: PendingOffsets
  readonly isVacant = false
  /** As in Kafka, a share group never expires: its start offsets stay until it is deleted. */
  readonly expectsMembers = true
  readonly emptySinceMs = undefined
  readonly members = new Map<string, ShareMember>()
  readonly targets = new Map<string, ShareAssignment>()
  readonly currents = new Map<string, CurrentAssignment>()
  /** Also the state epoch of the partitions that are initialized in it. */
  epoch = firstEpoch
  metadataHash = 0
  assignmentEpoch = 0
  stateful: StatefulTopics = { initializing: new Map(), initialized: new Map(), deleting: new Set() }
  /** Monotonic time of the last assignment by this coordinator. Not stored. */
  assignedAtMs = Number.NEGATIVE_INFINITY
  countedBytes = 0
  countedOutsideBytes = 0
  #recordBytes = 0
  #view: { readonly topics: GroupTopics; readonly view: SubscribedView } | undefined

  constructor(groupId: string, held?: HeldOffsets) {
    this.groupId = groupId
    this.offsets = held?.offsets ?? new GroupOffsets()
    this.pendingOffsets = held?.pendingOffsets ?? new PendingOffsets()
  }

  get keptId(): string {
    return this.groupId
  }

  get sizeBytes(): number {
    const { initializing, initialized, deleting } = this.stateful
    const topicBytes = 100 * (initializing.size + initialized.size + deleting.size)
    const ownBytes =
      300 + 7 * emptyMapBytes + topicBytes + this.members.size * (memberBytes + stringBytes(this.groupId))
    return ownBytes + this.#recordBytes + this.offsets.sizeBytes + this.pendingOffsets.sizeBytes
  }

  get state(): 'Empty' | 'Stable' {
    return this.isEmpty ? 'Empty' : 'Stable'
  }

  get isEmpty(): boolean {
    return this.members.size === 0
  }

  get isStable(): boolean {
    return !this.isEmpty
  }

  subscribedTopics(): ReadonlySet<string> {
    return topicNamesOf(this.members)
  }

  /** Members acknowledge records, and commit no offsets. */
  refusalOfCommit(): 'group-id-not-found' {
    return 'group-id-not-found'
  }

  /** For a group without members. */
  tombstones(): ShareGroupRecord[] {
    const { groupId } = this
    return (['partitions', 'targetEpoch', 'group'] as const).map((part) => ({
      kind: 'share',
      part,
      groupId,
      value: null,
    }))
  }

  replay(record: ShareGroupRecord): void {
    switch (record.part) {
      case 'group':
        this.epoch = record.value?.epoch ?? firstEpoch
        this.metadataHash = record.value?.metadataHash ?? 0
        break
      case 'targetEpoch':
        this.assignmentEpoch = record.value?.assignmentEpoch ?? 0
        break
      case 'member':
        this.#put(this.members, record.memberId, record.value)
        this.#view = undefined
        break
      case 'target':
        this.#put(this.targets, record.memberId, record.value?.topicPartitions ?? null)
        break
      case 'current':
        this.#put(this.currents, record.memberId, record.value)
        break
      case 'partitions':
        this.stateful = {
          initializing: countsOf(record.value?.initializingTopics),
          initialized: countsOf(record.value?.initializedTopics),
          deleting: new Set(record.value?.deletingTopics.map(({ topicId }) => topicId)),
        }
        this.#view = undefined
        break
      default:
        unreachable(record)
    }
  }

  /** The view of the stored members. It is kept until they, the state or `topics` change. */
  view(topics: GroupTopics): SubscribedView {
    if (this.#view?.topics !== topics) this.#view = { topics, view: this.viewWith(this.members, topics) }
    return this.#view.view
  }

  viewWith(members: ReadonlyMap<string, ShareMember>, topics: GroupTopics): SubscribedView {
    const assignable = new Map<string, GroupTopic>()
    const lacking: GroupTopic[] = []
    for (const name of topicNamesOf(members)) {
      const topic = topics.byName(name)
      if (topic === undefined) continue
      const length = this.stateful.initialized.get(topic.topicId) ?? 0
      if (length > 0) assignable.set(name, { name, topicId: topic.topicId, partitions: { length } })
      if (length < topic.partitions.length) lacking.push(topic)
    }
    return { assignable, hash: topicsHash(assignable.keys(), { byName: (name) => assignable.get(name) }), lacking }
  }

  /** The record that begins the next group epoch. */
  nextEpochRecord(metadataHash = this.metadataHash): ShareGroupRecord {
    return { kind: 'share', part: 'group', groupId: this.groupId, value: { epoch: this.epoch + 1, metadataHash } }
  }

  #put<Value>(map: Map<string, Value>, key: string, value: NoInfer<Value> | null): void {
    const bytesOf = (each: Value | null) => (each === null ? 0 : mapEntryBytes + stringBytes(key) + dataBytes(each))
    this.#recordBytes += bytesOf(value) - bytesOf(map.get(key) ?? null)
    if (value === null) map.delete(key)
    else map.set(key, value)
  }
}

/** The members' lists of topics. Members who joined with equal lists share one object. */
export function subscriptionsOf(members: ReadonlyMap<string, ShareMember>): (readonly string[])[] {
  return [...new Set(Array.from(members.values(), (member) => member.subscribedTopicNames))]
}

function topicNamesOf(members: ReadonlyMap<string, ShareMember>): Set<string> {
  const names = new Set<string>()
  for (const list of subscriptionsOf(members)) for (const name of possibleTopicsOf(list)) names.add(name)
  return names
}

function countsOf(topics: ShareAssignment = []): PartitionCounts {
  return new Map(topics.map(({ topicId, partitions }) => [topicId, partitions.length]))
}
