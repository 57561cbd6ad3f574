import {
  dataBytes,
  emptyMapBytes,
  jsonKeyOf,
  stringBytes,
  type Uuid,
  unreachable,
} from '../../../../foundation/base/index.ts'
import type { GroupTopics } from '../context.ts'
import type { Group, HeldOffsets } from '../group.ts'
import { GroupOffsets } from '../offsets.ts'
import { PendingOffsets } from '../pending-offsets.ts'
import { possibleTopicsOf } from '../possible-topics.ts'
import { topicsHash } from '../topics-hash.ts'
import type { CommitRefusal, FetchRefusal, OffsetCommitRequest, OffsetFetchRequest } from '../types.ts'
import { ConsumerMember, noProfile, type Subscription } from './consumer-member.ts'
import { PartitionMap, type Partitions, sortedNames } from './partitions.ts'
import { type Goal, memberStates, noAssignment } from './reconciliation.ts'
import type { ConsumerRecord, MemberAssignment, MemberProfile } from './records.ts'
import type { ConsumerGroupState } from './types.ts'

type ValueOf<Part extends ConsumerRecord['part']> = NonNullable<Extract<ConsumerRecord, { part: Part }>['value']>

export interface AssignmentPlan {
  readonly epoch: number
  readonly changedTargets: ReadonlyMap<string, Partitions>
}

/** The subscribed topics in two numbers, and the inputs that they were computed from. */
interface TopicsSummary {
  readonly topics: GroupTopics
  readonly subscriptions: ReadonlySet<Subscription>
  readonly hash: number
  readonly partitionCount: number
}

/** A new group's epochs. They are not 0, so that a member who joins before the first assignment has a valid epoch. */
const firstEpoch = 1
/** A member without its records: its object, its timer, and its entries in the indexes. */
const memberBytes = 1200

/**
 * The state of one consumer group (KIP-848): the latest value of each of its records, and indexes of them. Only `replay`
 * changes the stored state. `GroupChange` and `ConsumerGroups` have the rules.
 *
 *     Empty         no members
 *     Assigning     the members or topics have changed, and the targets are not computed yet
 *     Reconciling   a member has not reached its target
 *     Stable        every member holds its target
 */
export class ConsumerGroup implements Group {
  readonly groupId: string
  readonly type = 'consumer'
  readonly protocolType = 'consumer'
  readonly isVacant = false
  readonly expectsMembers = false
  readonly offsets: GroupOffsets
  readonly pendingOffsets: PendingOffsets
  readonly members = new Map<string, ConsumerMember>()
  countedBytes = 0
  countedOutsideBytes = 0
  /** The topics with which `metadataHash` was last compared. */
  checkedTopics: GroupTopics | undefined
  /** The platform's time (monotonic) of the last assignment by this coordinator. */
  assignedAtMs: number | undefined
  /** Targets that are computed and not stored yet. The removal of a member drops them. */
  plan: AssignmentPlan | undefined
  /** Its members do not fit into the one record of a classic group. */
  isTooLargeForClassic: boolean = false
  #epoch: ValueOf<'epoch'> | undefined
  #targetEpoch: ValueOf<'targetEpoch'> | undefined
  readonly #targets = new Map<string, ValueOf<'target'>>()
  readonly #patterns = new Map<string, ValueOf<'pattern'>>()
  /** A count, not an owner: during a load, a compacted log may show a partition with two members. */
  readonly #holderCounts = new PartitionMap()
  /** The number of members in the state `stable`, by member epoch. */
  readonly #stableCounts = new Map<number, number>()
  readonly #staticMembers = new Map<string, ConsumerMember>()
  #summary: TopicsSummary | undefined
  #classicCount = 0
  #recordBytes = 0

  constructor(groupId: string, held?: HeldOffsets) {
    this.groupId = groupId
    this.offsets = held?.offsets ?? new GroupOffsets()
    this.pendingOffsets = held?.pendingOffsets ?? new PendingOffsets()
  }

  get keptId(): string {
    return this.groupId
  }

  get sizeBytes(): number {
    const ownBytes = 200 + 6 * emptyMapBytes + this.members.size * (memberBytes + stringBytes(this.groupId))
    return ownBytes + this.#recordBytes + this.offsets.sizeBytes + this.pendingOffsets.sizeBytes
  }

  /** Grows with each change of the members, their subscriptions or their topics. */
  get epoch(): number {
    return this.#epoch?.epoch ?? firstEpoch
  }

  /** The group epoch for which the targets were computed. */
  get assignmentEpoch(): number {
    return this.#targetEpoch?.assignmentEpoch ?? firstEpoch
  }

  get metadataHash(): number {
    return this.#epoch?.metadataHash ?? 0
  }

  get state(): ConsumerGroupState {
    if (this.members.size === 0) return 'Empty'
    if (this.epoch > this.assignmentEpoch) return 'Assigning'
    return this.#stableCounts.get(this.assignmentEpoch) === this.members.size ? 'Stable' : 'Reconciling'
  }

  get isEmpty(): boolean {
    return this.members.size === 0
  }

  get isStable(): boolean {
    return this.state === 'Stable'
  }

  /** The last member's removal writes an assignment, so that is when the group became empty. */
  get emptySinceMs(): number | undefined {
    return (this.isEmpty && this.#targetEpoch?.assignmentTimestamp) || undefined
  }

  get hasOnlyClassicMembers(): boolean {
    return this.#classicCount === this.members.size
  }

  staticMember(instanceId: string): ConsumerMember | undefined {
    return this.#staticMembers.get(instanceId)
  }

  targetOf(memberId: string): Partitions {
    return this.#targets.get(memberId)?.topicPartitions ?? []
  }

  goalOf(memberId: string): Goal {
    const holderCount = (topicId: Uuid, partition: number) => this.#holderCounts.get(topicId, partition) ?? 0
    return { epoch: this.assignmentEpoch, target: this.targetOf(memberId), holderCount }
  }

  /** The stored topics of a pattern: those that any of its subscribers may describe. */
  topicsOfPattern(pattern: string): readonly string[] | undefined {
    return this.#patterns.get(pattern)?.topics
  }

  /** The distinct subscriptions. Afterwards each member's `subscription` is one of them. */
  subscriptions(): readonly Subscription[] {
    const byKey = new Map<string, Subscription>()
    for (const member of this.members.values()) {
      const own = member.subscription ?? this.#subscriptionOf(member)
      member.subscription = byKey.get(own.key) ?? own
      if (member.subscription === own) byKey.set(own.key, own)
    }
    return [...byKey.values()]
  }

  #subscriptionOf({ profile, pattern, match }: ConsumerMember): Subscription {
    const matched = match?.pattern === pattern ? match.topics : (this.topicsOfPattern(pattern) ?? [])
    const named = possibleTopicsOf(profile.subscribedTopicNames)
    const topics = matched.length === 0 ? named : sortedNames([...named, ...matched])
    return { key: jsonKeyOf(topics), topics }
  }

  subscribedTopics(): ReadonlySet<string> {
    const names = new Set<string>()
    for (const { topics } of this.subscriptions()) for (const topic of topics) names.add(topic)
    return names
  }

  /** Most joins bring a subscription that the group has already. They reuse the last result. */
  summarize(topics: GroupTopics): TopicsSummary {
    const subscriptions = this.subscriptions()
    const last = this.#summary
    const isSame =
      last?.subscriptions.size === subscriptions.length && subscriptions.every((each) => last.subscriptions.has(each))
    if (isSame && last.topics === topics) return last
    const names = this.subscribedTopics()
    let partitionCount = 0
    for (const name of names) partitionCount += topics.byName(name)?.partitions.length ?? 0
    this.#summary = { topics, subscriptions: new Set(subscriptions), hash: topicsHash(names, topics), partitionCount }
    return this.#summary
  }

  /** The one of `allowed` that most members ask for. The first is the default, and the earlier one wins a tie. */
  chooseAssignor(allowed: readonly string[]): string {
    const votes = allowed.map(() => 0)
    for (const { profile } of this.members.values()) {
      const index = profile.serverAssignor === null ? -1 : allowed.indexOf(profile.serverAssignor)
      if (index >= 0) votes[index]!++
    }
    return allowed[votes.indexOf(Math.max(...votes))]!
  }

  /**
   * A commit with an earlier epoch is valid for partitions that the member has held since that epoch (KIP-1251). Otherwise
   * every rebalance would fail the transactions of members that keep their partitions.
   */
  refusalOfCommit(request: OffsetCommitRequest, isTransactional: boolean): CommitRefusal | null {
    const { generationId: epoch, memberId, groupInstanceId, reportsUnknownGroup: knowsMemberEpochs } = request
    if (epoch < 0 && this.isEmpty) return null
    if (epoch < 0 && isTransactional && memberId === '' && groupInstanceId === null) return null
    const member = this.members.get(memberId)
    if (member === undefined) return 'unknown-member-id'
    const { memberEpoch, state, assignedPartitions, partitionsPendingRevocation } = member.assignment
    const { isClassic } = member
    if (!isClassic && !isTransactional && !knowsMemberEpochs) return 'unsupported-version'
    // A member that releases partitions in two steps keeps its epoch, while those of the first step have a new owner. Its late
    // transaction would break exactly-once. A plain commit passes, as in Kafka: applications commit every offset that they have
    // seen, and a refusal would make Java's `poll()` throw.
    if (epoch === memberEpoch && (state !== memberStates.revoking || !isTransactional)) return null
    const stale = knowsMemberEpochs && !isClassic ? 'stale-member-epoch' : 'illegal-generation'
    if (epoch > memberEpoch || (isClassic && epoch < memberEpoch)) return stale
    const epochs = PartitionMap.ofEpochs([...assignedPartitions, ...partitionsPendingRevocation], memberEpoch)
    // A member may go on in a topic that was created again, and must commit there before it releases the old one.
    const isFree = (topicId: Uuid, partition: number) =>
      epoch === memberEpoch && this.#holderCounts.get(topicId, partition) === undefined
    const isHeldSince = request.topics.every(({ topicId, partitions }) =>
      partitions.every(
        ({ partition }) =>
          (epochs.get(topicId, partition) ?? Number.POSITIVE_INFINITY) <= epoch || isFree(topicId, partition),
      ),
    )
    return isHeldSince ? null : stale
  }

  /** A fetch without a member is an administrator's. Classic clients name no epoch. */
  refusalOfFetch({ memberId = null, memberEpoch = -1 }: OffsetFetchRequest): FetchRefusal | null {
    if (memberEpoch < 0 && (memberId === null || memberId === '')) return null
    const member = this.members.get(memberId ?? '')
    if (member === undefined) return 'unknown-member-id'
    if (memberEpoch === member.assignment.memberEpoch) return null
    if (!member.isClassic) return 'stale-member-epoch'
    return memberEpoch < 0 ? null : 'illegal-generation'
  }

  /** The group's own tombstone is last. */
  tombstones(): ConsumerRecord[] {
    const removal = (part: ConsumerRecord['part']) => (name: string) =>
      ({ kind: 'consumer', groupId: this.groupId, part, name, value: null }) as const
    const memberIds = [...this.members.keys()]
    return [
      ...memberIds.map(removal('assignment')),
      ...[...this.#targets.keys()].map(removal('target')),
      removal('targetEpoch')(''),
      ...memberIds.map(removal('member')),
      ...[...this.#patterns.keys()].map(removal('pattern')),
      removal('epoch')(''),
    ]
  }

  /** Applies a record. Returns the value that it replaced, or null if there was none. */
  replay(record: ConsumerRecord): ConsumerRecord['value'] {
    const old = this.#apply(record)
    const bytesOf = (value: unknown) => (value === null ? 0 : stringBytes(record.name) + dataBytes(value))
    if (old !== record.value) this.#recordBytes += bytesOf(record.value) - bytesOf(old)
    return old
  }

  #apply({ part, name, value }: ConsumerRecord): ConsumerRecord['value'] {
    switch (part) {
      case 'epoch': {
        const old = this.#epoch
        this.#epoch = value ?? undefined
        return old ?? null
      }
      case 'targetEpoch': {
        const old = this.#targetEpoch
        this.#targetEpoch = value ?? undefined
        return old ?? null
      }
      case 'target':
        return replace(this.#targets, name, value)
      case 'pattern':
        for (const member of this.members.values()) {
          if (member.pattern === name && member.match?.pattern !== name) member.subscription = undefined
        }
        return replace(this.#patterns, name, value)
      case 'member':
        return this.#changeMember(name, (member) => this.#setProfile(member, value ?? noProfile))
      case 'assignment':
        return this.#changeMember(name, (member) => this.#setAssignment(member, value ?? noAssignment))
      default:
        return unreachable(part)
    }
  }

  /** A member exists while either of its two records does. */
  #changeMember<T>(memberId: string, change: (member: ConsumerMember) => T): T {
    const member = this.members.get(memberId) ?? new ConsumerMember(memberId)
    const old = change(member)
    if (member.profile === noProfile && member.assignment === noAssignment) this.members.delete(memberId)
    else this.members.set(memberId, member)
    return old
  }

  #setProfile(member: ConsumerMember, profile: MemberProfile): MemberProfile | null {
    const old = member.profile
    if (old === profile) return old === noProfile ? null : old
    if (member.isClassic) this.#classicCount--
    if (old.instanceId !== null && this.#staticMembers.get(old.instanceId) === member) {
      this.#staticMembers.delete(old.instanceId)
    }
    member.profile = profile
    member.subscription = undefined
    if (member.isClassic) this.#classicCount++
    if (profile.instanceId !== null) this.#staticMembers.set(profile.instanceId, member)
    return old === noProfile ? null : old
  }

  #setAssignment(member: ConsumerMember, assignment: MemberAssignment): MemberAssignment | null {
    const old = member.assignment
    if (old !== assignment) {
      this.#count(old, -1)
      this.#count(assignment, 1)
      member.assignment = assignment
    }
    return old === noAssignment ? null : old
  }

  #count(assignment: MemberAssignment, change: 1 | -1): void {
    if (assignment === noAssignment) return
    const { memberEpoch, state, assignedPartitions, partitionsPendingRevocation } = assignment
    if (state === memberStates.stable) {
      replace(this.#stableCounts, memberEpoch, (this.#stableCounts.get(memberEpoch) ?? 0) + change || null)
    }
    for (const { topicId, partitions } of [...assignedPartitions, ...partitionsPendingRevocation]) {
      for (const partition of partitions) {
        const count = (this.#holderCounts.get(topicId, partition) ?? 0) + change
        if (count === 0) this.#holderCounts.delete(topicId, partition)
        else this.#holderCounts.set(topicId, partition, count)
      }
    }
  }
}

/** Sets the key, or deletes it for null. Returns its old value. */
function replace<K, V>(map: Map<K, V>, key: K, value: V | null): V | null {
  const old = map.get(key) ?? null
  if (value === null) map.delete(key)
  else map.set(key, value)
  return old
}
